// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"
)

// logRows are the workloads of WAL archiving.
func logRows(pods int) []row {
	return []row{
		{"log-load", "load " + thousands(pods) + " pods, with or without a stored log", perSecond, backingUp, single, loadRate(pods)},
		{"log-memory", "most resident memory during that load", megabytes, backingUp, single, loadMemory(pods)},
		{"log-replay", "replay of that load by a restore, against the member", timesAsFast, replaying, single, replaySpeed(pods)},
	}
}

// backups is the backup location of a member's cluster.
func backups(m place) string { return filepath.Join(filepath.Dir(m.dataDir), "backups") }

// shippingArgs are those of a keelson that archives its WAL in a directory. The interval is short, because the work for
// the last one comes after the measurement.
func shippingArgs(cluster []place, i int) []string {
	return append(etcdArgs(cluster, i), "--snapshot-schedule=@every 24h", "--snapshot-dir="+backups(cluster[i]), "--snapshot-log-interval=1s")
}

// loadMemory is the most memory that is resident while an empty store takes n pods.
func loadMemory(n int) func(context.Context, *server) (measurement, error) {
	return func(ctx context.Context, s *server) (measurement, error) {
		m, err := loadRate(n)(ctx, s)
		if err != nil {
			return m, err
		}
		peak, err := field(s.members[0].proc("status"), "VmHWM:")
		m.value = float64(peak<<10) / 1e6
		return m, err
	}
}

// replaySpeed is how many times as fast a restore replays n puts as the member has accepted them. The CPU time and the
// most resident memory are those of keelsonctl.
func replaySpeed(n int) func(context.Context, *server) (measurement, error) {
	return func(ctx context.Context, s *server) (measurement, error) {
		if err := awaitSnapshot(ctx, backups(s.places[0])); err != nil {
			return measurement{}, err
		}
		accepted, err := loadRate(n)(ctx, s)
		if err == nil {
			err = s.stop() // archives the rest of the WAL
			s.members = nil
		}
		if err != nil {
			return measurement{}, err
		}
		restore := exec.CommandContext(ctx, filepath.Join(filepath.Dir(s.peer.binary), "keelsonctl"), "snapshot", "restore", backups(s.places[0]),
			fmt.Sprintf("--at=rev:%d", n+1), "--alone", "--name="+s.places[0].name, "--data-dir="+filepath.Join(s.dataDir, "restored"))
		start := time.Now()
		if output, err := restore.CombinedOutput(); err != nil {
			return measurement{}, fmt.Errorf("restore: %w\n%s", err, output)
		}
		ended := restore.ProcessState
		m := measurement{value: float64(n) / time.Since(start).Seconds() / accepted.value, cpu: (ended.UserTime() + ended.SystemTime()) / time.Duration(n)}
		if used, ok := ended.SysUsage().(*syscall.Rusage); ok {
			m.memoryBytes = used.Maxrss << 10
		}
		return m, nil
	}
}

// awaitSnapshot returns when a directory has a snapshot.
func awaitSnapshot(ctx context.Context, dir string) error {
	ctx, cancel := context.WithTimeout(ctx, healthyTimeout)
	defer cancel()
	for {
		files, _ := os.ReadDir(dir) // the first snapshot creates it
		for _, f := range files {
			if filepath.Ext(f.Name()) == ".json" {
				return nil
			}
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("no snapshot in %s: %w", dir, ctx.Err())
		case <-time.After(10 * time.Millisecond):
		}
	}
}
