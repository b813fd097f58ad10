// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package chart

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"filippo.io/age"
	batchv1 "k8s.io/api/batch/v1"
)

func TestRecoverGetsTheLocation(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]string{
		`replicas: 3`:                         "",
		`snapshots: {existingClaim: backups}`: "",
		inFolder:                              "/var/lib/snapshots/stores/keelson ",
		inFolder + `, image: {tag: 3.7.5-keelson.0.1.0}`: "",
		`snapshots: {schedule: "@hourly", s3: {endpoint: e, bucket: b, credentialsSecret: keys}}`: "s3://b/stores/keelson " +
			"--s3-endpoint=e --s3-credentials-file=/etc/keelson/s3/credentials ",
	} {
		all := render(t, "keelson", values+`, tls: {source: none}, maintenance: {task: recover}`)
		args := strings.Join(decode[batchv1.Job](t, all, "Job")[0].Spec.Template.Spec.Containers[0].Args, " ")
		if args != "recover "+want+"--data-dir=/var/lib/etcd/data" {
			t.Errorf("%s: the arguments are %s", values, args)
		}
	}
}

// TestRecoverBehindTheBackups has a survivor that missed a write. The task lacks the key of the backups.
func TestRecoverBehindTheBackups(t *testing.T) {
	key, err := age.GenerateX25519Identity()
	check(t, err)
	snapshots := `snapshots: {schedule: "@hourly", existingClaim: backups, logInterval: 1s, encryptTo: [` + key.Recipient().String() + `]}`
	c := install(t, snapshots)
	if c == nil {
		return
	}
	stored := func(pattern string) {
		c.await("the backups have "+pattern, func() bool {
			found, err := filepath.Glob(filepath.Join(c.claims["backups"], namespace, c.set.Name, pattern))
			return err == nil && len(found) > 0
		})
	}
	c.etcdctl(1, "put", "a", "1")
	stored("*.json")
	c.pod(1).stop(syscall.SIGTERM)
	c.etcdctl(0, "put", "a", "2")
	stored("log/*-3-*T*Z-*.log*")
	for _, i := range []int{0, 2} {
		c.pod(i).stop(syscall.SIGKILL)
		delete(c.claims, c.claimName(i))
	}

	job := c.stopFor(snapshots + `, maintenance: {task: recover, member: 1}`)
	p := c.newPod(job.Name, job.Spec.Template.Spec)
	if out, err := p.exec(p.commandLine()...); err == nil || !strings.Contains(out, "--lose-stored-writes") {
		t.Fatalf("the task does not refuse: %v\n%s", err, out)
	}
	c.maintain(snapshots + `, maintenance: {task: recover, member: 1, args: [--lose-stored-writes]}`)
	c.render(snapshots)
	c.rollOut()
	c.wantEverywhere("a", "1")
}
