// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// etcdWALRows roll a snapshot of an etcd forward. It has a fifth of the size of the shorter WAL.
func etcdWALRows(megabytes int) []row {
	size := int64(megabytes) * 1e6
	title := func(what string, times int) string {
		return fmt.Sprintf("%s from %s MB of etcd's WAL", what, thousands(times*megabytes))
	}
	undelete := []string{"undelete", "cm/deleted", "--snapshot"}
	restore := []string{"snapshot", "restore", "--data-dir=restored"}
	return []row{
		{"wal-undelete", title("undelete", 1), milliseconds, keepingWAL, single, rollForward(size/5, size, undelete)},
		{"wal-undelete-10", title("undelete", 10), milliseconds, keepingWAL, single, rollForward(size/5, 10*size, undelete)},
		{"wal-restore", title("restore", 1), milliseconds, keepingWAL, single, rollForward(size/5, size, restore)},
		{"wal-restore-10", title("restore", 10), milliseconds, keepingWAL, single, rollForward(size/5, 10*size, restore)},
	}
}

// keepWALArgs are those of an etcd that deletes no segment. Its own speed is not measured.
func keepWALArgs(cluster []place, i int) []string {
	return append(etcdArgs(cluster, i), "--max-wals=0", "--unsafe-no-fsync")
}

// rollForward is the time of a command of keelsonctl beside the running etcd. The CPU time and the most resident memory
// are that command's. Its last argument is the snapshot.
func rollForward(snapshotBytes, walBytes int64, command []string) func(context.Context, *server) (measurement, error) {
	return func(ctx context.Context, s *server) (measurement, error) {
		if err := writeIncident(ctx, s, snapshotBytes, walBytes); err != nil {
			return measurement{}, err
		}
		if _, err := s.rest(ctx); err != nil {
			return measurement{}, err
		}
		run := exec.CommandContext(ctx, filepath.Join(filepath.Dir(s.peer.binary), "keelsonctl"), command...)
		run.Args = append(run.Args, "snapshot.db", "--etcd-wal="+s.places[0].dataDir, "--endpoints="+s.addresses[0], "--temp-dir=.")
		run.Dir = s.dataDir
		start := time.Now()
		output, err := run.CombinedOutput()
		if err != nil || !strings.Contains(string(output), "the replay matches") {
			return measurement{}, errors.Join(err, fmt.Errorf("keelsonctl has not matched etcd's hash:\n%s", output))
		}
		ended := run.ProcessState
		m := measurement{value: inMilliseconds(time.Since(start)), cpu: ended.UserTime() + ended.SystemTime()}
		if used, ok := ended.SysUsage().(*syscall.Rusage); ok {
			m.memoryBytes = used.Maxrss << 10
		}
		return m, nil
	}
}

// writeIncident loads Pods, saves a snapshot, and deletes a ConfigMap. Updates follow, with a compaction each time that
// they amount to the snapshot. As kube-apiserver's, it keeps the versions since the one before.
func writeIncident(ctx context.Context, s *server, snapshotBytes, walBytes int64) error {
	const podBytesInSnapshot = 2050 // two fit into a page
	const key = "/registry/configmaps/default/deleted"
	c, err := s.dial(10)
	if err != nil {
		return err
	}
	defer func() { _ = c.close() }()
	pods := int(snapshotBytes / podBytesInSnapshot)
	if err := c.put(ctx, 0, key, []byte(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"deleted"}}`)); err != nil {
		return err
	}
	err = forEach(ctx, 100, pods, func(ctx context.Context, caller, n int) error { return c.put(ctx, caller, podKey(n), podUpdate(n, 0)) })
	if err = errors.Join(err, saveSnapshot(ctx, c, filepath.Join(s.dataDir, "snapshot.db"))); err != nil {
		return err
	}
	deleted, err := c.kv(0).DeleteRange(ctx, &pb.DeleteRangeRequest{Key: []byte(key)})
	if err != nil {
		return err
	}
	revision := deleted.Header.Revision
	for period := range int(walBytes / snapshotBytes) {
		if err := updateWithLeases(ctx, c, pods, period, snapshotBytes); err != nil {
			return err
		}
		compacted, err := c.kv(0).Compact(ctx, &pb.CompactionRequest{Revision: revision, Physical: true})
		if err != nil {
			return err
		}
		revision = compacted.Header.Revision
	}
	return nil
}

// updateWithLeases writes about size bytes to the WAL. After each fourth Pod, one of 500 nodes renews its Lease.
func updateWithLeases(ctx context.Context, c *client, pods, period int, size int64) error {
	const besideValue = 160 // the key, the frame of the record, and a part of a Lease
	updates := int(size) / (len(podUpdate(0, 1)) + besideValue)
	return forEach(ctx, 100, updates, func(ctx context.Context, caller, i int) error {
		n := period*updates + i
		if err := c.put(ctx, caller, podKey(n%pods), podUpdate(n%pods, 1+n/pods)); err != nil || n%4 != 0 {
			return err
		}
		node := fmt.Sprint("node-", n/4%500)
		lease := fmt.Appendf(nil, `{"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"name":%q},"spec":{"renewTime":%q}}`,
			node, time.Now().UTC().Format(time.RFC3339Nano))
		return c.put(ctx, caller, "/registry/leases/kube-node-lease/"+node, lease)
	})
}

func saveSnapshot(ctx context.Context, c *client, path string) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(copySnapshot(ctx, c, file), file.Close())
}
