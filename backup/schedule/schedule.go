// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package schedule

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/jonboulle/clockwork"
	"go.uber.org/zap"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/internal/fsutil"
	"keelson.io/keelson/internal/space"
	"keelson.io/keelson/metrics"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/sqldb"
)

// The pause after a failure is minPause, and doubles with each further one up to maxPause, because an attempt may copy
// the whole store. It ends early if the schedule's next time comes.
const (
	minPause = time.Minute
	maxPause = time.Hour
)

// followPause is the pause after a failure of a member that does not lead.
const followPause = 5 * time.Minute

// Options of Run. All fields but the last three are required.
type Options struct {
	Clock    clockwork.Clock
	Logger   *zap.Logger
	Metrics  *metrics.Snapshots
	Times    Times
	Location archive.Location
	Format   archive.Format
	Policy   archive.Policy
	// Origin describes this member. Its Time is not used.
	Origin archive.Origin
	// TempDir takes a copy of the store for the native format. It must be on the store's disk. The names of files in it
	// begin with "tmp"; the caller removes those that a crash leaves.
	TempDir string
	// FreeBytes returns the free space of TempDir. ReserveBytes of it stay free.
	FreeBytes    func() (uint64, error)
	ReserveBytes uint64
	Store        *sqlstore.Store
	// CatchUp returns when Store has all entries that were committed before the call. A new leader may lack some.
	CatchUp func(context.Context) error
	// Leads says whether this member is the leader. LeaderChanged returns a channel that is closed at the next
	// change.
	Leads         func() bool
	LeaderChanged func() <-chan struct{}
	// Log is nil if the log is not stored. If it is an archive.LogNeeds, it is asked in place of LogRetention.
	Log Log
	// LogRetention keeps the snapshots that a stored log needs, also if Log is nil: another member may store one.
	LogRetention walarchive.Retention
	// List stands in for archive.List. It is called before and after each snapshot.
	List func(context.Context, archive.Place) ([]archive.Snapshot, error)
}

// runner is the state of Run.
type runner struct {
	Options
	made  archive.Snapshot // the last one that this member has made; only Time and Size
	pause time.Duration    // after the last attempt, 0 if it did not fail
	// unpruned is why the last snapshot was not followed by pruning. It holds until the next one, because no step
	// before that prunes.
	unpruned error
	// counted has the number of objects of snapshots in the place, by name.
	counted map[string]int64
	// last is the manifest of made, and recipients are the keys at the last look.
	last       *archive.Manifest
	recipients []string
}

// Run makes snapshots until ctx ends.
func Run(ctx context.Context, o Options) {
	r := &runner{Options: o}
	for ctx.Err() == nil {
		changed := r.LeaderChanged()
		if !r.Leads() {
			// These may be larger than the next leader's, and would hide them from those who look at the maximum.
			r.Metrics.StoredBytes.Set(0)
			r.Metrics.LastDuration.Set(0)
			r.Metrics.Objects.Reset()
			r.unpruned = nil
			r.follow(ctx, changed)
			continue
		}
		r.wait(ctx, changed, r.step(ctx))
	}
}

// follow returns when changed is closed or ctx ends. Until then it tries to open the place, so that bad credentials
// show before this member has to lead.
func (r *runner) follow(ctx context.Context, changed <-chan struct{}) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-changed:
			cancel()
		case <-ctx.Done():
		}
	}()
	for ctx.Err() == nil {
		if _, err := r.Location.Open(ctx, r.Clock); err == nil {
			r.tellFailing(nil)
			<-ctx.Done()
		} else if ctx.Err() == nil {
			r.Logger.Error("cannot open the backup location of scheduled snapshots",
				r.countFailure(err, zap.Duration("next-attempt-in", followPause))...)
			r.wait(ctx, changed, followPause)
		}
	}
}

