// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"errors"
	"path"
	"sync/atomic"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"keelson.io/keelson/etcdapi/codec"
	"keelson.io/keelson/internal/health"
)

// errSentAway makes etcd's client repeat a request, even a write, at its next endpoint. The client compares the whole
// text. So that no write is applied twice, only the gate returns it: before it calls a handler, or for a request that
// writes nothing.
var errSentAway = status.Error(codes.Unavailable, "there is no connection available")

// clientAttempts is how often etcd's client sends a request at most.
const clientAttempts = 100

// verdicts has the last verdict on this member. The zero value has none, which changes nothing.
type verdicts struct{ last atomic.Pointer[verdict] }

// verdict is a health.Verdict with a context that ends as soon as a verdict Refuses.
type verdict struct {
	health.Verdict
	accepts context.Context
	refuse  context.CancelFunc
}

func (v *verdicts) get() health.Verdict {
	if last := v.last.Load(); last != nil {
		return last.Verdict
	}
	return health.Verdict{}
}

// set is called by one goroutine.
func (v *verdicts) set(to health.Verdict) {
	next := &verdict{Verdict: to}
	if last := v.last.Load(); last != nil && !last.Refuses {
		next.accepts = last.accepts
		next.refuse = last.refuse
	} else {
		next.accepts, next.refuse = context.WithCancel(context.Background())
	}
	v.last.Store(next)
	if to.Refuses {
		next.refuse()
	}
}

// accepting returns a context that ends when this member begins to refuse requests.
func (v *verdicts) accepting() context.Context {
	if last := v.last.Load(); last != nil {
		return last.accepts
	}
	return context.Background()
}

// needs says which parts of a member must be sound for a request.
type needs struct {
	log, keys bool
	// repeatable says that the request writes nothing.
	repeatable bool
}

// needsOf returns the needs of a call. req is nil for a stream. Status, hashes and snapshots are about this very
// member, and are never sent away.
func needsOf(method string, req any) needs {
	switch r := req.(type) {
	case *codec.Range:
		return needs{log: !r.Msg.Serializable, keys: true, repeatable: true}
	case *codec.Txn:
		reads := readOnly(&r.Msg)
		return needs{log: !reads || !serializable(&r.Msg), keys: true, repeatable: reads}
	case *pb.MemberListRequest:
		return needs{log: r.Linearizable}
	case *pb.AlarmRequest:
		return needs{log: true}
	}
	switch method {
	case pb.KV_RangeStream_FullMethodName: // it may be serializable; otherwise its read ends at once
		return needs{keys: true, repeatable: true}
	case pb.Watch_Watch_FullMethodName, pb.Lease_LeaseKeepAlive_FullMethodName:
		return needs{log: true, keys: true, repeatable: true}
	}
	switch path.Dir(method) {
	case "/etcdserverpb.KV", "/etcdserverpb.Lease", "/v3lockpb.Lock", "/v3electionpb.Election":
		return needs{log: req != nil, keys: req != nil} // nobody opens the stream of Observe again
	case "/etcdserverpb.Auth", "/etcdserverpb.Cluster":
		return needs{log: true}
	}
	return needs{}
}

// unmet says whether a verdict denies a part that the request needs.
func (n needs) unmet(v health.Verdict) bool {
	logDenied := n.log && v.Refuses
	keysDenied := n.keys && v.Withholds
	return logDenied || keysDenied
}

// screen returns errSentAway for a call that is to go to another member.
func (g *gate) screen(ctx context.Context, method string, req any) error {
	if v := g.verdict.get(); !v.SendsAway() || !needsOf(method, req).unmet(v) {
		return nil
	}
	return g.sendAway(ctx)
}

// refuseAsLearner returns the error for a call that a learner does not serve. A member that heals is a learner for some
// seconds, while clients have its endpoint. etcd's error would end their new watches, and fail older clients' requests.
func (g *gate) refuseAsLearner(ctx context.Context, method string, req any) error {
	if g.rejoins && !g.opts.ServeWhenSick && needsOf(method, req).keys {
		return g.sendAway(ctx)
	}
	return rpctypes.ErrGRPCNotSupportedForLearner
}

// pause waits for one part in clientAttempts of a request's time. It returns false if ctx ends first.
func (g *gate) pause(ctx context.Context) bool {
	return sleep(ctx, g.opts.Clock, g.opts.requestTimeout()/clientAttempts)
}

// sendAway returns errSentAway after a pause. A client without other endpoints thus goes on as long as its request
// would have waited here.
func (g *gate) sendAway(ctx context.Context) error {
	g.sentAway.Inc()
	g.pause(ctx)
	return errSentAway
}

// afterFailure replaces the error of a call by errSentAway, if another member can do better and the call writes
// nothing.
func (g *gate) afterFailure(ctx context.Context, method string, req any, err error) error {
	if !needsOf(method, req).repeatable || g.opts.ServeWhenSick {
		return err
	}
	gaveUp := errors.Is(err, rpctypes.ErrGRPCTimeout) && g.verdict.get().Refuses
	withheld := status.Code(err) == codes.DataLoss && g.withholds(ctx)
	if gaveUp || withheld {
		return g.sendAway(ctx)
	}
	return err
}

// withholds is for the call that has found corruption. It gives the monitor the time to ask the other members.
func (g *gate) withholds(ctx context.Context) bool {
	end := g.opts.Clock.Now().Add(2 * g.opts.askTimeout())
	for g.hasOthers() && !g.verdict.get().Withholds {
		if g.opts.Clock.Now().After(end) || !g.pause(ctx) {
			break
		}
	}
	return g.verdict.get().Withholds
}

// endStreams ends the streams that can't go on under a verdict.
func (g *gate) endStreams(v health.Verdict) {
	if !v.Leaderless && !v.SendsAway() {
		return
	}
	leaderless := v.Leaderless
	if !leaderless && v.Refuses { // a member that refuses requests does not wait for an election
		leaderless = g.log.Leader() == 0
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for s := range g.streams {
		switch {
		case s.needsLeader && leaderless:
			s.cancel(rpctypes.ErrGRPCNoLeader)
		case s.unmet(v):
			s.cancel(errSentAway)
		}
	}
}
