// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/etcdapi/authority"
	"keelson.io/keelson/internal/defaults"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/replica"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/past"
	"keelson.io/keelson/sqlstore/sqldb"
)

// cacheBytes is small, because a replay reads few values.
const cacheBytes = 16 << 20

// etcdBacklogBytes is small, because the replay of an etcd's WAL shares its node with a running control plane.
const etcdBacklogBytes = 8 << 20

// errEnough ends a read of the WAL archive.
var errEnough = errors.New("enough was read")

// Position is how far a replay has come.
type Position struct {
	walarchive.Position
	Revision int64
	// Time is that of the last entry, or one by which it was committed.
	Time time.Time
}

func (p Position) reached(m catalog.Moment) bool { return m.ReachedBy(p.Index, p.Revision) }

func (p Position) choice() catalog.Choice {
	return catalog.Choice{Timeline: p.Timeline, Edge: walarchive.Edge{Index: p.Index, Revision: p.Revision, Time: p.Time}}
}

// Options of a Replayer.
type Options struct {
	// Base is the snapshot from which the store was made. It has the timeline, and the flags that apply depends on.
	Base *archive.Manifest
	// From is a Position that an earlier Replayer of this store had. The chain of hashes then continues. It may be
	// zero.
	From Position
	// History says which versions are kept after compactions. Nil: as in the cluster.
	History *past.Retention
	// Skipped is as in walarchive.Reader.
	Skipped func(error)
	// Overruled is told of each hash of a compaction that differs, and the replay goes on. Nil: it ends with
	// ErrDiffers.
	Overruled func(difference string)

	ofEtcd        bool // see Builder.EtcdWAL
	verifiedLater bool // the caller verifies the store after the replay, which finds the faults of its base, too
}

// Replayer applies the WAL archive of one timeline to a store, and compares the store with what the cluster has
// recorded. One goroutine uses it.
type Replayer struct {
	replay  *replica.Replayer
	store   *sqlstore.Store // of replay
	users   *authority.Authority
	skipped func(error)

	at     Position // of the last entry that was added to replay
	checks *checks
}

// Open opens the store at path. The replay continues after the last entry that the store has.
func Open(ctx context.Context, path string, o Options) (*Replayer, error) {
	options, err := storeOptions(o)
	if err != nil {
		return nil, err
	}
	users, err := authority.New(authority.Options{Token: authority.SimpleToken})
	if err != nil {
		return nil, err
	}
	options.Authority = users
	options.DB = sqldb.Options{Path: path, Clock: clockwork.NewRealClock(), CallerVerifies: o.verifiedLater}
	maxLearners := number(o.Base, "max-learners", membership.DefaultMaxLearners)
	if o.ofEtcd {
		options.NoApplyTimes = true
		options.DB.BacklogBytes = etcdBacklogBytes
		maxLearners = math.MaxInt // the flag is not in etcd's files
	}
	r := &Replayer{users: users, skipped: o.Skipped, at: o.From, checks: &checks{overruled: o.Overruled}}
	r.replay, err = replica.OpenReplayer(ctx, replica.ReplayOptions{
		Store:       options,
		MaxLearners: maxLearners,
		Check:       r.checks.compare,
	})
	if err != nil {
		users.Close()
		return nil, err
	}
	r.store = r.replay.Store()
	applied := r.replay.Applied()
	if o.From.Timeline != o.Base.Timeline || o.From.Index > applied || o.From.Index == 0 {
		r.at = Position{Position: walarchive.Position{Timeline: o.Base.Timeline, Index: applied}, Time: o.Base.Time}
	}
	return r, nil
}

// storeOptions returns the settings that the cluster had.
func storeOptions(o Options) (sqlstore.Options, error) {
	options := sqlstore.Options{CacheBytes: cacheBytes, MinLeaseTTL: minLeaseTTL(o.Base)}
	var err error
	if o.History != nil {
		options.History = *o.History
	} else if options.History, err = retentionOf(o.Base.Flags["history-retention"]); err != nil {
		err = fmt.Errorf("the manifest of the snapshot %s has an invalid --history-retention: %w", o.Base.Name, err)
	}
	return options, err
}

// retentionOf returns the retention of a snapshot's cluster. Its release may have started with names that match
// nothing, and these must not stop a restore.
func retentionOf(flag string) (past.Retention, error) {
	items := strings.Split(cmp.Or(flag, past.DefaultRetention), ",")
	return past.ParseRetention(strings.Join(slices.DeleteFunc(items, func(item string) bool {
		name, _, named := strings.Cut(item, "=")
		_, err := registry.ParseName(name)
		return named && err != nil
	}), ","))
}

