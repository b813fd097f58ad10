// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ship

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"sync"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/restore"
	"keelson.io/keelson/backup/walarchive"
)

// maxManifests is how many of the newest manifests are searched for a timeline. A snapshot costs less than more.
const maxManifests = 20

// base is the newest snapshot of the timeline, and what is stored after it. The shipper and the schedule share it.
type base struct {
	wake chan struct{}

	mu       sync.Mutex
	timeline archive.ID        // 0 while the location is not known
	snapshot *archive.Manifest // nil if there is none
	first    uint64            // the files have every entry from this one on
	bytes    int64             // of the entries after the snapshot
	made     *archive.Manifest // by the schedule, since the last search began
	asked    bool              // the schedule was woken for the snapshot that is due
}

// forget makes the location unknown.
func (b *base) forget() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.timeline = 0
	b.snapshot = nil
	b.bytes = 0
	b.asked = false
}

// known returns the timeline, or 0 while the location is not known.
func (b *base) known() archive.ID {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.timeline
}

// find returns the newest snapshot of a timeline in a location, or nil.
func (b *base) find(ctx context.Context, place archive.Place, id archive.ID) (*archive.Manifest, error) {
	b.mu.Lock()
	known := b.snapshot
	b.made = nil
	b.mu.Unlock()
	all, err := archive.List(ctx, place)
	if err != nil {
		return nil, err
	}
	if known != nil && known.Timeline == id && slices.ContainsFunc(all, func(s archive.Snapshot) bool { return s.Name == known.Name }) {
		return known, nil
	}
	for _, s := range slices.Backward(all[max(0, len(all)-maxManifests):]) {
		switch m, err := archive.ReadManifest(ctx, place, s.Name); {
		case errors.Is(err, fs.ErrNotExist), errors.Is(err, archive.ErrDamaged), errors.Is(err, archive.ErrNewer):
		case archive.IsUnreadable(err), archive.IsDenied(err):
		case err != nil:
			return nil, err
		case m.Timeline == id:
			return m, nil
		}
	}
	return nil, nil
}

// set notes what find and a listing have shown. last is the entry that the next file follows.
func (b *base) set(id archive.ID, found *archive.Manifest, files walarchive.Files, last uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.made != nil && b.made.Timeline == id {
		found = b.made
	}
	b.timeline = id
	b.snapshot = found
	b.first = firstBefore(files, last)
	// A name does not say how large the entries are. What other leaders have stored counts by its compressed size.
	listed := int64(0)
	for _, f := range files {
		if found != nil && f.First() > found.RaftIndex {
			listed += f.Size
		}
	}
	b.bytes = max(b.bytes, listed)
}

// firstBefore returns the index from which on files have every entry up to last. It is last+1 if they lack that one.
func firstBefore(files walarchive.Files, last uint64) uint64 {
	for _, stretch := range files.Stretches() {
		if stretch[0].First() <= last && last <= stretch.End().Last() {
			return stretch[0].First()
		}
	}
	return last + 1
}

// filesBegin notes a gap before an entry.
func (b *base) filesBegin(first uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.first = first
}

// add counts the entries of a stored file, which ends at last.
func (b *base) add(last uint64, bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.snapshot != nil && last > b.snapshot.RaftIndex {
		b.bytes += bytes
	}
}

// continued says whether the files continue a snapshot.
func (b *base) continued() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.snapshot != nil && b.snapshot.RaftIndex+1 >= b.first
}

// Due implements schedule.Log.
func (s *Shipper) Due() string {
	b := &s.base
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.timeline == 0:
		return ""
	case b.snapshot == nil:
		return "the timeline has no snapshot"
	case b.snapshot.RaftIndex+1 < b.first:
		return "the WAL archive has a gap"
	case b.snapshot.KeelsonVersion != s.Version:
		return "the last snapshot was taken by a different keelson release"
	case !restore.SameFlags(b.snapshot.Flags, s.Flags):
		return "the last snapshot was taken with different flags, and a WAL replay needs the current flags"
	case b.snapshot.LogInterval != 0 && b.snapshot.LogInterval < s.Interval:
		return "the last snapshot records a shorter --snapshot-log-interval, so a promotion would not wait long enough"
	case b.bytes >= s.SnapshotBytes:
		return "the WAL has grown by --snapshot-log-bytes since the last snapshot"
	}
	return ""
}

// Wake implements schedule.Log.
func (s *Shipper) Wake() <-chan struct{} { return s.base.wake }

// Stored implements schedule.Log.
func (s *Shipper) Stored(m *archive.Manifest) {
	b := &s.base
	b.mu.Lock()
	defer b.mu.Unlock()
	b.made = m
	b.asked = false
	if b.timeline != 0 && m.Timeline == b.timeline {
		b.snapshot = m
		b.bytes = 0
	}
}

// askForSnapshot wakes the schedule if a snapshot is due. It does so once, unless again is set: a schedule that fails
// has its own pauses, because each attempt copies the store.
func (s *Shipper) askForSnapshot(again bool) {
	due := s.Due() != ""
	b := &s.base
	b.mu.Lock()
	defer b.mu.Unlock()
	mayAsk := again || !b.asked
	if due && mayAsk {
		select {
		case b.wake <- struct{}{}:
		default:
		}
	}
	b.asked = due
}
