// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package salvage

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/jonboulle/clockwork"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/replica"
	"keelson.io/keelson/sqlstore/sqldb"
)

// unknownTTL is for a lease that neither the file nor the WAL has. It is that of Kubernetes' Events.
const unknownTTL = 3600

// Base is the state after an entry of the WAL. The zero Base is the empty store before entry 1.
type Base struct {
	Index    uint64
	Revision int64
	// Uncompared counts the values that are older than the WAL.
	Uncompared int
	// Unchecked has the keys of the large ones among them, and Doubts those with signs of a lost block.
	Unchecked []string
	Doubts    Doubts

	file      *File
	bucket    []byte
	compacted int64
	rest      *sqldb.Batch
}

// FindBase returns a state that the WAL continues. See IsDamage for its errors.
func (f *File) FindBase(ctx context.Context, w *WAL) (*Base, error) {
	if w.Whole {
		return new(Base), cmp.Or(f.checkAuth(w, nil), f.checkFirstPut(ctx, w))
	}
	at := slices.IndexFunc(f.copies, w.fits)
	if at < 0 {
		return nil, damagef("no page of the file records the users and members for an entry that the WAL contains")
	}
	p := f.copies[at]
	if err := f.checkAuth(w, p); err != nil {
		return nil, err
	}
	compacted := w.compacted
	for _, other := range f.copies {
		compacted = max(compacted, other.compacted())
	}
	var damage error
	for _, bucket := range f.candidates() {
		b := &Base{file: f, bucket: bucket, compacted: compacted}
		err := b.read(ctx, w, p)
		if !IsDamage(err) {
			return b, err
		}
		damage = cmp.Or(damage, err)
	}
	return nil, damage
}

// candidates returns the values that the bucket of the rows may have had. Those that the file names come last, because
// their pages are soon reused. They are needed if a compaction has left the first row on a free page.
func (f *File) candidates() (buckets [][]byte) {
	for _, t := range f.tops {
		// Nothing shows that no leaf came before another one, unless that has the store's first write.
		if !t.isLeaf || positionOf(f.first) == (position{revision: 2}) {
			buckets = append(buckets, bucketAt(t.page))
		}
	}
	for _, p := range f.copies {
		if !slices.ContainsFunc(buckets, func(other []byte) bool { return bytes.Equal(other, p.rows) }) {
			buckets = append(buckets, p.rows)
		}
	}
	return buckets
}

// fits says whether the WAL shows since when some parts were as they are.
func (w *WAL) fits(p *parts) bool {
	if w.enablesAuth(p.AppliedIndex) && !p.hasAuth() {
		return false
	}
	if p.AppliedIndex > w.End() { // the lost entries may have changed them, so they must refuse no write
		return !p.hasAuth() && len(p.Alarms) == 0
	}
	return p.AppliedIndex >= w.First
}

// checkAuth refuses a WAL that has lost the entry which turned authentication on. base may be nil.
func (f *File) checkAuth(w *WAL, base *parts) error {
	if len(f.copies) == 0 || !f.copies[0].hasAuth() {
		return nil
	}
	baseHasAuth := base != nil && base.hasAuth()
	if baseHasAuth || w.enablesAuth(min(f.copies[0].AppliedIndex, w.End())) {
		return nil
	}
	return damagef("the file has authentication enabled, but a replay of the WAL would leave it disabled")
}

// checkFirstPut keeps the WAL of a cluster that has begun anew from standing in for the file.
func (f *File) checkFirstPut(ctx context.Context, w *WAL) error {
	var first int64
	found := true
	err := f.eachCopy(ctx, func(r row) {
		if !r.isPut() {
			return
		}
		isInWAL := w.hasPut(sumOf(r.Key, r.Value), w.Last)
		if first == 0 || r.Revision < first {
			first = r.Revision
			found = isInWAL
		} else if r.Revision == first {
			found = found || isInWAL
		}
	})
	if err == nil && !found {
		return damagef("the WAL begins at entry 1 but is missing the file's oldest value (revision %d), "+
			"so the WAL may belong to another cluster", first)
	}
	return err
}

