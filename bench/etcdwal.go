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

const (
	// snapshotBytesPerPod is a third of a page.
	snapshotBytesPerPod = 1365
	// walBytesPerUpdate includes a quarter of a Lease.
	walBytesPerUpdate = 1135
	// walPeriods is how many times the shorter WAL is larger than the snapshot.
	walPeriods = 5
)

// etcdWALRows roll a snapshot of an etcd forward. They share the etcd, whose WAL grows between them.
func etcdWALRows(megabytes int) []row {
	snapshotBytes := megabytes * 1e6 / walPeriods
	store := setup{members: 1, pods: snapshotBytes / snapshotBytesPerPod}
	replay := func(name, what string, times int, command []string) row {
		title := fmt.Sprintf("%s from %s MB of etcd's WAL", what, thousands(times*megabytes))
		write := func(ctx context.Context, s *server) (measurement, error) {
			return s.withClient(2, func(c *client) (measurement, error) {
				return measurement{}, writeIncident(ctx, s, c, snapshotBytes, times*walPeriods)
			})
		}
		return row{name, title, milliseconds, keepingWAL, store, after(write, rollForward(command))}
	}
	undelete := []string{"undelete", "cm/deleted", "--snapshot"}
	restore := []string{"snapshot", "restore", "--data-dir=restored"}
	return []row{
		replay("wal-undelete", "undelete", 1, undelete),
		replay("wal-restore", "restore", 1, restore),
		replay("wal-undelete-10", "undelete", 10, undelete),
		replay("wal-restore-10", "restore", 10, restore),
	}
}

// keepWALArgs are those of an etcd that deletes no segment. Its own speed is not measured.
func keepWALArgs(cluster []place, i int) []string {
	return append(etcdArgs(cluster, i), "--max-wals=0", "--unsafe-no-fsync")
}

// rollForward is the time of a command of keelsonctl beside the running etcd. The CPU time and the most resident memory
// are that command's. Its last argument is the snapshot.
func rollForward(command []string) runner {
	return func(ctx context.Context, s *server) (measurement, error) {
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
		return m, os.RemoveAll(filepath.Join(s.dataDir, "restored"))
	}
}

// incident is what the rows have written since the snapshot.
type incident struct {
	periods  int
	revision int64 // for the next compaction; 0 before the snapshot
}

// writeIncident writes what earlier rows have not: the mistake, and some periods. Each has updates that amount to the
// snapshot, and a compaction. As kube-apiserver's, that keeps the versions since the one before.
func writeIncident(ctx context.Context, s *server, c *client, snapshotBytes, periods int) (err error) {
	written := &s.dataset.incident
	if written.revision == 0 {
		if written.revision, err = deleteAfterSnapshot(ctx, c, filepath.Join(s.dataDir, "snapshot.db")); err != nil {
			return err
		}
	}
	for ; written.periods < periods; written.periods++ {
		if err := updateWithLeases(ctx, c, snapshotBytes, written.periods); err != nil {
			return err
		}
		compacted, err := c.kv(0).Compact(ctx, &pb.CompactionRequest{Revision: written.revision, Physical: true})
		if err != nil {
			return err
		}
		written.revision = compacted.Header.Revision
	}
	return nil
}

// deleteAfterSnapshot saves a snapshot with a ConfigMap, and returns the revision that deletes it.
func deleteAfterSnapshot(ctx context.Context, c *client, path string) (int64, error) {
	const key = "/registry/configmaps/default/deleted"
	if err := c.put(ctx, 0, key, []byte(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"deleted"}}`)); err != nil {
		return 0, err
	}
	if err := saveSnapshot(ctx, c, path); err != nil {
		return 0, err
	}
	deleted, err := c.kv(0).DeleteRange(ctx, &pb.DeleteRangeRequest{Key: []byte(key)})
	return deleted.GetHeader().GetRevision(), err
}

// updateWithLeases writes the updates of a period. After each fourth Pod, one of 500 nodes renews its Lease.
func updateWithLeases(ctx context.Context, c *client, snapshotBytes, period int) error {
	pods := snapshotBytes / snapshotBytesPerPod
	updates := snapshotBytes / walBytesPerUpdate
	return forEach(ctx, 500, updates, func(ctx context.Context, caller, i int) error {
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
