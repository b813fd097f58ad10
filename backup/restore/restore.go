// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package restore

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"go.uber.org/zap"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/internal/fsutil"
	"keelson.io/keelson/sqlstore"
)

// Request says what is restored, and for which member.
type Request struct {
	Builder
	// Dir must be empty or missing.
	Dir datadir.Dir
	// Cluster returns the initial members and their ids, when the restored store is known.
	Cluster func(*Restored) (datadir.Founding, error)
	// Seen returns what the operator tells of the revisions that clients have seen. It may be nil, or return nil.
	Seen func(ctx context.Context, moment *archive.Manifest) (*Seen, error)
	// Clone makes a copy that is never taken for the original.
	Clone bool
	// HandOver gives the complete directory to its user. It may be nil.
	HandOver func() error
}

// Restored describes a restore.
type Restored struct {
	*Built
	// Moment has the content and the lineage of the store before its revision is raised.
	Moment  *archive.Manifest
	Notes   *Notes
	LeftOut []catalog.LeftOut
	// Floor and Founding are set after Request.Cluster has returned.
	Floor    Floor
	Founding datadir.Founding
}

// Continues returns the revision of the restored member.
func (r *Restored) Continues() int64 { return datadir.RaisedRevision(r.Revision, r.Founding.Above) }

// Run makes the member. After an error, Dir is as it was. Errors: those of the callbacks, of Build and of
// datadir.Dir.Found.
func (q *Request) Run(ctx context.Context) (r *Restored, err error) {
	lock, err := fsutil.Lock(q.Dir.Data, fsutil.Exclusive) // a member that waits holds it, and has no other file
	if errors.Is(err, fsutil.ErrLocked) {
		return nil, fmt.Errorf("the data directory %s is in use by a keelson process that is waiting to start, or by another command. "+
			"Stop keelson first, or let the other command finish", q.Dir.Data)
	} else if err == nil { // Stage reports all but a missing directory
		defer func() { _ = lock.Close() }() // nothing was written
	}
	err = q.Dir.Stage(func(staged string) error {
		if r, err = q.prepare(ctx, staged); err != nil {
			return err
		}
		if err := q.decide(ctx, r); err != nil {
			return err
		}
		return q.Dir.Found(ctx, r.Founding, func(path string) error { return datadir.MoveStore(ctx, staged, path) }, zap.NewNop())
	})
	if err == nil && q.HandOver != nil {
		err = q.HandOver()
	}
	if err == nil { // the directory is complete, so the end of ctx only shortens the notes
		r.Notes.readLater(ctx, q.Plan, r.Position, notesBudget)
	}
	return r, err
}

// prepare is Build. It also verifies the store, and finds out what a restore must know and tell.
func (b *Builder) prepare(ctx context.Context, path string) (r *Restored, err error) {
	r = new(Restored)
	r.Built, err = b.build(ctx, path, true, func(store *sqlstore.Store) { r.Notes = notesOf(ctx, store, store.Revision()) })
	if err != nil {
		return nil, err
	}
	r.LeftOut = b.LeftOut(r.Revision)
	if b.Advise != nil {
		for i, left := range r.LeftOut {
			r.LeftOut[i].How = b.Advise(left)
		}
	}
	r.Moment, err = archive.VerifyAndDescribe(ctx, path)
	if r.Index == r.Base.RaftIndex {
		r.Moment = r.Base
	}
	return r, err
}

// decide sets the cluster of the member, and its revision.
func (q *Request) decide(ctx context.Context, r *Restored) error {
	f, err := q.Cluster(r)
	if err != nil {
		return err
	}
	var seen *Seen
	if q.Seen != nil {
		if seen, err = q.Seen(ctx, r.Moment); err != nil {
			return err
		}
	}
	highest := q.Catalog.Highest()
	r.Floor, err = FloorOf(r.Revision, seen, highest)
	for _, m := range q.Catalog.Snapshots {
		if r.Floor.raised && m.Revision == highest {
			r.Floor.Reason = fmt.Sprintf("the snapshot %s has revision %d", m.Name, m.Revision)
		}
	}
	if err == nil && len(f.Founders) > 1 {
		r.Floor, err = r.Floor.shared(q.Plan, r.Position)
	}
	if err != nil {
		return err
	}
	f.Above = max(r.Floor.Revision, 1) // 0 would keep the revision
	descent := archive.Descent{
		Cause: archive.Restored, ClusterID: clusterID(f, r.Moment), Revision: datadir.RaisedRevision(r.Revision, f.Above),
		Parent: archive.Parent{ClusterID: r.Base.ClusterID, Timeline: r.Timeline, Index: r.Index, Revision: r.Revision},
	}
	q.Catalog.Succeed(&descent)
	if q.Clone {
		descent.Cause = archive.Cloned
		descent.ClusterID = descent.ClusterID.AsClone()
	}
	f.ClusterID = uint64(descent.ClusterID)
	f.Descent = descent.Text()
	f.Verified = true
	r.Founding = f
	return nil
}

// clusterID returns the id of a restored cluster. Members that differ in their point in time or their revision floor
// would apply the same writes to different stores, without an error. So they get different ids, and refuse each other.
func clusterID(f datadir.Founding, m *archive.Manifest) archive.ID {
	var content []byte
	for _, part := range []uint64{uint64(f.Above), uint64(m.Revision), uint64(m.HashKV), m.RaftIndex} {
		content = binary.BigEndian.AppendUint64(content, part)
	}
	return archive.ID(f.ClusterID).Derive(content)
}
