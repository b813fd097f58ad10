// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/metadata"

	"keelson.io/keelson/raftlog/health"
)

// openStream is a stream that a sick member can end.
type openStream struct {
	contextStream
	gate        *gate
	method      string
	needsLeader bool
	opened      time.Time
	cancel      context.CancelCauseFunc
}

// leaves says whether the stream is to go to another member. A stream outlasts any stall in etcd. So it ends only if
// its client has asked for that by requiring a leader, or opens it again.
func (s *openStream) leaves(v health.Verdict) bool {
	if !v.Refuses {
		return false
	}
	watches := s.method == pb.Watch_Watch_FullMethodName
	renews := s.method == pb.Lease_LeaseKeepAlive_FullMethodName
	hasLeader := s.gate.log.Leader() != 0
	switch {
	case s.needsLeader: // during an election, it would be refused for good if it came back
		return watches && hasLeader
	case !s.reopens():
		return false
	case watches:
		return v.Others.Well
	}
	return renews && !hasLeader // a renewal needs no disk
}

// reopens says that the client is etcd's own library, which sends its version.
func (s *openStream) reopens() bool {
	return len(metadata.ValueFromIncomingContext(s.ctx, rpctypes.MetadataClientAPIVersionKey)) > 0
}

// RecvMsg implements grpc.ServerStream. It ends a stream that leaves at its first request for new work.
func (s *openStream) RecvMsg(request any) error {
	if err := s.ServerStream.RecvMsg(request); err != nil {
		return err
	}
	if g := s.gate; s.leaves(g.verdict.get()) && s.isNewWork(request) {
		sleep(s.ctx, g.opts.Clock, g.opts.refusalPause())
		s.cancel(errSentAway)
		return errSentAway
	}
	return nil
}

// isNewWork is false for a watch that goes on from where this member is. Its client may have no other endpoint. It must
// then be here when the member catches up, or a compaction would come before its events.
func (s *openStream) isNewWork(request any) bool {
	watch, isWatch := request.(*pb.WatchRequest)
	if !isWatch {
		return true
	}
	create := watch.GetCreateRequest()
	if create == nil {
		return false
	}
	return create.StartRevision == 0 || create.StartRevision > s.gate.revision()+1
}

// stays returns how long a stream that leaves may stay, before its client is asked again to try another endpoint. A
// client that has one is gone after a few times. The others are asked more and more rarely.
func (s *openStream) stays() time.Duration {
	return max(s.gate.opts.ElectionTimeout, s.opened.Sub(s.gate.accepted)/2)
}

// endStreams ends the streams that can't go on under a verdict. One goroutine calls it, with each verdict.
func (g *gate) endStreams(v health.Verdict) {
	if !v.Refuses {
		g.accepted = g.opts.Clock.Now()
	}
	if !v.Leaderless && !v.Refuses {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for s := range g.streams {
		switch {
		case s.needsLeader && v.Leaderless:
			s.cancel(rpctypes.ErrGRPCNoLeader)
		case s.leaves(v) && g.opts.Clock.Since(s.opened) >= s.stays():
			s.cancel(errSentAway)
		}
	}
}
