// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ship

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jonboulle/clockwork"
	"go.uber.org/zap"

	"keelson.io/keelson/metrics"
	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/archive"
	"keelson.io/keelson/sqlstore/archive/timeline"
	"keelson.io/keelson/sqlstore/wire"
)

// DrainTimeout is how long a member goes on shipping after it has ceased to lead, or was told to stop.
const DrainTimeout = 2 * time.Second

// Options of a Shipper. All fields are required.
type Options struct {
	Clock    clockwork.Clock
	Logger   *zap.Logger
	Metrics  *metrics.Shipping
	Interval time.Duration
	Location archive.Location
	// SnapshotBytes of entries make a snapshot due.
	SnapshotBytes int64
	Retention     timeline.Retention
	// Version of this keelson.
	Version string
	// NewTimeline says that the store's timeline must not be continued.
	NewTimeline bool
	Store       *sqlstore.Store
	Log         *raftlog.Log
	// WALDir has the segments of Log, and DataDir the store. ReserveBytes of their disks stay free.
	WALDir, DataDir string
	ReserveBytes    uint64
}

// Shipper ships the log. It implements schedule.Log.
type Shipper struct {
	Options
	base base
	// needed is the first entry that the place may lack, 0 while another member leads.
	needed atomic.Uint64

	naming    sync.Mutex // guards NewTimeline and abandoned, and is held during the proposal of a timeline
	abandoned archive.ID // a timeline that has forked
}

// New returns a Shipper that does not run yet.
func New(o Options) *Shipper {
	o.Metrics.Interval.Set(o.Interval.Seconds())
	return &Shipper{Options: o, base: base{wake: make(chan struct{}, 1)}}
}

// Run ships whenever this member leads, until ctx ends. Then it ships the rest. The log and the store must be open
// until it returns.
func (s *Shipper) Run(ctx context.Context) {
	s.needed.Store(1) // the place may have been down before this start
	var beside sync.WaitGroup
	defer beside.Wait()
	beside.Go(func() { s.hold(ctx) })
	beside.Go(func() { s.tidy(ctx) })
	for ctx.Err() == nil {
		changed := s.Log.LeaderChanged()
		if status := s.Log.Status(); status.Lead {
			s.lead(ctx, changed)
		} else if status.Leader != 0 {
			s.needed.Store(0)
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// hold keeps the segments that are not shipped. It has a goroutine of its own, because a call to a folder may hang.
func (s *Shipper) hold(ctx context.Context) {
	ticker := s.Clock.NewTicker(200 * time.Millisecond)
	defer ticker.Stop()
	for {
		if err := s.Log.Hold(s.needed.Load(), s.ReserveBytes); err != nil {
			s.Logger.Warn("cannot remove old files of the log", zap.Error(err))
		}
		select {
		case <-ticker.Chan():
		case <-ctx.Done():
			return
		}
	}
}

// lead ships at each interval, and once more when changed is closed or stop ends.
func (s *Shipper) lead(stop context.Context, changed <-chan struct{}) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(stop))
	defer cancel()
	ending := make(chan struct{})
	go func() {
		select {
		case <-changed:
		case <-stop.Done():
		}
		close(ending)
		s.Clock.AfterFunc(DrainTimeout, cancel)
	}()
	s.needed.Store(1)
	defer s.base.forget()
	t := &term{Shipper: s}
	defer t.disconnect()
	ticker := s.Clock.NewTicker(s.Interval)
	defer ticker.Stop()
	for {
		t.report(ctx, t.step(ctx))
		select {
		case <-ticker.Chan():
		case <-ending:
			if err := t.step(ctx); err != nil && !errors.Is(err, raftlog.ErrNotLeader) {
				s.Logger.Warn("the newest entries of the log are not stored; the next leader stores them", zap.Error(err))
			}
			return
		}
	}
}

// Prepare implements schedule.Log.
func (s *Shipper) Prepare(ctx context.Context) error {
	_, _, err := s.timeline(ctx)
	return err
}

// timeline returns the cluster's timeline and its first entry. It begins one if there is none to continue.
func (s *Shipper) timeline(ctx context.Context) (id archive.ID, since uint64, err error) {
	s.naming.Lock()
	defer s.naming.Unlock()
	term := s.Log.Term()
	if err := s.Log.ReadIndex(ctx); err != nil { // an entry that is not applied yet may end the timeline
		return 0, 0, err
	}
	if id, since = s.stored(); id != 0 && id != s.abandoned && !s.NewTimeline {
		return id, since, nil
	}
	id = archive.ID(rand.Uint64() | 1<<63) // always 16 digits
	request := rand.Uint64() | 1
	if _, err := s.Log.ProposeInTerm(ctx, term, request, wire.TimelineEntry(request, s.Clock.Now().UnixMilli(), id.String())); err != nil {
		return 0, 0, err
	}
	s.NewTimeline = false
	s.base.forget()
	id, since = s.stored()
	s.Logger.Info("the log is stored under a new timeline", zap.Stringer("timeline", id), zap.Uint64("first-index", since))
	return id, since, nil
}

// stored returns the store's timeline, or 0.
func (s *Shipper) stored() (id archive.ID, since uint64) {
	text, since := s.Store.Timeline()
	if id.UnmarshalText([]byte(text)) != nil {
		return 0, 0
	}
	return id, since
}

// abandon makes the next call of timeline begin a new one.
func (s *Shipper) abandon(id archive.ID) {
	s.naming.Lock()
	defer s.naming.Unlock()
	s.abandoned = id
	s.base.forget()
}
