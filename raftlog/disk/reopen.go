// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
)

// Reopen removes what a failed Save wrote, and makes Save possible again. If data of earlier saves is missing, the
// error is final.
func (w *WAL) Reopen() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.lost != nil {
		return w.lost
	}
	if w.wal != nil {
		if err := w.close(); err != nil {
			return w.lose(fmt.Errorf("write-ahead log: close after a failed write: %w", err))
		}
	}
	if err := w.cutUnsaved(); err != nil {
		return w.writeFailed(err)
	}
	s, rec, err := w.reopen()
	if err != nil {
		return w.writeFailed(err)
	}
	if err := w.saved.check(rec); err != nil {
		return w.lose(errors.Join(err, w.close()))
	}
	// The files do not hold a commit index that was not synced.
	w.again = w.saved.state
	w.saved.end = s.end
	w.broken = false
	return nil
}

// reopen opens the log where it was opened, or began anew, before.
func (w *WAL) reopen() (*scanned, *Recovered, error) {
	// The failed write may have begun the next segment in one of them.
	if err := removeUnused(w.opts.WALDir); err != nil {
		return nil, nil, err
	}
	all, err := segments(w.opts.WALDir)
	if err != nil {
		return nil, nil, err
	}
	s, err := scan(all, w.saved.start.GetIndex())
	if err != nil {
		return nil, nil, err
	}
	s.start = w.saved.start
	rec, err := w.openAt(s)
	return s, rec, err
}

// cutUnsaved cuts the log off after the last synced record. Later records may be incomplete or in the kernel's cache
// only, so they must be saved again from the beginning.
func (w *WAL) cutUnsaved() error {
	all, err := segments(w.opts.WALDir)
	if err != nil {
		return err
	}
	last := slices.IndexFunc(all, func(s segment) bool { return s.seq == w.saved.end.seq })
	if last < 0 {
		return fmt.Errorf("segment %d of the WAL is missing", w.saved.end.seq)
	}
	// The newest segment goes first, so that the remaining files are a valid log at any time.
	for _, s := range slices.Backward(all[last+1:]) {
		if err := os.Remove(s.path); err != nil {
			return fmt.Errorf("remove a segment that was not saved: %w", err)
		}
	}
	if err := w.syncDir(w.opts.WALDir); err != nil {
		return err
	}
	return w.cutSegment(all[last].path, w.saved.end.off)
}

// syncDir makes the names in a directory durable.
func (w *WAL) syncDir(path string) error {
	if w.opts.UnsafeNoFsync {
		return nil
	}
	dir, err := fileutil.OpenDir(path)
	if err != nil {
		return err
	}
	return errors.Join(fileutil.Fsync(dir), dir.Close())
}

// cutSegment cuts a segment off at end, unless only zeros follow.
func (w *WAL) cutSegment(path string, end int64) error {
	b, unmap, err := mapFile(path)
	if err != nil {
		return err
	}
	if int64(len(b)) < end {
		return errors.Join(fmt.Errorf("records that were already saved are missing from %s", path), unmap())
	}
	rest := isZero(b[end:])
	if err := unmap(); err != nil || rest {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	err = f.Truncate(end)
	if err == nil && !w.opts.UnsafeNoFsync {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// check says whether rec holds what p says.
func (p *position) check(rec *Recovered) error {
	if rec.Identity != p.identity {
		return fmt.Errorf("write-ahead log: reopened as that of member %x of cluster %x", rec.Identity.MemberID, rec.Identity.ClusterID)
	}
	if rec.HardState.GetTerm() < p.state.GetTerm() {
		return fmt.Errorf("write-ahead log: reopened at term %d, term %d was saved", rec.HardState.GetTerm(), p.state.GetTerm())
	}
	if p.index > rec.Snapshot.GetIndex() && rec.log.term(p.index) != p.term {
		return fmt.Errorf("write-ahead log: reopened without entry %d of term %d, which was saved", p.index, p.term)
	}
	return nil
}
