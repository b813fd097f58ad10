// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package integrity

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/jonboulle/clockwork"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.uber.org/zap"

	"keelson.io/keelson/internal/timer"
	"keelson.io/keelson/sqlstore"
)

// Store is the part of this member's store that a Checker reads. *sqlstore.Store implements it.
type Store interface {
	Revision() int64
	Members() []sqlstore.Member
	Alarms(kind pb.AlarmType) []*pb.AlarmMember
	// HashKV returns the hash of the history up to a revision, 0 for the newest.
	HashKV(ctx context.Context, revision int64) (sqlstore.HashResult, error)
	// CompactHashes returns the hashes that the last compactions left behind.
	CompactHashes() []sqlstore.HashResult
}

// Options of a Checker. All fields are needed, except that an interval of 0 or less turns its check off.
type Options struct {
	Clock  clockwork.Clock
	Logger *zap.Logger
	Store  Store

	// MemberID and Name are this member's.
	MemberID uint64
	Name     string

	// CompactionInterval is the time between two comparisons of the hashes of compactions, HistoryInterval that between
	// two of whole histories.
	CompactionInterval, HistoryInterval time.Duration
	// AskTimeout bounds one question to another member, and the whole comparison before clients are served. The
	// leader's question for a whole history gets more time, in proportion to the time of the leader's own hash.
	AskTimeout time.Duration

	// Leads reports whether this member leads.
	Leads func() bool
	// Linearize returns when the store has applied all that was committed at the time of the call.
	Linearize func(ctx context.Context) error
	// Ask returns the hash at a revision of the member that has a peer URL.
	Ask func(ctx context.Context, url string, revision int64) (sqlstore.HashResult, error)
	// Accuse raises a member's CORRUPT alarm, or the whole cluster's for member 0.
	Accuse func(ctx context.Context, member uint64) error
}

// Checker compares this member's history with that of the others.
type Checker struct {
	opts Options

	mu      sync.Mutex
	checked int64 // the newest compacted revision at which all members were equal
}

// New returns a Checker that does nothing until Initial or Run.
func New(opts Options) *Checker { return &Checker{opts: opts} }

// Run compares histories at the intervals of the options, while this member leads, until ctx ends.
func (c *Checker) Run(ctx context.Context) {
	var checks sync.WaitGroup
	checks.Go(func() { c.every(ctx, c.opts.CompactionInterval, c.CompareCompactions) })
	checks.Go(func() {
		c.every(ctx, c.opts.HistoryInterval, func(ctx context.Context) {
			if err := c.CompareHistories(ctx); err != nil && ctx.Err() == nil {
				c.opts.Logger.Warn("failed to check hash KV", zap.Error(err))
			}
		})
	})
	checks.Wait()
}

// every makes a check at an interval, while this member leads, until ctx ends.
func (c *Checker) every(ctx context.Context, interval time.Duration, check func(context.Context)) {
	if interval <= 0 {
		return
	}
	timer.Every(ctx, c.opts.Clock, interval, func() {
		if c.opts.Leads() {
			check(ctx)
		}
	})
}

// accuse raises a member's alarm unless it is raised already.
func (c *Checker) accuse(ctx context.Context, member uint64) {
	raised := slices.ContainsFunc(c.opts.Store.Alarms(pb.AlarmType_CORRUPT), func(a *pb.AlarmMember) bool {
		return a.MemberID == member
	})
	if raised {
		return
	}
	if err := c.opts.Accuse(ctx, member); err != nil && !errors.Is(err, context.Canceled) {
		// The next check finds the same difference.
		c.opts.Logger.Warn("failed to raise a CORRUPT alarm", zap.Stringer("member-id", types.ID(member)), zap.Error(err))
	}
}