// minLeaseTTL returns the shortest lease that the cluster of a snapshot grants, in seconds.
func minLeaseTTL(m *archive.Manifest) int64 {
	heartbeat := max(number(m, "heartbeat-interval", defaults.HeartbeatMillis), 1)
	minLease := 3 * (number(m, "election-timeout", defaults.ElectionMillis) / heartbeat) / 2 * heartbeat
	return int64(minLease+999) / 1000
}

// replayFlags are the flags of a cluster on which the result of a replay depends.
var replayFlags = []string{"heartbeat-interval", "election-timeout", "max-learners", "history-retention"}

// SameFlags says whether a replay gives the same store with either set of flags.
func SameFlags(a, b map[string]string) bool {
	return !slices.ContainsFunc(replayFlags, func(name string) bool { return a[name] != b[name] })
}

// number returns a flag of the cluster.
func number(m *archive.Manifest, flag string, otherwise int) int {
	if n, err := strconv.Atoi(m.Flags[flag]); err == nil {
		return n
	}
	return otherwise
}

// Position returns the last entry that was applied.
func (r *Replayer) Position() Position {
	at := r.at
	at.Revision = r.store.Revision()
	if applied := r.replay.Applied(); at.Index < applied {
		at.Position = walarchive.Position{Timeline: at.Timeline, Index: applied}
	}
	return at
}

// Advance applies the entries up to an index or a revision, or all that the WAL archive has. The store is compared
// with each of the snapshots that it passes. After an error of the archive, the store has the entries before it, and
// Advance may be called again. Errors: ErrDiffers, those of a walarchive.Reader, and those of the store.
func (r *Replayer) Advance(ctx context.Context, log *walarchive.Log, until catalog.Moment, snapshots []*archive.Manifest) error {
	if r.Position().reached(until) {
		return nil
	}
	passed := map[uint64]*archive.Manifest{}
	for _, m := range snapshots {
		if m.Timeline == r.at.Timeline {
			passed[m.RaftIndex] = m
		}
	}
	// The read ends by its context, so that the reader counts the last entry and needs no further file.
	reading, stop := context.WithCancel(ctx)
	defer stop()
	done := false
	reader := walarchive.Reader{Log: log, At: r.at.Position, Skipped: r.skipped, Check: r.checks.add}
	reader.Entry = func(e *raftpb.Entry, in *walarchive.File) error {
		if done {
			return errEnough
		} else if e.GetIndex() <= r.replay.Applied() {
			return nil
		}
		if err := r.add(ctx, e, in, until, passed[e.GetIndex()]); err != nil {
			return err
		}
		done = r.replay.Pending() == 0 && r.Position().reached(until)
		if done {
			stop()
		}
		return nil
	}
	err := reader.Read(reading)
	r.at.Position = reader.At
	if done {
		err = nil
	}
	return cmp.Or(r.replay.Err(), r.flush(ctx), err)
}

// add takes the next entry. It ends the batch where the store must be looked at.
func (r *Replayer) add(ctx context.Context, e *raftpb.Entry, in *walarchive.File, until catalog.Moment, snapshot *archive.Manifest) error {
	r.at.Time = cmp.Or(catalog.EntryTime(e), in.Time)
	if err := r.replay.Add(ctx, e); err != nil {
		return err
	}
	index := e.GetIndex()
	endsFile := index == in.Last()
	if !endsFile && snapshot == nil && !r.mayReach(until, index) {
		return nil
	}
	if err := r.flush(ctx); err != nil {
		return err
	}
	if revision := r.store.Revision(); endsFile && in.Revision != 0 && in.Revision != revision {
		return r.checks.differs("after entry %d the store is at revision %d, but the cluster was at revision %d", index, revision, in.Revision)
	}
	if snapshot != nil {
		return r.checks.snapshot(ctx, r.store, snapshot)
	}
	return nil
}

// mayReach says whether the pending entries, which end at index, may bring the store to a point in time.
func (r *Replayer) mayReach(until catalog.Moment, index uint64) bool {
	if index == until.Index {
		return true
	}
	// An entry adds at most one revision.
	return until.Revision != 0 && r.store.Revision()+int64(r.replay.Pending()) >= until.Revision
}

// flush applies the pending entries. It returns an earlier difference even if there are none.
func (r *Replayer) flush(ctx context.Context) error {
	if err := r.replay.Flush(ctx); err != nil {
		return err
	}
	return r.checks.err
}

// MakeRoom is sqlstore.Store.MakeRoom without a reserve. Only while it is called several times a second does the store
// erase the bytes of deleted rows. It may be called beside the other methods.
func (r *Replayer) MakeRoom(free int64) { r.store.MakeRoom(free, 0) }

// Persist compares what is still to be compared, and makes the store durable.
func (r *Replayer) Persist(ctx context.Context) error { return r.replay.Persist(ctx) }

// Close closes the store. If ctx has ended, the last entries may be missing in it.
func (r *Replayer) Close(ctx context.Context) error {
	defer r.users.Close()
	return r.replay.Close(ctx)
}
