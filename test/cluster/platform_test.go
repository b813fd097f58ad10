// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"keelson.io/keelson/test/harness"
)

// TestARM64 runs one member under qemu-user, on the data directory that it has written on this machine's architecture.
// An emulator has the memory order of its host, so this finds no race that only shows on arm64 hardware.
//
// The emulated member is many times slower than the others. So the test runs alone, and its clients rest. At their
// full speed, the leader would be a snapshot ahead each time that the member has installed one.
func TestARM64(t *testing.T) {
	harness.Long(t)
	keelsonOnly(t)
	program := emulatedARM64(t)
	c := newClusterTest(t, newRandom(t, "-nodes %d", *nodes), "", nil, harness.Patient...)
	c.rest = 250 * time.Millisecond
	m := c.members[0]
	c.round(0, blow{"it moves to arm64", func(*clusterTest) {
		m.Stop()
		m.UseProgram(program)
	}})
	c.tryPlatformOf(m)
}

// emulatedARM64 builds keelson for arm64 as a release does, and returns a script that runs it.
func emulatedARM64(t *testing.T) string {
	t.Helper()
	if _, err := exec.LookPath("qemu-aarch64"); err != nil {
		t.Skip("needs qemu-aarch64, of Debian's package qemu-user")
	}
	script := filepath.Join(t.TempDir(), "keelson")
	build := exec.CommandContext(t.Context(), "go", "build", "-trimpath", "-buildvcs=false", "-tags=grpcnotrace", "-o", script+".arm64", "../../cmd/keelson")
	build.Env = append(os.Environ(), "GOARCH=arm64", "CGO_ENABLED=0", "GOFLAGS=")
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build for arm64: %v\n%s", err, output)
	}
	if err := os.WriteFile(script, []byte("#!/bin/sh\nexec qemu-aarch64 \"$0.arm64\" \"$@\"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	if version := string(runTool(t, script, "--version")); !strings.Contains(version, "linux/arm64") {
		t.Fatalf("the program is not for arm64:\n%s", version)
	}
	return script
}

// TestFileSystems puts all three members on the file systems that distributions choose instead of ext4.
func TestFileSystems(t *testing.T) {
	harness.Long(t)
	keelsonOnly(t)
	t.Parallel()
	for name, debianPackage := range map[string]string{"xfs": "xfsprogs", "btrfs": "btrfs-progs"} {
		t.Run(name, func(t *testing.T) {
			if _, err := exec.LookPath("mkfs." + name); err != nil || os.Getuid() != 0 {
				t.Skipf("needs root and mkfs.%s, of Debian's package %s", name, debianPackage)
			}
			c := newClusterTest(t, newRandom(t, "-nodes %d", *nodes), loopMount(t, name), nil, harness.Patient...)
			c.tryPlatformOf(c.members[0])
		})
	}
}

// loopMount returns the directory of a new file system.
func loopMount(t *testing.T, fileSystem string) string {
	t.Helper()
	if _, err := os.Stat("/dev/loop-control"); err != nil {
		t.Skip("no loop devices:", err)
	}
	image, dir := filepath.Join(t.TempDir(), "image"), t.TempDir()
	if err := errors.Join(os.WriteFile(image, nil, 0o600), os.Truncate(image, 8<<30)); err != nil {
		t.Fatal(err)
	}
	for _, command := range [][]string{{"mkfs." + fileSystem, image}, {"mount", "-t", fileSystem, "-o", "loop", image, dir}} {
		if output, err := exec.CommandContext(t.Context(), command[0], command[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%q: %v\n%s", command, err, output)
		}
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// tryPlatformOf kills the first member under load, and lets it receive a snapshot and send one. Each round checks
// linearizability, the watches and the hashes. Compactions and backups follow.
func (c *clusterTest) tryPlatformOf(m *harness.Server) {
	t, other := c.t, c.members[1]
	outrun := func(leader, away *harness.Server) func(*clusterTest) {
		return func(*clusterTest) {
			giveLeadership(t, c.members, leader)
			away.Kill()
			c.write(away, 1000)
		}
	}
	c.round(1, blow{"it is killed as the leader", func(*clusterTest) {
		giveLeadership(t, c.members, m)
		m.Kill()
	}})
	c.round(2, blow{"it receives a snapshot", outrun(other, m)})
	c.round(3, blow{"it sends a snapshot", outrun(m, other)})
	for _, s := range []*harness.Server{m, other} {
		awaitSaid(t, s, "sending a snapshot")
		awaitSaid(t, s, "restored the state machine from a snapshot")
	}

	backups := filepath.Join(filepath.Dir(m.DataDir()), "backups")
	c.members.Age(t, backups)
	runTool(t, harness.Build(t, harness.Keelsonctl), "snapshot", "rehearse", backups)
	ctx, cancel := context.WithTimeout(t.Context(), healTimeout)
	defer cancel()
	wantSameHash(ctx, t, c.members)
	m.Kill()
	checkFile(t, m)
}
