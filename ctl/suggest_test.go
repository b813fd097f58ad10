// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"strings"
	"testing"

	"keelson.io/keelson/ctl/cli"
)

func TestSuggestions(t *testing.T) {
	for typed, want := range map[string]string{
		"undelte":                  "'keelsonctl undelete'",
		"undelte cm/app -n shop":   "'keelsonctl undelete'",
		"restore":                  "'keelsonctl snapshot restore'",
		"Restore":                  "'keelsonctl snapshot restore'",
		"restroe":                  "'keelsonctl snapshot restore'",
		"restore /b --at latest":   "'keelsonctl snapshot restore'",
		"-o json restore":          "'keelsonctl snapshot restore'",
		"backup":                   "'keelsonctl snapshot save' or 'keelsonctl snapshot ls'",
		"pitr":                     "'keelsonctl snapshot restore'",
		"health":                   "'keelsonctl doctor'",
		"stop":                     "'keelsonctl node stop'",
		"snapshots ls":             "'keelsonctl snapshot'",
		"snapshot restor":          "'keelsonctl snapshot restore'",
		"snapshot svae --keep 24h": "'keelsonctl snapshot save'",
		"snapshot delete":          "'keelsonctl snapshot prune'",
		"migrate rollback":         "'keelsonctl migrate undo'",
		"node jion":                "'keelsonctl node join'",
		"member list":              "'etcdctl member'",
	} {
		code, out, errs := run(t, strings.Fields(typed)...)
		isUsageError := code == 1 && out == "" && strings.HasPrefix(errs, "error: unknown command ")
		if !isUsageError || !strings.Contains(errs, "Did you mean "+want+"?") {
			t.Errorf("%s: exit code %d, want a suggestion of %s:\n%s%s", typed, code, want, out, errs)
		}
	}
}

func TestNoSuggestion(t *testing.T) {
	for _, args := range [][]string{{"frobnicate"}, {"xy"}, {""}, {"node", "frobnicate"}, {"--at", "latest"}} {
		if code, _, errs := run(t, args...); code != 1 || strings.Contains(errs, "Did you mean") {
			t.Errorf("%q: exit code %d: %s", args, code, errs)
		}
	}
}

// TestSynonyms checks that no synonym is a command itself, and that the suggested commands exist.
func TestSynonyms(t *testing.T) {
	for typed, meant := range synonyms {
		if code, _, errs := run(t, strings.Fields(typed)...); code != 1 || !strings.Contains(errs, "'"+meant[0]+"'") {
			t.Errorf("%s: exit code %d: %s", typed, code, errs)
		}
		for _, line := range meant {
			args, isOurs := strings.CutPrefix(line, "keelsonctl ")
			if !isOurs {
				continue
			}
			cmd, flags, err := newRoot(cli.Streams{}, false).Find(strings.Fields(args))
			if err != nil || cmd.HasSubCommands() || cmd.ParseFlags(flags) != nil {
				t.Errorf("%s suggests %q, which is no command", typed, line)
			}
		}
	}
}
