// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package repair

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"slices"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/internal/cmdline"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/repair/spare"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/sqldb"
)

// ErrEtcd says that the directory belongs to etcd.
var ErrEtcd = errors.New("the data directory belongs to etcd, not to keelson")

// Advise returns what to do about a member that has ended because of its files. backups may be empty.
func Advise(ctx context.Context, dir datadir.Dir, backups string) string {
	// A member that is to be replaced should not first read its whole store.
	if state, err := sqldb.Inspect(ctx, dir.Store()); err == nil && datadir.CountMembers(&state) > 1 {
		return First + "\n" + replaceIt + " Otherwise, see " + Runbook + "."
	}
	r, err := Examine(ctx, dir)
	if err != nil || len(r.Faults) == 0 {
		return fmt.Sprintf("%s\nThen check the member's files with this command (see %s):\n  keelsonctl doctor --data-dir %s --wal-dir %s",
			First, Runbook, cmdline.Quote(cmdline.Absolute(dir.Data)), cmdline.Quote(cmdline.Absolute(dir.WAL)))
	}
	r.backups = backups
	return r.Advice()
}

// Examine reads the whole store of a stopped keelson, and the WAL after it. Errors: ErrEtcd, disk.ErrHeld and
// boltfile.ErrInUse if a server runs, and those of ctx and of the file system.
func Examine(ctx context.Context, dir datadir.Dir) (*Report, error) {
	e := &examination{Report: &Report{Dir: dir}}
	hasStore := fileutil.Exist(dir.Store())
	switch {
	case hasStore:
		member, _, err := verify(ctx, dir.OpenStopped)
		if err == nil {
			err = member.LogErr
		}
		if !datadir.NeedsRepair(err) {
			return e.Report, err
		}
		e.AddFault(err)
	case fileutil.Exist(dir.Spare()):
		e.AddFault(fmt.Errorf("%s is missing", dir.Store()))
	default:
		return nil, ErrEtcd
	}
	var err error
	if e.wal, err = disk.OpenReader(dir.WAL); err == nil {
		defer func() { _ = e.wal.Close() }() // it was only read
	} else if !errors.Is(err, fs.ErrNotExist) && !datadir.IsDamage(err) {
		return nil, err
	}
	if hasStore {
		if err := e.offerStore(ctx); err != nil {
			return nil, err
		}
	}
	if err := cmp.Or(e.offerSpares(ctx), e.offerWholeWAL(ctx), e.offerEtcdFile(ctx)); err != nil {
		return e.Report, err
	}
	if e.Best != nil && e.Best.UsesWAL {
		e.Best.until = lastWrite(ctx, e.Best.wal, e.Best.Index)
	}
	return e.Report, nil
}

// lastWrite returns the time of the last write in a WAL up to an entry. It is zero if there is no write, if etcd has
// proposed it, or if the WAL can't be read again.
func lastWrite(ctx context.Context, wal *disk.Span, last uint64) (at time.Time) {
	err := wal.Entries(func(e *raftpb.Entry) bool {
		if e.GetIndex() <= last && catalog.Writes(e) {
			at = catalog.EntryTime(e)
		}
		return e.GetIndex() < last && ctx.Err() == nil
	})
	if err != nil || ctx.Err() != nil {
		return time.Time{}
	}
	return at
}

// HasBackups says whether a member remembers a backup location.
func HasBackups(dir datadir.Dir) bool {
	record, err := os.Stat(dir.Backups())
	return err == nil && record.Size() > 0
}

// opener opens the files of a stopped member.
type opener func(ctx context.Context, tempDir string) (*datadir.Stopped, error)

// verify reads all rows of a store. It returns the closed member, and the time of its last write if that is recorded.
func verify(ctx context.Context, open opener) (member *datadir.Stopped, written time.Time, err error) {
	if member, err = open(ctx, ""); err != nil {
		return nil, written, err
	}
	err = ErrEtcd
	if member.Kind == datadir.Keelson {
		_, err = sqldb.VerifyAndScan(ctx, member.Path, func(sqldb.Row) error { return nil })
	}
	if err == nil {
		if millis, _ := sqldb.LastWrite(ctx, member.Path); millis > 0 { // the advice can do without a time
			written = time.UnixMilli(millis)
		}
	}
	return member, written, errors.Join(err, member.Close())
}

type examination struct {
	*Report
	wal *disk.Reader // nil if the WAL is missing or unreadable
}

// offerStore takes the store with all of its -wal file, which a start drops if raft's WAL ends earlier.
func (e *examination) offerStore(ctx context.Context) error {
	member, written, err := verify(ctx, e.Dir.OpenStoppedStore)
	if member != nil {
		e.SetMembers(member.State.Members, member.MemberID)
		e.DoubtMembers(ctx, e.wal, member.State.AppliedIndex)
	}
	if datadir.NeedsRepair(err) {
		return nil
	} else if err != nil {
		return err
	}
	return e.offerFile(ctx, Restore{From: e.Dir.Store(), Index: member.State.AppliedIndex, until: written}, member.State.AppliedTerm)
}

func (e *examination) offerSpares(ctx context.Context) error {
	all, err := spare.List(ctx, e.Dir)
	if err != nil {
		return err
	}
	for _, s := range slices.Backward(all) {
		if e.wal != nil && uint64(s.ClusterID) != e.wal.ClusterID {
			continue
		}
		// Members stays as it is: a spare snapshot may be older than a join.
		for _, m := range s.Members {
			if m.ID == s.MemberID && e.self.Name == "" {
				e.self = sqlstore.Member{Name: m.Name, PeerURLs: m.PeerURLs}
			}
		}
		if err := e.offerFile(ctx, Restore{From: s.Path, Index: s.RaftIndex, until: s.Time}, s.RaftTerm); err != nil {
			return err
		}
	}
	return nil
}

// offerWholeWAL is for the first hours after a bootstrap. A member with backups starts from one of those, so that they
// know its successor.
func (e *examination) offerWholeWAL(ctx context.Context) error {
	reachesEnd := e.Best != nil && e.Best.UsesWAL
	if e.wal == nil || reachesEnd || HasBackups(e.Dir) {
		return nil
	}
	span, err := e.wal.Scan(ctx, 0, math.MaxUint64)
	if err != nil {
		return err
	}
	if span.Whole && span.End() > 0 {
		e.Offer(WithWAL("", span))
	}
	return nil
}

// offerEtcdFile is for the first hours after a takeover, while the WAL continues etcd's file. The file may stay for
// months, and must not be advised without the writes since.
func (e *examination) offerEtcdFile(ctx context.Context) error {
	path := e.Dir.FindBackend()
	etcd, err := boltfile.Inspect(path)
	if err != nil || etcd.AppliedIndex == 0 {
		return nil
	}
	before := e.Best
	if err := e.offerFile(ctx, Restore{From: path, Index: etcd.AppliedIndex}, etcd.AppliedTerm); err != nil {
		return err
	}
	if !e.Best.UsesWAL {
		e.Best = before
	}
	return nil
}

// offerFile offers a file whose last entry has a term.
func (e *examination) offerFile(ctx context.Context, file Restore, term uint64) error {
	if e.wal == nil {
		e.Offer(file)
		return nil
	}
	span, err := e.wal.Scan(ctx, file.Index, math.MaxUint64)
	if err != nil {
		return err
	}
	if inWAL := span.Term(file.Index); inWAL != 0 && inWAL != term {
		e.Offer(file)
	} else {
		e.OfferFrom(file, span)
	}
	return nil
}
