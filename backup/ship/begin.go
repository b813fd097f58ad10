// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ship

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/sqlstore/wire"
)

// timeline returns the cluster's timeline, and the entry that named it last. If the store has none to continue, the
// leader chooses one, and tells all members by an entry.
func (s *Shipper) timeline(ctx context.Context, place archive.Place) (id archive.ID, since uint64, err error) {
	if err := s.naming.lock(ctx); err != nil {
		return 0, 0, err
	}
	defer s.naming.unlock()
	term := s.Log.Term()
	if err := s.Log.ReadIndex(ctx); err != nil { // an entry that is not applied yet may end the timeline
		return 0, 0, err
	}
	id, since = s.stored()
	if id != 0 && id != s.abandoned && !s.NewTimeline {
		return id, since, nil
	}
	c, err := catalog.ReadRecent(ctx, place, s.Clock.Now())
	if err != nil {
		return 0, 0, err
	}
	d, err := s.choose(ctx, c, id)
	if err != nil {
		return 0, 0, err
	}
	request := rand.Uint64() | 1
	text := d.Text()
	if d.Cause == "" { // the release that began the timeline has noted none
		text = ""
	}
	entry := wire.DescentEntry(request, s.Clock.Now().UnixMilli(), d.Timeline.String(), text)
	if _, err := s.Log.ProposeInTerm(ctx, term, request, entry); err != nil {
		return 0, 0, err
	}
	s.NewTimeline = false
	s.base.forget()
	id, since = s.stored()
	if c.Timeline(id) == nil {
		s.Logger.Info("archiving the WAL under a new timeline", zap.Stringer("timeline", id), zap.Uint64("first-index", since),
			zap.String("cause", string(d.Cause)))
	}
	return id, since, nil
}

// choose returns the descent of the timeline on which the cluster goes on. ended is the store's timeline, or 0.
func (s *Shipper) choose(ctx context.Context, c *catalog.Catalog, ended archive.ID) (*archive.Descent, error) {
	cluster := s.cluster()
	d := &archive.Descent{Cause: archive.Founded, ClusterID: cluster}
	noted := archive.ParseDescent(s.Store.Descent(), cluster)
	if ended == 0 && !s.NewTimeline {
		own, continues, err := s.findOwn(ctx, c)
		switch {
		case err != nil:
			return nil, err
		case continues && own.Descent != nil:
			d := *own.Descent
			d.Timeline = own.ID
			return &d, nil
		case continues:
			return &archive.Descent{Timeline: own.ID}, nil
		case noted != nil && noted.Timeline != 0:
			ended = noted.Timeline
		case noted != nil && noted.Cause == archive.Recovered: // the command has written the descent
		case own != nil:
			ended = own.ID
		}
	} else if ended == 0 && noted != nil {
		ended = noted.Timeline
	}
	index, _, revision := s.Store.Position()
	switch {
	case ended != 0 && ended == s.abandoned:
		d.Cause = archive.Forked
		d.Parent = archive.Parent{ClusterID: cluster, Timeline: ended}
	case ended != 0:
		d.Cause = archive.Recovered
		d.Parent = archive.Parent{ClusterID: cluster, Timeline: ended, Index: index}
		d.Revision = revision
	case noted != nil:
		d = noted
	case s.Store.MadeFor() != "": // by a migration, or by a release that notes no descent
		d.Cause = archive.Restored
	}
	if noted != nil { // the parent may have no snapshot
		d.Recovery = noted.Recovery
		d.Root = cmp.Or(noted.Root, noted.Timeline)
	}
	c.Begin(d, s.Overruled)
	d.Timeline = archive.ID(rand.Uint64() | 1<<63) // always 16 digits
	d.Began = s.Clock.Now().UTC()
	if slices.ContainsFunc(c.Heads(), func(t *catalog.Timeline) bool { return t.End().Time.Sub(d.Began) > time.Second }) {
		d.Began = time.Time{} // this clock is behind
	}
	return d, nil
}

// findOwn looks for the cluster's timeline in the location. A store lacks it if the member ran an older release or an
// etcd when the timeline began, and after a forced new cluster. continues says that the WAL of the member goes on from
// the last file, and it was not recovered or forced since. own is nil if the location has none, or has other entries.
func (s *Shipper) findOwn(ctx context.Context, c *catalog.Catalog) (own *catalog.Timeline, continues bool, err error) {
	if err := s.Log.ReadIndex(ctx); err != nil { // what the location has was committed before this call
		return nil, false, err
	}
	var to target
	to.index, to.term, to.revision = s.Store.Position()
	for _, t := range slices.Backward(c.Logged().Timelines) {
		end := t.Files.End()
		if t.Cluster() != s.cluster() || end == nil || end.Last() > to.index {
			continue
		}
		err := s.compareFile(end, to)
		if errors.Is(err, errForked) {
			continue
		} else if err != nil && !isLost(err) {
			return nil, false, err
		}
		forced := false
		err = read(s.newCursor(end.Last()+1), to, func(e *raftpb.Entry) bool {
			forced = isForced(e)
			return !forced
		})
		if err != nil && !isLost(err) {
			return nil, false, err
		}
		raised := to.revision-t.Newest().Revision > int64(to.index-t.Newest().RaftIndex) // an entry adds at most one
		return t, err == nil && !forced && !raised, nil
	}
	return nil, false, nil
}

// isForced says whether an entry removes a member without a quorum. Each proposal has an id, also an etcd's.
func isForced(e *raftpb.Entry) bool {
	change := new(raftpb.ConfChange)
	return e.GetType() == raftpb.EntryConfChange && proto.Unmarshal(e.GetData(), change) == nil &&
		change.GetType() == raftpb.ConfChangeRemoveNode && change.GetId() == 0
}

// compareFile returns errForked if a file has other entries than this WAL. Other errors: those of disk.Cursor.
func (s *Shipper) compareFile(f *walarchive.File, to target) error {
	at := f.Before
	err := read(s.newCursor(f.First()), to, func(e *raftpb.Entry) bool {
		at.Add(e)
		return at.Index < f.Last()
	})
	if err == nil && at != f.After {
		return fmt.Errorf("%w: this member's WAL differs from %s", errForked, f)
	}
	return err
}

func (s *Shipper) cluster() archive.ID { return archive.ID(s.Log.Status().ClusterID) }

// stored returns the store's timeline, or 0.
func (s *Shipper) stored() (id archive.ID, since uint64) {
	text, since := s.Store.Timeline()
	id = archive.TimelineID(text)
	if id == 0 {
		return 0, 0
	}
	return id, since
}

// abandon makes the next call of timeline begin a new one.
func (s *Shipper) abandon(ctx context.Context, id archive.ID) error {
	if err := s.naming.lock(ctx); err != nil {
		return err
	}
	defer s.naming.unlock()
	s.abandoned = id
	s.base.forget()
	return nil
}
