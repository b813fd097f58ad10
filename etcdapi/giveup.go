// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/replica"
	"keelson.io/keelson/sqlstore"
)

// elections knows when leaders came and went. From that it tells why a request got no answer in time.
type elections struct {
	opts       *Options
	log        Log
	store      *sqlstore.Store
	neighbours *replica.Neighbours
	memberID   uint64
	stop       context.Context // ends when the server stops

	// elected is when this member last heard of a new leader, nil before.
	elected atomic.Pointer[time.Time]
}

// watch notes when leaders are elected, until the server stops.
func (e *elections) watch() {
	for last := uint64(0); ; {
		changed, leader := e.log.LeaderChanged(), e.log.Leader()
		if leader != 0 && leader != last {
			e.elected.Store(new(e.opts.Clock.Now()))
		}
		last = leader
		select {
		case <-changed:
		case <-e.stop.Done():
			return
		}
	}
}

// proposalError returns the error for a client whose proposal failed with err. start is when the proposal was made.
// Timeouts are told apart by their cause, as in etcd.
//
// etcd's client repeats even a write after DeadlineExceeded or Canceled, unless its own context has ended. So only the
// log's word that it has proposed nothing gives the first, and only the end of the call gives the second.
func (e *elections) proposalError(err error, start time.Time) error {
	switch {
	case errors.Is(err, context.Canceled):
		return errCanceled
	case !errors.Is(err, context.DeadlineExceeded):
		return err
	case errors.Is(err, raftlog.ErrNotProposed) && e.log.Leader() == 0:
		return context.DeadlineExceeded // as in etcd, where raft did not accept the proposal
	case e.lostLeader(start):
		return errTimeoutLeaderFailed
	case e.lostConnection(start):
		return errTimeoutConnectionLost
	}
	return errTimeout
}

// lostLeader reports whether a new leader was elected after start. start may also be up to two election timeouts before
// the election, when the old leader was probably gone.
func (e *elections) lostLeader(start time.Time) bool {
	elected := e.elected.Load()
	if elected == nil {
		return false
	}
	return start.After(elected.Add(-2*e.opts.ElectionTimeout)) && start.Before(*elected)
}

// lostConnection reports whether this member lost its connection after start: a follower that to the leader, a leader
// that to a quorum.
func (e *elections) lostConnection(start time.Time) bool {
	leader := e.log.Leader()
	if leader == 0 {
		return false
	}
	if leader != e.memberID {
		return !e.neighbours.ConnectedSince(leader, start)
	}
	members, connected := e.store.Members(), 0
	for _, m := range members {
		if m.ID == e.memberID || e.neighbours.ConnectedSince(m.ID, start) {
			connected++
		}
	}
	return connected < quorumOf(len(members))
}

// pause waits for d before a request is tried again. Its error says why the request can't wait any longer.
func (e *elections) pause(ctx context.Context, d time.Duration) error {
	timer := e.opts.Clock.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.Chan():
		return nil
	case <-e.stop.Done():
		return rpctypes.ErrGRPCStopped
	case <-ctx.Done():
	}
	switch {
	case errors.Is(ctx.Err(), context.Canceled):
		return errCanceled
	case e.log.Leader() == 0:
		return rpctypes.ErrGRPCNoLeader
	}
	return errTimeout
}
