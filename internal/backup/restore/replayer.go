// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"keelson.io/keelson/etcdapi/authority"
	"keelson.io/keelson/internal/backup/catalog"
	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/archive"
	"keelson.io/keelson/sqlstore/archive/timeline"
	"keelson.io/keelson/sqlstore/past"
	"keelson.io/keelson/sqlstore/replica"
	"keelson.io/keelson/sqlstore/sqldb"
)

const (
	// batchEntries and batchBytes bound what is applied at once.
	batchEntries = 1024
	batchBytes   = 1 << 20
	// lagEntries bounds the entries that are applied while a compaction has not ended, and with them the versions in
	// memory. To wait for each compaction would cost a pass over the store, even if there are thousands.
	lagEntries = 50_000
	// cacheBytes is small, because a replay reads few values.
	cacheBytes = 16 << 20
)

// errEnough ends a read of the log.
var errEnough = errors.New("enough was read")

// Position is how far a replay has come.
type Position struct {
	timeline.Position
	Revision int64
	// Time is that of the last entry, or one by which it was committed.
	Time time.Time
}

func (p Position) reached(m catalog.Moment) bool { return m.ReachedBy(p.Index, p.Revision) }

func (p Position) choice() catalog.Choice {
	return catalog.Choice{Timeline: p.Timeline, Edge: timeline.Edge{Index: p.Index, Revision: p.Revision, Time: p.Time}}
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
	// Skipped is as in timeline.Reader.
	Skipped func(error)
	// Overruled is told of each hash of a compaction that differs, and the replay goes on. Nil: it ends with
	// ErrDiffers.
	Overruled func(difference string)
}

