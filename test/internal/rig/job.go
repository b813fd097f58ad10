// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package rig

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// Job is a script that runs in the background.
type Job struct {
	node    *Node
	pidFile string // on the node
	output  string // a file on the machine
	ended   chan struct{}
	err     error
}

// Start starts a script. It is killed when the test ends.
func (n *Node) Start(t testing.TB, script string) *Job {
	t.Helper()
	n.log(t, "in the background: "+script)
	name := "job-" + rand.Text()
	j := &Job{node: n, pidFile: "/run/" + name, output: filepath.Join(n.cluster, name), ended: make(chan struct{})}
	output, err := os.Create(j.output)
	must(t, err)
	defer func() { _ = output.Close() }() // only the script writes
	// The context of a test ends before its cleanup, which needs runc to see the end of the script.
	cmd := n.command(lasting(t), "echo $$ > "+j.pidFile+"; "+script)
	cmd.Stdout = output
	cmd.Stderr = output
	must(t, cmd.Start())
	go func() {
		j.err = cmd.Wait()
		close(j.ended)
	}()
	t.Cleanup(func() { j.Kill(t) })
	return j
}

// Output returns what the script has written to both of its outputs so far.
func (j *Job) Output(t testing.TB) string {
	t.Helper()
	text, err := os.ReadFile(j.output)
	must(t, err)
	return string(text)
}

// Running says whether the script has not ended yet.
func (j *Job) Running() bool {
	select {
	case <-j.ended:
		return false
	default:
		return true
	}
}

// Wait waits for the end of the script, and returns its failure.
func (j *Job) Wait(t testing.TB) error {
	t.Helper()
	select {
	case <-j.ended:
	case <-time.After(limit):
		t.Fatalf("a script on %s has not ended within %v:\n%s", j.node.Name, limit, j.Output(t))
	}
	if j.err != nil {
		return fmt.Errorf("on %s: %w\n%s", j.node.Name, j.err, j.Output(t))
	}
	return nil
}

// Kill sends SIGKILL to the script and its children, unless it has ended, and waits for its end.
func (j *Job) Kill(t testing.TB) {
	t.Helper()
	for end := time.Now().Add(limit); j.Running(); {
		// This fails if the script has not begun yet, or has just ended.
		err := run(j.node.command(lasting(t), "kill -KILL -- -$(< "+j.pidFile+")"))
		if time.Now().After(end) {
			t.Fatalf("a script on %s can't be killed: %v", j.node.Name, err)
		}
		time.Sleep(50 * time.Millisecond)
	}
}
