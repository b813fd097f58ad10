// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package salvage

import (
	"context"
	"errors"
	"fmt"

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/repair"
	"keelson.io/keelson/sqlstore/sqldb"
)

// Examine is repair.Examine for the directory of either server.
func Examine(ctx context.Context, dir datadir.Dir) (*repair.Report, error) {
	if r, err := repair.Examine(ctx, dir); !errors.Is(err, repair.ErrEtcd) {
		return r, err
	}
	f, err := Open(ctx, dir.Backend())
	if err != nil {
		return nil, err
	}
	defer f.Close()
	r := &repair.Report{Dir: dir}
	var w *WAL
	reader, err := disk.OpenReader(dir.WAL)
	if err == nil {
		defer func() { _ = reader.Close() }() // it was only read
		w, err = f.ReadWAL(ctx, reader)
		r.SetMembers(f.members(), reader.MemberID)
	}
	switch {
	case errors.As(err, new(*disk.CorruptError)):
		w = nil
		r.SetMembers(f.members(), 0)
		r.AddFault(err)
	case err != nil:
		return nil, err
	default:
		r.AddFault(w.Damage)
	}
	sound, err := f.Check(ctx, w)
	switch {
	case IsDamage(err):
		r.AddFault(fmt.Errorf("the bbolt file %s is corrupt: %w", dir.Backend(), err))
		err = f.offerBase(ctx, r, w)
	case err == nil:
		err = f.offerSound(ctx, r, w, sound)
	}
	if err != nil {
		return nil, err
	}
	if len(r.Faults) > 0 && len(f.copies) > 0 {
		r.DoubtMembers(ctx, reader, f.copies[0].AppliedIndex)
	}
	return r, nil
}

func (f *File) members() (members []sqldb.Member) {
	if len(f.copies) > 0 {
		for _, m := range f.copies[0].Members {
			members = append(members, m.Member)
		}
	}
	return members
}

func (f *File) offerBase(ctx context.Context, r *repair.Report, w *WAL) error {
	if w == nil {
		return nil
	}
	base, err := f.FindBase(ctx, w)
	if IsDamage(err) {
		r.AddFault(fmt.Errorf("the file's rows can't be salvaged: %w", err))
		return nil
	} else if err != nil {
		return err
	}
	r.Doubt = base.Doubts.String()
	r.Unchecked = len(base.Unchecked)
	r.Offer(repair.WithWAL(r.Dir.Backend(), w.Span))
	return nil
}

func (f *File) offerSound(ctx context.Context, r *repair.Report, w *WAL, sound *Sound) error {
	path := r.Dir.Backend()
	whole := repair.Restore{From: path, Index: sound.Index}
	r.Unchecked = len(sound.Unchecked)
	if w == nil {
		r.Offer(whole)
		return nil
	}
	// A killed follower's file may be newer or older than its WAL without a fault.
	if r.Members == 1 && w.Damage == nil {
		snapshot, _, _ := disk.NewestSnapshot(r.Dir.WAL) // the scan has found no fault
		if sound.IsAhead {
			r.AddFault(fmt.Errorf("the WAL in %s is truncated. It is missing entry %d, "+
				"which etcd has already applied to the bbolt file %s",
				r.Dir.WAL, sound.Index, path))
		} else if sound.Index < snapshot {
			r.AddFault(fmt.Errorf("the bbolt file %s is too old. Its last entry is %d, "+
				"but etcd needs the file to contain all entries up to %d", path, sound.Index, snapshot))
		}
	}
	r.Doubt = sound.Doubts.String()
	r.Listing = r.Command(repair.Restore{From: path, UsesWAL: !sound.IsAhead}) + " --dry-run"
	if !sound.IsAhead {
		r.OfferFrom(whole, w.Span)
		return nil
	}
	if sound.newlyUnchecked == 0 || len(r.Faults) == 0 {
		r.Offer(whole)
		return nil
	}
	if err := f.offerBase(ctx, r, w); err != nil {
		return err
	}
	if r.Best != nil {
		r.Best.NamesEnd = true
	}
	r.Newer = fmt.Sprintf("The bbolt file %s alone reaches entry %d, and no fault was found in it. "+
		"But the WAL is missing %d of the file's large values, so a lost block in those values would go unnoticed. "+
		"To accept that risk, run:\n  %s", path, sound.Index, sound.newlyUnchecked, r.Command(whole))
	return nil
}
