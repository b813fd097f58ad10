// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/sqlstore/mvcc"
	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/sqlstore/wire"
)

// errRowGone says that a row of a view was deleted while it was read. Only compaction deletes rows, after it has
// published a view without them.
var errRowGone = fmt.Errorf("%w meanwhile", ErrCompacted)

// checkRevision resolves a request's revision against the view. 0 and negative numbers mean the view's own revision.
func checkRevision(w *mvcc.View, rev int64) (int64, error) {
	switch {
	case rev > w.Revision:
		return 0, ErrFutureRevision
	case rev <= 0:
		return w.Revision, nil
	case rev < w.CompactRevision:
		return 0, ErrCompacted
	}
	return rev, nil
}

// Admit is called before values are read, with the memory in bytes that the response will take. It may refuse the
// response by an error.
type Admit func(bytes int64) error

// Range answers a RangeRequest from the newest published state. The header carries only the revision. admit may be nil.
// It is called again if the response must be read once more from a newer state. Errors: ErrCompacted,
// ErrFutureRevision, ctx's, admit's, or an error of the database.
func (s *Store) Range(ctx context.Context, r *pb.RangeRequest, admit Admit) (*wire.RangeResponse, error) {
	for {
		w := s.view.Load()
		resp, err := s.rangeOn(ctx, w, r, admit)
		if now := s.view.Load(); errors.Is(err, errRowGone) && (r.Revision <= 0 && now != w || now.Restores != w.Restores) {
			continue // the view was outdated; a newer view has other rows
		}
		if err == nil && resp.More && r.Revision <= 0 {
			s.pins.add(w)
		}
		return resp, err
	}
}

// rangeOn answers a RangeRequest from one view, as etcd does. The limit applies to the scan, unless sorting or revision
// filters need all keys. The count covers the whole range, regardless of limit and filters.
func (s *Store) rangeOn(ctx context.Context, w *mvcc.View, r *pb.RangeRequest, admit Admit) (*wire.RangeResponse, error) {
	s.opts.Metrics.Ranges.Inc()
	rev, err := checkRevision(w, r.Revision)
	if err != nil {
		return nil, err
	}
	resp := &wire.RangeResponse{Header: wire.Header{Revision: w.Revision}}
	src := w
	if rev != w.Revision {
		if p := s.pins.get(rev); p != nil {
			src = p
		}
	}
	if r.CountOnly {
		resp.Count = src.Count(r.Key, r.RangeEnd, rev)
		return resp, nil
	}
	scan := scanLimit(r)
	collector := mvcc.NewCollector()
	defer collector.Release() // the response refers to no pair
	pairs := collector.Collect(src, r.Key, r.RangeEnd, rev, scan)
	if scan == 0 || int64(len(pairs)) < scan {
		resp.Count = int64(len(pairs))
	} else {
		resp.Count = src.Count(r.Key, r.RangeEnd, rev)
	}
	pairs = filterByRevision(pairs, r)
	if !sortsByValue(r) {
		sortPairs(pairs, r)
		pairs, resp.More = limited(pairs, r)
	}
	if admit != nil {
		if err := admit(answerBytes(pairs, r)); err != nil {
			return nil, err
		}
	}
	if sortsByValue(r) {
		if err := s.sortByValue(ctx, pairs, r.SortOrder); err != nil {
			return nil, err
		}
		pairs, resp.More = limited(pairs, r)
	}
	resp.KVs, err = s.values(ctx, pairs, r)
	return resp, err
}

// scanLimit returns the number of keys at which the scan may stop, 0 for no limit. It is one more than requested, to
// determine `more`.
func scanLimit(r *pb.RangeRequest) int64 {
	plainOrder := r.SortOrder == pb.RangeRequest_NONE ||
		(r.SortTarget == pb.RangeRequest_KEY && r.SortOrder == pb.RangeRequest_ASCEND)
	if !plainOrder || hasRevisionFilters(r) || r.Limit <= 0 {
		return 0
	}
	if r.Limit+1 < r.Limit {
		return r.Limit
	}
	return r.Limit + 1
}

func hasRevisionFilters(r *pb.RangeRequest) bool {
	return r.MinModRevision != 0 || r.MaxModRevision != 0 ||
		r.MinCreateRevision != 0 || r.MaxCreateRevision != 0
}

