// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshots

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"keelson.io/keelson/test/harness"
)

// TestUnreadableManifest restarts a member whose newest manifest can't be read. Snapshots and WAL archiving go on,
// and that snapshot stays.
func TestUnreadableManifest(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	server := harness.Start(t, harness.Keelson, harness.Options{
		Args: []string{"--snapshot-schedule=@hourly", "--snapshot-log-interval=200ms", "--snapshot-dir=" + dir},
	})
	await := func(pattern string, count int) []string {
		t.Helper()
		for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
			if found, _ := filepath.Glob(filepath.Join(dir, pattern)); len(found) >= count {
				return found
			}
		}
		t.Fatalf("there are fewer than %d files like %s", count, pattern)
		return nil
	}
	manifest := await("2*.json", 1)[0]
	server.Stop()
	// Not even root can read a link to itself.
	if err := errors.Join(os.Remove(manifest), os.Symlink(manifest, manifest)); err != nil {
		t.Fatal(err)
	}
	server.WithArgs("--snapshot-retention=1").Restart()
	await("2*.json", 2)
	archived := len(await("log/*.log", 0))
	if _, err := server.Client(t).Put(t.Context(), "/registry/pods/default/p", "pod"); err != nil {
		t.Fatal(err)
	}
	await("log/*.log", archived+1)
	server.Stop()
	if _, err := os.Lstat(manifest); err != nil {
		t.Errorf("the unreadable snapshot was pruned: %v", err)
	}
}
