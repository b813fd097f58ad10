// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/etcd/server/v3/etcdserver/api/snap"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"keelson.io/keelson/internal/space"
)

// Options gives the directories of a log and the number of files to keep.
type Options struct {
	// WALDir holds the segments, SnapDir the .snap files.
	WALDir, SnapDir string
	// MaxWALs and MaxSnapshots are the minimum numbers of files kept. 0 keeps all. On an almost full disk, no segments
	// are kept for MaxWALs. It also bounds the copies of segments with a torn end.
	MaxWALs, MaxSnapshots int
	// UnsafeNoFsync disables syncing.
	UnsafeNoFsync bool
	Logger        *zap.Logger
}

// WAL keeps a log in etcd's files and format. See package raftlog's Storage for its contract.
type WAL struct {
	opts Options
	log  *zap.Logger
	snap *snap.Snapshotter

	hold, pin hold
	removing  sync.Mutex // guards finding and removing segments; taken before mu
	cursors   *cursors

	beforePurge atomic.Pointer[func(first uint64)] // may be nil

	mu     sync.Mutex
	wal    *appender
	broken bool  // wal holds a part of a failed write; Reopen must come first
	lost   error // the reason why no further save can succeed
	saved  position
	// again is the state to repeat with the next Save. The appender knows no state when it is opened, and would
	// begin the next segment without it.
	again *raftpb.HardState
}

// position describes the data that is certainly saved.
type position struct {
	identity    Identity
	start       *walpb.Snapshot // where the log was opened; earlier entries are not read
	index, term uint64          // of the last entry, or of the snapshot that the log begins after
	state       *raftpb.HardState
	end         fileEnd // after the last record that was synced
}

// New returns a log that is not open. It touches no file.
func New(opts Options) *WAL {
	opts.Logger = cmp.Or(opts.Logger, zap.NewNop())
	return &WAL{cursors: new(cursors), opts: opts, log: opts.Logger, snap: snap.New(opts.Logger, opts.SnapDir)}
}

// Identity returns the identity that the log was created with, or false if there is no log. It changes nothing.
func (w *WAL) Identity() (Identity, bool, error) {
	return ReadIdentity(w.opts.WALDir)
}

// Open checks the log and opens it at the newest snapshot that is not newer than applied. A zero id accepts the log of
// any member. A torn end, which only a crash leaves, is cut off; the original file is kept beside it as .broken.
func (w *WAL) Open(id Identity, applied uint64) (*Recovered, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	found, exists, err := ReadIdentity(w.opts.WALDir)
	if err != nil {
		return nil, err
	}
	if !exists {
		return nil, fmt.Errorf("%s contains no write-ahead log", w.opts.WALDir)
	}
	if id != (Identity{}) && id != found {
		return nil, &IdentityError{Path: w.opts.WALDir, Want: id, Got: found}
	}
	s, err := w.prepare(applied)
	if err != nil {
		return nil, err
	}
	rec, err := w.openAt(s)
	if err != nil {
		return nil, err
	}
	w.notePosition(rec)
	w.saved.start = s.start
	w.saved.end = s.end
	return rec, nil
}

// prepare checks the log and repairs a torn end, while it holds the log's lock.
func (w *WAL) prepare(applied uint64) (*scanned, error) {
	all, err := segments(w.opts.WALDir)
	if err != nil {
		return nil, err
	}
	tail, err := fileutil.TryLockFile(all[len(all)-1].path, os.O_RDWR, fileutil.PrivateFileMode)
	if err != nil {
		return nil, w.openError(err)
	}
	s, err := w.scanDurably(tail.File, func() (*scanned, error) { return scan(all, applied) })
	if err == nil {
		err = removeUnused(w.opts.WALDir)
	}
	if err == nil {
		err = purge(w.log, w.opts.WALDir, ".broken", w.opts.MaxWALs, "")
	}
	if err == nil {
		err = w.makeDirs()
	}
	if err == nil {
		err = w.syncDir(w.opts.WALDir)
	}
	return s, errors.Join(err, tail.Close())
}

// removeUnused removes files prepared for the next segment, and what a crash has left of Create's directory. The wal
// package would reuse the files as they are, but a crash may have left a partly written segment.
func removeUnused(dir string) error {
	unused, err := filepath.Glob(filepath.Join(dir, "*.tmp"))
	if err != nil {
		return err
	}
	for _, path := range unused {
		if err := os.RemoveAll(path); err != nil {
			return fmt.Errorf("remove an unused segment: %w", err)
		}
	}
	return nil
}

