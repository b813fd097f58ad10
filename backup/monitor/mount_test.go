// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package monitor

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/prometheus/procfs"
)

func TestWhyTemporary(t *testing.T) {
	const pod = "/var/lib/kubelet/pods/0a1b/volumes/"
	type mount = procfs.MountInfo
	host := machine{}
	systemContainer := machine{ownPIDs: true, mounts: []*mount{{MountPoint: "/etc/resolv.conf"}}}
	container := machine{mounts: []*mount{{MountPoint: "/etc/hosts"}, {MountPoint: "/etc/hostname"}}}
	overlay := mount{MountPoint: "/", Root: "/", FSType: "overlay"}
	for name, test := range map[string]struct {
		machine machine
		mount   mount
		want    temporary
	}{
		"a disk":                         {host, mount{MountPoint: "/", Root: "/", FSType: "ext4"}, temporary{}},
		"a machine with an overlay":      {host, overlay, temporary{}},
		"a system container":             {systemContainer, mount{MountPoint: "/", Root: "/lxc/n1", FSType: "btrfs"}, temporary{}},
		"a Pod with hostPID":             {container, overlay, inContainer},
		"a container without overlay":    {container, mount{MountPoint: "/", Root: "/snapshots/7", FSType: "btrfs"}, inContainer},
		"a container of a plain runtime": {machine{ownPIDs: true}, overlay, inContainer},
		"a hostPath":                     {container, mount{MountPoint: "/b", Root: "/var/backups", FSType: "xfs"}, temporary{}},
		"a hostPath of an overlay":       {container, mount{MountPoint: "/b", Root: "/backups", FSType: "overlay"}, temporary{}},
		"a PVC":                          {container, mount{MountPoint: "/b", Root: "/", FSType: "nfs4"}, temporary{}},
		"an emptyDir":                    {container, mount{MountPoint: "/b", Root: pod + "kubernetes.io~empty-dir/b", FSType: "ext4"}, inEmptyDir},
		"PrivateTmp":                     {host, mount{MountPoint: "/tmp", Root: "/systemd-private-1-keelson.service-x/tmp", FSType: "tmpfs"}, inPrivate},
		"a tmpfs":                        {host, mount{MountPoint: "/run", Root: "/", FSType: "tmpfs"}, inMemory},
	} {
		if got := test.machine.whyTemporary(&test.mount); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got.name, test.want.name)
		}
	}
}

// TestMountOf finds the mount of a directory that does not exist yet, behind a link.
func TestMountOf(t *testing.T) {
	m, err := readMachine()
	if err != nil {
		t.Skipf("needs the mount table of Linux: %v", err)
	}
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink("/proc", link); err != nil {
		t.Fatal(err)
	}
	if mount, err := m.mountOf(filepath.Join(link, "not", "yet")); err != nil || mount.FSType != "proc" {
		t.Errorf("got %+v, %v", mount, err)
	}
}