// wait returns after d, or earlier if changed is closed, the log needs a snapshot, the recipients change or ctx
// ends. Timers stand still while the machine sleeps, so it also looks at the clock every minute.
func (r *runner) wait(ctx context.Context, changed <-chan struct{}, d time.Duration) {
	due := r.Clock.Now().Add(d)
	// Go compares times by the monotonic clock, which also stands still. Round(0) makes it compare the wall clock.
	for now := r.Clock.Now(); now.Before(due) && now.Round(0).Before(due.Round(0)); now = r.Clock.Now() {
		timer := r.Clock.NewTimer(min(due.Sub(now), time.Minute))
		select {
		case <-timer.Chan():
			if !r.recipientsChanged(ctx) {
				continue
			}
		case <-r.log().Wake():
		case <-changed:
		case <-ctx.Done():
		}
		timer.Stop()
		return
	}
}

// step makes a snapshot if it is due, and returns the time until the next step.
func (r *runner) step(ctx context.Context) time.Duration {
	wait, err := r.try(ctx)
	if err == nil || ctx.Err() != nil {
		r.pause = 0
		r.tellFailing(r.unpruned)
		return wait
	}
	r.pause = min(max(2*r.pause, minPause), maxPause)
	now := r.Clock.Now()
	wait = min(r.pause, r.Times.Next(now).Sub(now))
	r.report(err, zap.Duration("next-attempt-in", wait))
	return wait
}

// try is step without the care for failures.
func (r *runner) try(ctx context.Context) (time.Duration, error) {
	r.recipientsChanged(ctx) // this step takes care of it
	// Opened each time, because its credentials and certificates may have been replaced.
	place, err := r.Location.Open(ctx, r.Clock)
	if err != nil {
		return 0, err
	}
	place = archive.Scheduled(place)
	newest, err := r.newest(ctx, place)
	if err != nil {
		return 0, err
	}
	if newest.Time.Before(r.made.Time) && !r.made.Time.After(r.Clock.Now()) { // else the clock was set back
		newest = r.made // some S3 servers list a new object late
	}
	if !newest.Time.IsZero() {
		r.tell(newest)
	}
	if why := r.log().Due(); why != "" {
		r.Logger.Info("the WAL archive needs a snapshot", zap.String("cause", why))
	} else if r.otherKeys(ctx, place, newest) {
		r.Logger.Info("the encryption recipients of the backups have changed, so a snapshot is due")
	} else if wait := r.Times.Next(newest.Time.Local()).Sub(r.Clock.Now()); wait > 0 {
		return wait, nil
	}
	if !r.Leads() { // CatchUp has waited for the next leader, which may have made the snapshot
		return 0, nil
	}
	err = r.make(ctx, place)
	if errors.Is(err, archive.ErrNoSpace) {
		err = r.makeInsteadOfOld(ctx, place, err)
	}
	return 0, err
}

// makeInsteadOfOld makes a snapshot after there was no space for it. It first prunes the snapshots that the policy does
// not keep. There are some if the policy was changed, or if pruning has failed before.
func (r *runner) makeInsteadOfOld(ctx context.Context, place archive.Place, noSpace error) error {
	removed, err := r.prune(ctx, place, "")
	if err != nil {
		return errors.Join(noSpace, err)
	}
	if removed == 0 {
		return fmt.Errorf("%w. Nothing could be pruned, because the retention keeps all existing snapshots", noSpace)
	}
	r.Logger.Warn("there was no space for a scheduled snapshot. Retrying now that old snapshots are pruned",
		zap.Stringer("place", place), zap.Int("pruned", removed), zap.Error(noSpace))
	return r.make(ctx, place)
}

