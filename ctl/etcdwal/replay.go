// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdwal

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/coreos/go-semver/semver"
	"github.com/dustin/go-humanize/english"
	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/replica"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/wire"
)

// Replay rolls one snapshot forward. Without a call of RestoreTo, it ends with the last entry that is known to be
// committed.
type Replay struct {
	Result
	// AllowUnchecked lets a replay that is out of step go beyond the last confirmed revision.
	AllowUnchecked bool
	// BaseIsSalvaged says that the snapshot itself may be why the replay is out of step.
	BaseIsSalvaged bool

	env      *cli.Env
	wal      *WAL
	span     *disk.Span
	snapshot *archive.Manifest
	restores bool
	// until has no time. It is zero for the end of the WAL.
	until catalog.Moment
	clock *LeaseClock // of a restore
	// check is made by the first pass over the entries, which goes furthest.
	check *revisionCheck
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
	// Confirmed is the store's last revision that is known to be etcd's, and Checked says that in words.
	Confirmed int64  `json:"confirmed_revision"`
	Checked   string `json:"-"`
	// Unchecked says that the replay has gone beyond it, although it is out of step.
	Unchecked bool `json:"unchecked"`
	// Damage says that the end of the WAL can't be read or is out of step, or is nil.
	Damage error `json:"-"`
	// SingleNode says that the snapshot and the whole WAL show no other member at the WAL's end.
	SingleNode bool `json:"-"`
	// IsConfirmed says that Checked has nothing to warn of.
	IsConfirmed bool `json:"-"`
	// Time is near that of the last applied entry of a restore, or zero.
	Time time.Time `json:"-"`
}

// Bytes returns the size of the WAL from the snapshot's segment on.
func (r *Replay) Bytes() int64 { return r.span.Bytes }

// Apply is restore.Builder.EtcdWAL. It warns of what the store lacks. Errors: *OutOfStepError, and others.
func (r *Replay) Apply(ctx context.Context, to *replica.Replayer) error {
	if err := r.checkContent(ctx, to.Store()); err != nil {
		return err
	}
	etcd := r.findRunning(ctx)
	defer etcd.close()
	if err := r.applyEntries(ctx, to, max(r.span.Commit, etcd.committed(r.span)), r.hasReached); err != nil {
		return err
	}
	if err := to.AwaitCompactions(ctx); err != nil {
		return err
	}
	r.Hash = etcd.compare(ctx, to.Store())
	r.check.confirm(r.Hash.equalAt)
	if err := r.judgeRevisions(to.Store().Revision()); err != nil {
		return err
	}
	if r.restores {
		if err := r.finishRestore(to); err != nil {
			return err
		}
	}
	r.tellLacks(to)
	return ctx.Err()
}

// judgeRevisions decides on a store that ends at a revision. The last confirmed one is right only if it was asked for:
// otherwise all later writes may have failed.
func (r *Replay) judgeRevisions(revision int64) error {
	r.Confirmed = min(r.check.confirmed, revision)
	r.Checked = r.check.describe(revision)
	r.IsConfirmed = r.Confirmed == revision && r.check.strays.count == 0
	fault := &OutOfStepError{Confirmed: r.check.confirmed, evidence: r.check.open, singleNode: r.SingleNode}
	switch {
	case r.check.isOutOfStep() && r.BaseIsSalvaged && !r.AllowUnchecked:
		return fmt.Errorf("the salvaged rows may be incomplete, because the WAL replay is out of step with etcd's revisions: %s. "+
			"Pass a snapshot instead of the corrupt bbolt file. If you have no snapshot, pass --allow-unchecked to continue, "+
			"but the result may be a state that never existed", r.check.open)
	case !r.check.isOutOfStep(), revision < fault.Confirmed:
	case r.until.Revision == fault.Confirmed:
		r.Damage = fmt.Errorf("%w. All later writes are missing from the result. To replay them anyway, pass --allow-unchecked", fault)
	case r.AllowUnchecked:
		r.Unchecked = true
		r.env.Warn(fmt.Sprintf("the writes after revision %d are unchecked, because %v", fault.Confirmed, fault))
	default:
		return fault
	}
	return nil
}

// applyEntries applies entries until isDone says so. Those after commit may still be replaced.
func (r *Replay) applyEntries(ctx context.Context, to *replica.Replayer, commit uint64, isDone func(context.Context, *replica.Replayer) (bool, error)) error {
	if r.check == nil {
		r.check = newRevisionCheck(to.Store().Revision())
		to.Observe(r.check.observe)
	}
	r.Uncommitted = 0
	r.Time = time.Time{}
	progress := r.env.NewCount("replay of the WAL, entries", int64(r.span.Last-to.Applied()))
	defer progress.Finish()
	var failed error
	err := r.span.Entries(func(e *raftpb.Entry) bool {
		if e.GetIndex() <= to.Applied() {
			return true
		}
		var reached bool
		if reached, failed = isDone(ctx, to); reached || failed != nil {
			return false
		}
		if e.GetIndex() > commit && !r.commitsAlone(to.Store()) {
			if !r.restores || r.span.Damage != nil {
				return false
			}
			r.Uncommitted++
		}
		if ms := wire.EntryTime(e.Data); ms != 0 && e.GetType() == raftpb.EntryNormal {
			r.Time = time.UnixMilli(ms) // only keelson's entries have one
		}
		e.Data = bytes.Clone(e.Data) // the batch keeps them
		failed = cmp.Or(ctx.Err(), to.Add(ctx, e))
		progress.Add(1)
		return failed == nil
	})
	if err = cmp.Or(failed, r.unreadable(err, "")); err == nil {
		err = to.Flush(ctx)
	}
	return cmp.Or(checkVersion(to.Store()), err)
}

// checkVersion refuses the entries of a newer etcd. So does the state machine, but its advice is for a server.
func checkVersion(store *sqlstore.Store) error {
	cluster, err := semver.NewVersion(store.ClusterVersion()) // it is empty until the members have agreed
	if err == nil && semver.New(version.Version).LessThan(*cluster) {
		return fmt.Errorf("the WAL was written by etcd %s, but this keelsonctl supports etcd only up to %s. Use a newer keelsonctl",
			version.Cluster(cluster.String()), version.Cluster(version.Version))
	}
	return nil
}

// commitsAlone says that no other member can replace an entry of the WAL, which notes late that one is committed. The
// members decide, because raft's configuration in a snapshot of etcd may be out of date.
func (r *Replay) commitsAlone(store *sqlstore.Store) bool {
	members := store.Members()
	return len(members) == 1 && members[0].ID == r.wal.MemberID && r.span.Damage == nil
}

func (r *Replay) tellLacks(to *replica.Replayer) {
	if !r.Tied && r.Hash.Verdict != Equal {
		r.env.Warn("the snapshot and the WAL have the same members and terms, but no write in common. " +
			"Check that the cluster was not restored after the snapshot was taken")
	}
	revision := to.Store().Revision()
	switch left := r.span.Last - to.Applied(); {
	case r.Damage != nil: // the store ends before all of these
	case r.span.Damage != nil:
		r.Damage = r.unreadable(r.span.Damage, fmt.Sprintf("All writes after revision %d are missing", revision))
	case r.span.Cut:
		r.env.Warn(fmt.Sprintf("the end of the WAL looks cut off, so writes after revision %d may be missing. "+
			"If this WAL is a copy, copy it again", revision))
	case left > 0 && !r.restores:
		r.env.Warn(fmt.Sprintf("the replay leaves out %s at the end of the WAL, because only the other members know what is committed",
			english.Plural(int(left), "entry", "entries")))
	}
}
