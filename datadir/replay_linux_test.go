// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/sqldb"
)

// smallDisk mounts a file system of 2 MiB.
func smallDisk(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=2m"); err != nil {
		t.Skipf("can't mount a small file system (it takes root): %v", err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, 0); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// stoppedWithPuts returns a member whose private copy is a new store in dir, and whose WAL has committed puts.
func stoppedWithPuts(t *testing.T, dir string, puts uint64, valueBytes int) *Stopped {
	t.Helper()
	s := &Stopped{
		Path:   filepath.Join(dir, "copy.db"),
		copied: true,
		log:    &disk.Recovered{HardState: &raftpb.HardState{Commit: &puts}},
	}
	value := make([]byte, valueBytes)
	for i := range puts {
		_, err := rand.Read(value)
		succeed(t, err)
		data, err := proto.Marshal(&pb.InternalRaftRequest{Put: &pb.PutRequest{Key: fmt.Append(nil, i), Value: value}})
		succeed(t, err)
		s.Entries = append(s.Entries, &raftpb.Entry{Index: new(i + 1), Term: new(uint64(1)), Data: data})
	}
	return s
}

func TestFullDiskEndsReplay(t *testing.T) {
	const valueBytes = 1 << 20
	for name, puts := range map[string]uint64{
		"while the store is closed": 4,
		"while the backlog is full": sqldb.DefaultBacklogBytes/valueBytes + 4,
	} {
		t.Run(name, func(t *testing.T) {
			s := stoppedWithPuts(t, smallDisk(t), puts, valueBytes)
			if _, err := s.Replay(t.Context(), nil); !sqldb.IsDiskFull(err) {
				t.Errorf("got %v, want the error of the disk", err)
			}
		})
	}
}

// TestReplayOutlivesItsHistory checks that a member can be read and recovered whatever its history of objects is like.
func TestReplayOutlivesItsHistory(t *testing.T) {
	for name, spoil := range map[string]func(path string) error{
		"corrupt":    func(path string) error { return os.WriteFile(path, []byte(strings.Repeat("x", 8192)), 0o600) },
		"unreadable": func(path string) error { return os.Mkdir(path, 0o700) },
	} {
		t.Run(name, func(t *testing.T) {
			s := stoppedWithPuts(t, t.TempDir(), 3, 10)
			succeed(t, spoil(sqlstore.HistoryPath(s.Path)))
			_, err := s.Replay(t.Context(), nil)
			succeed(t, err)
			state, err := sqldb.Inspect(t.Context(), s.Path)
			if err != nil || state.AppliedIndex != 3 {
				t.Errorf("the store ends at entry %d: %v", state.AppliedIndex, err)
			}
		})
	}
}