// newest returns this cluster's newest snapshot, if there is one. A time in the future is that of a wrong clock, and
// would stop the schedule. It is an error if the snapshot is not of this store.
func (r *runner) newest(ctx context.Context, place archive.Place) (newest archive.Snapshot, err error) {
	all, err := r.list(ctx, place)
	if err != nil {
		return newest, err
	}
	if err := archive.CheckClone(r.Origin.ClusterID, place, all); err != nil {
		return newest, err
	}
	r.tellObjects(ctx, place, all)
	for _, s := range slices.Backward(all) {
		if s.ClusterID == r.Origin.ClusterID && !s.Time.After(r.Clock.Now()) && !r.ranBeside(ctx, place, s) {
			newest = s
			break
		}
	}
	if newest.Name == "" {
		return newest, nil
	}
	if err := r.CatchUp(ctx); err != nil {
		return newest, err
	}
	if err := archive.CheckStore(ctx, place, newest.Name, r.Store.Revision()); err != nil && !errors.Is(err, archive.ErrNewer) {
		return newest, err
	}
	return newest, nil
}

// ranBeside says whether a snapshot with this cluster's id is of the other side of a split brain.
func (r *runner) ranBeside(ctx context.Context, place archive.Place, s archive.Snapshot) bool {
	text, _ := r.Store.Timeline()
	own := archive.TimelineID(text)
	if own == 0 {
		return false
	}
	m, err := archive.ReadManifest(ctx, place, s.Name) // CheckStore judges an error
	return err == nil && m.RanBeside(own, archive.ParseDescent(r.Store.Descent(), r.Origin.ClusterID))
}

// tell exports the time and size of the newest snapshot, and the time of the next.
func (r *runner) tell(newest archive.Snapshot) {
	r.Metrics.LastSuccess.Set(float64(newest.Time.Unix()))
	r.Metrics.Due.Set(float64(r.Times.Next(newest.Time.Local()).Unix()))
	r.Metrics.StoredBytes.Set(float64(newest.Size))
}

// make makes and stores a snapshot, and prunes the old ones.
func (r *runner) make(ctx context.Context, place archive.Place) error {
	if err := r.log().Prepare(ctx); err != nil {
		return err
	}
	start := r.Clock.Now()
	m, err := r.store(ctx, place, start)
	if err != nil {
		return err
	}
	r.log().Stored(m)
	r.made, r.last = archive.Snapshot{Time: m.Time, Size: m.Size}, m
	took := r.Clock.Since(start)
	r.tell(r.made)
	r.Metrics.LastVerification.Set(float64(r.Clock.Now().Unix()))
	r.Metrics.LastDuration.Set(took.Seconds())
	r.Logger.Info("stored and verified a scheduled snapshot", zap.String("name", m.Name), zap.Stringer("place", place),
		zap.Int64("revision", m.Revision), zap.Int64("bytes", m.Size), zap.Duration("took", took))
	_, r.unpruned = r.prune(ctx, place, m.Name)
	return r.unpruned
}

// Once makes and verifies one snapshot in the open Location, and prunes nothing. Of the other options, it needs Clock,
// Format, Origin, TempDir, FreeBytes, ReserveBytes and Store.
func Once(ctx context.Context, o Options, place archive.Place) (*archive.Manifest, error) {
	return (&runner{Options: o}).store(ctx, place, o.Clock.Now())
}

// store stores a snapshot of the store.
func (r *runner) store(ctx context.Context, place archive.Place, now time.Time) (*archive.Manifest, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go r.watchSpace(ctx, cancel)
	store := r.storeCopy
	if r.Format == archive.FormatEtcd {
		store = r.stream
	}
	m, err := store(ctx, place, now)
	if err != nil && ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	return m, err
}

// stream is store for etcd's format, whose rows are checked on their way.
func (r *runner) stream(ctx context.Context, place archive.Place, now time.Time) (*archive.Manifest, error) {
	if err := r.checkSpace(0); err != nil { // the -wal file grows meanwhile
		return nil, err
	}
	originOf := func(s *sqlstore.Snapshot) (archive.Origin, archive.ID) { return r.originOf(s, now) }
	return archive.AppendStore(ctx, r.sparing(place, ""), r.Store, originOf)
}

