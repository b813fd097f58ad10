// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package lessor

import (
	"cmp"
	"time"

	"github.com/jonboulle/clockwork"
	"go.uber.org/zap"

	"keelson.io/keelson/metrics"
)

// Options of a Lessor.
type Options struct {
	// Clock is the source of all time. Default: the machine's clock.
	Clock clockwork.Clock
	// Logger gets messages for operators. Default: no log.
	Logger *zap.Logger
	// Metrics count grants, renewals and revocations. Default: metrics that are not exported.
	Metrics *metrics.Leases
	// CheckpointInterval is the time between two records of a lease's remaining time in the log; leases shorter than
	// this are never recorded. Only tests set it. Default: checkpointInterval.
	CheckpointInterval time.Duration
	// RetryInterval is how long a proposed revocation may take before it is proposed again.
	RetryInterval time.Duration

	// Tests lower these limits. Zero stands for the constant of the same name.
	revokeRate, maxPending int
}

const (
	// checkpointInterval is etcd's.
	checkpointInterval = 5 * time.Minute
	// checkpointBatch is the largest number of leases in one checkpoint entry.
	checkpointBatch = 1000
	// sweepInterval is the shortest time between two checks of the deadlines.
	sweepInterval = 100 * time.Millisecond
	// revokeRate is the largest number of leases that are revoked in a second.
	revokeRate = 10_000
	// maxPending is the largest number of revocations that are proposed at a time.
	maxPending = 64
)

func (o *Options) setDefaults() {
	o.Clock = cmp.Or(o.Clock, clockwork.NewRealClock())
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	o.Metrics = cmp.Or(o.Metrics, metrics.NewLeases(nil))
	o.CheckpointInterval = cmp.Or(o.CheckpointInterval, checkpointInterval)
	o.revokeRate = cmp.Or(o.revokeRate, revokeRate)
	o.maxPending = cmp.Or(o.maxPending, maxPending)
}

// sweepBudget is the largest number of leases that one sweep may revoke, so that sweeps at sweepInterval stay below
// revokeRate.
func (o *Options) sweepBudget() int {
	return max(1, int(int64(o.revokeRate)*int64(sweepInterval)/int64(time.Second)))
}
