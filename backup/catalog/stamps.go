// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/sqlstore/wire"
)

// stamp says that a clock showed a time when the WAL had reached an entry. The member that proposes an entry stamps
// it, and the leader stamps each file and snapshot. Revision is 0 if it is not known.
type stamp struct {
	walarchive.Edge
	period *walarchive.Period
	// ofFile says that the time is that of a file whose entries were read.
	ofFile bool
	// untimed says that writes without a time came after the stamp before. An etcd proposes such writes.
	untimed bool
	// unread is why the entries after the stamp before could not be read.
	unread error
}

// nameStamps returns the stamps that the names of a period's snapshot and files have.
func nameStamps(p *walarchive.Period) []stamp {
	stamps := []stamp{{Edge: p.From(), period: p}}
	for _, f := range p.Files {
		stamps = append(stamps, stamp{Edge: walarchive.Edge{Index: f.Last(), Revision: f.Revision, Time: f.Time}, period: p})
	}
	slices.SortStableFunc(stamps[1:], func(a, b stamp) int { return cmp.Or(cmp.Compare(a.Index, b.Index), a.Time.Compare(b.Time)) })
	return stamps
}

// stamper collects the stamps of a timeline: those of entries near a time, and elsewhere those of names.
type stamper struct {
	log *walarchive.Log
	at  time.Time
	// near is how far from the time the files are read.
	near    time.Duration
	stamps  []stamp
	untimed bool
}

// wants says whether the entries between two stamps of names may decide.
func (s *stamper) wants(before, after stamp) bool {
	crosses := before.Time.After(s.at) != after.Time.After(s.at)
	return crosses || before.Time.Sub(s.at).Abs() <= s.near || after.Time.Sub(s.at).Abs() <= s.near
}

// addPeriod adds the stamps of the next period. Errors: those of a walarchive.Reader that are not about one file.
func (s *stamper) addPeriod(ctx context.Context, p *walarchive.Period) error {
	names := nameStamps(p)
	s.stamps = append(s.stamps, names[0])
	for i := 1; i < len(names); {
		last := i
		for last < len(names) && s.wants(names[last-1], names[last]) {
			last++
		}
		if last == i || names[i].Index == names[i-1].Index {
			s.stamps = append(s.stamps, names[i])
			i++
			continue
		}
		reached, err := s.read(ctx, p, names[i-1].Index, names[last-1].Index)
		for i < last && names[i].Index <= reached {
			i++
		}
		if i == last {
			continue
		}
		if err != nil && !Unreadable(err) {
			return err
		}
		names[i].unread = cmp.Or(err, walarchive.ErrGap)
		s.stamps = append(s.stamps, names[i])
		i++
	}
	return nil
}

// errEnough ends a read of the WAL archive.
var errEnough = errors.New("enough was read")

// read adds the stamps of the entries after one index, up to another. It returns the last index that it has read.
func (s *stamper) read(ctx context.Context, p *walarchive.Period, after, last uint64) (reached uint64, err error) {
	reached = after
	r := walarchive.Reader{Log: s.log, At: walarchive.Position{Timeline: p.Timeline(), Index: after}}
	r.Entry = func(e *raftpb.Entry, in *walarchive.File) error {
		reached = e.GetIndex()
		if proposed := EntryTime(e); !proposed.IsZero() {
			s.add(stamp{Edge: walarchive.Edge{Index: reached, Time: proposed}, period: p})
		} else if Writes(e) {
			s.untimed = true
		}
		if reached == in.Last() {
			s.stamps[len(s.stamps)-1].noteRevision(in)
			s.add(stamp{Edge: walarchive.Edge{Index: reached, Revision: in.Revision, Time: in.Time}, period: p, ofFile: true})
		}
		if reached == last {
			return errEnough
		}
		return nil
	}
	if err = r.Read(ctx); errors.Is(err, errEnough) {
		err = nil
	}
	return reached, err
}

// noteRevision takes the revision from a file that ends with the stamp's entry.
func (s *stamp) noteRevision(f *walarchive.File) {
	if s.Index == f.Last() {
		s.Revision = f.Revision
	}
}

// add adds a stamp. It replaces one of the same second on the same side of the time, which bounds the memory.
func (s *stamper) add(next stamp) {
	next.untimed = s.untimed
	s.untimed = false
	last := &s.stamps[len(s.stamps)-1]
	// A leader that is cut off may store its last file after the next one has accepted writes.
	if late := last.Time.Sub(next.Time); last.ofFile && 0 < late && late <= maxDisorder {
		last.Time = next.Time
	}
	replaceable := len(s.stamps) > 1 && last.Revision == 0 && last.unread == nil
	sameSecond := last.period == next.period && last.Time.Unix() == next.Time.Unix()
	sameSide := last.Time.After(s.at) == next.Time.After(s.at)
	if replaceable && sameSecond && sameSide {
		next.untimed = last.untimed
		*last = next
		return
	}
	s.stamps = append(s.stamps, next)
}

// Unreadable says whether an error of a read is about the WAL archive itself, so that another try would end at the same
// entry.
func Unreadable(err error) bool {
	return errors.Is(err, walarchive.ErrDamaged) || errors.Is(err, walarchive.ErrGap) || errors.Is(err, walarchive.ErrForked) ||
		errors.Is(err, fs.ErrNotExist) || errors.Is(err, archive.ErrCold)
}

// EntryTime returns the time at which an entry was proposed. It is zero if the entry has none.
func EntryTime(e *raftpb.Entry) time.Time {
	if e.GetType() != raftpb.EntryNormal {
		return time.Time{}
	}
	if ms := wire.EntryTime(e.GetData()); ms != 0 {
		return time.UnixMilli(ms)
	}
	return time.Time{}
}

// Writes says whether an entry may change keys, leases or users.
func Writes(e *raftpb.Entry) bool {
	r := new(pb.InternalRaftRequest)
	if e.GetType() != raftpb.EntryNormal || len(e.GetData()) == 0 || proto.Unmarshal(e.GetData(), r) != nil {
		return false
	}
	return r.Range == nil && r.Compaction == nil && r.Alarm == nil && r.LeaseCheckpoint == nil && r.Authenticate == nil &&
		r.ClusterVersionSet == nil && r.ClusterMemberAttrSet == nil && r.DowngradeInfoSet == nil
}
