// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ship

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/internal/space"
	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore/wire"
)

const (
	// compareEvery is the number of intervals between two inspections of the location.
	compareEvery = 12
	// A file may take two intervals, at least minPutLimit, and the time that it needs on a link of slowestRate bytes a
	// second. A connection that has died silently must not cost minutes.
	minPutLimit = 5 * time.Second
	slowestRate = 64 << 10
	// repeatReport is the time after which a failure that lasts is logged again.
	repeatReport = time.Minute
)

// term is the state of a Shipper while this member leads.
type term struct {
	*Shipper

	// The open location; nil after a failure.
	place      archive.Place
	files      *walarchive.Log
	recipients []string // of the open location, see rekey
	packer     *walarchive.Packer
	close      context.CancelFunc
	where      string // names the last open location

	at      walarchive.Position // of the last stored entry; zero until the location was compared
	resumed uint64              // this term has stored all entries after this one, up to at
	cursor  *disk.Cursor        // after at, or after pending
	pending *packed
	checked int64                        // the revision of the last hash that was packed
	agreed  map[walarchive.Position]bool // positions in the location that need no comparison
	shipped target                       // the last one that is stored with all before it
	failed  time.Time                    // when a failure was last logged; zero after a success
	// answered says that the location has served a request of this step. An idle step sends none.
	answered bool

	// These connect the term with its goroutine maintain. position is a copy of at.
	position    atomic.Pointer[walarchive.Position]
	inspectNow  chan struct{}
	inspections chan *inspection
}

// packed is a file that is not stored yet.
type packed struct {
	walarchive.File
	data    []byte
	bytes   int64 // of its entries
	written int64 // the time of the last entry that has one, in milliseconds
}

// step stores all entries that are applied.
func (t *term) step(ctx context.Context) error {
	if err := t.connect(ctx); err != nil {
		return err
	}
	if id, _ := t.stored(); id != t.at.Timeline {
		t.moveTo(walarchive.Position{})
	}
	if t.at.Timeline == 0 {
		if !t.Log.Status().Lead {
			return raftlog.ErrNotLeader
		}
		if err := t.resume(ctx); err != nil {
			return err
		}
	}
	err := t.ship(ctx)
	if t.base.known() == 0 {
		select {
		case t.inspectNow <- struct{}{}:
		default:
		}
	}
	return err
}

// connect opens the location. A failure closes it, because its credentials may have been replaced.
func (t *term) connect(ctx context.Context) error {
	if t.place.IsOpen() {
		return nil
	}
	ctx, t.close = context.WithCancel(ctx)
	place, err := t.open(ctx)
	if err != nil {
		return err
	}
	t.place = place
	t.files = walarchive.In(place)
	t.where = place.String()
	return nil
}

func (t *term) disconnect() {
	if t.close != nil {
		t.close()
	}
	t.place = archive.Place{}
	t.packer = nil
}

// moveTo makes the next file follow a position.
func (t *term) moveTo(at walarchive.Position) {
	t.at = at
	t.cursor = t.newCursor(at.Index + 1)
	t.pending = nil
	t.resumed = at.Index
	t.needed.Store(at.Index + 1)
	t.position.Store(&at)
}

// target is the position of the store at one time.
type target struct {
	time        time.Time
	checks      []walarchive.Check // the oldest first
	index, term uint64
	revision    int64
}

// target looks at the store. The order of the calls puts the time and the hashes before the entry.
func (t *term) target() (to target) {
	to.time = t.Clock.Now()
	for _, h := range t.Store.CompactHashes() {
		if h.HashRevision > t.checked {
			to.checks = append([]walarchive.Check{{Revision: h.HashRevision, CompactRevision: h.CompactRevision, HashKV: h.Hash}}, to.checks...)
		}
	}
	to.index, to.term, to.revision = t.Store.Position()
	return to
}

// ship stores the entries after at.
func (t *term) ship(ctx context.Context) error {
	to := t.target()
	for t.at.Index < to.index {
		if t.pending == nil {
			if err := t.rekey(ctx); err != nil {
				return err
			}
			if err := t.pack(to); isLost(err) {
				t.skipTo(walarchive.Begin(t.at.Timeline, to.index), err)
				break
			} else if err != nil {
				t.moveTo(t.at)
				return err
			}
		}
		if err := t.put(ctx); err != nil {
			return err
		}
	}
	t.shipped = to
	t.exportComplete()
	return nil
}

// exportComplete exports the time up to which all writes can be restored, or asks for the snapshot that this needs.
func (t *term) exportComplete() {
	if t.Log.Status().Lead && t.base.continued() && !t.shipped.time.IsZero() {
		t.Metrics.Complete.Set(seconds(t.shipped.time.UnixMilli()))
	}
	t.askForSnapshot(false)
}

func seconds(milliseconds int64) float64 { return float64(milliseconds) / 1000 }

// isLost says whether no further attempt will read the entries from the segments.
func isLost(err error) bool {
	return errors.Is(err, disk.ErrGone) || errors.As(err, new(*disk.CorruptError))
}

