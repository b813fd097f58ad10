// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package restore

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/jonboulle/clockwork"
	"go.uber.org/zap"

	"keelson.io/keelson/cmd/datadir"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/archive"
	"keelson.io/keelson/sqlstore/past"
	"keelson.io/keelson/sqlstore/sqldb"
)

// Restored is the store of a moment, before its revision is raised.
type Restored struct {
	*Result
	Content archive.Content
	Notes   *Notes
}

// Prepare is Build, and finds out what a restore must know and tell.
func (p *Plan) Prepare(ctx context.Context, path string) (r *Restored, err error) {
	r = new(Restored)
	if r.Result, err = p.Build(ctx, path); err != nil {
		return nil, err
	}
	// A member could not open this store either, so the error counts.
	store, err := sqlstore.Open(ctx, sqlstore.Options{
		DB: sqldb.Options{Path: path, Clock: clockwork.NewRealClock()}, History: past.KeepAll, NoCompaction: true, CacheBytes: cacheBytes,
	})
	if err != nil {
		return nil, err
	}
	r.Notes = p.notes(ctx, store, r.Position)
	if err := errors.Join(ctx.Err(), store.Close(ctx)); err != nil {
		return nil, err
	}
	r.Content, err = archive.Survey(ctx, path)
	return r, err
}

// Restore makes a member of a new cluster in dir, which must be empty or missing. cluster is asked when the store of
// the moment is known, and must set Above. Errors: cluster's, and those of Build and of datadir.Dir.Found.
func (p *Plan) Restore(ctx context.Context, dir datadir.Dir, cluster func(*Restored) (datadir.Founding, error)) (r *Restored, err error) {
	err = dir.Stage(func(staged string) error {
		if r, err = p.Prepare(ctx, staged); err != nil {
			return err
		}
		f, err := cluster(r)
		if err != nil {
			return err
		}
		f.ClusterID = r.ClusterID(f)
		return dir.Found(ctx, f, func(path string) error { return datadir.MoveStore(ctx, staged, path) }, zap.NewNop())
	})
	return r, err
}

// ClusterID returns the id that Restore gives to a cluster. Members of different moments would apply the same writes to
// different stores, without an error. So they get different ids, and refuse each other.
func (r *Restored) ClusterID(f datadir.Founding) uint64 {
	sum := sha256.Sum256(fmt.Append(nil, f.ClusterID, f.Above, uint64(r.Timeline), r.Index, r.Revision, r.Content.HashKV))
	return binary.BigEndian.Uint64(sum[:])
}
