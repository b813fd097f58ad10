// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/sqlstore/mvcc"
	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/sqlstore/wire"
)

// Entry is a committed entry of the log: an encoded InternalRaftRequest, or an empty entry, which only advances the
// applied index.
type Entry struct {
	Index, Term uint64
	Data        []byte
}

// Outcome is the result of applying an entry. ID is the request's id, 0 if it has no id. Response is one of
// *wire.PutResponse, *wire.RangeResponse, *wire.DeleteRangeResponse, *wire.TxnResponse, *CompactionResult,
// *pb.LeaseGrantResponse, *pb.LeaseRevokeResponse, *pb.LeaseCheckpointResponse, *pb.AlarmResponse, an Authority's
// response or nil. Revision is the store's after the entry. Headers of wire responses carry only a revision; the other
// responses have no header.
type Outcome struct {
	ID       uint64
	Revision int64
	Response any
	Err      error
}

// CompactionResult is the response to a compaction. Done is closed when the rows are deleted from SQLite.
type CompactionResult struct {
	Done <-chan struct{}
}

// Apply applies committed entries in order, publishes the new state, notifies watchers and passes the rows to the
// SQLite writer. It may block while the writer's backlog is full. Entries at or below the applied index are skipped. An
// error comes from the database and is final: the store can't continue.
//
// awaited says whether somebody waits for the response to an id; nil means always. Other responses lack the results of
// ranges and the previous values, because a large response could otherwise exhaust the memory of all members at once.
func (s *Store) Apply(entries []Entry, awaited func(id uint64) bool) ([]Outcome, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make([]Outcome, len(entries))
	s.batch.Rows = slices.Grow(s.batch.Rows, len(entries)) // most entries write one key
	s.events = slices.Grow(s.events, len(entries))
	for i, e := range entries {
		if e.Index <= s.applied.index {
			continue
		}
		if len(e.Data) > 0 {
			var err error
			if out[i], err = s.applyEntry(e, awaited); err != nil {
				return nil, err
			}
		}
		s.applied = position{e.Index, e.Term}
	}
	return out, s.finishBatch()
}

// applyEntry applies one entry to the private state. Errors as Apply's.
func (s *Store) applyEntry(e Entry, awaited func(id uint64) bool) (Outcome, error) {
	r := &s.request
	if err := wire.UnmarshalEntry(e.Data, r, &s.requestMemory); err != nil {
		// Every member sees the same bytes and refuses them in the same way.
		return Outcome{Err: fmt.Errorf("sqlstore: entry %d: %w", e.Index, err)}, nil
	}
	if s.now = wire.EntryTime(e.Data); s.now == 0 && !s.opts.NoApplyTimes {
		s.now = -s.opts.DB.Clock.Now().UnixMilli()
	}
	o := Outcome{ID: r.ID}
	if o.ID == 0 && r.Header != nil {
		o.ID = r.Header.ID
	}
	if r.LeaseCheckpoint != nil {
		s.applyTimeline(e)
	}
	s.awaited = awaited == nil || awaited(o.ID)
	if s.opts.Authority != nil && authRequest(r) {
		// A user who is granted access to a key must not read an older state of the key. So the published view may be
		// newer than the users and roles, but never older.
		if err := s.finishBatch(); err != nil {
			return o, err
		}
		o.Response, o.Err = s.opts.Authority.Apply(e.Index, r)
		s.auth.noteGrants(s.rev)
	} else {
		o.Response, o.Err = s.dispatch(r)
	}
	if s.halted != nil {
		s.compactor.cancel() // it would publish the half of the entry, and delete rows that the next start needs
		return o, fmt.Errorf("sqlstore: entry %d needs a value that can't be read: %w", e.Index, s.halted)
	}
	if s.unread != nil {
		o.Response, o.Err = nil, fmt.Errorf("the request was applied, but its response can't be read: %w", s.unread)
		s.unread = nil
	}
	o.Revision = s.rev
	return o, nil
}

