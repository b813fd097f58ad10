// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package watch_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"github.com/jonboulle/clockwork"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/test/model"
)

// stores are a store and a model of it, which says what watchers must get.
type stores struct {
	t     testing.TB
	store *sqlstore.Store
	model *model.Store
	index uint64
}

func openStores(t testing.TB, o sqlstore.Options) *stores {
	o.DB = sqldb.Options{Path: filepath.Join(t.TempDir(), "keelson.db"), Clock: clockwork.NewRealClock()}
	store, err := sqlstore.Open(context.Background(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close(context.Background()) })
	return &stores{t: t, store: store, model: model.NewStore()}
}

// apply gives a request to the store and returns its response.
func (s *stores) apply(r *pb.InternalRaftRequest) any {
	s.index++
	data, err := proto.Marshal(r)
	if err != nil {
		s.t.Error(err)
		return nil
	}
	out, err := s.store.Apply([]sqlstore.Entry{{Index: s.index, Term: 1, Data: data}}, nil)
	if err != nil || out[0].Err != nil {
		s.t.Errorf("%v: %v %v", r, err, out)
		return nil
	}
	return out[0].Response
}

func (s *stores) put(key, value string) {
	r := &pb.PutRequest{Key: []byte(key), Value: []byte(value)}
	s.apply(&pb.InternalRaftRequest{Put: r})
	if _, err := s.model.Put(r); err != nil {
		s.t.Error(err)
	}
}

func (s *stores) deleteRange(key, end string) {
	r := &pb.DeleteRangeRequest{Key: []byte(key), RangeEnd: []byte(end)}
	s.apply(&pb.InternalRaftRequest{DeleteRange: r})
	if _, err := s.model.DeleteRange(r); err != nil {
		s.t.Error(err)
	}
}

// compact compacts at rev and waits until the rows are gone.
func (s *stores) compact(rev int64) {
	r := &pb.CompactionRequest{Revision: rev}
	<-s.apply(&pb.InternalRaftRequest{Compaction: r}).(*sqlstore.CompactionResult).Done
	if _, err := s.model.Compact(r); err != nil {
		s.t.Error(err)
	}
}

// write puts or deletes random keys of 40.
func (s *stores) write(rng *rand.Rand) {
	key := fmt.Sprintf("/k/%02d", rng.IntN(40))
	if rng.IntN(4) == 0 {
		s.deleteRange(key, max(fmt.Sprintf("/k/%02d", rng.IntN(40)), key+"\x00"))
		return
	}
	s.put(key, fmt.Sprintf("%0*d", rng.IntN(200)+1, s.index))
}
