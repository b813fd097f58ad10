// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package chart

import (
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"time"

	batchv1 "k8s.io/api/batch/v1"
)

// TestLostVolume loses the volume of the first member, with authentication on as for Kamaji.
func TestLostVolume(t *testing.T) {
	c := install(t, `autoCompactionRetention: 5m, quotaLimits: {events: 512Mi, /tenant-a/: 1Gi}`)
	if c == nil {
		return
	}
	c.etcdctl(0, "user", "add", "root", "--no-password")
	c.etcdctl(0, "user", "grant-role", "root", "root")
	c.etcdctl(0, "auth", "enable")
	c.etcdctl(0, "put", "a", "1")
	old := c.voters()[c.podName(0)]

	c.pod(0).stop(syscall.SIGKILL)
	delete(c.claims, c.claimName(0))
	c.rollOut()
	if c.voters()[c.podName(0)] == old {
		t.Error("the member has its old id, but not the votes that it gave")
	}
	c.wantEverywhere("a", "1")
}

func TestThreeToFive(t *testing.T) {
	c := install(t, `replicas: 3`)
	if c == nil {
		return
	}
	c.etcdctl(0, "put", "a", "1")
	c.render(`replicas: 5`)
	c.rollOut()
	c.wantEverywhere("a", "1")
}

// TestOneToThreeAndBack hides the only member from the two new ones, which are a majority of their list.
func TestOneToThreeAndBack(t *testing.T) {
	c := install(t, `replicas: 1`)
	if c == nil {
		return
	}
	c.etcdctl(0, "put", "a", "1")
	c.hidden = c.podName(0)
	c.render(`replicas: 3`)
	c.create()
	c.await("the new members have looked for a cluster for longer than an election takes", func() bool {
		if c.pod(1).ready() || c.pod(2).ready() {
			t.Fatal("the new members have founded a cluster")
		}
		return c.pod(1).aliveFor() > 4*time.Second && c.pod(2).aliveFor() > 4*time.Second
	})
	c.hidden = ""
	c.rollOut()
	c.wantEverywhere("a", "1")

	for _, i := range []int{2, 1} {
		id := strconv.FormatUint(c.voters()[c.podName(i)], 16)
		p := c.pod(i)
		delete(c.pods, p.name) // it may end
		c.await("the member is removed", func() bool {
			_, err := c.pod(0).exec("etcdctl", "member", "remove", id) // refused while the others have just connected
			return err == nil
		})
		p.stop(syscall.SIGTERM)
	}
	c.render(`replicas: 1`)
	c.rollOut()
	c.wantEverywhere("a", "1")
}

// TestRecover loses two of three volumes.
func TestRecover(t *testing.T) {
	c := install(t, `replicas: 3`)
	if c == nil {
		return
	}
	c.etcdctl(1, "put", "a", "1")
	for _, i := range []int{0, 2} {
		c.pod(i).stop(syscall.SIGKILL)
		delete(c.claims, c.claimName(i))
	}
	c.maintain(`maintenance: {task: recover, member: 1}`)
	c.render(`replicas: 3`)
	c.rollOut()
	c.wantEverywhere("a", "1")
}

// TestRestore rehearses a restore, and then brings back a write that only the stored log has.
// The old data stays on all volumes.
func TestRestore(t *testing.T) {
	c := install(t, `replicas: 3`)
	if c == nil {
		return
	}
	c.etcdctl(0, "put", "a", "1")
	// The first snapshot is made at once.
	const snapshots = `snapshots: {schedule: "@every 24h", existingClaim: backups}`
	for _, p := range c.pods {
		p.stop(syscall.SIGTERM)
	}
	c.render(snapshots)
	c.rollOut()
	c.await("there is a snapshot", func() bool {
		found, err := filepath.Glob(filepath.Join(c.claims["backups"], namespace, c.set.Name, "*.json"))
		return err == nil && len(found) > 0
	})
	c.etcdctl(0, "put", "a", "2")
	c.await("the log has revision 3", func() bool {
		found, err := filepath.Glob(filepath.Join(c.claims["backups"], namespace, c.set.Name, "log", "*-3-*T*Z-*.log"))
		return err == nil && len(found) > 0
	})
	c.run("rehearse", decode[batchv1.CronJob](t, c.objects, "CronJob")[0].Spec.JobTemplate.Spec)
	_, err := os.Stat(filepath.Join(c.claims["backups"], namespace, c.set.Name, "rehearsal.json"))
	check(t, err)

	c.maintain(snapshots + `, dataFolder: restored, maintenance: {task: restore, args: [--above=/var/lib/etcd/data]}`)
	c.render(snapshots + `, dataFolder: restored`)
	c.rollOut()
	c.wantEverywhere("a", "2")
}