// dispatch applies a request that is not about users and roles. While an alarm is raised, it refuses the same requests
// as etcd.
func (s *Store) dispatch(r *pb.InternalRaftRequest) (any, error) {
	if handled := s.applyCluster(r); handled {
		return nil, nil
	}
	if r.Alarm != nil {
		return s.applyAlarm(r.Alarm), nil
	}
	if r.LeaseCheckpoint != nil {
		return s.applyLeaseCheckpoint(r.LeaseCheckpoint), nil // also under an alarm
	}
	if s.alarmed(pb.AlarmType_CORRUPT) {
		return nil, ErrCorrupt
	}
	if s.alarmed(pb.AlarmType_NOSPACE) && growsStore(r) {
		return nil, ErrQuotaExceeded
	}
	if err := s.permit(r); err != nil {
		return nil, err
	}
	switch {
	case r.Put != nil:
		return result(s.applyPut(r.Put))
	case r.Txn != nil:
		return result(s.applyTxn(r.Txn))
	case r.DeleteRange != nil:
		return s.applyDeleteRange(r.DeleteRange), nil
	case r.Range != nil:
		return result(s.rangeOn(s.ctx, s.private(s.rev), r.Range, nil))
	case r.Compaction != nil:
		return result(s.applyCompaction(r.Compaction.Revision, r.Compaction.Physical && s.awaited))
	case r.LeaseGrant != nil:
		return result(s.applyLeaseGrant(r.LeaseGrant))
	case r.LeaseRevoke != nil:
		return result(s.applyLeaseRevoke(r.LeaseRevoke.ID))
	}
	return nil, ErrUnsupported
}

// result prevents a nil pointer from becoming a non-nil response.
func result[T any](response *T, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	return response, nil
}

// growsStore recognizes the requests that etcd refuses under a NOSPACE alarm.
func growsStore(r *pb.InternalRaftRequest) bool {
	return r.Put != nil || r.LeaseGrant != nil || (r.Txn != nil && txnPuts(r.Txn))
}

// txnPuts reports whether either branch of a transaction holds a put.
func txnPuts(t *pb.TxnRequest) bool {
	for _, ops := range [2][]*pb.RequestOp{t.Success, t.Failure} {
		for _, op := range ops {
			if op.GetRequestPut() != nil {
				return true
			}
			if nested := op.GetRequestTxn(); nested != nil && txnPuts(nested) {
				return true
			}
		}
	}
	return false
}

// private returns the state that apply itself reads, at revision rev.
func (s *Store) private(rev int64) *mvcc.View {
	return &mvcc.View{Tree: s.tree, Revision: rev, CompactRevision: s.compactRev, Restores: s.restores}
}

// finishBatch ends a batch of entries. It passes the rows to the writer, publishes the state to readers, and sends
// events to watchers, in this order, so that a client that learns of a revision can read it.
func (s *Store) finishBatch() error {
	if s.halted != nil {
		return s.halted
	}
	s.dropStaleTimeline()
	b := s.batch
	b.AppliedIndex, b.AppliedTerm, b.Revision = s.applied.index, s.applied.term, s.rev
	s.batch = &sqldb.Batch{}
	if err := s.db.now().Write(b); err != nil {
		// SQLite lacks the rows of this batch, and the next start applies the batch again. So the rows that the batch
		// replaced must stay.
		s.compactor.cancel()
		return fmt.Errorf("sqlstore: writing up to entry %d: %w", b.AppliedIndex, err)
	}
	s.publish()
	if s.opts.Authority != nil {
		s.opts.Authority.Applied(b.AppliedIndex)
	}
	if len(s.events) > 0 {
		s.hub.Notify(s.events, s.rev, s.cache.Committed())
		s.events = nil
	}
	if len(s.leaseNews) > 0 {
		s.opts.OnLease(s.leaseNews)
		s.leaseNews = nil
	}
	return nil
}

// publish makes the private state visible to readers.
func (s *Store) publish() {
	s.view.Store(&mvcc.View{Tree: s.tree.Snapshot(), Revision: s.rev, CompactRevision: s.compactRev, Restores: s.restores})
}
