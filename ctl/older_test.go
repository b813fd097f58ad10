// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/test/harness"
)

// TestOlderStore uses the data directories and native snapshots of earlier releases, which have versions 2 and 3 of the
// schema. A command that only reads a directory must not upgrade it.
func TestOlderStore(t *testing.T) {
	for _, commit := range []string{"62ea2f1", "71c6e10"} {
		t.Run(commit, func(t *testing.T) {
			dir := filepath.Join(harness.Recording(t, commit), "stopped")
			useOlderDirectory(t, dir)
			useOlderSnapshot(t, datadir.New(dir, "").Store())
		})
	}
}

func useOlderDirectory(t *testing.T, dir string) {
	t.Helper()
	for args, code := range map[string]int{
		"history secret/b -n a --data-dir=": 1, "migrate plan --from=": 0,
		"migrate verify --to=" + dir + " --from=": 0, "migrate run --etcd-version=3.7 --to=etcd:" + t.TempDir() + " --from=": 0,
	} {
		if got, out, errs := run(t, strings.Fields(args+dir)...); got != code || strings.Contains(errs, "release") {
			t.Errorf("%s: exit code %d\n%s%s", args, got, out, errs)
		}
	}
	if older, err := sqldb.IsOlder(datadir.New(dir, "").Store()); !older || err != nil {
		t.Errorf("the store was upgraded (%v)", err)
	}
}

// useOlderSnapshot saves a store as it is, and gives the snapshot to the commands that read one.
func useOlderSnapshot(t *testing.T, store string) {
	t.Helper()
	place, err := archive.Location{Dir: t.TempDir()}.Open(t.Context(), clockwork.NewRealClock())
	if err != nil {
		t.Fatal(err)
	}
	saved, err := archive.Append(t.Context(), place, store, archive.Origin{}, 0)
	if err != nil {
		t.Fatal(err)
	}
	snapshot, restored := place.String()+"/"+saved.Name, t.TempDir()
	for _, test := range [][2]string{
		{"sql SELECT(name),(time),(value)FROM(objects) --snapshot=" + snapshot, "stopped40"},
		{"get cm/c0 -n shop -o yaml --snapshot=" + snapshot, "stopped40"},
		{"history cm/settings -n resident --snapshot=" + snapshot, "create"},
		{"changes -A --snapshot=" + snapshot, "configmaps"},
		{"snapshot status " + snapshot, "configmaps"},
		{"snapshot verify " + snapshot, ""},
		{"snapshot diff " + snapshot + " " + store, ""},
		{"snapshot restore " + snapshot + " --data-dir=" + restored, ""},
		{"get cm/c0 -n shop -o yaml --data-dir=" + restored, "stopped40"},
	} {
		// One process can run sql only once, because the driver keeps its functions.
		out, err := exec.CommandContext(t.Context(), harness.Build(t, harness.Keelsonctl), strings.Fields(test[0])...).CombinedOutput()
		if err != nil || !strings.Contains(string(out), test[1]) {
			t.Errorf("%s: %v, want %q in\n%s", test[0], err, test[1], out)
		}
	}
}
