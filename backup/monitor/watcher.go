// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package monitor

import (
	"context"
	"encoding/json"
	"os"
	"path"
	"sync"
	"time"

	"github.com/jonboulle/clockwork"
	"go.uber.org/zap"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/internal/fsutil"
	"keelson.io/keelson/internal/timer"
	"keelson.io/keelson/metrics"
)

const (
	// pollPeriod is the time in which a member that reports a loss notices a confirmation.
	pollPeriod = time.Second
	// A directory is listed every listPeriod. So is a bucket until all is well, but then each listing only costs money.
	listPeriod       = 15 * time.Second
	bucketListPeriod = time.Hour
)

// The causes of a loss, as the metric names them.
const (
	noSchedule   = "no_schedule"
	noWALArchive = "no_wal_archive"
	noSnapshots  = "no_snapshots"
)

// ExplainLoss returns the message and the advice for a cause.
func ExplainLoss(cause string) (text, do string) {
	const flags = "Pass the --snapshot-* flags to the member again. " +
		"If a patch added them, note that 'kubeadm upgrade' drops them unless you pass --patches."
	const confirm = " If the change is intended, run on the member's node: keelsonctl snapshot confirm. See docs/monitoring.md#keelsonbackuplost"
	switch cause {
	case noSchedule:
		return "the backups have ended, because this member has no --snapshot-schedule, although the cluster had scheduled backups before",
			flags + confirm
	case noWALArchive:
		return "WAL archiving has ended, because this member has no --snapshot-log-interval, although the cluster archived its WAL before",
			flags + confirm
	}
	return "the backup location has lost the snapshots that this member saw there earlier, so a restore may not find new snapshots either",
		"Mount the file system of --snapshot-dir. If it is already mounted, restart the member, which may not see the mount. " +
			"For S3, check the endpoint and the bucket's lifecycle rules." + confirm
}

// WatcherOptions of a Watcher.
type WatcherOptions struct {
	Clock   clockwork.Clock
	Logger  *zap.Logger
	Metrics *metrics.BackupLoss
	Dir     datadir.Dir
	Cluster archive.ID
	// Location is nil without a schedule.
	Location    *archive.Location
	ArchivesWAL bool
	// OnTimeline says that the store has had a WAL archive. It stands in for a missing record.
	OnTimeline bool
}

// Watcher compares a member's backups with its record.
type Watcher struct {
	WatcherOptions

	mu     sync.Mutex
	record record
	saved  string // the record as the file has it
	cause  string // that is reported
	begun  int    // counts the listings
	noted  int    // the last listing that was compared
}

// NewWatcher reads the record, and reports flags that are gone.
func NewWatcher(o WatcherOptions) *Watcher {
	w := &Watcher{WatcherOptions: o}
	text, err := os.ReadFile(o.Dir.Backups())
	if err == nil && len(text) > 0 {
		err = json.Unmarshal(text, &w.record)
		w.saved = string(text)
	}
	if err != nil {
		w.record = record{Scheduled: o.OnTimeline || len(text) > 0, ArchivedWAL: o.OnTimeline}
	}
	if o.Location != nil && w.record.Location != w.location() {
		w.record = record{Scheduled: w.record.Scheduled, ArchivedWAL: w.record.ArchivedWAL}
	}
	w.publish()
	return w
}

// location names the backup location. One bucket may have several endpoints.
func (w *Watcher) location() string {
	if s3 := w.Location.S3; s3.Bucket != "" {
		return "s3://" + path.Join(s3.Bucket, s3.Folder)
	}
	return path.Clean(w.Location.Dir)
}

// Run looks for a confirmation, and lists the location, until ctx ends. A directory that hangs keeps it from returning.
func (w *Watcher) Run(ctx context.Context) {
	if w.Location == nil && w.cause == "" { // without a location, only this goroutine changes the cause
		return
	}
	for listed := w.Clock.Now(); timer.Sleep(ctx, w.Clock, pollPeriod) == nil; {
		confirmed := w.takeConfirmation()
		if w.Location == nil {
			continue
		}
		if confirmed || w.Clock.Since(listed) >= w.pause() {
			w.look(ctx)
			listed = w.Clock.Now()
		}
	}
}

func (w *Watcher) takeConfirmation() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.saved == "" {
		return false
	}
	if info, err := os.Stat(w.Dir.Backups()); err != nil || info.Size() > 0 {
		return false
	}
	w.record = record{}
	w.saved = ""
	w.publish()
	return true
}

func (w *Watcher) pause() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	isWell := len(w.record.Snapshots) > 0 && !w.record.Lost
	if isWell && w.Location.Dir == "" {
		return bucketListPeriod
	}
	return listPeriod
}

// look leaves it to the schedule to report a location that can't be read.
func (w *Watcher) look(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the renewal of credentials
	if place, err := w.Location.Open(ctx, w.Clock); err == nil {
		_, _ = w.List(ctx, archive.Scheduled(place))
	}
}

// List is archive.List, and compares the result with the record.
func (w *Watcher) List(ctx context.Context, place archive.Place) ([]archive.Snapshot, error) {
	w.mu.Lock()
	w.begun++
	listing := w.begun
	before := w.record
	w.mu.Unlock()

	all, err := archive.List(ctx, place)
	// A listing beside a prune may miss both the old snapshot and the new one.
	if err == nil && !before.Lost && before.isLostIn(w.namesOfOwn(all)) {
		all, err = archive.List(ctx, place)
	}
	if err == nil && ctx.Err() == nil {
		w.note(listing, w.namesOfOwn(all))
	}
	return all, err
}

func (w *Watcher) namesOfOwn(all []archive.Snapshot) (names []string) {
	for _, s := range all {
		if s.ClusterID == w.Cluster {
			names = append(names, s.Name)
		}
	}
	return names
}

func (w *Watcher) note(listing int, names []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if listing < w.noted { // a later one has overtaken it
		return
	}
	w.noted = listing
	r := &w.record
	r.Lost = r.isLostIn(names)
	if !r.Lost && len(names) > 0 {
		r.Scheduled = true
		r.ArchivedWAL = r.ArchivedWAL || w.ArchivesWAL
		r.Location = w.location()
		r.Snapshots = names[max(len(names)-maxRecorded, 0):]
	}
	w.publish()
}

// publish saves the record, and reports what it shows. The caller holds mu.
func (w *Watcher) publish() {
	w.save()
	cause := ""
	switch r := &w.record; {
	case r.Scheduled && w.Location == nil:
		cause = noSchedule
	case r.Lost:
		cause = noSnapshots
	case r.ArchivedWAL && !w.ArchivesWAL:
		cause = noWALArchive
	}
	if cause == w.cause {
		return
	}
	w.cause = cause
	w.Metrics.Set(cause)
	if cause == "" {
		w.Logger.Info("the backups are working again, or the change to them was confirmed")
		return
	}
	text, do := ExplainLoss(cause)
	w.Logger.Warn(text, zap.String("location", w.record.Location), zap.String("do", do))
}

func (w *Watcher) save() {
	text, _ := json.Marshal(w.record) // it has only strings and switches
	if !w.record.Scheduled || string(text) == w.saved {
		return
	}
	if err := fsutil.Replace(w.Dir.Backups(), text, 0o600); err != nil {
		w.Logger.Warn("cannot record the state of the backups, so after a restart this member may not notice if they are lost",
			zap.Error(err))
		return
	}
	w.saved = string(text)
}
