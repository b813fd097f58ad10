// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"sync"
	"sync/atomic"

	"go.etcd.io/etcd/server/v3/storage/wal"
)

// maxHeldSegments bounds the segments that only a hold keeps: about 1 GB.
const maxHeldSegments = 16

// hold is what a reader of the segments has asked for.
type hold struct {
	from, reserve atomic.Uint64
	keeps         atomic.Bool // there are segments that only the hold keeps
	removing      sync.Mutex  // guards finding and removing segments; taken before WAL.mu
}

// Hold keeps the segments with the entries from an index on, for a Cursor; 0 keeps none. It keeps at most
// maxHeldSegments more than the WAL would, and none that the disk needs to have reserve bytes and spareSegments free.
// The holder calls it regularly, because others may fill the disk while the WAL is idle. Errors: those of a removal.
func (w *WAL) Hold(from, reserve uint64) error {
	w.hold.from.Store(from)
	w.hold.reserve.Store(reserve)
	if !w.hold.keeps.Load() || w.hasRoomToHold() {
		return nil
	}
	w.hold.removing.Lock()
	defer w.hold.removing.Unlock()
	keep := w.keep()
	w.mu.Lock()
	unneeded, err := w.unneeded(keep)
	w.mu.Unlock()
	if err != nil {
		return err
	}
	return w.removeSegments(w.unheld(unneeded))
}

func (w *WAL) hasRoomToHold() bool {
	free, err := FreeBytes(w.opts.WALDir)
	return err == nil && free >= w.hold.reserve.Load()+spareSegments*uint64(wal.SegmentSizeBytes)
}

// unheld returns the first of the unneeded segments that the hold does not keep. unneeded are the oldest ones.
func (w *WAL) unheld(unneeded []string) []string {
	from := w.hold.from.Load()
	n := len(unneeded)
	if from > 0 && n > 0 && w.hasRoomToHold() {
		if all, err := segments(w.opts.WALDir); err == nil && len(all) > n {
			for n > 0 && all[n].index > from {
				n--
			}
		}
		if len(unneeded)-n > maxHeldSegments {
			n = len(unneeded) // without its first entries, the holder has no use for the rest
		}
	}
	w.hold.keeps.Store(n < len(unneeded))
	return unneeded[:n]
}