func filterByRevision(pairs []mvcc.Pair, r *pb.RangeRequest) []mvcc.Pair {
	if !hasRevisionFilters(r) {
		return pairs
	}
	within := func(n, lo, hi int64) bool {
		return (lo == 0 || n >= lo) && (hi == 0 || n <= hi)
	}
	out := pairs[:0]
	for _, p := range pairs {
		if within(p.Version.Revision, r.MinModRevision, r.MaxModRevision) &&
			within(p.Version.Create, r.MinCreateRevision, r.MaxCreateRevision) {
			out = append(out, p)
		}
	}
	return out
}

func sortsByValue(r *pb.RangeRequest) bool { return r.SortTarget == pb.RangeRequest_VALUE }

// sorter sorts with sort.Sort, so that equal elements have the same order as in etcd's responses.
type sorter struct {
	n    int
	swap func(i, j int)
	less func(i, j int) bool
}

func (s *sorter) Len() int           { return s.n }
func (s *sorter) Swap(i, j int)      { s.swap(i, j) }
func (s *sorter) Less(i, j int) bool { return s.less(i, j) }

func sortIn(order pb.RangeRequest_SortOrder, s *sorter) {
	if order == pb.RangeRequest_DESCEND {
		sort.Sort(sort.Reverse(s))
		return
	}
	sort.Sort(s)
}

// sortPairs sorts by any target but the value. Without an order it sorts only if the target is not the key, in
// ascending order.
func sortPairs(pairs []mvcc.Pair, r *pb.RangeRequest) {
	if r.SortTarget == pb.RangeRequest_KEY && r.SortOrder != pb.RangeRequest_DESCEND {
		return
	}
	compare := func(a, b mvcc.Pair) int { return cmp.Compare(a.Key, b.Key) }
	switch r.SortTarget {
	case pb.RangeRequest_VERSION:
		compare = func(a, b mvcc.Pair) int { return cmp.Compare(a.Version.Number, b.Version.Number) }
	case pb.RangeRequest_CREATE:
		compare = func(a, b mvcc.Pair) int { return cmp.Compare(a.Version.Create, b.Version.Create) }
	case pb.RangeRequest_MOD:
		compare = func(a, b mvcc.Pair) int { return cmp.Compare(a.Version.Revision, b.Version.Revision) }
	}
	sortIn(r.SortOrder, &sorter{
		n:    len(pairs),
		swap: func(i, j int) { pairs[i], pairs[j] = pairs[j], pairs[i] },
		less: func(i, j int) bool { return compare(pairs[i], pairs[j]) < 0 },
	})
}

func (s *Store) sortByValue(ctx context.Context, pairs []mvcc.Pair, order pb.RangeRequest_SortOrder) error {
	encoded, err := s.loadQuietly(ctx, pairs)
	if err != nil {
		return err
	}
	values := make([][]byte, len(pairs))
	for i, data := range encoded {
		kv, err := wire.ParseKeyValue(data)
		if err != nil {
			return err
		}
		values[i] = kv.Value
	}
	sortIn(order, &sorter{
		n: len(pairs),
		swap: func(i, j int) {
			pairs[i], pairs[j] = pairs[j], pairs[i]
			values[i], values[j] = values[j], values[i]
		},
		less: func(i, j int) bool { return bytes.Compare(values[i], values[j]) < 0 },
	})
	return nil
}

// values returns the encoded KeyValues of the response. As in etcd, a response with keys_only has no leases, unless it
// was sorted by value.
func (s *Store) values(ctx context.Context, pairs []mvcc.Pair, r *pb.RangeRequest) ([][]byte, error) {
	switch {
	case r.KeysOnly:
	case len(r.RangeEnd) > 0:
		// kube-apiserver keeps what it lists, and lists everything again every few minutes. Those values would fill the
		// cache of a large store, and never be found there.
		return s.loadQuietly(ctx, pairs)
	default:
		return s.loadAll(ctx, pairs)
	}
	out := make([][]byte, len(pairs))
	for i, p := range pairs {
		kv := p.Version.Metadata(p.Key)
		if !sortsByValue(r) {
			kv.Lease = 0
		}
		out[i] = wire.AppendKeyValue(nil, kv)
	}
	return out, nil
}