// openAt opens the scanned segments for writing.
func (w *WAL) openAt(s *scanned) (*Recovered, error) {
	rec, err := s.recovered()
	if err != nil {
		return nil, w.openError(err)
	}
	if w.wal, err = w.openAppender(s, rec); err != nil {
		return nil, w.openError(err)
	}
	return rec, nil
}

func (w *WAL) openError(err error) error {
	if errors.Is(err, fileutil.ErrLocked) {
		return fmt.Errorf("write-ahead log %s: %w", w.opts.WALDir, ErrHeld)
	}
	return fmt.Errorf("read write-ahead log %s: %w", w.opts.WALDir, err)
}

// notePosition records the content of an opened log.
func (w *WAL) notePosition(rec *Recovered) {
	w.saved.identity = rec.Identity
	w.saved.index, w.saved.term = rec.Last()
	w.saved.state, w.again = rec.HardState, rec.HardState
}

// Save appends entries and then state and returns when they are durable.
func (w *WAL) Save(state *raftpb.HardState, entries []*raftpb.Entry) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.save(state, entries)
}

func (w *WAL) save(state *raftpb.HardState, entries []*raftpb.Entry) error {
	if err := w.append(state, entries); err != nil {
		return err
	}
	if !raft.IsEmptyHardState(state) {
		w.saved.state = state
	}
	if n := len(entries); n > 0 {
		w.saved.index, w.saved.term = entries[n-1].GetIndex(), entries[n-1].GetTerm()
	}
	w.saved.end = w.wal.synced
	return nil
}

// append writes records. The caller records them as saved.
func (w *WAL) append(state *raftpb.HardState, entries []*raftpb.Entry) error {
	if err := w.usable(); err != nil {
		return err
	}
	if raft.IsEmptyHardState(state) {
		state = w.again
	}
	if err := w.wal.Save(state, entries); err != nil {
		return w.writeFailed(err)
	}
	w.again = nil
	return nil
}

// appendSnapshot writes a snapshot's record and syncs.
func (w *WAL) appendSnapshot(record *walpb.Snapshot) error {
	if err := w.usable(); err != nil {
		return err
	}
	if err := w.wal.SaveSnapshot(record); err != nil {
		return w.writeFailed(err)
	}
	return nil
}

// usable returns an error if the log can't be written now, or at all.
func (w *WAL) usable() error {
	if w.lost == nil && w.broken {
		return fmt.Errorf("write-ahead log: an earlier write failed: %w", ErrNotSaved)
	}
	return w.lost
}

// writeFailed distinguishes temporary from final failures. A failed sync is final, except for a lack of space: the
// kernel may have dropped the data, and reports the failure only once. The WAL therefore remembers it.
func (w *WAL) writeFailed(err error) error {
	w.broken = true
	var pathErr *fs.PathError
	full := errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
	crowded := errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) // too many open files: no new segment
	if full || crowded || errors.Is(err, syscall.EIO) && errors.As(err, &pathErr) && pathErr.Op == "write" {
		return fmt.Errorf("write-ahead log: %w: %w", ErrNotSaved, err)
	}
	return w.lose(fmt.Errorf("write-ahead log: %w", err))
}

// lose records the reason why no further save can succeed.
func (w *WAL) lose(err error) error {
	w.broken, w.lost = true, err
	return err
}

// SaveSnapshot records a snapshot and releases files that are not needed after it.
func (w *WAL) SaveSnapshot(s *raftpb.Snapshot) error {
	if err := w.saveFile(s); err != nil {
		return err
	}
	w.removing.Lock()
	defer w.removing.Unlock()
	unneeded, err := w.recordSnapshot(s.GetMetadata(), w.keep())
	if err != nil {
		return err
	}
	// Saves do not wait for the removals, which are slow on some file systems.
	err = errors.Join(
		w.removeSegments(w.unheld(unneeded)),
		purge(w.log, w.opts.SnapDir, ".snap", w.opts.MaxSnapshots, snapshotName(s.GetMetadata())),
	)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotPurged, err)
	}
	return nil
}

// spareSegments is for how many more segments the disk should have space. With less, the log keeps only those that it
// needs.
const spareSegments = 4

