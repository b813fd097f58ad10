// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"path/filepath"
	"sync"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/raftlog/disk"
)

// testStorage is a log on disk whose saves can be delayed and made to fail.
type testStorage struct {
	Storage
	dir     string
	writing sync.RWMutex // shared by the writes, exclusive in paused

	mu    sync.Mutex
	saves []int         // number of entries in each save
	gate  chan struct{} // if set, each save waits for a token
	fault func() error  // if set, returns the error of a save

	beforeReceived func() error // if set, called by SaveReceived
	snapshotFault  error        // if set, the error of SaveSnapshot

	reads     int                                            // calls of ReadCommitted
	readFault func([]*raftpb.Entry) ([]*raftpb.Entry, error) // if set, changes their result
}

func newTestStorage(dir string) *testStorage {
	return &testStorage{dir: dir, Storage: disk.New(disk.Options{
		WALDir:        filepath.Join(dir, "member", "wal"),
		SnapDir:       filepath.Join(dir, "member", "snap"),
		MaxWALs:       5,
		MaxSnapshots:  5,
		UnsafeNoFsync: true,
	})}
}

func (s *testStorage) set(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

// paused calls fn while the log writes nothing. A copy beside a write is not what a kill leaves: it may read the zeros
// of preallocated space before they are overwritten, and then the records after them. Open refuses that as damage.
func (s *testStorage) paused(fn func()) {
	s.writing.Lock()
	defer s.writing.Unlock()
	fn()
}

// SaveReceived waits and fails like Save, and also by beforeReceived.
func (s *testStorage) SaveReceived(snapshot *raftpb.Snapshot, state *raftpb.HardState) error {
	s.mu.Lock()
	first := s.beforeReceived
	s.mu.Unlock()
	if first != nil {
		if err := first(); err != nil {
			return err
		}
	}
	if err := s.pass(); err != nil {
		return err
	}
	s.writing.RLock()
	defer s.writing.RUnlock()
	return s.Storage.SaveReceived(snapshot, state)
}

func (s *testStorage) SaveSnapshot(snapshot *raftpb.Snapshot) error {
	s.mu.Lock()
	fault := s.snapshotFault
	s.mu.Unlock()
	if fault != nil {
		return fault
	}
	s.writing.RLock()
	defer s.writing.RUnlock()
	return s.Storage.SaveSnapshot(snapshot)
}

func (s *testStorage) Save(state *raftpb.HardState, entries []*raftpb.Entry) error {
	if err := s.pass(); err != nil {
		return err
	}
	s.set(func() { s.saves = append(s.saves, len(entries)) })
	s.writing.RLock()
	defer s.writing.RUnlock()
	return s.Storage.Save(state, entries)
}

// pass waits for the gate and returns the error of fault.
func (s *testStorage) pass() error {
	s.mu.Lock()
	gate := s.gate
	s.mu.Unlock()
	if gate != nil {
		<-gate
	}
	s.mu.Lock()
	fault := s.fault
	s.mu.Unlock()
	if fault != nil {
		return fault()
	}
	return nil
}

func (s *testStorage) Reopen() error {
	s.mu.Lock()
	fault := s.fault
	s.mu.Unlock()
	if fault != nil {
		if err := fault(); err != nil {
			return err
		}
	}
	s.writing.RLock()
	defer s.writing.RUnlock()
	return s.Storage.Reopen()
}

// eventually polls until ok returns true. If that takes too long, the test fails.
func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	deadline := time.Now().Add(60 * time.Second)
	for !ok() {
		if time.Now().After(deadline) {
			t.Fatalf("not in time: %s", what)
		}
		time.Sleep(time.Millisecond)
	}
}