// skipTo begins a new chain after a gap.
func (t *term) skipTo(at walarchive.Position, cause error) {
	t.reportGap(zap.Uint64("last-stored-index", t.at.Index), zap.Uint64("next-index", at.Origin), zap.Error(cause))
	t.moveTo(at)
	t.base.filesBegin(at.Origin)
}

func (t *term) reportGap(fields ...zap.Field) {
	t.Metrics.Gaps.Inc()
	t.Logger.Error("the WAL archive has a gap, so the points in time between the gap and the next snapshot cannot be restored", fields...)
}

// pack makes the next file.
func (t *term) pack(to target) (err error) {
	if t.packer == nil {
		t.packer = walarchive.NewPacker(archive.Seal(t.place))
	}
	t.packer.Begin(t.at)
	p := new(packed)
	last := uint64(0)
	err = read(t.cursor, to, func(e *raftpb.Entry) bool {
		t.packer.Add(e)
		last = e.GetIndex()
		p.bytes += int64(len(e.Data))
		if e.GetType() == raftpb.EntryNormal {
			p.written = max(p.written, wire.EntryTime(e.Data))
		}
		return !t.packer.Full()
	})
	if err != nil {
		return err
	}
	// The name's time says how far a restore gets, so a file of a backlog must not have the present.
	revision := int64(0)
	at := t.Clock.Now()
	if last == to.index {
		revision = to.revision
		for _, c := range to.checks {
			t.packer.AddCheck(c)
			t.checked = c.Revision
		}
		at = to.time
	} else if p.written > 0 && p.written < at.UnixMilli() {
		at = time.UnixMilli(p.written)
	}
	if p.File, p.data, err = t.packer.End(revision, at); err == nil {
		t.pending = p
	}
	return err
}

// newCursor returns a cursor before an entry of the member's WAL.
func (s *Shipper) newCursor(next uint64) *disk.Cursor {
	c := disk.NewCursor(s.WALDir, next)
	c.Closing = s.ClosingSegment
	return c
}

// read passes the entries of a cursor to fn, up to a target, as disk.Cursor.Read does. fn must not keep them.
func read(c *disk.Cursor, to target, fn func(*raftpb.Entry) bool) error {
	e := &raftpb.Entry{Index: new(uint64), Term: new(uint64), Type: new(raftpb.EntryType)}
	return c.Read(to.index, to.term, func(got disk.Committed) bool {
		*e.Index = got.Index
		*e.Term = got.Term
		*e.Type = raftpb.EntryType(got.Type)
		e.Data = got.Data
		return fn(e)
	})
}

// put stores the pending file. After an error it stays pending, so that the next attempt has the same name.
func (t *term) put(ctx context.Context) error {
	p := t.pending
	if err := t.checkSpace(uint64(len(p.data))); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, max(2*t.Interval, minPutLimit)+time.Duration(len(p.data)/slowestRate)*time.Second)
	defer cancel()
	if err := t.files.Put(ctx, p.File, p.data); err != nil {
		return err
	}
	t.at = p.After
	t.pending = nil
	t.agreed[p.After] = true
	t.answered = true
	t.position.Store(&p.After)
	t.needed.Store(p.First()) // after a restart, the comparison reads this file's entries
	t.base.add(p.Last(), p.bytes)
	t.Metrics.StoredBytes.Add(float64(len(p.data)))
	if p.written > 0 {
		t.Metrics.LastWrite.Set(seconds(p.written))
	}
	return nil
}

// checkSpace keeps a directory on the data's disk from taking of its reserve. A directory with room is on another disk.
func (t *term) checkSpace(more uint64) error {
	if t.Location.Dir == "" {
		return nil
	}
	for _, dir := range []string{t.DataDir, t.Location.Dir} {
		if free, err := space.Free(dir); err != nil || uint64(free) >= more+t.ReserveBytes {
			return nil // Put creates a directory that is missing, and reports other faults
		}
	}
	return fmt.Errorf("%w: archiving more WAL to %s would use part of the %d bytes that are reserved for the store",
		archive.ErrNoSpace, t.Location.Dir, t.ReserveBytes)
}

// report counts and logs the result of a step.
func (t *term) report(ctx context.Context, err error) {
	switch {
	case ctx.Err() != nil, errors.Is(err, raftlog.ErrNotLeader):
	case err != nil:
		t.disconnect()
		reason := archive.Reason(err)
		t.Metrics.Failures.WithLabelValues(reason).Inc()
		if t.Clock.Since(t.failed) >= repeatReport {
			t.failed = t.Clock.Now()
			t.Logger.Error("cannot archive the WAL", zap.String("reason", reason),
				zap.Duration("next-attempt-in", t.Interval), zap.Error(err))
		}
	case !t.failed.IsZero() && t.answered:
		t.failed = time.Time{}
		t.Logger.Info("WAL archiving has resumed", zap.String("place", t.where), zap.Uint64("index", t.at.Index))
		t.askForSnapshot(true)
	}
	t.answered = false
}
