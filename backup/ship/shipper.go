// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ship

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jonboulle/clockwork"
	"go.uber.org/zap"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/metrics"
	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/sqlstore"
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
	Retention     walarchive.Retention
	// Version of this keelson, and Flags of this member, as a manifest has them.
	Version string
	Flags   map[string]string
	// NewTimeline says that the store's timeline must not be continued.
	NewTimeline bool
	// Overruled are the clusters that a new timeline succeeds, although they have gone on. It may be empty.
	Overruled catalog.Overruled
	Store     *sqlstore.Store
	Log       *raftlog.Log
	// WALDir has the segments of Log, and DataDir the store. ReserveBytes of their disks stay free.
	WALDir, DataDir string
	ReserveBytes    uint64
	// ClosingSegment is disk.Cursor.Closing for all reads of WALDir.
	ClosingSegment func(path string)
}

// Shipper archives the WAL. It implements schedule.Log.
type Shipper struct {
	Options
	base base
	// needed is the first entry that the location may lack, 0 while another member leads.
	needed atomic.Uint64

	logged map[archive.ID]bool // the other sides that the server log has named; surveying guards it

	naming    contextLock // guards NewTimeline and abandoned, and is held while a timeline is chosen
	abandoned archive.ID  // a timeline that has forked

	surveying contextLock // guards surveyor, which is new in each term
	surveyor  *walarchive.Surveyor
}

// contextLock is a mutex whose holder waits for the location, so the others must be able to give up.
type contextLock chan struct{}

func (l contextLock) lock(ctx context.Context) error {
	select {
	case l <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (l contextLock) unlock() { <-l }

// New returns a Shipper that does not run yet.
func New(o Options) *Shipper {
	o.Metrics.Interval.Set(o.Interval.Seconds())
	return &Shipper{
		Options: o, base: base{wake: make(chan struct{}, 1)}, naming: make(contextLock, 1), surveying: make(contextLock, 1), surveyor: new(walarchive.Surveyor),
		logged: map[archive.ID]bool{},
	}
}

// Run ships whenever this member leads, until ctx ends. Then it ships the rest. The log and the store must be open
// until it returns.
func (s *Shipper) Run(ctx context.Context) {
	s.needed.Store(1) // the location may have been down before this start
	var beside sync.WaitGroup
	defer beside.Wait()
	beside.Go(func() { s.hold(ctx) })
	for ctx.Err() == nil {
		changed := s.Log.LeaderChanged()
		if status := s.Log.Status(); status.Lead {
			s.lead(ctx, changed, &beside)
		} else if status.Leader != 0 {
			s.needed.Store(0)
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// hold keeps the segments that are not shipped. It has a goroutine of its own, because a call to a directory may hang.
func (s *Shipper) hold(ctx context.Context) {
	ticker := s.Clock.NewTicker(200 * time.Millisecond)
	defer ticker.Stop()
	for {
		if err := s.Log.Hold(s.needed.Load(), s.ReserveBytes); err != nil {
			s.Logger.Warn("cannot remove old WAL files", zap.Error(err))
		}
		select {
		case <-ticker.Chan():
		case <-ctx.Done():
			return
		}
	}
}

// lead ships at each interval, and once more when changed is closed or stop ends.
func (s *Shipper) lead(stop context.Context, changed <-chan struct{}, beside *sync.WaitGroup) {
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
	t := &term{Shipper: s, inspectNow: make(chan struct{}, 1), inspections: make(chan *inspection)}
	defer t.disconnect()
	maintaining, stopMaintaining := context.WithCancel(stop)
	defer stopMaintaining()
	beside.Go(func() { t.maintain(maintaining) })
	ticker := s.Clock.NewTicker(s.Interval)
	defer ticker.Stop()
	t.report(ctx, t.step(ctx))
	for {
		select {
		case <-ticker.Chan():
			t.report(ctx, t.step(ctx))
		case seen := <-t.inspections:
			t.report(ctx, t.compare(ctx, seen))
			close(seen.compared)
		case <-ending:
			stopMaintaining()
			if err := t.step(ctx); err != nil && !errors.Is(err, raftlog.ErrNotLeader) && !errors.Is(err, archive.ErrClone) {
				s.Logger.Warn("cannot archive the newest WAL entries. The next leader will archive them", zap.Error(err))
			}
			return
		}
	}
}

// Prepare implements schedule.Log.
func (s *Shipper) Prepare(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the renewal of credentials
	place, err := s.open(ctx)
	if err != nil {
		return err
	}
	_, _, err = s.timeline(ctx, place)
	return err
}

// open opens the location. Each call reads its files again, because keys and certificates may have been replaced.
func (s *Shipper) open(ctx context.Context) (archive.Place, error) {
	place, err := s.Location.Open(ctx, s.Clock)
	if err != nil {
		return archive.Place{}, err
	}
	return archive.Scheduled(place), nil
}
