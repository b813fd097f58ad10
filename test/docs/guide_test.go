// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package docs

import (
	"os"
	"strings"
	"sync"
	"testing"
)

// guide is a page of the documentation.
type guide struct {
	name     string
	way      string            // forSystemd or forPod
	commands map[string][]step // by heading

	mu     sync.Mutex
	unread map[string]bool // headings whose commands no walk has run
}

// step has the commands that follow each other, without a text at the start of a line between them. For example, it has
// the commands of one item of a numbered list.
type step []string

// readGuide reads a page, whose name is its path from the root of the repository.
func readGuide(t *testing.T, name string) *guide {
	t.Helper()
	return readGuideFor(t, name, forSystemd)
}

// These lines say that the commands up to the next text are for one way to run keelson.
const (
	forSystemd = "With systemd:"
	forPod     = "In a Pod of kubeadm:"
)

// inPod returns a walk that follows the commands for a Pod of kubeadm.
func inPod(walk func(*testing.T, *guide)) func(*testing.T, *guide) {
	return func(t *testing.T, g *guide) { walk(t, readGuideFor(t, g.name, forPod)) }
}

// readGuideFor reads a page without the commands for the other way to run keelson.
func readGuideFor(t *testing.T, name, way string) *guide {
	t.Helper()
	text, err := os.ReadFile("../../" + name)
	if err != nil {
		t.Fatal(err)
	}
	g := &guide{name: name, way: way, commands: map[string][]step{}, unread: map[string]bool{}}
	heading, fenced, begun, current := "", false, "", step(nil)
	other := false // the commands are for the other way
	end := func() {
		if len(current) > 0 {
			g.commands[heading], g.unread[heading], current = append(g.commands[heading], current), true, nil
		}
	}
	for line := range strings.Lines(string(text)) {
		command := strings.TrimSpace(line)
		if command != "" && !strings.HasPrefix(line, "    ") {
			other = (command == forSystemd || command == forPod) && command != way
		}
		switch {
		case other, command == way:
		case strings.HasPrefix(command, "```"):
			fenced = !fenced
		case fenced:
		case strings.HasPrefix(line, "#"):
			end()
			heading = strings.TrimLeft(command, "# ")
		case command != "" && line[0] != ' ':
			end()
		case command != "" && strings.HasPrefix(line, "    "):
			command, more := strings.CutSuffix(command, `\`)
			if begun += command; !more {
				current, begun = append(current, begun), ""
			}
		}
	}
	end()
	return g
}

// read returns the steps under a heading.
func (g *guide) read(t *testing.T, heading string) []step {
	t.Helper()
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.commands[heading]) == 0 {
		t.Fatalf("%s has no commands under %q", g.name, heading)
	}
	delete(g.unread, heading)
	return g.commands[heading]
}
