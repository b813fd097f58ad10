// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package salvage

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"go.etcd.io/bbolt"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/sqldb"
)

func TestMain(m *testing.M) {
	wal.SegmentSizeBytes = 1 << 20
	m.Run()
}

const testTerm = 2

// history stands in for an etcd. It notes each request as an entry, and its result as rows. A test then changes the
// rows or the pages, as a disk with lost blocks would.
type history struct {
	t        *testing.T
	entries  []*raftpb.Entry
	walAfter uint64 // the last entry that the WAL no longer has

	rows      []sqldb.Row
	live      map[string]sqldb.Row
	leases    []int64
	revision  int64
	compacted int64
	applied   uint64
	hasAuth   bool
	member    uint64 // in the file. That of the WAL is 1
}

func newHistory(t *testing.T) *history {
	return &history{t: t, live: map[string]sqldb.Row{}, revision: 1, member: 1}
}

func (h *history) log(r *pb.InternalRaftRequest) {
	h.applied++
	r.Header = &pb.RequestHeader{ID: h.applied}
	data, err := proto.Marshal(r)
	must(h.t, err)
	h.entries = append(h.entries, &raftpb.Entry{Index: new(h.applied), Term: new(uint64(testTerm)), Data: data})
}

// guarded logs a write as kube-apiserver sends it.
func (h *history) guarded(key string, op *pb.RequestOp) { h.expecting(key, h.live[key].Revision, op) }

func (h *history) expecting(key string, revision int64, op *pb.RequestOp) {
	expected := &pb.Compare_ModRevision{ModRevision: revision}
	compare := &pb.Compare{Key: []byte(key), Target: pb.Compare_MOD, TargetUnion: expected}
	h.log(&pb.InternalRaftRequest{Txn: &pb.TxnRequest{Compare: []*pb.Compare{compare}, Success: []*pb.RequestOp{op}}})
}

func (h *history) put(key, value string) { h.putWithLease(key, value, 0) }

func (h *history) putWithLease(key, value string, lease int64) {
	put := &pb.PutRequest{Key: []byte(key), Value: []byte(value), Lease: lease}
	h.guarded(key, putOp(put))
	h.store(put)
}

func putOp(put *pb.PutRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}}
}

// store adds the row of a put that has succeeded.
func (h *history) store(put *pb.PutRequest) {
	key := string(put.Key)
	h.revision++
	r := sqldb.Row{Revision: h.revision, CreateRevision: h.revision, Version: 1, Key: put.Key, Value: put.Value, Lease: put.Lease}
	if before, exists := h.live[key]; exists {
		r.CreateRevision = before.CreateRevision
		r.Version += before.Version
	}
	h.live[key] = r
	h.rows = append(h.rows, r)
}

func (h *history) remove(key string) {
	h.guarded(key, &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte(key)}}})
	h.bury(key)
}

func (h *history) bury(key string) {
	h.revision++
	delete(h.live, key)
	h.rows = append(h.rows, sqldb.Row{Revision: h.revision, Key: []byte(key), Tombstone: true})
}

func (h *history) grant(lease int64) {
	h.log(&pb.InternalRaftRequest{LeaseGrant: &pb.LeaseGrantRequest{ID: lease, TTL: 60}})
	h.leases = append(h.leases, lease)
}

// compact leaves the replaced rows in the file, as etcd does until the compaction has finished.
func (h *history) compact() {
	h.log(&pb.InternalRaftRequest{Compaction: &pb.CompactionRequest{Revision: h.revision}})
	h.compacted = h.revision
}

func (h *history) purgeWAL() { h.walAfter = h.applied }

// lose takes the row of a revision out of the file.
func (h *history) lose(revision int64) {
	h.rows = slices.DeleteFunc(h.rows, func(r sqldb.Row) bool { return r.Revision == revision })
}

