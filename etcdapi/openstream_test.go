// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/jonboulle/clockwork"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/raftlog/health"
)

var (
	ofLibrary      = []string{rpctypes.MetadataClientAPIVersionKey, "3.7"}
	requiresLeader = []string{rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader}
	besideWellOnes = health.Verdict{Refuses: true, Others: health.Others{Report: health.Report{Well: true}}}
)

func TestWhichStreamsEnd(t *testing.T) {
	const watch, renew = pb.Watch_Watch_FullMethodName, pb.Lease_LeaseKeepAlive_FullMethodName
	noQuorum := health.Verdict{Refuses: true, Leaderless: true}
	for name, test := range map[string]struct {
		method  string
		client  []string
		verdict health.Verdict
		leader  uint64
		want    error
	}{
		"stall, etcd's library":       {watch, ofLibrary, besideWellOnes, 1, errSentAway},
		"stall, leader required":      {watch, requiresLeader, besideWellOnes, 1, errSentAway},
		"stall, plain client":         {watch, nil, besideWellOnes, 1, nil},
		"stall, renewals":             {renew, ofLibrary, besideWellOnes, 1, nil},
		"election, leader required":   {watch, requiresLeader, besideWellOnes, 0, nil},
		"no quorum, etcd's library":   {watch, ofLibrary, noQuorum, 0, nil},
		"no quorum, leader required":  {watch, requiresLeader, noQuorum, 0, rpctypes.ErrGRPCNoLeader},
		"no quorum, renewals":         {renew, ofLibrary, noQuorum, 0, errSentAway},
		"no quorum, plain renewals":   {renew, nil, noQuorum, 0, nil},
		"corruption, leader required": {watch, requiresLeader, health.Verdict{Withholds: true}, 1, nil},
	} {
		log := &stubLog{status: raftlog.Status{Leader: 1}}
		clock := clockwork.NewFakeClock()
		g, _ := testGate(t, log, clock)
		g.endStreams(health.Verdict{})
		handler := func(_ any, stream grpc.ServerStream) error {
			log.set(raftlog.Status{Leader: test.leader})
			g.endStreams(test.verdict)
			if errors.Is(context.Cause(stream.Context()), errSentAway) {
				t.Errorf("%s: a stream that has just come back is sent away", name)
			}
			clock.Advance(g.opts.ElectionTimeout)
			g.endStreams(test.verdict)
			return stream.Context().Err()
		}
		err := g.interceptStream(nil, stubStream{ctx: incoming(test.client...)}, &grpc.StreamServerInfo{FullMethod: test.method}, handler)
		if !errors.Is(err, test.want) {
			t.Errorf("%s: %v, want %v", name, err, test.want)
		}
	}
}

// A client of one endpoint comes back each time. On its way, a compaction can break its watch.
func TestWatchIsSentAwayMoreAndMoreRarely(t *testing.T) {
	clock := clockwork.NewFakeClock()
	g, _ := testGate(t, &stubLog{status: raftlog.Status{Leader: 1}}, clock)
	info := &grpc.StreamServerInfo{FullMethod: pb.Watch_Watch_FullMethodName}
	untilSentAway := func(_ any, stream grpc.ServerStream) error {
		for stream.Context().Err() == nil {
			clock.Advance(g.opts.ElectionTimeout)
			g.endStreams(besideWellOnes)
		}
		return stream.Context().Err()
	}
	for sickness := range 2 {
		g.endStreams(health.Verdict{})
		var stays []int
		for range 8 {
			opened := clock.Now()
			err := g.interceptStream(nil, stubStream{ctx: incoming(ofLibrary...)}, info, untilSentAway)
			if !errors.Is(err, errSentAway) {
				t.Fatalf("the watch ends with %v", err)
			}
			stays = append(stays, int(clock.Since(opened)/g.opts.ElectionTimeout))
		}
		if want := []int{1, 1, 1, 2, 3, 4, 6, 9}; !slices.Equal(stays, want) {
			t.Errorf("sickness %d: the watch stays for %v election timeouts, want %v", sickness, stays, want)
		}
	}
}

// receivedStream takes each request as it is.
type receivedStream struct{ stubStream }

func (receivedStream) RecvMsg(any) error { return nil }

func TestSickMemberOnlyResumesWatches(t *testing.T) {
	g, _ := testGate(t, &stubLog{}, clockwork.NewRealClock())
	g.revision = func() int64 { return 10 }
	g.verdict.set(besideWellOnes)
	info := &grpc.StreamServerInfo{FullMethod: pb.Watch_Watch_FullMethodName}
	for start, want := range map[int64]error{0: errSentAway, 10: nil, 11: nil, 12: errSentAway} {
		create := &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{StartRevision: start}}
		handler := func(_ any, stream grpc.ServerStream) error {
			return stream.RecvMsg(&pb.WatchRequest{RequestUnion: create})
		}
		if err := g.interceptStream(nil, receivedStream{stubStream{ctx: incoming(ofLibrary...)}}, info, handler); !errors.Is(err, want) {
			t.Errorf("a watch from revision %d: %v, want %v", start, err, want)
		}
	}
}
