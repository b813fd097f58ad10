// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package restore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/sqlstore/archive/timeline"
	"keelson.io/keelson/sqlstore/wire"
)

const (
	// disorder is how far the times of entries may be out of order with equal clocks: a proposal waits for a leader
	// until its request times out.
	disorder = 10 * time.Second
	// maxSkew is how far beyond a time the log is searched for entries of a member whose clock is behind.
	maxSkew = 15 * time.Minute
)

// errEnough ends a read of the log.
var errEnough = errors.New("enough was read")

// unreadable says whether an error of a read is about the log itself, so that another try would end at the same entry.
func unreadable(err error) bool {
	return errors.Is(err, timeline.ErrDamaged) || errors.Is(err, timeline.ErrGap) || errors.Is(err, timeline.ErrForked) || errors.Is(err, fs.ErrNotExist)
}

// cut looks for the place of a time among entries. An entry has the time of the member that proposed it.
type cut struct {
	at time.Time
	// before is the last entry that is known to be by then, with no later one before it. It has no time as long as it
	// is the entry of the snapshot.
	before timeline.Edge
	// unsure is the last of the writes after it that have no time, with a time by which they were committed.
	unsure timeline.Edge
	// newest is the highest time among the entries that are after the time. It is zero before the first.
	newest time.Time
	// behind is the last entry whose time is not after the time, and far behind that of an earlier entry.
	behind timeline.Edge
	skew   time.Duration
}

func (c *cut) add(e *raftpb.Entry, in *timeline.File) error {
	var proposed time.Time
	if ms := entryTime(e); ms != 0 {
		proposed = time.UnixMilli(ms)
	}
	passed := !c.newest.IsZero()
	switch {
	case proposed.After(c.at):
		if proposed.After(c.newest) {
			c.newest = proposed
		}
	case !proposed.IsZero() && !passed:
		c.before, c.unsure = timeline.Edge{Index: e.GetIndex(), Time: proposed}, timeline.Edge{}
	case !proposed.IsZero():
		if skew := c.newest.Sub(proposed); skew > disorder {
			c.behind, c.skew = timeline.Edge{Index: e.GetIndex(), Time: proposed}, max(c.skew, skew)
		}
	case passed:
	case !in.Time.After(c.at):
		c.before, c.unsure = timeline.Edge{Index: e.GetIndex(), Time: in.Time}, timeline.Edge{}
	case writes(e):
		c.unsure = timeline.Edge{Index: e.GetIndex(), Time: in.Time}
	}
	if e.GetIndex() == in.Last() && proposed.IsZero() && !passed && in.Time.After(c.at) && c.unsure.Index != 0 {
		c.newest = in.Time // later files add nothing to the doubt
	}
	if !c.newest.IsZero() && in.Time.After(c.at.Add(maxSkew)) && c.newest.After(c.at.Add(maxSkew)) {
		return errEnough
	}
	return nil
}

func entryTime(e *raftpb.Entry) int64 {
	if e.GetType() != raftpb.EntryNormal {
		return 0
	}
	return wire.EntryTime(e.GetData())
}

// writes says whether an entry may change keys, leases or users.
func writes(e *raftpb.Entry) bool {
	r := new(pb.InternalRaftRequest)
	if e.GetType() != raftpb.EntryNormal || len(e.GetData()) == 0 || proto.Unmarshal(e.GetData(), r) != nil {
		return false
	}
	return r.Range == nil && r.Compaction == nil && r.Alarm == nil && r.LeaseCheckpoint == nil && r.Authenticate == nil &&
		r.ClusterVersionSet == nil && r.ClusterMemberAttrSet == nil && r.DowngradeInfoSet == nil
}

// entryAt returns the last entry before the first one that was proposed after a time. It refuses a time for which the
// entries leave a choice.
func (b *Backups) entryAt(ctx context.Context, p *timeline.Period, at time.Time) (uint64, error) {
	var c *cut
	for _, m := range slices.Backward(p.Snapshots) {
		if m.Time.After(at) {
			continue
		}
		found := &cut{at: at, before: timeline.Edge{Index: m.RaftIndex}}
		r := timeline.Reader{Log: b.Log, At: timeline.Of(m), Entry: found.add}
		var err error
		if p.Files != nil {
			err = r.Read(ctx)
		}
		switch {
		case err == nil, errors.Is(err, errEnough), unreadable(err) && !found.newest.IsZero():
			c = found
		case !unreadable(err):
			return 0, err
		case c != nil:
			return c.result(p)
		case r.At.Index >= p.To().Index && at.Sub(found.before.Time) <= disorder: // the period ends with a gap
			c = found
		default:
			return 0, offer(err, append([]choice{{timeline: p.Timeline(), Edge: found.before}}, b.after(p, r.At.Index)...)...)
		}
		// The time of a snapshot is the leader's, and in whole seconds. Only an entry shows that it is early enough.
		if !c.before.Time.IsZero() {
			break
		}
	}
	return c.result(p)
}

func (c *cut) result(p *timeline.Period) (uint64, error) {
	before := choice{timeline: p.Timeline(), Edge: c.before}
	switch {
	case c.behind.Index != 0:
		return 0, offer(fmt.Errorf("%w: the clocks of the members differed by about %s, so the entries %d to %d may be before or after %s",
			ErrAmbiguous, c.skew.Round(time.Second), c.before.Index+1, c.behind.Index, ShowTime(c.at)), before, choice{timeline: p.Timeline(), Edge: c.behind})
	case c.unsure.Index != 0:
		return 0, offer(fmt.Errorf("%w: an etcd has proposed writes among the entries %d to %d, which have no time, and may be before or after %s",
			ErrAmbiguous, c.before.Index+1, c.unsure.Index, ShowTime(c.at)), before, choice{timeline: p.Timeline(), Edge: c.unsure})
	}
	return c.before.Index, nil
}

// after returns the first snapshot of a period's timeline after an entry, if there is one.
func (b *Backups) after(p *timeline.Period, index uint64) []choice {
	var first *choice
	for _, m := range b.Snapshots {
		if m.Timeline == p.Timeline() && m.RaftIndex > index && (first == nil || m.RaftIndex < first.Index) {
			first = &choice{m.Timeline, timeline.Edge{Index: m.RaftIndex, Revision: m.Revision, Time: m.Time}, m.Name}
		}
	}
	if first == nil {
		return nil
	}
	return []choice{*first}
}
