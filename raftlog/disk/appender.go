// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
)

// slowSync is the time from which a sync is logged.
const slowSync = time.Second

// appender appends records to a WAL and begins its segments. It writes the files that the wal package would write, and
// syncs at the same records, and when a change of membership is committed. After an error it can only be closed.
type appender struct {
	dirPath string
	noSync  bool
	log     *zap.Logger

	// locked are the segments that a start would read, oldest first. Their locks keep an etcd out. The last is written.
	locked []*lockedSegment
	dir    *os.File // stays open, so that a process without free descriptors can sync it
	spare  chan spareFile
	enc    *encoder
	synced fileEnd // the end at the last sync

	metadata []byte            // the identity, for the head of a segment
	state    *raftpb.HardState // the last one written since the WAL was opened; may be nil
	last     uint64            // index of the last entry, or of a newer snapshot
	change   uint64            // index of the last change of membership
}

// lockedSegment is an open segment.
type lockedSegment struct {
	segment
	file *fileutil.LockedFile
	off  int64 // of the next write
}

// Write implements io.Writer.
func (s *lockedSegment) Write(p []byte) (int, error) {
	start := machineClock.Now()
	n, err := s.file.Write(p)
	writeSeconds.Observe(machineClock.Since(start).Seconds())
	writeBytes.Add(float64(n))
	s.off += int64(n)
	return n, err
}

// spareFile is a file with the space for the next segment, or the error of making it.
type spareFile struct {
	file *fileutil.LockedFile
	err  error
}

// openAppender continues a WAL at the end that a scan has found. rec is the WAL's content.
func (w *WAL) openAppender(s *scanned, rec *Recovered) (*appender, error) {
	metadata, err := encodeIdentity(rec.Identity)
	if err != nil {
		return nil, err
	}
	last, _ := rec.Last()
	a := &appender{
		dirPath: w.opts.WALDir, noSync: w.opts.UnsafeNoFsync, log: w.log,
		metadata: metadata, last: last,
		change: last, // any entry may be one, which costs at most a few syncs
	}
	if a.dir, err = fileutil.OpenDir(a.dirPath); err != nil {
		return nil, err
	}
	if err := a.resume(s); err != nil {
		return nil, errors.Join(err, a.close())
	}
	a.prepareSpare()
	return a, nil
}

// resume locks the segments and clears what follows the last record.
func (a *appender) resume(s *scanned) error {
	for _, seg := range s.segments {
		file, err := fileutil.TryLockFile(seg.path, os.O_RDWR, fileutil.PrivateFileMode)
		if err != nil {
			return err
		}
		a.locked = append(a.locked, &lockedSegment{segment: seg, file: file})
	}
	tail := a.tail()
	tail.off = s.end.off
	if _, err := tail.file.Seek(tail.off, io.SeekStart); err != nil {
		return err
	}
	if err := fileutil.ZeroToEnd(tail.file.File); err != nil {
		return err
	}
	a.enc = newEncoder(tail, tail.off, s.crc)
	// An earlier process may have ended before it synced, so records may be in the kernel's cache only. They count from
	// here on.
	return a.Sync()
}

func (a *appender) tail() *lockedSegment { return a.locked[len(a.locked)-1] }

// prepareSpare takes the space for the next segment in the background.
func (a *appender) prepareSpare() {
	path := filepath.Join(a.dirPath, "0.tmp")
	size := wal.SegmentSizeBytes
	spare := make(chan spareFile, 1)
	a.spare = spare
	go func() {
		file, err := fileutil.LockFile(path, os.O_WRONLY|os.O_CREATE, fileutil.PrivateFileMode)
		if err == nil {
			if err = fileutil.Preallocate(file.File, size, true); err != nil {
				a.log.Error("failed to preallocate space when creating a new WAL", zap.Int64("size", size), zap.Error(err))
				err = errors.Join(err, file.Close())
			}
		}
		spare <- spareFile{file, err}
	}()
}

// takeSpare waits for the spare file. The caller must close it.
func (a *appender) takeSpare() (*fileutil.LockedFile, error) {
	spare := <-a.spare
	a.spare = nil
	return spare.file, spare.err
}

func (a *appender) noteChanges(entries []*raftpb.Entry) {
	for _, e := range entries {
		if e.GetType() != raftpb.EntryNormal {
			a.change = e.GetIndex()
		}
	}
}

