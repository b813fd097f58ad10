// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package monitor

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"
)

// machine is what a process sees of its mounts.
type machine struct {
	mounts []*procfs.MountInfo
	// ownPIDs says that the process does not share the numbers of processes with the host.
	ownPIDs bool
}

// hostPIDNamespace is the number that Linux gives to its first namespace of processes.
const hostPIDNamespace = 0xEFFFFFFC

// readMachine reads the mount table of this process.
func readMachine() (machine, error) {
	self, err := procfs.Self()
	if err != nil {
		return machine{}, err
	}
	var m machine
	if namespaces, err := self.Namespaces(); err == nil {
		pids, known := namespaces["pid"]
		m.ownPIDs = known && pids.Inode != hostPIDNamespace
	}
	m.mounts, err = self.MountInfo()
	return m, err
}

// mountOf returns the mount that has a directory, or would have it. The kernel names it, so links and mounts that hide
// others need no care.
func (m machine) mountOf(dir string) (*procfs.MountInfo, error) {
	opened, err := os.Open(dir)
	if parent := filepath.Dir(dir); errors.Is(err, fs.ErrNotExist) && parent != dir {
		return m.mountOf(parent)
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = opened.Close() }() // it was only read
	self, err := procfs.Self()
	if err != nil {
		return nil, err
	}
	info, err := self.FDInfo(strconv.FormatUint(uint64(opened.Fd()), 10))
	if err != nil {
		return nil, err
	}
	for _, mount := range m.mounts {
		if strconv.Itoa(mount.MountID) == info.MntID {
			return mount, nil
		}
	}
	return nil, fmt.Errorf("cannot find the filesystem that contains %s in the mount table", dir)
}

// temporary is a reason why files vanish. keelsonctl doctor has advice for each name.
type temporary struct{ name, text string }

var (
	inContainer = temporary{"container", "the backup directory is not on a volume, so the backups vanish with the container"}
	inEmptyDir  = temporary{"empty_dir", "the backup directory is an emptyDir, so the backups vanish with the Pod"}
	inPrivate   = temporary{"private_tmp", "the backup directory is in systemd's PrivateTmp, so the backups vanish when the service stops"}
	inMemory    = temporary{"memory", "the backup directory is in memory, so the backups vanish at the next reboot or sooner"}
)

// whyTemporary says why the files of a mount vanish. It returns the zero value if nothing shows that they do.
func (m machine) whyTemporary(mount *procfs.MountInfo) temporary {
	switch {
	case strings.Contains(mount.Root, "/kubernetes.io~empty-dir/"):
		return inEmptyDir
	case strings.Contains(mount.Root, "/systemd-private-"):
		return inPrivate
	case mount.FSType == "tmpfs", mount.FSType == "ramfs":
		return inMemory
	case mount.MountPoint == "/" && m.isContainer(mount):
		return inContainer
	}
	return temporary{}
}

// isContainer says whether a root is that of an image. Some real machines have an overlay as their root, too, and
// some containers have none. Docker, Podman, containerd and CRI-O mount the two files into each container.
func (m machine) isContainer(root *procfs.MountInfo) bool {
	byRuntime := m.isMountPoint("/etc/hosts") && m.isMountPoint("/etc/hostname")
	isolatedOverlay := root.FSType == "overlay" && m.ownPIDs
	return byRuntime || isolatedOverlay
}

func (m machine) isMountPoint(path string) bool {
	return slices.ContainsFunc(m.mounts, func(mount *procfs.MountInfo) bool { return mount.MountPoint == path })
}

// localTypes are file systems that show each file at once. Any other may be remote, and have a cache of names.
var localTypes = []string{"ext2", "ext3", "ext4", "xfs", "btrfs", "zfs", "f2fs", "bcachefs", "overlay", "tmpfs", "ramfs"}

func isLocal(mount *procfs.MountInfo) bool { return slices.Contains(localTypes, mount.FSType) }
