// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package restore

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/sqlstore/archive"
	"keelson.io/keelson/sqlstore/archive/timeline"
	"keelson.io/keelson/sqlstore/backend"
	"keelson.io/keelson/sqlstore/sqldb"
)

// Result is what Build has made.
type Result struct {
	// Base is the snapshot from which the replay began.
	Base *archive.Manifest
	Position
	// Hashes is the number of recorded hashes that the store was compared with.
	Hashes int
}

// WriteBase writes the first base that is not damaged as a keelson database to path, where there must be no file.
func (p *Plan) WriteBase(ctx context.Context, path string) (*archive.Manifest, error) {
	var failed []error
	for _, m := range p.Bases {
		err := WriteSnapshot(ctx, p.backups.Place, m, path)
		if err == nil {
			for _, err := range failed {
				p.Warnings = append(p.Warnings, fmt.Sprintf("the snapshot %s is used instead of a damaged one: %v", m.Name, err))
			}
			return m, nil
		}
		if !errors.Is(err, archive.ErrDamaged) {
			return nil, fmt.Errorf("snapshot %s: %w", m.Name, err)
		}
		failed = append(failed, err)
	}
	var nearest []choice
	for i := range p.backups.periods {
		if o := &p.backups.periods[i]; o != p.period && o.To().Time.Before(p.period.From().Time) {
			nearest = []choice{endOf(o)}
		}
	}
	return nil, offer(errors.Join(failed...), append(nearest, p.later(0)...)...)
}

// later returns the first snapshot after an entry that is not among the bases.
func (p *Plan) later(index uint64) []choice {
	for _, m := range p.Bases {
		index = max(index, m.RaftIndex)
	}
	return p.backups.after(p.period, index)
}

// WriteSnapshot writes a snapshot as a keelson database to path, where there must be no file.
func WriteSnapshot(ctx context.Context, place archive.Place, m *archive.Manifest, path string) error {
	if m.Format == archive.FormatNative {
		return m.Fetch(ctx, place, path)
	}
	file, remove, err := m.Database(ctx, place, filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(backend.Import(ctx, file, sqldb.Options{Path: path, Clock: clockwork.NewRealClock()}), remove())
}

// Build writes the store of the moment to path, and its history of objects beside it. path must be in an empty folder,
// which the caller removes after an error. Errors: those of Advance, ErrNotCovered, and archive.ErrDamaged.
func (p *Plan) Build(ctx context.Context, path string) (*Result, error) {
	base, err := p.WriteBase(ctx, path)
	if err != nil {
		return nil, err
	}
	r, err := Open(ctx, path, Options{Base: base, History: p.History, Skipped: func(err error) {
		p.Warnings = append(p.Warnings, "another file is used instead of a damaged one: "+err.Error())
	}})
	if err != nil {
		return nil, err
	}
	if err = r.Advance(ctx, p.backups.Log, p.Until, p.period.Snapshots); err == nil {
		err = r.settle(ctx)
	}
	if err == nil {
		err = p.checkReached(ctx, r, base)
	}
	at := r.Position()
	if unreadable(err) {
		next := p.later(at.Index)
		// A snapshot of the wanted revision needs no log.
		if i := slices.IndexFunc(p.Bases, func(m *archive.Manifest) bool { return m.Revision == p.Until.Revision }); i > slices.Index(p.Bases, base) {
			next = []choice{{p.Timeline, timeline.Edge{Index: p.Bases[i].RaftIndex, Revision: p.Until.Revision, Time: p.Bases[i].Time}, ""}}
		}
		err = offer(err, append([]choice{at.choice()}, next...)...)
	} else if errors.Is(err, ErrDiffers) {
		err = offer(err, append(p.backups.after(p.period, base.RaftIndex-1), p.backups.after(p.period, at.Index-1)...)...)
	}
	if err = errors.Join(err, r.Close(ctx)); err != nil {
		return nil, err
	}
	return &Result{Base: base, Position: at, Hashes: r.checks.compared}, nil
}

// checkReached returns an error unless the store is at the moment.
func (p *Plan) checkReached(ctx context.Context, r *Replayer, base *archive.Manifest) error {
	at := r.Position()
	if !at.reached(p.Until) {
		return offer(fmt.Errorf("%w: the log ends before %s", ErrNotCovered, p.Until), at.choice())
	}
	if p.asked.Time.IsZero() || at.Index != base.RaftIndex {
		return nil
	}
	// A snapshot has the time at which it was begun, in whole seconds.
	low, high, err := r.store.RevisionsAt(ctx, []byte{0}, []byte{0}, p.asked.Time.UnixMilli(), nil)
	if err == nil && max(low, high) < base.Revision {
		err = offer(fmt.Errorf("%w: the snapshot %s has writes after %s", ErrNotCovered, base.Name, p.asked), at.choice())
	}
	return err
}