// storeCopy is store for the native format, whose pages can only be checked in a file.
func (r *runner) storeCopy(ctx context.Context, place archive.Place, now time.Time) (*archive.Manifest, error) {
	path, snapshot, err := r.copyStore(ctx)
	if err != nil {
		return nil, err
	}
	origin, id := r.originOf(snapshot, now)
	m, err := archive.Append(ctx, r.sparing(place, path), path, origin, id)
	if errors.Is(err, sqldb.ErrCorrupt) && ctx.Err() == nil { // else the copy may have been emptied
		r.Store.Suspect()
	}
	return m, errors.Join(err, os.Remove(path))
}

// originOf returns the origin of a snapshot, and its timeline or 0.
func (r *runner) originOf(snapshot *sqlstore.Snapshot, now time.Time) (origin archive.Origin, id archive.ID) {
	id = archive.TimelineID(snapshot.Timeline)
	descent := archive.ParseDescent(snapshot.Descent, r.Origin.ClusterID)
	if descent != nil && descent.Timeline != 0 && descent.Timeline != id {
		descent = nil // that timeline has ended
	}
	origin = r.Origin
	origin.Time, origin.Descent = now, descent
	return origin, id
}

// prune removes the snapshots that the policy does not keep, and returns their number. The name is that of a snapshot
// that was just verified, or empty.
func (r *runner) prune(ctx context.Context, place archive.Place, verified string) (int, error) {
	if r.Policy == (archive.Policy{}) {
		return 0, nil // the report would read all manifests, and there may be thousands
	}
	needs, remembers := r.Log.(archive.LogNeeds)
	if !remembers {
		needs = r.LogRetention
	}
	removed, left, err := archive.Prune(ctx, place, archive.PruneOptions{
		ClusterID: r.Origin.ClusterID, Policy: r.Policy, Verified: verified, Clock: r.Clock, Log: needs,
	})
	for _, s := range removed {
		r.Logger.Info("pruned a snapshot", zap.String("name", s.Name), zap.Stringer("place", place))
	}
	if len(left) > 0 {
		r.Logger.Info("some files were not pruned", zap.Int("count", len(left)), zap.String("first", left[0]), zap.Stringer("place", place))
	}
	return len(removed), err
}

// copyStore writes the store's content to a temporary file, and returns the closed snapshot that describes it.
func (r *runner) copyStore(ctx context.Context) (path string, _ *sqlstore.Snapshot, err error) {
	snapshot, err := r.Store.OpenSnapshotForDisk(ctx)
	if err != nil {
		return "", nil, err
	}
	defer func() { err = errors.Join(err, snapshot.Body.Close()) }()
	defer context.AfterFunc(ctx, func() { _ = snapshot.Body.Close() })() // ends the copy; the call above has its error
	if err := r.checkSpace(uint64(snapshot.Size)); err != nil {
		return "", nil, err
	}
	f, err := os.CreateTemp(r.TempDir, "tmp-snapshot-")
	if err != nil {
		return "", nil, err
	}
	err = errors.Join(write(f, reader{snapshot.Body, r.checkSpace}), f.Close())
	if space.IsFull(err) {
		err = fmt.Errorf("%w: %w", archive.ErrNoSpace, err)
	}
	if err != nil {
		return "", nil, errors.Join(err, os.Remove(f.Name()))
	}
	return f.Name(), snapshot, nil
}

// partBytes of a file are written between two syncs. The disk's own cache would collect more, and write it all at once
// while the log waits for a sync.
const partBytes = 8 << 20

// write writes what from returns until io.EOF. The sync also reports data that the disk has lost.
func write(f *os.File, from io.Reader) (err error) {
	for err == nil {
		_, err = io.CopyN(fsutil.Paced(f), from, partBytes)
		err = cmp.Or(f.Sync(), err)
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
