// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/test/harness"
)

// TestCatchUpUnderNewLeader stops a member while the others write far more than a follower keeps in memory. That
// follower then leads, and must send the entries from its WAL, also after a kill, and also to an etcd.
func TestCatchUpUnderNewLeader(t *testing.T) {
	t.Parallel()
	keelsonOnly(t)
	for _, kind := range []harness.Kind{harness.Keelson, harness.Etcd} {
		t.Run(fmt.Sprint(kind), func(t *testing.T) {
			members := harness.StartMixed(t, []harness.Kind{kind, harness.Keelson, harness.Keelson}, harness.Options{}, nil)
			away, first, second := members[0], members[1], members[2]
			ctx, cancel := context.WithTimeout(t.Context(), healTimeout)
			defer cancel()
			for _, killed := range []bool{false, true} {
				moveLeadership(ctx, t, members, first)
				away.Kill()
				putPods(ctx, t, first, 1000)
				if killed {
					second.Kill()
					second.Restart()
				}
				moveLeadership(ctx, t, members[1:], second)
				away.Restart()
				wantSameHash(ctx, t, members)
			}
			wantNoSnapshotSent(t, first, second)
		})
	}
}

// TestCatchUpAfterPurge has the next leader purge its WAL early, because its disk is nearly full. The member that lags
// must get the entries all the same: its own disk may have no room for a snapshot.
func TestCatchUpAfterPurge(t *testing.T) {
	t.Parallel()
	keelsonOnly(t)
	disk, dirs := smallDisk(t), t.TempDir()
	data := filepath.Join(disk, "data")
	if err := errors.Join(os.Mkdir(data, 0o700), os.Symlink(data, filepath.Join(dirs, "m3"))); err != nil {
		t.Fatal(err)
	}
	args := slices.Concat(harness.Patient, []string{"--snapshot-count=500", "--disk-reserve-bytes=0"})
	members := harness.StartMembers(t, harness.Keelson, 3, harness.Options{DataDir: dirs, Args: args}, nil)
	away, first, second := members[0], members[1], members[2]
	ctx, cancel := context.WithTimeout(t.Context(), healTimeout)
	defer cancel()
	moveLeadership(ctx, t, members, first)
	kv := pb.NewKVClient(first.Conn(t))
	for range 55 { // most of the first segment
		mustPut(t, kv, "large", harness.Noise(1<<20))
	}
	wantSameHash(ctx, t, members)

	away.Kill()
	putPods(ctx, t, first, 1600)
	wantSoon(t, "the purge of the first segment", func() error {
		_, err := os.Stat(filepath.Join(data, "member/wal/0000000000000000-0000000000000000.wal"))
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return errors.Join(errors.New("it is not gone"), err)
	})
	moveLeadership(ctx, t, members[1:], second)
	away.Restart()
	wantSameHash(ctx, t, members)
	wantNoSnapshotSent(t, first, second)
}

func wantNoSnapshotSent(t *testing.T, leaders ...*harness.Server) {
	t.Helper()
	for _, s := range leaders {
		for _, unwanted := range []string{"sending a snapshot", "cannot read entries"} {
			if strings.Contains(s.Log(), unwanted) {
				t.Errorf("%s says %q", s.Name(), unwanted)
			}
		}
	}
}

// putPods writes values that are as large as Pods.
func putPods(ctx context.Context, t *testing.T, s *harness.Server, n int) {
	t.Helper()
	kv := pb.NewKVClient(s.Conn(t))
	for i := range n {
		key := fmt.Sprintf("pods/%04d", i)
		if _, err := kv.Put(ctx, &pb.PutRequest{Key: []byte(key), Value: []byte(strings.Repeat(key, 1200))}); err != nil {
			t.Fatal(err)
		}
	}
}
