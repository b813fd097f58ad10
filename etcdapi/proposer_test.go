// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"errors"
	"testing"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/sqlstore/wire"
)

// TestLargestEntry checks that the largest request is as large as in etcd, whose entries have no time.
func TestLargestEntry(t *testing.T) {
	n := startNode(t, t.TempDir(), Options{})
	opts := *n.assembly.opts
	opts.Registerer = prometheus.NewRegistry()
	idle := assemble(opts, n.assembly.Parts) // nothing runs in it, so the test may change its options
	defer idle.cancel()
	p := idle.proposer
	raw, err := proto.Marshal(&pb.PutRequest{Key: []byte("key"), Value: make([]byte, 1000)})
	if err != nil {
		t.Fatal(err)
	}
	put := encoded{wire.KindPut, raw}
	own, err := p.entry(testContext(t), wire.KindPut, put)
	if err != nil {
		t.Fatal(err)
	}
	entry := new(pb.InternalRaftRequest)
	if err := proto.Unmarshal(own.Data, entry); err != nil {
		t.Fatal(err)
	}
	entry.Header.ProtoReflect().SetUnknown(nil)
	etcds := proto.Size(entry)
	for limit, want := range map[int]error{etcds: nil, etcds - 1: errRequestTooLarge} {
		p.opts = &Options{MaxRequestBytes: limit, Clock: n.assembly.opts.Clock}
		if _, err := p.entry(testContext(t), wire.KindPut, put); !errors.Is(err, want) {
			t.Errorf("an entry of %d bytes in etcd, with a limit of %d: %v, want %v", etcds, limit, err, want)
		}
	}
}

// TestEntryIDs checks that two members never give entries the same id, even if their own ids end alike and they started
// at the same time. A client would get the result of another client's write.
func TestEntryIDs(t *testing.T) {
	n := startNode(t, t.TempDir(), Options{})
	clock, seen := clockwork.NewFakeClock(), make(map[uint64]bool)
	for range 2 {
		opts := *n.assembly.opts
		opts.Clock, opts.Registerer = clock, prometheus.NewRegistry()
		member := assemble(opts, n.assembly.Parts)
		defer member.cancel()
		for range 1000 {
			id := member.proposer.header().ID
			if seen[id] {
				t.Fatalf("two entries have the id %x", id)
			}
			seen[id] = true
		}
	}
}
