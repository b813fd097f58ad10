// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"bytes"
	"strings"
	"testing"

	"keelson.io/keelson/ctl/cli"
)

// run executes a command line and returns its exit code and what it printed.
func run(t *testing.T, args ...string) (code int, out, errs string) {
	t.Helper()
	var stdout, stderr bytes.Buffer
	code = execute(t.Context(), append([]string{"keelsonctl"}, args...), cli.Streams{In: strings.NewReader(""), Out: &stdout, Err: &stderr})
	return code, stdout.String(), stderr.String()
}

func TestCommandLine(t *testing.T) {
	dir := t.TempDir()
	for _, test := range []struct {
		name      string
		args      []string
		code      int
		out, errs string // parts
	}{
		{"help without a command", nil, 0, "Back up and restore:", ""},
		{"version", []string{"version"}, 0, "keelsonctl Version: ", ""},
		{"unknown command", []string{"snapshots"}, 1, "", `error: unknown command "snapshots" for "keelsonctl"`},
		{"unknown command of a group", []string{"snapshot", "svae", "/backups"}, 1, "", `unknown command "svae" for "keelsonctl snapshot"`},
		{"unknown shell", []string{"completion", "bsah"}, 1, "", `unknown command "bsah"`},
		{"another scheme", []string{"snapshot", "save", "file:///tmp"}, 1, "", "a backup location must be a directory or s3://BUCKET/PREFIX"},
		{"snapshots in a missing folder", []string{"snapshot", "ls", "/no/such"}, 1, "", "no such file or directory"},
		{"a place instead of a snapshot", []string{"snapshot", "status", dir}, 1, "", "is a backup location, not a snapshot. Pass a snapshot in that location, such as " + dir + "/latest"},
		{"a missing snapshot", []string{"snapshot", "status", dir + "/typo.db"}, 1, "", "there is no snapshot " + dir + "/typo.db"},
		{"nothing to prune", []string{"snapshot", "prune", dir, "--keep", "1"}, 0, "", "nothing to remove"},
		{"unknown flag", []string{"version", "--wide"}, 1, "", "See 'keelsonctl version --help' for usage."},
		{"no argument", []string{"undelete"}, 1, "", "See 'keelsonctl undelete --help' for usage."},
		{"unknown format", []string{"version", "-o", "xml"}, 1, "", "the format must be one of table, json, yaml"},
		{"completion", []string{"completion", "bash"}, 0, "__start_keelsonctl", ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			code, out, errs := run(t, test.args...)
			if code != test.code || !strings.Contains(out, test.out) || !strings.Contains(errs, test.errs) {
				t.Errorf("exit code %d\nstandard output: %s\nstandard error: %s", code, out, errs)
			}
		})
	}
}

func TestTopFlags(t *testing.T) {
	for flag, want := range map[string]string{
		"--by=pod": "Pass resource, namespace or manager", "--by=": "--by is empty", "--sort-by=age": "one of name, objects",
		"--interval=1ms": "at least 100ms",
	} {
		if code, _, errs := run(t, "top", flag); code != 1 || !strings.Contains(errs, want) {
			t.Errorf("%s: exit code %d, %s", flag, code, errs)
		}
	}
}

func TestDirectoryOfNoMember(t *testing.T) {
	if code, _, errs := run(t, "doctor", "--data-dir", t.TempDir()); code != 2 || !strings.Contains(errs, "is not the data directory of a member") {
		t.Errorf("exit code %d: %s", code, errs)
	}
}
