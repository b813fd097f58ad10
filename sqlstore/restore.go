// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"go.uber.org/zap"

	"keelson.io/keelson/registry"
	"keelson.io/keelson/sqlstore/mvcc"
	"keelson.io/keelson/sqlstore/sqldb"
)

// A restore has these steps:
//
//  1. Rename the received file to the restore's own name. No other code then opens the file that becomes the database:
//     a process that closes a file loses all its locks on it.
//  2. Abandon the database: end long reads and open snapshots, and drop the rows that are not written yet. This step
//     writes nothing, because a restore may be the only remedy for a full disk.
//  3. Stop the compaction, remove the files from which SQLite would recover the old database, and rename the new file.
//     After a crash from here on, the old database must not be opened: FinishRestore completes the restore.
//  4. Open the new database, rebuild the memory, and publish the new view.
//
// Between steps 2 and 4, a read that needs rows waits, and then starts again on the new view. No read combines new rows
// with the old view, because a compaction may have removed some of the old view's rows. The rows of a file that was
// made from an etcd's snapshot have new numbers. A reader that has kept versions from before therefore accepts a row
// only if its revision matches, and otherwise looks it up again.

// loaded is the in-memory state rebuilt from a database, at the start and after Restore has replaced the database.
type loaded struct {
	tree       mvcc.Tree
	rev        int64
	compactRev int64
	seq        int64
	replaced   int64 // writes whose key was written again
	applied    position
	leases     *leaseSet
	state      sqldb.State
	finished   int64 // revision of the last compaction that was not interrupted
}

// progressEvery is the time between two messages about a load.
const progressEvery = 5 * time.Second

// loadDB rebuilds the in-memory state. It does not change the store, but reports all keys to Options.Observe.
func (s *Store) loadDB(ctx context.Context, db *sqldb.DB) (*loaded, error) {
	l := &loaded{
		rev:        1, // as in etcd's empty store
		compactRev: -1,
		finished:   -1,
		leases:     newLeaseSet(),
	}
	var err error
	if l.state, err = db.LoadState(ctx); err != nil {
		return nil, err
	}
	l.applied = position{l.state.AppliedIndex, l.state.AppliedTerm}
	l.seq = max(l.state.NextSeq-1, 0)
	for _, r := range l.state.Leases {
		l.leases.put(Lease(r))
	}
	clock := s.opts.DB.Clock
	told, read := clock.Now(), 0
	m := merger{observe: s.report}
	err = db.Load(ctx, func(rows []sqldb.RowMeta) error {
		read += len(rows)
		if err := m.add(rows); err != nil {
			return err
		}
		if now := clock.Now(); now.Sub(told) >= progressEvery {
			told = now
			s.log.Info("reading the store's keys", zap.Int("versions", read),
				zap.Int64("revision", m.rev), zap.Int64("newest-revision", l.state.Revision))
		}
		return nil
	})
	if err == nil {
		err = m.merge()
	}
	if err != nil {
		return nil, err
	}
	l.buildIndex(m.entries)
	l.replaced = int64(read - len(m.entries))
	l.rev = max(l.rev, m.rev, l.state.Revision)
	l.seq = max(l.seq, m.seq)
	if c, ok := l.state.Settings[sqldb.SettingCompactScheduled]; ok {
		l.compactRev = c.Int
		l.rev = max(l.rev, c.Int)
		if f, ok := l.state.Settings[sqldb.SettingCompactFinished]; ok {
			l.finished = min(f.Int, c.Int)
		}
	}
	return l, nil
}

// buildIndex builds the tree of the entries, and attaches keys to their leases.
func (l *loaded) buildIndex(entries []*mvcc.Entry) {
	l.tree = mvcc.BuildTree(entries)
	for _, e := range entries {
		if v := e.Last(); v.Exists() {
			l.leases.attach(v.Lease, e.Key)
		}
	}
}

