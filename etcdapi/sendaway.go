// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"errors"
	"path"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"keelson.io/keelson/etcdapi/codec"
	"keelson.io/keelson/raftlog/health"
)

// errSentAway makes etcd's client repeat a request, even a write, at its next endpoint. The client compares the whole
// text. So that no write is applied twice, it is returned only before a handler is called, for a request that writes
// nothing, or for a write that has waited outside the log (see proposer.failure).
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

// await gives the monitor the time to ask the other members. It returns the first verdict that is wanted, or the last.
func (v *verdicts) await(ctx context.Context, opts *Options, wanted func(health.Verdict) bool) health.Verdict {
	end := opts.Clock.Now().Add(2 * opts.askTimeout())
	for !wanted(v.get()) && opts.Clock.Now().Before(end) {
		if !sleep(ctx, opts.Clock, opts.refusalPause()) {
			break
		}
	}
	return v.get()
}

// needs says what a request needs of a member.
type needs struct {
	log, keys bool
	// leader says that the request is passed on to the leader, for which no disk is needed.
	leader bool
	// repeatable says that the request writes nothing.
	repeatable bool
}

// needsOf returns the needs of a call. req is nil for a stream, see openStream.leaves. Status, hashes and snapshots are
// about this very member, and are never sent away.
func needsOf(method string, req any) needs {
	switch r := req.(type) {
	case *codec.Range:
		return needs{log: !r.Msg.Serializable, keys: true, repeatable: true}
	case *codec.Txn:
		reads := readOnly(&r.Msg)
		return needs{log: !reads || !serializable(&r.Msg), keys: true, repeatable: reads}
	case *pb.LeaseTimeToLiveRequest:
		return needs{log: r.Keys, keys: true, leader: true}
	case *pb.MemberListRequest:
		return needs{log: r.Linearizable}
	case *pb.AlarmRequest:
		return needs{log: true}
	}
	switch method {
	case pb.KV_RangeStream_FullMethodName, pb.Watch_Watch_FullMethodName, pb.Lease_LeaseKeepAlive_FullMethodName:
		return needs{keys: true, repeatable: true}
	}
	switch path.Dir(method) {
	case "/etcdserverpb.KV", "/etcdserverpb.Lease", "/v3lockpb.Lock", "/v3electionpb.Election":
		return needs{log: req != nil, keys: req != nil} // nobody opens the stream of Observe again
	case "/etcdserverpb.Auth", "/etcdserverpb.Cluster":
		return needs{log: true}
	}
	return needs{}
}

// screen returns errSentAway for a request that is to go to another member.
func (g *gate) screen(ctx context.Context, method string, req any) error {
	if !g.verdict.get().Refuses {
		return nil
	}
	n := needsOf(method, req)
	lacksLeader := n.leader && g.log.Leader() == 0
	if n.log || lacksLeader {
		return g.sendAway(ctx)
	}
	return nil
}

// refuseAsLearner returns the error for a call that a learner does not serve. A member that heals is a learner for some
// seconds, while clients have its endpoint. etcd's error would end their new watches, and fail older clients' requests.
func (g *gate) refuseAsLearner(ctx context.Context, method string, req any) error {
	if g.rejoins && !g.opts.ServeWhenSick && needsOf(method, req).keys {
		return g.sendAway(ctx)
	}
	return rpctypes.ErrGRPCNotSupportedForLearner
}

// refusalPause is how long a refusal takes. A client without other endpoints thus goes on as long as its request would
// have waited here.
func (o *Options) refusalPause() time.Duration { return o.requestTimeout() / clientAttempts }

// sendAway returns errSentAway after a pause.
func (g *gate) sendAway(ctx context.Context) error {
	g.sentAway.Inc()
	sleep(ctx, g.opts.Clock, g.opts.refusalPause())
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

// withholds is for the call that has found corruption.
func (g *gate) withholds(ctx context.Context) bool {
	withholds := func(v health.Verdict) bool { return v.Withholds }
	return g.hasOthers() && withholds(g.verdict.await(ctx, g.opts, withholds))
}
