// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/raftlog/disk"
)

// sectorBytes is what a disk writes all or nothing of.
const sectorBytes = 512

// fileMedium is the real package raftlog/disk in real files. A crash copies to another folder what it leaves; the
// log that was open is closed and forgotten.
type fileMedium struct {
	dir        string
	rng        random
	generation int
	log        *disk.WAL
	synced     map[string]int // bytes of each segment that survive any crash
}

func (m *fileMedium) folder() string { return filepath.Join(m.dir, fmt.Sprint(m.generation)) }

func (m *fileMedium) walDir() string { return filepath.Join(m.folder(), "wal") }

func (m *fileMedium) snapDir() string { return filepath.Join(m.folder(), "snap") }

func (m *fileMedium) current() *disk.WAL {
	if m.log == nil {
		m.log = disk.New(disk.Options{WALDir: m.walDir(), SnapDir: m.snapDir(), MaxWALs: 1, MaxSnapshots: 1, UnsafeNoFsync: true})
	}
	return m.log
}

func (m *fileMedium) identity() (disk.Identity, bool, error) { return m.current().Identity() }

func (m *fileMedium) create(id disk.Identity, entries []*raftpb.Entry) error {
	return m.current().Create(id, entries)
}

func (m *fileMedium) open(id disk.Identity, applied uint64) (*disk.Recovered, error) {
	rec, err := m.current().Open(id, applied)
	if err != nil {
		return nil, err
	}
	return rec, m.sync()
}

// save writes. A new segment means that the earlier ones are synced.
func (m *fileMedium) save(state *raftpb.HardState, entries []*raftpb.Entry) error {
	if err := m.current().Save(state, entries); err != nil {
		return err
	}
	segments, err := m.segments()
	if err != nil {
		return err
	}
	for _, path := range segments {
		if _, known := m.synced[filepath.Base(path)]; !known {
			return m.sync()
		}
	}
	if len(entries) > 4 { // fewer are mostly in one sector
		return m.checkTorn()
	}
	return nil
}

func (m *fileMedium) reopen() error {
	if err := m.current().Reopen(); err != nil {
		return err
	}
	return m.sync()
}

func (m *fileMedium) read(first, last, term uint64) ([]*raftpb.Entry, error) {
	return m.current().ReadCommitted(first, last, term, nil)
}

func (m *fileMedium) beforePurge(fn func(uint64)) { m.current().BeforePurge(fn) }

func (m *fileMedium) hold(from uint64) error { return m.current().Hold(from, 0) }

func (m *fileMedium) pin(from uint64) error { return m.current().Pin(from, 0) }

func (m *fileMedium) saveSnapshot(s *raftpb.Snapshot) error { return m.current().SaveSnapshot(s) }

func (m *fileMedium) saveReceived(s *raftpb.Snapshot, state *raftpb.HardState) error {
	return m.current().SaveReceived(s, state)
}

func (m *fileMedium) segments() ([]string, error) {
	return filepath.Glob(filepath.Join(m.walDir(), "*.wal"))
}

// used returns the bytes of a segment up to its last one that isn't zero: the rest is allocated in advance.
func used(data []byte) int { return len(bytes.TrimRight(data, "\x00")) }

func (m *fileMedium) sync() error {
	segments, err := m.segments()
	if err != nil {
		return err
	}
	m.synced = make(map[string]int)
	for _, path := range segments {
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		m.synced[filepath.Base(path)] = used(data)
	}
	return nil
}

// crash copies to another folder what is left, and lets go of the old one.
func (m *fileMedium) crash(r random, kind crashKind) error {
	left := &fileMedium{dir: m.dir, rng: m.rng, generation: m.generation + 1}
	if err := m.leave(r, kind, left); err != nil {
		return err
	}
	before := *m
	*m = *left
	if before.log != nil {
		_ = before.log.Close() // what it can't write is nobody's any more
	}
	return os.RemoveAll(before.folder())
}

// leave copies to another medium what a crash leaves of each file. Snapshots are synced as soon as they are there.
func (m *fileMedium) leave(r random, kind crashKind, to *fileMedium) error {
	segments, err := m.segments()
	if err != nil {
		return err
	}
	snapshots, err := filepath.Glob(filepath.Join(m.snapDir(), "*.snap"))
	if err != nil {
		return err
	}
	for _, path := range append(segments, snapshots...) {
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if synced, ok := m.synced[filepath.Base(path)]; ok && kind == crashPower {
			tear(r, data, synced)
		}
		copied := filepath.Join(to.folder(), strings.TrimPrefix(path, m.folder()))
		if err := os.MkdirAll(filepath.Dir(copied), 0o700); err != nil {
			return err
		}
		if err := os.WriteFile(copied, data, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// tear leaves some of the sectors that hold bytes which were not synced: a disk writes them in any order.
func tear(r random, data []byte, synced int) {
	for from, end := synced, used(data); from < end; {
		next := min((from/sectorBytes+1)*sectorBytes, len(data))
		if r.chance(0.5) {
			clear(data[from:next])
		}
		from = next
	}
}

// checkTorn has a copy of the log read as a loss of power at this moment could leave it. A node rarely crashes in the
// middle of a write that has several sectors.
func (m *fileMedium) checkTorn() error {
	torn := &fileMedium{dir: filepath.Join(m.dir, "torn")}
	if err := m.leave(m.rng, crashPower, torn); err != nil {
		return err
	}
	if _, err := torn.newest(); err != nil {
		return fmt.Errorf("after a loss of power in the middle of a write: %w", err)
	}
	return os.RemoveAll(torn.dir)
}

func (m *fileMedium) newest() (uint64, error) {
	index, _, err := disk.NewestSnapshot(m.walDir())
	return index, err
}

func (m *fileMedium) close() error {
	if m.log == nil {
		return nil
	}
	err := m.log.Close()
	m.log = nil
	if errors.Is(err, os.ErrClosed) {
		return nil
	}
	return err
}

// smallSegments has the wal package begin a new segment after a number of bytes, until the returned function is
// called. The variable is the process's.
func smallSegments(bytes int) (restore func()) {
	before := wal.SegmentSizeBytes
	wal.SegmentSizeBytes = int64(bytes)
	return func() { wal.SegmentSizeBytes = before }
}