// install makes a loaded state the store's state and publishes it. The caller holds mu, unless the store is not in use
// yet.
func (s *Store) install(l *loaded) error {
	if err := s.cluster.recover(l.state); err != nil {
		return err
	}
	if err := s.auth.recover(l.state); err != nil {
		return err
	}
	s.leases.replace(l.leases)
	s.tree, s.rev, s.compactRev, s.seq, s.applied = l.tree, l.rev, l.compactRev, l.seq, l.applied
	s.batch, s.events, s.leaseNews = &sqldb.Batch{}, nil, nil
	s.auth.recoverGrants(l.state, l.rev)
	s.stats.replaced.Store(l.replaced)
	s.cache.Reset(l.seq)
	return nil
}

// Restore replaces the database by the file of a Snapshot, which must be verified, and rebuilds the in-memory state.
// Like Apply, it must be called by the goroutine that applies.
//
// Readers use the old view until the new view is complete; reads that need rows wait in the meantime. Watchers
// continue: they read the events that they have missed from the new rows. Watchers behind the new compacted revision
// are cancelled with that revision. Open snapshots end.
//
// The old database need not be writable: its backlog is dropped.
//
// If file is older than the store, foreign or truncated, Restore returns an error and changes nothing. After any other
// error, and after a crash, the store can't continue, and FinishRestore must be called before the next Open.
func (s *Store) Restore(ctx context.Context, file string) error {
	state, err := sqldb.Inspect(ctx, file)
	if err != nil {
		return err
	}
	if applied, _ := s.Applied(); state.AppliedIndex < applied {
		return fmt.Errorf("the snapshot %s ends at entry %d, but the store has already applied entry %d", file, state.AppliedIndex, applied)
	}
	if err := understood(state); err != nil {
		return err
	}
	taken := takenOver(s.opts.DB.Path)
	if err := os.Rename(file, taken); err != nil {
		return fmt.Errorf("sqlstore: %w", err)
	}
	s.compactor.cancel()
	end, err := s.db.abandon()
	defer end()
	if err != nil {
		s.log.Warn("cannot cleanly close the database that a snapshot is replacing", zap.Error(err))
	}
	s.compactor.stop()
	s.past.Release(ctx)
	if err := s.replaceDatabase(ctx, taken); err != nil {
		return err
	}
	s.tellLeases()
	s.compactor.start(s)
	return nil
}

// replaceDatabase is the part of Restore during which rows can't be read.
func (s *Store) replaceDatabase(ctx context.Context, file string) error {
	s.db.gate.Lock()
	defer s.db.gate.Unlock()
	s.pins.clear(s.view.Load().Restores + 1)
	s.cache.Reset(0) // the values of two stores would take too much memory
	if err := sqldb.Replace(s.opts.DB.Path, file); err != nil {
		return err
	}
	db, err := s.openDB(ctx)
	if err != nil {
		return err
	}
	if err := s.show(ctx, db); err != nil {
		return errors.Join(err, db.Abandon())
	}
	return nil
}

// show loads a database that Restore has put in place, and publishes its state.
func (s *Store) show(ctx context.Context, db *sqldb.DB) error {
	s.report(registry.Change{Op: registry.OpReset})
	l, err := s.loadDB(ctx, db)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.suspendAuthority()
	if err := s.install(l); err != nil {
		return err
	}
	s.db.set(s.ctx, db)
	s.compactHashes.clear()
	s.corruption.Store(nil)
	s.requestChecksums()
	s.restores++
	s.hub.Restored(s.rev, s.publish)
	s.recoverAuthority()
	s.resumeCompaction(ctx, l)
	return nil
}

// tellLeases resets Options.OnLease and reports all existing leases.
func (s *Store) tellLeases() {
	news := []LeaseEvent{{Kind: LeaseReset}}
	for _, l := range s.Leases() {
		news = append(news, LeaseEvent{Kind: LeaseGranted, Lease: l})
	}
	s.opts.OnLease(news)
}
