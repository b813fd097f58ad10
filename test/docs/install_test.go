// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package docs

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"keelson.io/keelson/cmd/buildinfo"
	"keelson.io/keelson/test/harness"
	"keelson.io/keelson/test/internal/guide"
)

// TestInstallByHand installs the service with the commands of docs/install.md, moves its data, and upgrades it, on a
// machine on which nobody can create user namespaces.
func TestInstallByHand(t *testing.T) {
	steps := guide.Read(t, "docs/install.md").Steps(t, "By hand")
	install := "cd /mnt\n" + strings.Join(steps[0], "\n") + "\n" + strings.Join(steps[1], "\n")
	boot(t, strings.Join([]string{
		"echo 0 > /proc/sys/user/max_user_namespaces",
		install,
		"folder=$(stat -c %i /run/keelson)",
		"install -d -o keelson -m 700 /srv/keelson",
		"echo ETCD_DATA_DIR=/srv/keelson >> /etc/default/keelson",
		"systemctl stop keelson",
		install,
		"test -e /srv/keelson/member",
		"test $(stat -c %i /run/keelson) = $folder # which Pods have mounted",
	}, "\n"))
}

// packArchive makes the release's archive in a folder, as far as an installation needs it.
func packArchive(t *testing.T, dir string) {
	t.Helper()
	manifests, err := filepath.Abs("../../manifests/systemd")
	if err != nil {
		t.Fatal(err)
	}
	name := "keelson-" + buildinfo.Version + "-linux-amd64"
	if err := os.Mkdir(filepath.Join(dir, name), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{harness.Build(t, harness.KeelsonServer), harness.Build(t, harness.Keelsonctl), manifests} {
		if err := os.Symlink(path, filepath.Join(dir, name, filepath.Base(path))); err != nil {
			t.Fatal(err)
		}
	}
	tar := exec.Command("tar", "--dereference", "-cf", name+".tar.gz", name)
	tar.Dir = dir
	if output, err := tar.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
}

// boot runs commands under systemd, on a machine that has the release's archive in /mnt: see boot.sh.
func boot(t *testing.T, commands string) {
	t.Helper()
	if _, err := os.Stat("/lib/systemd/systemd"); err != nil || os.Getuid() != 0 {
		t.Skip("needs root, and a machine with systemd's files")
	}
	dir := t.TempDir()
	packArchive(t, dir)
	if err := os.WriteFile(filepath.Join(dir, "commands"), []byte(commands), 0o644); err != nil {
		t.Fatal(err)
	}
	script, err := filepath.Abs("boot.sh")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "unshare", "--cgroup", "sh", script)
	same := []syscall.SysProcIDMap{{Size: 1 << 16}}
	cmd.Dir, cmd.SysProcAttr = dir, &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWUSER | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID | syscall.CLONE_NEWNET |
			syscall.CLONE_NEWIPC | syscall.CLONE_NEWUTS,
		UidMappings: same, GidMappings: same, GidMappingsEnableSetgroups: true,
		UseCgroupFD: true, CgroupFD: int(controlGroup(t).Fd()),
		Pdeathsig: syscall.SIGKILL,
	}
	booted, err := cmd.CombinedOutput()
	output, none := os.ReadFile(filepath.Join(dir, "output"))
	if none != nil {
		t.Skipf("systemd does not start in namespaces here: %v\n%s", err, booted)
	}
	t.Logf("%s", output)
	if err != nil {
		t.Errorf("the commands failed: %v", err)
	}
}

// controlGroup makes a group for the processes of a systemd.
func controlGroup(t *testing.T) *os.File {
	t.Helper()
	all := "/sys/fs/cgroup"
	if _, err := os.Stat(all + "/cgroup.procs"); err != nil {
		all += "/unified" // beside the hierarchies of version 1
	}
	dir, err := os.MkdirTemp(all, "keelson-test-")
	if err != nil {
		t.Skipf("needs control groups of version 2: %v", err)
	}
	group, err := os.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = group.Close()
		// The kernel may count an ended process for another moment.
		for end := time.Now().Add(time.Minute); exec.Command("find", dir, "-type", "d", "-delete").Run() != nil; {
			if time.Now().After(end) {
				t.Errorf("%s can't be removed", dir)
				return
			}
		}
	})
	return group
}
