// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package quota

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/jonboulle/clockwork"
	"go.uber.org/zap"

	"keelson.io/keelson/internal/timer"
	"keelson.io/keelson/metrics"
)

// reserveInterval is the time between two checks of the free space. On a fast disk, writes could use up the reserve
// within a second, and the space that the log needs for deletions with it.
const reserveInterval = 100 * time.Millisecond

// ReserveOptions of a Reserve. All fields but MakeRoom and OthersHaveRoom are needed.
type ReserveOptions struct {
	Clock   clockwork.Clock
	Logger  *zap.Logger
	Metrics *metrics.Server
	// Bytes is the free space below which the reserve is reached. 0: never.
	Bytes int64
	// MakeRoom frees space that writes need more than its users. It is called before each check.
	MakeRoom func()
	// Free returns the bytes left on the disks that this member writes to.
	Free func() (uint64, error)
	// OthersHaveRoom says that a quorum can go on when these disks are full. It may wait for the answer.
	OthersHaveRoom func(context.Context) bool
}

// Reserve knows whether the free space of this member's disks is below a limit.
type Reserve struct {
	opts    ReserveOptions
	reached atomic.Bool
	failing bool // the last check could not read the free space
}

// NewReserve returns a Reserve that has checked the disks once.
func NewReserve(opts ReserveOptions) *Reserve {
	r := &Reserve{opts: opts}
	r.look()
	return r
}

// Reached reports whether less than the reserve was free at the last check.
func (r *Reserve) Reached() bool { return r.reached.Load() }

// refuses says whether a write that takes space is to be refused. While the others have room, that would save nothing:
// this member stores their writes, too.
func (r *Reserve) refuses(ctx context.Context) bool {
	if !r.Reached() {
		return false
	}
	return r.opts.OthersHaveRoom == nil || !r.opts.OthersHaveRoom(ctx)
}

// Run checks the free space every reserveInterval until ctx ends.
func (r *Reserve) Run(ctx context.Context) {
	timer.Every(ctx, r.opts.Clock, reserveInterval, func() { r.look() })
}

// look reads the free space. After an error the last result remains valid.
func (r *Reserve) look() {
	if r.opts.MakeRoom != nil {
		r.opts.MakeRoom()
	}
	free, err := r.opts.Free()
	if err != nil && !r.failing {
		r.opts.Logger.Warn("cannot read the free disk space", zap.Error(err))
	}
	if r.failing = err != nil; r.failing {
		return
	}
	reserve := uint64(r.opts.Bytes)
	reached := free < reserve
	r.opts.Metrics.DiskFreeBytes.Set(float64(free))
	if reached == r.reached.Swap(reached) {
		return
	}
	fields := []zap.Field{zap.Uint64("free-bytes", free), zap.Uint64("reserve-bytes", reserve)}
	if reached {
		r.opts.Metrics.DiskReserveReached.Set(1)
		r.opts.Logger.Error("free disk space is below the reserve. Writes other than deletions and compactions are rejected, unless "+
			"enough other members for a quorum have free space", fields...)
		return
	}
	r.opts.Metrics.DiskReserveReached.Set(0)
	r.opts.Logger.Info("free disk space is above the reserve again; accepting all writes", fields...)
}
