// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package walarchive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/backup/archive"
)

// Audit is what Examine has found.
type Audit struct {
	Contents Contents
	// Entries is the number of entries that were read and compared with the chain.
	Entries uint64
	// NoKey is archive.ErrNoKey if of some files only the stored bytes could be checked.
	NoKey error
	// Problems are corrupt files and snapshots, and forks that names do not show. Contents.Spans has the others.
	Problems []error
}

// Examine reads the whole WAL archive of a location, and the snapshots with which its periods begin. A Keeper may work
// meanwhile. Errors: ctx's, or one of the location.
func Examine(ctx context.Context, place archive.Place) (a Audit, err error) {
	log := In(place)
	checked := map[File]bool{}
	for again := true; again; { // a file that is gone has been merged, and the next listing has its entries
		if a.Contents, err = Survey(ctx, place); err != nil {
			return a, err
		}
		again = false
		for _, f := range a.Contents.Files {
			if checked[f] {
				continue
			}
			checked[f] = true
			if err := log.Verify(ctx, f); errors.Is(err, fs.ErrNotExist) {
				again = true
			} else if err := a.note(err); err != nil {
				return a, err
			}
		}
	}
	a.Problems = append(a.Problems, a.Contents.Unusable...)
	for _, p := range a.Contents.Periods() {
		if p.Files == nil {
			continue
		}
		if err := errors.Join(a.note(p.Snapshots[0].ReadBack(ctx, place)), a.note(a.read(ctx, log, &p))); err != nil {
			return a, err
		}
	}
	return a, nil
}

// read follows the chain through a period.
func (a *Audit) read(ctx context.Context, log *Log, p *Period) error {
	r := Reader{Log: log, At: Of(p.Snapshots[0]), Entry: func(*raftpb.Entry, *File) error {
		a.Entries++
		return nil
	}}
	err := r.Read(ctx)
	if errors.Is(err, ErrGap) && r.At.Index >= p.Files.End().Last() {
		return nil // the end of the period
	}
	return err
}

// note returns an error unless it is a finding.
func (a *Audit) note(err error) error {
	switch {
	case errors.Is(err, archive.ErrNoKey):
		a.NoKey = err
	case errors.Is(err, ErrGap), errors.Is(err, fs.ErrNotExist):
		a.Problems = append(a.Problems, fmt.Errorf("%w. If the file was just pruned, run the check again", err))
	case errors.Is(err, ErrDamaged), errors.Is(err, ErrForked), errors.Is(err, archive.ErrDamaged), errors.Is(err, archive.ErrNewer),
		archive.IsUnreadable(err):
		if !slices.ContainsFunc(a.Problems, func(known error) bool { return known.Error() == err.Error() }) {
			a.Problems = append(a.Problems, err)
		}
	default:
		return err
	}
	return nil
}