// keep returns the number of segments to keep.
func (w *WAL) keep() int {
	free, err := space.Free(w.opts.WALDir)
	if err == nil && free < spareSegments*wal.SegmentSizeBytes {
		return min(w.opts.MaxWALs, 1) // 0 still keeps all of them
	}
	return w.opts.MaxWALs
}

// saveFile writes the snapshot's file. It must precede the snapshot's record, since etcd expects a file for each
// record. It needs no lock.
func (w *WAL) saveFile(s *raftpb.Snapshot) error {
	// The snap package would follow a link. In the directory of another user, a link may lead to any file of root's.
	err := os.Remove(filepath.Join(w.opts.SnapDir, snapshotName(s.GetMetadata())))
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		err = w.snap.SaveSnap(s)
	}
	if err == nil {
		err = w.syncDir(w.opts.SnapDir)
	}
	if err != nil {
		return fmt.Errorf("write snapshot file: %w: %w", ErrNotSaved, err)
	}
	return nil
}

// snapshotName returns the name that the snap package gives to a snapshot's file.
func snapshotName(m *raftpb.SnapshotMetadata) string {
	return fmt.Sprintf("%016x-%016x.snap", m.GetTerm(), m.GetIndex())
}

// recordSnapshot writes a snapshot's record. It returns the segments beyond keep that may be removed from now on.
func (w *WAL) recordSnapshot(m *raftpb.SnapshotMetadata, keep int) (unneeded []string, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	// Readers ignore a snapshot that is ahead of the commit index, which is saved lazily.
	if w.saved.state.GetCommit() < m.GetIndex() {
		state := &raftpb.HardState{
			Term: new(w.saved.state.GetTerm()), Vote: new(w.saved.state.GetVote()), Commit: new(m.GetIndex()),
		}
		if err := w.save(state, nil); err != nil {
			return nil, err
		}
	}
	record := recordOf(m)
	if err := w.appendSnapshot(record); err != nil {
		return nil, err
	}
	w.saved.start, w.saved.end = record, w.wal.synced
	if unneeded, err = w.unneeded(keep); err != nil {
		return nil, fmt.Errorf("write-ahead log: %w: %w", ErrNotPurged, err)
	}
	return unneeded, w.release(m.GetIndex())
}

// release closes the segments that are not needed after a snapshot, so that their removal frees space.
func (w *WAL) release(index uint64) error {
	if err := w.wal.release(index); err != nil {
		return w.lose(fmt.Errorf("write-ahead log: release segments: %w", err))
	}
	return nil
}

// SaveReceived records a snapshot from another member and then state. The log begins anew after the snapshot. The order
// matters: a record ahead of the commit index is ignored, while a commit index without entries or record would make the
// log incomplete.
func (w *WAL) SaveReceived(s *raftpb.Snapshot, state *raftpb.HardState) error {
	if err := w.saveFile(s); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	m := s.GetMetadata()
	record := recordOf(m)
	if err := w.appendSnapshot(record); err != nil {
		return err
	}
	if err := w.append(state, nil); err != nil {
		return err
	}
	// The appender does not sync a state that only commits.
	if err := w.wal.Sync(); err != nil {
		return w.writeFailed(err)
	}
	// Set only after all writes succeeded: Reopen removes the records after the saved end.
	w.saved.start, w.saved.index, w.saved.term = record, m.GetIndex(), m.GetTerm()
	w.saved.end = w.wal.synced
	if !raft.IsEmptyHardState(state) {
		w.saved.state = state
	}
	return w.release(m.GetIndex())
}

func recordOf(m *raftpb.SnapshotMetadata) *walpb.Snapshot {
	return &walpb.Snapshot{Index: new(m.GetIndex()), Term: new(m.GetTerm()), ConfState: m.GetConfState()}
}

// FreeBytes returns the space left to this process for segments, and for snapshots. They may share a disk.
func (w *WAL) FreeBytes() (segments, snapshots uint64, err error) {
	forSegments, err := space.Free(w.opts.WALDir)
	if err != nil {
		return 0, 0, err
	}
	forSnapshots, err := space.Free(w.opts.SnapDir)
	return uint64(forSegments), uint64(forSnapshots), err
}

// Close syncs and closes the log.
func (w *WAL) Close() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.wal == nil {
		return nil
	}
	if w.broken {
		_ = w.close() // the rest of a failed write is not needed
		return nil
	}
	return errors.Join(w.wal.Sync(), w.close())
}

// close closes the segments without a sync.
func (w *WAL) close() error {
	err := w.wal.close()
	w.wal = nil
	return err
}
