// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"math"
	"sync/atomic"

	"go.etcd.io/etcd/server/v3/storage/wal"

	"keelson.io/keelson/internal/space"
)

// maxHeldSegments bounds the segments that only Hold keeps: about 1 GB.
const maxHeldSegments = 16

// hold is what a reader of the segments has asked for.
type hold struct {
	from, reserve atomic.Uint64
	keeps         atomic.Bool // the hold keeps segments that the WAL does not need
}

// Hold keeps the segments with the entries from an index on, for a Cursor; 0 keeps none. It keeps at most
// maxHeldSegments more than the WAL would, and none that the disk needs to have reserve bytes and spareSegments free.
// The holder calls it regularly, because others may fill the disk while the WAL is idle. Errors: those of a removal.
func (w *WAL) Hold(from, reserve uint64) error {
	w.hold.from.Store(from)
	w.hold.reserve.Store(reserve)
	if !w.hold.keeps.Load() || w.hasRoomFor(&w.hold) {
		return nil
	}
	return w.removeUnheld()
}

// Pin is a second Hold, for members that catch up. Only the disk's space bounds it. It may keep many GB, so the
// segments that it releases do not wait for the next snapshot.
func (w *WAL) Pin(from, reserve uint64) error {
	moved := w.pin.from.Swap(from) != from
	w.pin.reserve.Store(reserve)
	if moved || (w.pin.keeps.Load() && !w.hasRoomFor(&w.pin)) {
		return w.removeUnheld()
	}
	return nil
}

func (w *WAL) removeUnheld() error {
	w.removing.Lock()
	defer w.removing.Unlock()
	keep := w.keep()
	w.mu.Lock()
	unneeded, err := w.unneeded(keep)
	w.mu.Unlock()
	if err != nil {
		return err
	}
	return w.removeSegments(w.unheld(unneeded))
}

func (w *WAL) hasRoomFor(h *hold) bool {
	free, err := space.Free(w.opts.WALDir)
	return err == nil && uint64(free) >= h.reserve.Load()+spareSegments*uint64(wal.SegmentSizeBytes)
}

// unheld returns the first of the unneeded segments that no hold keeps. unneeded are the oldest ones.
func (w *WAL) unheld(unneeded []string) []string {
	return unneeded[:min(w.releases(&w.hold, unneeded, maxHeldSegments), w.releases(&w.pin, unneeded, math.MaxInt))]
}

// releases returns how many of the unneeded segments a hold does not keep, if it may keep at most so many.
func (w *WAL) releases(h *hold, unneeded []string, most int) int {
	from := h.from.Load()
	n := len(unneeded)
	if from > 0 && n > 0 && w.hasRoomFor(h) {
		if all, err := segments(w.opts.WALDir); err == nil && len(all) > n {
			for n > 0 && all[n].index > from {
				n--
			}
		}
		if len(unneeded)-n > most {
			n = len(unneeded) // without its first entries, the holder has no use for the rest
		}
	}
	h.keeps.Store(n < len(unneeded))
	return n
}