// Save writes entries and then state. It syncs unless only the commit index changes, over normal entries.
func (a *appender) Save(state *raftpb.HardState, entries []*raftpb.Entry) error {
	if raft.IsEmptyHardState(state) && len(entries) == 0 {
		return nil
	}
	mustSync := len(entries) > 0 || state.GetTerm() != a.state.GetTerm() || state.GetVote() != a.state.GetVote()
	mayCommitChange := a.state.GetCommit() < a.change
	a.noteChanges(entries)
	for _, e := range entries {
		if err := a.enc.entry(e); err != nil {
			return err
		}
		a.last = e.GetIndex()
	}
	if err := a.writeState(state); err != nil {
		return err
	}
	switch {
	case a.tail().off >= wal.SegmentSizeBytes:
		return a.cut()
	case mustSync || mayCommitChange:
		return a.Sync()
	}
	return nil
}

func (a *appender) writeState(state *raftpb.HardState) error {
	if raft.IsEmptyHardState(state) {
		return nil
	}
	a.state = state
	return a.enc.message(recordState, state)
}

// SaveSnapshot writes a snapshot's record and syncs.
func (a *appender) SaveSnapshot(record *walpb.Snapshot) error {
	if err := walpb.ValidateSnapshotForWrite(record); err != nil {
		return err
	}
	if err := a.enc.message(recordSnapshot, record); err != nil {
		return err
	}
	a.last = max(a.last, record.GetIndex())
	return a.Sync()
}

// Sync makes all records durable.
func (a *appender) Sync() error {
	if err := a.enc.out.Flush(); err != nil {
		return err
	}
	tail := a.tail()
	if err := a.timedSync(fileutil.Fdatasync, tail.file.File); err != nil {
		return err
	}
	a.synced = fileEnd{tail.seq, tail.off}
	return nil
}

func (a *appender) timedSync(sync func(*os.File) error, f *os.File) error {
	if a.noSync {
		return nil
	}
	start := machineClock.Now()
	err := sync(f)
	took := machineClock.Since(start)
	syncSeconds.Observe(took.Seconds())
	if took > slowSync {
		a.log.Warn("slow fdatasync", zap.Duration("took", took), zap.Duration("expected-duration", slowSync))
	}
	return err
}

// cut ends the last segment, which has filled its space, and begins the next one. A segment is whole and synced before
// the next one exists, and has a synced head before it gets its name.
func (a *appender) cut() error {
	full := a.tail()
	// The segment may have been made with more space than segments have now.
	if err := full.file.Truncate(full.off); err != nil {
		return err
	}
	if err := a.Sync(); err != nil {
		return err
	}
	file, err := a.takeSpare()
	if err != nil {
		return err
	}
	next := &lockedSegment{segment: segment{seq: full.seq + 1, index: a.last + 1}, file: file}
	next.path = filepath.Join(a.dirPath, fmt.Sprintf(segmentName, next.seq, next.index))
	a.locked = append(a.locked, next)
	a.enc = newEncoder(next, 0, a.enc.crc)
	if err := a.writeHead(); err != nil {
		return err
	}
	if err := a.publish(next); err != nil {
		return err
	}
	a.prepareSpare()
	a.log.Info("created a new WAL segment", zap.String("path", next.path))
	return nil
}

// writeHead writes and syncs the records with which a segment begins.
func (a *appender) writeHead() error {
	if err := a.enc.record(recordCRC, nil, nil); err != nil {
		return err
	}
	if err := a.enc.record(recordMetadata, a.metadata, nil); err != nil {
		return err
	}
	if err := a.writeState(a.state); err != nil {
		return err
	}
	return a.Sync()
}

// publish gives the last segment its name. It opens the file again, so that errors have that name.
func (a *appender) publish(s *lockedSegment) error {
	if err := os.Rename(s.file.Name(), s.path); err != nil {
		return err
	}
	if err := a.timedSync(fileutil.Fsync, a.dir); err != nil {
		return err
	}
	a.locked = a.locked[:len(a.locked)-1]
	if err := s.file.Close(); err != nil {
		return err
	}
	file, err := fileutil.LockFile(s.path, os.O_WRONLY, fileutil.PrivateFileMode)
	if err != nil {
		return err
	}
	s.file = file
	a.locked = append(a.locked, s)
	_, err = file.Seek(s.off, io.SeekStart)
	return err
}

// release closes the segments before the one that may have the entry before index.
func (a *appender) release(index uint64) error {
	var errs []error
	for len(a.locked) > 1 && a.locked[1].index < index {
		errs = append(errs, a.locked[0].file.Close())
		a.locked = slices.Delete(a.locked, 0, 1)
	}
	return errors.Join(errs...)
}

// close closes all files, and removes the spare one. Records that are not synced may be lost.
func (a *appender) close() error {
	errs := []error{a.dir.Close()}
	for _, s := range a.locked {
		errs = append(errs, s.file.Close())
	}
	if a.spare != nil {
		if file, err := a.takeSpare(); err == nil {
			_ = os.Remove(file.Name()) // the next Open or Reopen removes it otherwise
			errs = append(errs, file.Close())
		}
	}
	return errors.Join(errs...)
}
