// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import "go.uber.org/zap"

// Hold is Storage.Hold.
func (l *Log) Hold(from, reserve uint64) error { return l.storage.Hold(from, reserve) }

// pinSegmentsLocked tells the WAL in the background which entries are pinned. It runs at each tick, because others may
// fill the disk. If a purge comes first, beforePurge keeps the entries.
func (l *Log) pinSegmentsLocked() {
	s := &l.transfers
	from := uint64(0)
	if len(s.pins) > 0 {
		from = l.unpinnedLocked() + 1
		if len(l.whole.evicted) > 0 {
			from = l.whole.evicted[0].first
		}
	}
	if s.pinning || (from == 0 && s.pinnedFrom == 0) {
		return
	}
	s.pinning = true
	before := s.pinnedFrom
	l.background(func() {
		if before > 0 && l.opts.PutOffSnapshots != nil && l.opts.PutOffSnapshots() {
			from = before // another process may be copying the segments
		}
		if err := l.storage.Pin(from, l.opts.ReserveBytes); err != nil {
			l.opts.Logger.Warn("cannot remove old WAL or raft snapshot files", zap.Error(err))
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		s.pinning, s.pinnedFrom = false, from
	})
}
