// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/test/harness"
)

// TestOldStoreIsNoBackup expects that etcd's store is no longer where backup scripts copy it from, once keelson has
// acknowledged a write. An etcd that is started nevertheless ends at once, and does not spoil the way back.
func TestOldStoreIsNoBackup(t *testing.T) {
	t.Parallel()
	for _, version := range versions {
		t.Run(version.String(), func(t *testing.T) {
			t.Parallel()
			ctx := limited(t)
			s := harness.Start(t, version, harness.Options{Name: "m1", Args: []string{"--snapshot-count=10"}})
			put(t, s, 30, 10)
			s.Stop()
			d := datadir.New(s.DataDir(), "")
			out := keelsonctl(ctx, t, "migrate", "run", "--from="+d.Data)
			if !exists(t, d.Backend()) || !strings.HasPrefix(out, "warning: keelson renames etcd's store") {
				t.Fatalf("the offline conversion has renamed etcd's store, or has not warned first:\n%s", out)
			}
			s.Become(harness.Keelson).ReplaceArgs().Restart()
			put(t, s, 1, 20)
			if exists(t, d.Backend()) {
				t.Fatal("etcd's store lacks an acknowledged write, and still has its name")
			}
			s.Stop()
			keelsonctl(ctx, t, "migrate", "verify", "--from="+d.Data)

			s.Become(version).Run()
			wantExit(ctx, t, s)
			s.Expect(2)
			keelsonctl(ctx, t, "migrate", "undo", "--from="+d.Data, "--etcd-version=3.5")
			if exists(t, d.OldBackend()) {
				t.Error("etcd's old store takes space beside the new one")
			}
			s.Restart()
			got, err := s.Client(t).Get(ctx, "size-", clientv3.WithPrefix(), clientv3.WithCountOnly())
			if err != nil || got.Count != 31 {
				t.Errorf("%v keys, %v", got, err)
			}
		})
	}
}

func wantExit(ctx context.Context, t *testing.T, s *harness.Server) {
	t.Helper()
	select {
	case <-s.Exited():
	case <-ctx.Done():
		t.Fatal("the server keeps running")
	}
}

// TestOldStoreAtLaterStart has etcd's store under its first name after keelson has written to the WAL. A crash before
// the rename leaves such a directory. A member that can't rename the file must not serve.
func TestOldStoreAtLaterStart(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Etcd, harness.Options{Name: "m1"})
	put(t, s, 3, 10)
	s.Stop()
	s.Become(harness.Keelson).Restart()
	put(t, s, 3, 20)
	want := historyOf(t, s)
	s.Kill()
	d := datadir.New(s.DataDir(), "")
	if err := errors.Join(os.Rename(d.OldBackend(), d.Backend()), os.Mkdir(d.OldBackend(), 0o700)); err != nil {
		t.Fatal(err)
	}
	s.Run()
	wantEnd(t, s, "cannot rename etcd's old store")

	if err := os.Remove(d.OldBackend()); err != nil {
		t.Fatal(err)
	}
	s.Restart()
	if got := historyOf(t, s); got != want || exists(t, d.Backend()) {
		t.Errorf("the history is %v, want %v; etcd's store has its name: %t", got, want, exists(t, d.Backend()))
	}
}

// TestOldStoreStaysWithoutWrite starts keelson where it has no quorum. It writes nothing, so etcd can take its place
// again without a conversion, as after a failed "migrate run --restart".
func TestOldStoreStaysWithoutWrite(t *testing.T) {
	t.Parallel()
	ctx := limited(t)
	members := harness.StartMembers(t, harness.Etcd, 2, harness.Options{}, nil)
	s := members[0]
	put(t, s, 3, 10)
	members[1].Kill()
	s.Kill()
	s.Become(harness.Keelson).Run()
	for campaigns := regexp.MustCompile(`(?s)took over etcd's.*became pre-candidate`); !campaigns.MatchString(s.Log()); {
		pause(ctx, t, "the member campaigns")
	}
	s.Stop()
	if !exists(t, datadir.New(s.DataDir(), "").Backend()) {
		t.Error("etcd's store was renamed before the first write")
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
