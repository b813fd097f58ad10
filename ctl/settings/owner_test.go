// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"keelson.io/keelson/datadir"
)

func TestHandover(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give files away")
	}
	const user = 4711
	home := t.TempDir()
	other := t.TempDir()
	disk := t.TempDir()
	linked := t.TempDir()
	if err := errors.Join(os.Chown(home, user, user), os.Symlink(linked, home+"/link"), os.Lchown(home+"/link", user, user)); err != nil {
		t.Fatal(err)
	}
	inPod := strings.Replace(podWith("command: [etcd, --data-dir=/data]\n    securityContext: {runAsUser: 4711}"), "/srv/data", disk, 1)
	unit := t.TempDir()
	inUnit := "[Service]\nUser=4711\nGroup=root\nExecStart=etcd --data-dir=" + unit + "/data"
	for _, test := range []struct {
		settings, dir string
		owners        map[string]uint32
	}{
		{"ETCD_DATA_DIR=" + home + "/new/data", home + "/new/data", map[string]uint32{"member/file": user, ".": user, "..": user}},
		{inPod, disk, map[string]uint32{"member/file": user, ".": user, "..": 0}},
		{inUnit, unit + "/data", map[string]uint32{"member/file": user, ".": user, "..": 0}},
		{"[Service]\nExecStart=etcd --data-dir=" + home + "/root", home + "/root", map[string]uint32{".": 0}},
		{inPod, other, map[string]uint32{"member/file": 0, ".": 0}},
		{"ETCD_DATA_DIR=" + home + "/link", home + "/link", map[string]uint32{"member/file": 0, ".": 0}},
	} {
		handOver := mustParse(t, test.settings).Handover(datadir.New(test.dir, ""))
		write(t, test.dir+"/member/file", "")
		if err := handOver(); err != nil {
			t.Fatal(err)
		}
		for name, want := range test.owners {
			if info, err := os.Stat(filepath.Join(test.dir, name)); err != nil || info.Sys().(*syscall.Stat_t).Uid != want {
				t.Errorf("%s of %s does not belong to %d: %v", name, test.dir, want, err)
			}
		}
	}
}
