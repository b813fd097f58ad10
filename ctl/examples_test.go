// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"

	"keelson.io/keelson/ctl/cli"
)

// TestExamples checks that each command that does something has an example of itself, and that keelsonctl accepts the
// flags and arguments of all examples. It runs none of them.
func TestExamples(t *testing.T) {
	everyCommand(newRoot(cli.Streams{}, false), func(cmd *cobra.Command) {
		path := cmd.CommandPath()
		if strings.HasPrefix(path, "keelsonctl completion") { // these are cobra's
			return
		}
		var shown []string
		for _, args := range keelsonctlCalls(t, cmd.Example) {
			called, err := parseCall(args)
			if err != nil {
				t.Errorf("%s has the example %q: %v", path, args, err)
			}
			shown = append(shown, called)
		}
		if !cmd.HasSubCommands() && !slices.Contains(shown, path) {
			t.Errorf("%s has no example", path)
		}
		if cmd.Example != "" && !strings.HasPrefix(cmd.Example, "  # ") {
			t.Errorf("the examples of %s do not begin with a comment", path)
		}
	})
}

// keelsonctlCalls returns the arguments of each call of keelsonctl in a shell script.
func keelsonctlCalls(t *testing.T, script string) (calls [][]string) {
	t.Helper()
	file, err := syntax.NewParser().Parse(strings.NewReader(script), "")
	if err != nil {
		t.Fatalf("%v:\n%s", err, script)
	}
	shell := &expand.Config{CmdSubst: func(io.Writer, *syntax.CmdSubst) error { return nil }}
	syntax.Walk(file, func(node syntax.Node) bool {
		call, isCall := node.(*syntax.CallExpr)
		if !isCall {
			return true
		}
		words, err := expand.Fields(shell, call.Args...)
		if err != nil {
			t.Fatalf("%v:\n%s", err, script)
		}
		if i := slices.Index(words, "keelsonctl"); i >= 0 { // sudo may come first
			calls = append(calls, words[i+1:])
		}
		return true
	})
	return calls
}

// parseCall checks arguments as cobra does before it runs a command, and returns the command's path.
func parseCall(args []string) (path string, err error) {
	cmd, rest, err := newRoot(cli.Streams{}, false).Find(args)
	if err != nil {
		return "", err
	}
	if err := cmd.ParseFlags(rest); err != nil {
		return cmd.CommandPath(), err
	}
	return cmd.CommandPath(), errors.Join(cmd.ValidateArgs(cmd.Flags().Args()), cmd.ValidateRequiredFlags(), cmd.ValidateFlagGroups())
}

func TestSnapshotListIsAnAlias(t *testing.T) {
	if got, want := helpOf(t, "snapshot list"), helpOf(t, "snapshot ls"); got != want {
		t.Errorf("snapshot list is another command:\n%s", got)
	}
}
