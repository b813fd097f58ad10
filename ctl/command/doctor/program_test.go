// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/test/harness"
)

// TestOldProgram replaces the program of a running member, as a package does.
func TestOldProgram(t *testing.T) {
	t.Parallel()
	program := filepath.Join(t.TempDir(), "keelson")
	install := func() {
		t.Helper()
		// No other test can inherit the file from another process. A file that is open for writing would not start.
		if output, err := exec.CommandContext(t.Context(), "cp", harness.Build(t, harness.KeelsonServer), program+".new").CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, output)
		}
		if err := os.Rename(program+".new", program); err != nil {
			t.Fatal(err)
		}
	}
	install()
	member := harness.New(t, harness.Keelson, harness.Options{})
	member.UseProgram(program)
	member.Restart()
	status, err := member.Client(t).Status(t.Context(), member.Endpoint())
	if err != nil {
		t.Fatal(err)
	}
	own := []*probedMember{{Name: "n1", id: status.Header.MemberId}}
	dir := datadir.New(member.DataDir(), "")
	want := func(members []*probedMember, dir datadir.Dir, name string) {
		t.Helper()
		e := &examination{Members: members}
		e.checkPrograms(dir)
		var named []string
		for _, f := range e.Findings {
			named = append(named, f.Of)
		}
		if strings.Join(named, " ") != name {
			t.Errorf("doctor finds %+v, want the old program of %q", e.Findings, name)
		}
	}

	want(own, dir, "")
	install()
	want(own, datadir.Dir{}, "n1")
	want(own, dir, "n1")
	want(nil, dir, dir.Data)
	want([]*probedMember{{Name: "of another cluster", id: 1}}, datadir.Dir{}, "")
	member.Stop()
	member.Restart()
	want(own, dir, "")
}
