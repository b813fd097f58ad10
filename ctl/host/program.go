// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/server/options"
)

// Program is what a member is to run.
type Program struct {
	Kind datadir.Kind
	// Image is for a static Pod, and Path for a unit.
	Image, Path string
}

// String implements fmt.Stringer.
func (p Program) String() string { return cmp.Or(p.Image, p.Path) }

// drops says which words of a command line the program would not know, and returns the names of those flags.
// Environment variables and a configuration file can stay: etcd ignores what it does not know there.
func (p Program) drops(words []string) (dropped []bool, flags []string) {
	if p.Kind != datadir.Etcd {
		return make([]bool, len(words)), nil
	}
	dropped = options.OwnArguments(words)
	for i, word := range words {
		if name, _, _ := strings.Cut(word, "="); dropped[i] && strings.HasPrefix(word, "-") {
			flags = append(flags, name)
		}
	}
	return dropped, flags
}

// Trial is a Program that has run with the member's flags and --version.
type Trial struct {
	Program
	// EtcdVersion and KeelsonVersion are what it has printed. An etcd has no KeelsonVersion.
	EtcdVersion, KeelsonVersion string
	// Removed has the flags that the member loses.
	Removed []string
	// Unchanged says that the member has this program already.
	Unchanged bool

	definition string
}

// Try runs a program as the member would, but with --version, and without its files.
func (n *Node) Try(ctx context.Context, p Program) (*Trial, error) { return n.member.try(ctx, p) }

var versionLine = regexp.MustCompile(`(?m)^(etcd|keelson) Version: (\S+)`)

// readVersions reads the output of --version, and refuses a program of another kind.
func (t *Trial) readVersions(output string) error {
	versions := map[string]string{}
	for _, line := range versionLine.FindAllStringSubmatch(output, -1) {
		versions[line[1]] = line[2]
	}
	t.EtcdVersion = versions["etcd"]
	t.KeelsonVersion = versions["keelson"]
	kind := datadir.Etcd
	if t.KeelsonVersion != "" {
		kind = datadir.Keelson
	}
	switch {
	case t.EtcdVersion == "":
		return fmt.Errorf("%s does not print an etcd version when it is run with --version. Pass an image or binary of %s. "+
			"The output was:\n%s", t, t.Kind, excerpt(output))
	case kind != t.Kind:
		return fmt.Errorf("%s is %s, but this command needs %s. Pass an image or binary of %[3]s", t, kind, t.Kind)
	}
	return nil
}

func errRefused(program, output string) error {
	return fmt.Errorf("%s fails when it is run with the member's flags. Pass another image or binary, or correct the flags. "+
		"The output was:\n%s",
		program, excerpt(output))
}

// excerpt returns the lines of a program's output that say why it has ended. etcd names a wrong flag before its usage.
func excerpt(output string) string {
	const maxLines = 5
	output, _, _ = strings.Cut(output, "Usage:")
	lines := slices.Collect(strings.Lines(strings.TrimSpace(output)))
	return strings.Join(lines[max(len(lines)-maxLines, 0):], "")
}