// file returns the bbolt file. Its last commit leaves copies of the top pages.
func (h *history) file() []byte {
	path := filepath.Join(h.t.TempDir(), "db")
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{PageSize: blockBytes, NoSync: true, NoFreelistSync: true, NoGrowSync: true})
	must(h.t, err)
	must(h.t, db.Update(h.write))
	must(h.t, db.Update(func(tx *bbolt.Tx) error {
		key, value := tx.Bucket([]byte(rowBucket)).Cursor().Last()
		return tx.Bucket([]byte(rowBucket)).Put(bytes.Clone(key), bytes.Clone(value))
	}))
	must(h.t, db.Close())
	content, err := os.ReadFile(path)
	must(h.t, err)
	return content
}

func (h *history) write(tx *bbolt.Tx) error {
	for _, name := range bucketNames {
		if _, err := tx.CreateBucket([]byte(name)); err != nil {
			return err
		}
	}
	put := func(bucket string, key, value []byte) { must(h.t, tx.Bucket([]byte(bucket)).Put(key, value)) }
	number := func(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }
	for _, r := range h.rows {
		put(rowBucket, boltfile.AppendKey(nil, &r), boltfile.AppendValue(nil, &r))
	}
	for _, id := range h.leases {
		value, err := proto.Marshal(&leasepb.Lease{ID: id, TTL: 60})
		must(h.t, err)
		put(leaseBucket, number(uint64(id)), value)
	}
	put("members", fmt.Appendf(nil, "%x", h.member), fmt.Appendf(nil, `{"id":%d}`, h.member))
	put("meta", []byte("consistent_index"), number(h.applied))
	put("meta", []byte("term"), number(testTerm))
	if h.compacted > 0 {
		put("meta", []byte("scheduledCompactRev"), boltfile.AppendKey(nil, &sqldb.Row{Revision: h.compacted}))
	}
	if h.hasAuth {
		put("auth", []byte("authEnabled"), []byte{1})
	}
	return nil
}

// open returns a file beside the history's WAL.
func (h *history) open(content []byte) (*File, *WAL) {
	dir := filepath.Join(h.t.TempDir(), "wal")
	metadata, err := proto.Marshal(&pb.Metadata{NodeID: new(uint64(1)), ClusterID: new(uint64(1))})
	must(h.t, err)
	w, err := wal.Create(zap.NewNop(), dir, metadata)
	must(h.t, err)
	if h.walAfter > 0 {
		voters := &raftpb.ConfState{Voters: []uint64{1}}
		must(h.t, w.SaveSnapshot(&walpb.Snapshot{Index: &h.walAfter, Term: new(uint64(testTerm)), ConfState: voters}))
	}
	last := h.entries[len(h.entries)-1]
	must(h.t, w.Save(&raftpb.HardState{Term: last.Term, Commit: last.Index}, h.entries[h.walAfter:]))
	must(h.t, w.Close())
	reader, err := disk.OpenReader(dir)
	must(h.t, err)
	h.t.Cleanup(func() { _ = reader.Close() })
	f := openBytes(h.t, content)
	read, err := f.ReadWAL(h.t.Context(), reader)
	must(h.t, err)
	return f, read
}

// nodeWith returns the pages of the first node that has a text.
func nodeWith(t *testing.T, content []byte, text string) []byte {
	at := bytes.Index(content, []byte(text))
	if at < 0 {
		t.Fatalf("the file lacks %q", text)
	}
	id := at / blockBytes
	for !beginsNode(content[id*blockBytes:], uint64(id)) {
		id--
	}
	pages := 1 + int(little.Uint32(content[id*blockBytes+12:]))
	return content[id*blockBytes : (id+pages)*blockBytes]
}

// withFreeNode appends a copy of a node that no tree leads to.
func withFreeNode(content, node []byte) []byte {
	longer := slices.Concat(content, node)
	little.PutUint64(longer[len(content):], uint64(len(content)/blockBytes))
	return longer
}

// loseTop gives the top page of the rows the content of its last child.
func loseTop(t *testing.T, content []byte) {
	f := openBytes(t, content)
	p, err := f.currentParts(t.Context())
	must(t, err)
	top := little.Uint64(p.rows)
	n, err := f.node(top)
	must(t, err)
	child := n.elements[len(n.elements)-1].child
	copy(content[top*blockBytes+8:(top+1)*blockBytes], content[child*blockBytes+8:])
}