// Replayer applies the entries of one timeline to a store. One goroutine uses it.
type Replayer struct {
	store   *sqlstore.Store
	machine *replica.StateMachine
	users   *authority.Authority
	failed  context.Context // ends with the first error of the store's own goroutines
	skipped func(error)

	at      Position // of the last entry in batch, or in the store
	applied uint64
	batch   []raftlog.Entry
	bytes   int
	checks  checks

	// oldest and newest are closed when the first and the last unfinished compaction end.
	oldest, newest <-chan struct{}
	lag            int // entries since oldest was ordered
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
	// A member would wait for space on its disk, and go on without a compaction or its history.
	failed, fail := context.WithCancelCause(context.Background())
	options.Authority, options.Logger = users, zap.New(failing{zapcore.NewCore(zapcore.NewJSONEncoder(zapcore.EncoderConfig{}), zapcore.AddSync(io.Discard), zap.ErrorLevel), fail})
	options.DB = sqldb.Options{Path: path, Clock: clockwork.NewRealClock(), OnError: func(err error) {
		if err != nil {
			fail(err)
		}
	}}
	store, err := sqlstore.Open(ctx, options)
	if err != nil {
		users.Close()
		return nil, err
	}
	context.AfterFunc(failed, store.StopWaiting)
	r := &Replayer{
		store: store, machine: replica.New(store, replica.Options{MaxLearners: number(o.Base, "max-learners", 0)}),
		users: users, failed: failed, skipped: o.Skipped, at: o.From, checks: checks{overruled: o.Overruled},
	}
	r.applied, _ = store.Applied()
	if o.From.Timeline != o.Base.Timeline || o.From.Index > r.applied || o.From.Index == 0 {
		r.at = Position{Position: timeline.Position{Timeline: o.Base.Timeline, Index: r.applied}, Time: o.Base.Time}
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
		err = fmt.Errorf("the manifest of %s: history-retention: %w", o.Base.Name, err)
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
	heartbeat := max(number(m, "heartbeat-interval", 100), 1)
	minLease := 3 * (number(m, "election-timeout", 1000) / heartbeat) / 2 * heartbeat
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

// failing turns the errors that the store logs into a failure.
type failing struct {
	zapcore.Core
	fail func(error)
}

// Check implements zapcore.Core.
func (f failing) Check(e zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if f.Enabled(e.Level) {
		return checked.AddCore(e, f)
	}
	return checked
}

// With implements zapcore.Core.
func (f failing) With([]zapcore.Field) zapcore.Core { return f }

// Write implements zapcore.Core.
func (f failing) Write(e zapcore.Entry, fields []zapcore.Field) error {
	err := errors.New(e.Message)
	for _, field := range fields {
		if cause, ok := field.Interface.(error); ok {
			err = fmt.Errorf("%w: %w", err, cause)
		}
	}
	f.fail(err)
	return nil
}

// Position returns the last entry that was applied.
func (r *Replayer) Position() Position {
	at := r.at
	at.Revision = r.store.Revision()
	if at.Index < r.applied {
		at.Position = timeline.Position{Timeline: at.Timeline, Index: r.applied}
	}
	return at
}

// Advance applies the entries up to an index or a revision, or all that the log has. The store is compared with each of
// the snapshots that it passes. After an error of the log, the store has the entries before it, and Advance may be
// called again. Errors: ErrDiffers, those of a timeline.Reader, and those of the store.
func (r *Replayer) Advance(ctx context.Context, log *timeline.Log, until catalog.Moment, snapshots []*archive.Manifest) error {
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
	reader := timeline.Reader{Log: log, At: r.at.Position, Skipped: r.skipped, Check: r.checks.add}
	reader.Entry = func(e *raftpb.Entry, in *timeline.File) error {
		if done {
			return errEnough
		} else if e.GetIndex() <= r.applied {
			return nil
		}
		if err := r.add(ctx, e, in, until, passed[e.GetIndex()]); err != nil {
			return err
		}
		done = len(r.batch) == 0 && r.Position().reached(until)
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
	return cmp.Or(context.Cause(r.failed), r.flush(ctx), err)
}

// add takes the next entry. It ends the batch where the store must be looked at.
func (r *Replayer) add(ctx context.Context, e *raftpb.Entry, in *timeline.File, until catalog.Moment, snapshot *archive.Manifest) error {
	r.at.Time = cmp.Or(catalog.EntryTime(e), in.Time)
	index := e.GetIndex()
	switch e.GetType() {
	case raftpb.EntryNormal:
		r.batch, r.bytes = append(r.batch, raftlog.Entry{Index: index, Term: e.GetTerm(), Data: e.GetData()}), r.bytes+len(e.GetData())
	case raftpb.EntryConfChange:
		if err := cmp.Or(r.flush(ctx), r.machine.ReplayConfChange(e)); err != nil {
			return err
		}
		r.applied = index
	default:
		return fmt.Errorf("entry %d is of the kind %s, which no server proposes", index, e.GetType())
	}
	// An entry adds at most one revision.
	mayReach := index == until.Index || until.Revision != 0 && r.store.Revision()+int64(len(r.batch)) >= until.Revision
	if !mayReach && snapshot == nil && index != in.Last() && len(r.batch) < batchEntries && r.bytes < batchBytes {
		return nil
	}
	if err := r.flush(ctx); err != nil {
		return err
	}
	if revision := r.store.Revision(); index == in.Last() && in.Revision != 0 && in.Revision != revision {
		return r.checks.differs("after entry %d it is at revision %d, and the cluster was at %d", index, revision, in.Revision)
	}
	if snapshot != nil {
		return r.checks.snapshot(ctx, r.store, snapshot)
	}
	return nil
}

// flush applies the batch.
func (r *Replayer) flush(ctx context.Context) error {
	if len(r.batch) == 0 {
		return r.checks.err
	}
	results, err := r.machine.Apply(r.batch, func(uint64) bool { return false })
	if err != nil {
		return cmp.Or(context.Cause(r.failed), err)
	}
	r.applied = r.batch[len(r.batch)-1].Index
	r.lag = r.lag + len(r.batch)
	clear(r.batch)
	r.batch = r.batch[:0]
	r.bytes = 0
	select {
	case <-r.oldest:
		r.oldest = r.newest
		r.lag = 0
	default:
	}
	for _, result := range results {
		if c, ok := result.Value.(*sqlstore.Outcome).Response.(*sqlstore.CompactionResult); ok {
			r.newest = c.Done
		}
	}
	if r.oldest == nil {
		r.oldest = r.newest
		r.lag = 0
	}
	if r.lag > lagEntries {
		return r.settle(ctx)
	}
	return r.checks.compare(r.store)
}

// settle waits for all compactions, and compares their hashes.
func (r *Replayer) settle(ctx context.Context) error {
	if r.newest != nil {
		select {
		case <-r.newest:
		case <-r.failed.Done():
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	r.oldest = nil
	r.newest = nil
	r.lag = 0
	return cmp.Or(context.Cause(r.failed), r.checks.compare(r.store))
}

// MakeRoom is sqlstore.Store.MakeRoom without a reserve. Only while it is called several times a second does the store
// erase the bytes of deleted rows. It may be called beside the other methods.
func (r *Replayer) MakeRoom(free int64) { r.store.MakeRoom(free, 0) }

// Persist compares what is still to be compared, and makes the store durable.
func (r *Replayer) Persist(ctx context.Context) error {
	if err := r.settle(ctx); err != nil {
		return err
	}
	ctx, release := r.untilFailure(ctx)
	defer release()
	_, err := r.store.Persist(ctx)
	return cmp.Or(context.Cause(r.failed), err)
}

// Close closes the store. If ctx has ended, the last entries may be missing in it.
func (r *Replayer) Close(ctx context.Context) error {
	defer r.users.Close()
	ctx, release := r.untilFailure(ctx)
	defer release()
	err := r.store.Close(ctx)
	return cmp.Or(context.Cause(r.failed), err)
}

// untilFailure returns a context that also ends if the disk refuses writes.
func (r *Replayer) untilFailure(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(r.failed, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}
