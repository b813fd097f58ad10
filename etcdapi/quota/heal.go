// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package quota

import (
	"context"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.uber.org/zap"

	"keelson.io/keelson/internal/timer"
	"keelson.io/keelson/registry"
)

// If nothing is compacted, vital writes may exceed the margin by a share of the quota or by some bytes, whichever is
// more. So other writes can't take their space. Writes that lead to a compaction always pass.
const (
	vitalShare = 4
	vitalBytes = 64 << 20
)

// Passes reports whether a transaction is accepted although Check has refused it.
func (q *Quota) Passes(r *pb.TxnRequest) bool {
	if q.opts.AsEtcd || !registry.Vital(r) {
		return false
	}
	limit := q.opts.Bytes
	return limit < 0 || q.used()-limit < q.margin()+max(limit/vitalShare, vitalBytes) || registry.IsCompactRecord(r)
}

const (
	// HealInterval is the time between two checks whether a full store has space again.
	HealInterval = time.Second
	// healShare is the part of the quota that must be free before the alarm is disarmed, so that it is not raised again
	// at once.
	healShare = 20
)

// Run disarms this member's alarm, and those of removed members, whenever there is space again, until ctx ends.
func (q *Quota) Run(ctx context.Context) {
	if q.opts.AsEtcd {
		return
	}
	timer.Every(ctx, q.opts.Clock, HealInterval, func() {
		q.watchShortage()
		q.heal(ctx)
	})
}

// Inherit lets Run disarm an alarm that this member raised before its last restart. Call it when all entries from
// before the restart are applied and no client is served yet.
func (q *Quota) Inherit() {
	if q.alarmed() {
		q.mine.Store(true)
	}
}

// heal disarms the alarms that are this member's to disarm if there is space: its own if it has raised it, and those of
// removed members, who can't do it themselves.
func (q *Quota) heal(ctx context.Context) {
	alarms := slices.DeleteFunc(q.opts.Alarms(), func(member uint64) bool {
		own := member == q.opts.MemberID && q.mine.Load()
		return !own && !q.opts.Removed(member)
	})
	if len(alarms) == 0 {
		return
	}
	limit, used := q.opts.Bytes, q.opts.Used()
	if limit >= 0 && q.tight(used) {
		return
	}
	for _, member := range alarms {
		if member == q.opts.MemberID && limit >= 0 && !q.fits(used, q.refused.Load()) {
			continue // the refused write would raise the alarm again
		}
		q.opts.Logger.Info("there is space again; disarming alarm", zap.Stringer("member-id", types.ID(member)),
			zap.Int64("quota-size-bytes", limit), zap.Int64("used-bytes", used))
		if err := q.opts.Disarm(ctx, member); err != nil && ctx.Err() == nil {
			q.opts.Logger.Warn("failed to disarm alarm", zap.Error(err)) // the next check tries again
		}
	}
}
