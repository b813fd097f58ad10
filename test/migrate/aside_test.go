// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"errors"
	"io/fs"
	"os"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/test/harness"
)

// TestOldStoreIsNoBackup expects that etcd's store is no longer where backup scripts copy it from, once no etcd can
// start from it. An etcd that is started nevertheless ends at once, and does not spoil the way back.
func TestOldStoreIsNoBackup(t *testing.T) {
	t.Parallel()
	for _, version := range versions {
		t.Run(version.String(), func(t *testing.T) {
			t.Parallel()
			ctx := limited(t)
			s := harness.Start(t, version, harness.Options{Name: "m1"})
			put(t, s, 3, 10)
			s.Stop()
			s.Become(harness.Keelson).ReplaceArgs("--snapshot-count=10").Restart()
			put(t, s, 30, 20)
			d := datadir.New(s.DataDir(), "")
			for exists(t, d.Backend()) {
				pause(ctx, t, "etcd's store has another name")
			}
			s.Stop()

			s.Become(version).ReplaceArgs().Run()
			<-s.Exited()
			s.Expect(2)
			keelsonctl(ctx, t, "migrate", "undo", "--from="+d.Data, "--etcd-version=3.5")
			if exists(t, d.OldBackend()) {
				t.Error("etcd's old store takes space beside the new one")
			}
			s.Restart()
			got, err := s.Client(t).Get(ctx, "size-", clientv3.WithPrefix(), clientv3.WithCountOnly())
			if err != nil || got.Count != 33 {
				t.Errorf("%v keys, %v", got, err)
			}
		})
	}
}

func exists(t *testing.T, path string) bool {
	t.Helper()
	_, err := os.Stat(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	return err == nil
}