// read ends the base with the first revision, from the last compaction on, of which only one entry can be the cause.
func (b *Base) read(ctx context.Context, w *WAL, p *parts) error {
	s := newState()
	changed := w.lastChange(p.AppliedIndex)
	err := b.eachRow(ctx, func(r row) bool {
		if b.Index != 0 && r.Revision > b.Revision {
			return false
		}
		if b.Index == 0 && r.isPut() && r.Revision >= b.compacted {
			written := sumOf(r.Key, r.Value)
			put := w.puts[written]
			isOnlyCause := w.hasPut(written, w.End()) && !put.isRepeated && !w.keepsValue(written)
			if isOnlyCause && w.lastChange(put.index) == changed { // else the parts were different at that entry
				b.Index = put.index
				b.Revision = r.Revision
			}
		}
		s.add(r)
		return true
	})
	if err != nil {
		return err
	}
	if b.Index == 0 {
		return damagef("the file's readable rows end at revision %d, and the WAL contains none of the rows "+
			"since the last compaction (revision %d)", s.last, b.compacted)
	}
	if err := w.compare(ctx, s, p, b.Index); err != nil {
		return err
	}
	if err := b.file.checkBeginning(ctx, s, w, b.Index); err != nil {
		return err
	}
	if err := b.checkUpdates(ctx, w, s); err != nil {
		return err
	}
	b.setRest(w, s, p)
	for _, v := range s.keys {
		if !w.hasPut(v.sum, b.Index) {
			b.Uncompared++
		}
	}
	b.Unchecked = s.unchecked(w)
	b.Doubts, err = b.file.findDoubts(ctx, w, s)
	return err
}

// checkUpdates finds a key that a later update expects at a revision of the base, and that the base lacks. A
// client may name a wrong revision, so this counts only in a file that is known to be corrupt.
func (b *Base) checkUpdates(ctx context.Context, w *WAL, s *state) error {
	var damage error
	err := replica.EachRequest(ctx, w.Span, w.Last, func(e *raftpb.Entry, r *pb.InternalRaftRequest) {
		if e.GetIndex() <= b.Index || len(r.GetTxn().GetCompare()) != 1 {
			return
		}
		compare := r.Txn.Compare[0]
		expected := compare.GetModRevision()
		v, exists := s.keys[string(compare.Key)]
		isMissing := compare.Result == pb.Compare_EQUAL && v.revision < expected && expected <= b.Revision
		if !isMissing || damage != nil {
			return
		}
		if exists || !w.mayRemove(string(compare.Key), b.Index) {
			damage = damagef("the file is missing revision %d of the key %.300q, which entry %d of the WAL expects",
				expected, compare.Key, e.GetIndex())
		}
	})
	return cmp.Or(err, damage)
}

// setRest sets all but the rows.
func (b *Base) setRest(w *WAL, s *state, p *parts) {
	rest := *p.Batch
	rest.AppliedIndex = b.Index
	rest.AppliedTerm = w.Term(b.Index)
	rest.Revision = b.Revision
	rest.Settings = slices.DeleteFunc(slices.Clone(rest.Settings), func(s sqldb.Setting) bool {
		return s.Name == sqldb.SettingCompactScheduled || s.Name == sqldb.SettingCompactFinished
	})
	if b.compacted > 0 { // the pages may be from before its end
		rest.Settings = append(rest.Settings, sqldb.Setting{Name: sqldb.SettingCompactScheduled, Int: b.compacted})
	}
	rest.Leases = nil
	ttls := b.leases(w, s, p)
	for _, id := range slices.Sorted(maps.Keys(ttls)) {
		rest.Leases = append(rest.Leases, sqldb.LeaseChange{Lease: sqldb.Lease{ID: id, TTL: max(ttls[id], 1)}})
	}
	b.rest = &rest
}

// leases returns the TTLs of the leases at the base's entry. The file has those of another entry, or only some.
func (b *Base) leases(w *WAL, s *state, p *parts) map[int64]int64 {
	ttls := p.leases()
	for _, l := range slices.Backward(w.leases) {
		switch {
		case l.index <= b.Index:
		case l.revokes:
			ttls[l.id] = unknownTTL
		default:
			delete(ttls, l.id)
		}
	}
	for id, l := range w.leasesAt(b.Index) {
		ttls[id] = l.ttl
		if l.revokes {
			delete(ttls, id)
		}
	}
	for _, v := range s.keys {
		ttls[v.lease] = cmp.Or(ttls[v.lease], unknownTTL)
	}
	delete(ttls, 0)
	return ttls
}

// Write makes a keelson database of the base. Its file must still be open.
func (b *Base) Write(ctx context.Context, path string) error {
	return sqldb.Build(ctx, sqldb.Options{Path: path, Clock: clockwork.NewRealClock()}, func(to *sqldb.Builder) error {
		if b.file == nil {
			return nil
		}
		var failed error
		err := b.eachRow(ctx, func(r row) bool {
			if r.Revision > b.Revision {
				return false
			}
			failed = to.Add(r.Row)
			return failed == nil
		})
		last := *b.rest
		last.Rows = to.Batch.Rows
		to.Batch = &last
		return cmp.Or(failed, err)
	})
}