// loadAll returns the encoded KeyValues of pairs to a client, and tells the cache.
func (s *Store) loadAll(ctx context.Context, pairs []mvcc.Pair) ([][]byte, error) {
	return s.loadEncoded(ctx, pairs, mvcc.Wanted, s.warm)
}

// loadQuietly returns the encoded KeyValues of pairs. The cache does not learn of the use, and so prefers the values
// that clients read.
func (s *Store) loadQuietly(ctx context.Context, pairs []mvcc.Pair) ([][]byte, error) {
	return s.loadEncoded(ctx, pairs, mvcc.Passing, s.warm)
}

// rowEncoder returns the encoded KeyValue of a write's row.
type rowEncoder func(m *mvcc.Meta, r sqldb.Row, use mvcc.Use) []byte

// loadEncoded returns the encoded KeyValues of pairs. It reads the ones that are not in memory from SQLite in a single
// call, and has their rows encoded by encode.
func (s *Store) loadEncoded(ctx context.Context, pairs []mvcc.Pair, use mvcc.Use, encode rowEncoder) ([][]byte, error) {
	if len(pairs) == 0 {
		return nil, nil
	}
	out := s.cache.GetAll(pairs, use)
	var cold []int
	for i, data := range out {
		if data == nil {
			cold = append(cold, i)
		}
	}
	s.stats.hits.Add(int64(len(pairs) - len(cold)))
	if len(cold) == 0 {
		return out, nil
	}
	s.stats.misses.Add(int64(len(cold)))
	sort.Slice(cold, func(i, j int) bool { return pairs[cold[i]].Version.Seq < pairs[cold[j]].Version.Seq })
	seqs := make([]int64, len(cold))
	for i, c := range cold {
		seqs[i] = pairs[c].Version.Seq
	}
	err := s.db.use(ctx, func(db *sqldb.DB) error {
		committed := s.cache.Committed()
		err := db.Read(ctx, seqs, func(i int, r sqldb.Row) error {
			if v := &pairs[cold[i]].Version; isOf(v, r) {
				out[cold[i]] = encode(v, r, use)
			}
			return nil
		})
		missing := slices.IndexFunc(cold, func(c int) bool { return out[c] == nil })
		if err != nil || missing < 0 {
			return err
		}
		p := &pairs[cold[missing]]
		return cmp.Or(s.checkGone(p.Key, &p.Version, committed), errRowGone)
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}

// isOf says whether a row belongs to a write. After a restore the same row number may belong to another write.
func isOf(m *mvcc.Meta, r sqldb.Row) bool {
	return r.Revision == m.Revision && r.Sub == int64(m.Sub) && r.Tombstone == m.Tombstone()
}

// keyValueOf returns the KeyValue of a row that is no tombstone.
func keyValueOf(r sqldb.Row) wire.KeyValue {
	return wire.KeyValue{
		Key: r.Key, Value: r.Value, CreateRevision: r.CreateRevision,
		ModRevision: r.Revision, Version: r.Version, Lease: r.Lease,
	}
}

// warm encodes a row read from SQLite and adds its bytes to the cache.
func (s *Store) warm(v *mvcc.Meta, r sqldb.Row, use mvcc.Use) []byte {
	data := wire.AppendKeyValue(nil, keyValueOf(r))
	s.cache.Fill(v, data, use)
	return data
}

// load returns the encoded KeyValue of a version. ErrCompacted: its row was deleted.
func (s *Store) load(ctx context.Context, key string, v mvcc.Meta) ([]byte, error) {
	if data := s.cache.Get(&v); data != nil {
		return data, nil
	}
	out, err := s.loadAll(ctx, []mvcc.Pair{{Key: key, Version: v}})
	if err != nil {
		return nil, err
	}
	return out[0], nil
}

// loadWrite is load for versions that are kept beyond a view. If the database was replaced in the meantime, the row of
// the same write has another number.
func (s *Store) loadWrite(ctx context.Context, key string, v mvcc.Meta) ([]byte, error) {
	for {
		data, err := s.load(ctx, key, v)
		if !errors.Is(err, errRowGone) {
			return data, err
		}
		e, ok := s.view.Load().Tree.Get(key)
		if !ok {
			return nil, err
		}
		now := e.Write(v.Revision, v.Sub)
		if now == nil || now.Seq == v.Seq {
			return nil, err
		}
		v = *now
	}
}
