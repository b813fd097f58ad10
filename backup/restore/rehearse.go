// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package restore

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"time"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/raft/v3"
	"go.uber.org/zap"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/internal/fsutil"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/past"
)

// Rehearsal tries restores from a backup location, and changes nothing there.
type Rehearsal struct {
	Place archive.Place
	// Timeline is the one to restore, or 0 for the latest.
	Timeline archive.ID
	// TempDir needs room for a store and a snapshot.
	TempDir string
	Clock   clockwork.Clock
	Random  *rand.Rand
}

// Tried is one restore of a rehearsal.
type Tried struct {
	*Restored
	// Took is the time from the first look at the location until a member has opened the store. The checks that only a
	// rehearsal makes do not count.
	Took     time.Duration
	Warnings []string
}

// Run restores the latest point in time, and a random earlier one if there is any. After an error it returns those that
// have passed.
func (h *Rehearsal) Run(ctx context.Context) (passed []Tried, err error) {
	begun := h.Clock.Now()
	c, err := catalog.Read(ctx, h.Place, begun)
	if err != nil {
		return nil, err
	}
	latest, err := c.Plan(ctx, catalog.Moment{}, h.Timeline)
	if err != nil {
		return nil, err
	}
	listing := h.Clock.Since(begun)
	tried, err := h.try(ctx, latest)
	if err != nil {
		return nil, fmt.Errorf("can't restore the latest point in time: %w", err)
	}
	tried.Took += listing
	passed = append(passed, tried)
	earlier := latest.Earlier(h.Random)
	if earlier == nil {
		return passed, nil
	}
	tried, err = h.try(ctx, earlier)
	switch {
	case err == nil:
		tried.Took += listing
		return append(passed, tried), nil
	case errors.Is(err, archive.ErrCold) || h.hasExpired(ctx, earlier):
		passed[0].Warnings = append(passed[0].Warnings, fmt.Sprintf("the point in time %s was not tested, because its backups have expired "+
			"or are in cold storage: %v", earlier.Asked, err))
		return passed, nil
	}
	return passed, fmt.Errorf("can't restore the point in time %s: %w", earlier.Asked, err)
}

// hasExpired says whether the location no longer lists a plan's point in time. Retention goes on beside a rehearsal.
func (h *Rehearsal) hasExpired(ctx context.Context, plan *catalog.Plan) bool {
	c, err := catalog.Read(ctx, h.Place, h.Clock.Now())
	if err == nil {
		_, err = c.Plan(ctx, plan.Asked, plan.Timeline)
	}
	return errors.Is(err, catalog.ErrNotCovered)
}

// try restores one point in time into a temporary directory, and opens it.
func (h *Rehearsal) try(ctx context.Context, plan *catalog.Plan) (t Tried, err error) {
	scratch, err := fsutil.NewScratch(h.TempDir)
	if err != nil {
		return t, err
	}
	defer func() { err = errors.Join(err, scratch.Remove()) }()
	begun := h.Clock.Now()
	checks := time.Duration(0)
	q := Request{Builder: Builder{Plan: plan}, Dir: datadir.New(filepath.Join(scratch.Dir(), "data"), ""), Cluster: singleMember, Clone: true}
	q.Write = func(ctx context.Context, base *archive.Manifest, path string) error {
		if err := WriteSnapshot(ctx, h.Place, base, "", path); err != nil {
			return err
		}
		defer func(since time.Time) { checks += h.Clock.Since(since) }(h.Clock.Now())
		return sameHash(ctx, base, path)
	}
	if t.Restored, err = q.Run(ctx); err != nil {
		return t, err
	}
	if err := h.open(ctx, q.Dir, t.Restored); err != nil {
		return t, fmt.Errorf("a member can't start on the restored data: %w", err)
	}
	t.Took = h.Clock.Since(begun) - checks
	t.Warnings = plan.Warnings
	t.Hashes++ // that of the snapshot
	member, err := archive.Survey(ctx, q.Dir.Store())
	if err == nil && !slices.Equal(member.Resources, t.Moment.Resources) {
		err = fmt.Errorf("%w: the restored member has %d objects, and the WAL replay produced %d. The objects differ in number or size",
			ErrDiffers, member.Objects(), t.Moment.Objects())
	}
	return t, err
}

// singleMember returns a cluster of one member, which no peer can reach.
func singleMember(*Restored) (datadir.Founding, error) {
	return datadir.Founding{
		Identity: disk.Identity{ClusterID: 1, MemberID: 1},
		Founders: []raft.Peer{{ID: 1, Context: []byte(`{"id":1,"name":"rehearsal","peerURLs":["http://localhost:0"]}`)}},
	}, nil
}

// sameHash compares the store that was made of a snapshot with the hash that the cluster has recorded for it.
func sameHash(ctx context.Context, m *archive.Manifest, path string) error {
	content, err := archive.Survey(ctx, path)
	if err != nil {
		return err
	}
	if content.HashKV != m.HashKV || content.Revision != m.Revision {
		return fmt.Errorf("%w: the snapshot has revision %d and the hash %d, but its manifest has revision %d and the hash %d",
			ErrDiffers, content.Revision, content.HashKV, m.Revision, m.HashKV)
	}
	return nil
}

// open makes the steps of a member's start up to its first election, and closes the store again.
func (h *Rehearsal) open(ctx context.Context, dir datadir.Dir, r *Restored) (err error) {
	if err := errors.Join(dir.CheckCreated(), dir.Prepare(ctx, h.Clock, zap.NewNop())); err != nil {
		return err
	}
	id, _, err := disk.ReadIdentity(dir.WAL)
	if err != nil {
		return err
	}
	store, err := sqlstore.Open(ctx, sqlstore.Options{
		DB: dir.StoreOptions(h.Clock, zap.NewNop()), History: past.KeepAll, NoCompaction: true, CacheBytes: cacheBytes,
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close(ctx)) }()
	if store.Revision() != r.Continues() {
		return fmt.Errorf("%w: the store is at revision %d, but should be at revision %d", ErrDiffers, store.Revision(), r.Continues())
	}
	return errors.Join(dir.CheckCluster(store.MadeFor(), id.ClusterID), dir.CheckEntry(store.Applied()))
}
