// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdwal

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/ctl/connect"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore"
)

// hashTimeout is how long etcd has for the hash of a small store.
const hashTimeout = 2 * time.Minute

// Verdict is the result of comparing a replay with the running etcd.
type Verdict string

// The verdicts.
const (
	Equal       Verdict = "equal"
	Differs     Verdict = "differs"
	NotCompared Verdict = "not compared"
)

// Comparison is a verdict with its words.
type Comparison struct {
	Verdict Verdict `json:"verdict"`
	Text    string  `json:"text"`
	// Absent says why no member of the WAL's cluster was asked, or is nil.
	Absent error `json:"-"`

	// IsStopped says that nothing listens at the endpoints, as it should be for a restore.
	IsStopped bool `json:"-"`

	equalAt int64 // a revision, or 0
}

// running is the member of the WAL's cluster that answers at the endpoints.
type running struct {
	absent    error // says why there is none
	isStopped bool
	client    *clientv3.Client
	endpoint  string
	status    *pb.StatusResponse
}

func (r *Replay) findRunning(ctx context.Context) *running {
	r.env.FindMember(ctx)
	client, err := r.env.Connection.Connect(ctx)
	if err != nil {
		// gRPC passes on only the text of a dial error.
		refusals := strings.Count(err.Error(), syscall.ECONNREFUSED.Error())
		return &running{absent: err, isStopped: refusals >= max(len(r.env.Connection.Endpoints), 1)}
	}
	e := &running{client: client, endpoint: client.Endpoints()[0]}
	e.status, e.absent = r.env.Connection.Status(ctx, client, e.endpoint)
	switch {
	case e.absent != nil:
	case e.status.Header.ClusterId != r.wal.ClusterID:
		e.absent = fmt.Errorf("the member at %s belongs to the cluster %x, but the WAL belongs to the cluster %x",
			e.endpoint, e.status.Header.ClusterId, r.wal.ClusterID)
	case e.status.RaftIndex < r.snapshot.RaftIndex: // etcdutl keeps the id of the cluster, and begins a new log
		e.absent = fmt.Errorf("the member at %s was restored or is far behind. Its raft log ends at entry %d, "+
			"which is older than the snapshot that the replay starts from",
			e.endpoint, e.status.RaftIndex)
	}
	return e
}

func (e *running) close() {
	if e.client != nil {
		_ = e.client.Close() // it has only asked
	}
}

// committed returns an entry of the span that the member has applied, or 0. A leader writes each index once, so an
// entry of the member's term is the one that it has applied.
func (e *running) committed(span *disk.Span) uint64 {
	if e.absent != nil {
		return 0
	}
	if index := min(e.status.RaftAppliedIndex, span.Last); span.Term(index) == e.status.RaftTerm {
		return index
	}
	return 0
}

// compare compares the hashes at the store's revision. They depend on the last compaction. So if etcd has compacted
// since, it takes the store's last compaction, whose hash etcd remembers for some more.
func (e *running) compare(ctx context.Context, store *sqlstore.Store) Comparison {
	err := e.absent
	var c Comparison
	if err == nil {
		c, err = e.compareAt(ctx, store, store.Revision())
	}
	if errors.Is(err, errCompacted) && len(store.CompactHashes()) > 0 {
		c, err = e.compareAt(ctx, store, store.CompactRevision())
		c.Text += ". Later revisions were not compared, because " + errCompacted.Error()
	}
	if err != nil {
		text := fmt.Sprint("the replay was not compared with a running etcd: ", err)
		return Comparison{Verdict: NotCompared, Text: text, Absent: e.absent, IsStopped: e.isStopped}
	}
	return c
}

var errCompacted = errors.New("the running etcd has compacted its history after the last replayed entry, " +
	"so its hash can't be compared with the replayed data")

func (e *running) compareAt(ctx context.Context, store *sqlstore.Store, revision int64) (c Comparison, _ error) {
	limit := hashTimeout + connect.StoreTime(e.status.DbSize)
	theirs, err := connect.Within(ctx, limit, func(ctx context.Context) (*pb.HashKVResponse, error) {
		return connect.HashKV(ctx, e.client, e.endpoint, revision)
	})
	if errors.Is(err, rpctypes.ErrCompacted) {
		return c, errCompacted
	} else if err != nil {
		return c, fmt.Errorf("can't get the hash of revision %d from %s: %w", revision, e.endpoint, err)
	}
	own, err := store.HashKV(ctx, revision)
	switch {
	case err != nil:
		return c, err
	case max(own.CompactRevision, 0) != max(theirs.CompactRevision, 0): // a store that has never compacted says -1 or 0
		return c, errCompacted
	case own.Hash != theirs.Hash:
		text := fmt.Sprintf("the replay differs from the etcd at %s (at revision %d, the replay has the hash %d and etcd has %d)",
			e.endpoint, revision, own.Hash, theirs.Hash)
		return Comparison{Verdict: Differs, Text: text}, nil
	}
	text := fmt.Sprintf("the replay matches the etcd at %s (both have the hash %d at revision %d)", e.endpoint, own.Hash, revision)
	return Comparison{Verdict: Equal, Text: text, equalAt: revision}, nil
}
