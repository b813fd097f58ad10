// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdwal

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/cmd/keelsonctl/internal/cli"
	"keelson.io/keelson/cmd/keelsonctl/internal/leasetime"
	"keelson.io/keelson/internal/backup/catalog"
	"keelson.io/keelson/internal/replay"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/archive"
)

// Replay rolls one snapshot forward. Without a call of RestoreTo, it ends with the last entry that is known to be
// committed.
type Replay struct {
	Result
	env      *cli.Env
	wal      *WAL
	span     *disk.Span
	snapshot *archive.Manifest
	// until is nil unless the store is restored. It has no time.
	until *catalog.Moment
	clock *leasetime.Clock // of a restore
}

// Result describes a replay. It is complete after Apply.
type Result struct {
	Dir      string     `json:"dir"`
	MemberID archive.ID `json:"member_id"`
	// LastTerm and LastIndex are those of the WAL's last entry.
	LastTerm  uint64 `json:"last_term"`
	LastIndex uint64 `json:"last_index"`
	// Uncommitted counts the applied entries that are not known to be committed.
	Uncommitted uint64 `json:"uncommitted_entries"`
	// Tied says that the WAL was seen to have the snapshot's newest put.
	Tied bool       `json:"shares_write"`
	Hash Comparison `json:"hash"`
	// Damage says that the end of the WAL can't be read, or is nil.
	Damage error `json:"-"`
	// Time is near that of the last applied entry of a restore, or zero.
	Time time.Time `json:"-"`
}

// Bytes returns the size of the WAL from the snapshot's segment on.
func (r *Replay) Bytes() int64 { return r.span.Bytes }

// Apply is restore.Builder.EtcdWAL. It warns of what the store lacks.
func (r *Replay) Apply(ctx context.Context, to *replay.Replayer) error {
	if err := r.checkContent(ctx, to.Store()); err != nil {
		return err
	}
	etcd := r.findRunning(ctx)
	defer etcd.close()
	if err := r.applyEntries(ctx, to, max(r.span.Commit, etcd.committed(r.span))); err != nil {
		return err
	}
	if err := to.AwaitCompactions(ctx); err != nil {
		return err
	}
	if r.until != nil {
		if err := r.finishRestore(to); err != nil {
			return err
		}
	}
	r.Hash = etcd.compare(ctx, to.Store())
	r.tellLacks(to)
	return ctx.Err()
}

func (r *Replay) applyEntries(ctx context.Context, to *replay.Replayer, commit uint64) error {
	progress := r.env.NewCount("replay of the WAL, entries", int64(r.span.Last-to.Applied()))
	defer progress.Finish()
	var failed error
	err := r.span.Entries(func(e *raftpb.Entry) bool {
		if e.GetIndex() <= to.Applied() {
			return true
		}
		var reached bool
		if reached, failed = r.hasReached(ctx, to); reached || failed != nil {
			return false
		}
		if e.GetIndex() > commit && !r.commitsAlone(to.Store()) {
			if r.until == nil || r.span.Damage != nil {
				return false
			}
			r.Uncommitted++
		}
		e.Data = bytes.Clone(e.Data) // the batch keeps them
		failed = cmp.Or(ctx.Err(), to.Add(ctx, e))
		progress.Add(1)
		return failed == nil
	})
	if err = cmp.Or(failed, unreadable(err)); err != nil {
		return err
	}
	return to.Flush(ctx)
}

// commitsAlone says that no other member can replace an entry of the WAL, which notes late that one is committed. The
// members decide, because raft's configuration in a snapshot of etcd may be out of date.
func (r *Replay) commitsAlone(store *sqlstore.Store) bool {
	members := store.Members()
	return len(members) == 1 && members[0].ID == r.wal.MemberID && r.span.Damage == nil
}

func (r *Replay) tellLacks(to *replay.Replayer) {
	if !r.Tied && r.Hash.Verdict != Equal {
		r.env.Warn("check that the cluster was not restored between the snapshot and the WAL: their members and terms agree, but they have no write in common")
	}
	revision := to.Store().Revision()
	switch left := r.span.Last - to.Applied(); {
	case r.span.Damage != nil:
		r.Damage = fmt.Errorf("%w, so all writes after revision %d are missing", unreadable(r.span.Damage), revision)
	case r.span.Cut:
		r.env.Warn(fmt.Sprintf("copy the WAL again if this is a copy: its end looks cut off, so writes after revision %d may be missing", revision))
	case left > 0 && r.until == nil:
		r.env.Warn(fmt.Sprintf("the newest %d entries of the WAL are left out: only the other members know whether they are committed", left))
	}
}
