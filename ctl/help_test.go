// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"keelson.io/keelson/ctl/cli"
)

// helpOf returns what a command prints for --help.
func helpOf(t *testing.T, command string) string {
	t.Helper()
	code, out, errs := run(t, append(strings.Fields(command), "--help")...)
	if code != 0 || errs != "" {
		t.Fatalf("%s --help: exit code %d: %s", command, code, errs)
	}
	return out
}

func TestOrderOfHelp(t *testing.T) {
	for command, parts := range map[string][]string{
		"": {
			"Examples:", "backup", "point-in-time recovery", "Usage:", "Undo:", "  undelete ", "Inspect:", "  history ",
			"Back up and restore:", "  snapshot ", "Operate:", "  doctor ", "Other commands:", "  version ", "Description:",
		},
		"snapshot": {"Usage:", "Commands:", "  restore ", "Backup location flags", "Description:"},
		"snapshot restore": {
			"Examples:", "Usage:", "\nFlags:", " --at ", "Connection flags", " --cacert ", "Backup location flags", " --identity ",
			" --s3-endpoint ", "Global flags:", " --output ", " --settings ", "Description:",
		},
		// These two have flags of their own with the names of shared ones.
		"get":     {"\nFlags:", " --output ", "Connection flags", " --endpoints ", "Global flags:"},
		"recover": {"\nFlags:", " --command-timeout ", "Backup location flags"},
	} {
		help := helpOf(t, command)
		rest := help
		for _, part := range parts {
			_, after, found := strings.Cut(rest, part)
			if !found {
				t.Errorf("the help of %q lacks %q at its place:\n%s", command, part, help)
				break
			}
			rest = after
		}
	}
}

// TestHelpIsComplete checks that the help of each command has its texts, its subcommands and its flags.
func TestHelpIsComplete(t *testing.T) {
	everyCommand(newRoot(cli.Streams{}, false), func(cmd *cobra.Command) {
		command := strings.TrimPrefix(cmd.CommandPath(), "keelsonctl")
		help := helpOf(t, command)
		parts := []string{cmd.Short, cmd.Example, strings.TrimSpace(cmd.Long)}
		for _, sub := range cmd.Commands() {
			if !sub.Hidden {
				parts = append(parts, sub.Short)
			}
		}
		for _, f := range flagsOf(cmd) {
			parts = append(parts, f.Names, f.Help)
		}
		for _, part := range parts {
			if !strings.Contains(help, part) {
				t.Errorf("the help of %s lacks %q", cmd.CommandPath(), part)
			}
		}
		if _, out, _ := run(t, strings.Fields("help"+command)...); out != help {
			t.Errorf("help%s differs from --help:\n%s", command, out)
		}
	})
}
