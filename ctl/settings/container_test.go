// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"errors"
	"os"
	"slices"
	"testing"
)

// withFirstProcess returns a root with the files that the kernel has for process 1.
func withFirstProcess(t *testing.T, commandLine, itsRoot string) string {
	t.Helper()
	root := t.TempDir()
	write(t, root+containerFile, commandLine)
	write(t, root+"/proc/1/environ", "ETCD_NAME=a=b\x00AWS_REGION=north\x00")
	if err := errors.Join(os.Symlink(itsRoot, root+"/proc/1/root"), os.Symlink("/var/lib/etcd", root+"/proc/1/cwd")); err != nil {
		t.Fatal(err)
	}
	return root
}

func TestContainer(t *testing.T) {
	for _, program := range []string{"keelson", "/usr/local/bin/etcd"} {
		root := withFirstProcess(t, program+"\x00--wal-dir\x00\x00--data-dir=my $(data)\x00", "/")
		files := Find(root)
		if !slices.Equal(files, []string{root + containerFile}) {
			t.Fatalf("%s: found %q", program, files)
		}
		m, err := Read(files[0])
		if err != nil {
			t.Fatal(err)
		}
		if dir, err := m.Path(m.DataDir); err != nil || dir != "/var/lib/etcd/my $(data)" {
			t.Errorf("%s: the data directory is %q: %v", program, dir, err)
		}
		if m.Name != "a=b" || m.Variables["AWS_REGION"] != "north" {
			t.Errorf("%s: the name is %q, and the environment %q", program, m.Name, m.Variables)
		}
	}
}

func TestNoMembersContainer(t *testing.T) {
	for name, root := range map[string]string{
		"a machine":           withFirstProcess(t, "/sbin/init\x00", "/"),
		"a task of the chart": withFirstProcess(t, "keelsonctl\x00recover\x00", "/"),
		"a process that ends": withFirstProcess(t, "", "/"),
		"kubectl debug":       withFirstProcess(t, "keelson\x00", t.TempDir()),
	} {
		if files := Find(root); files != nil {
			t.Errorf("%s: found %q", name, files)
		}
	}
}
