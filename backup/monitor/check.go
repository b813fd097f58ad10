// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package monitor

import (
	"cmp"
	"context"
	"time"

	"github.com/jonboulle/clockwork"
	"go.uber.org/zap"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/etcdapi/peerapi"
	"keelson.io/keelson/metrics"
)

// The pause between two checks is minPause after a start or an election, and doubles up to maxPause.
const (
	minPause = 500 * time.Millisecond
	maxPause = 30 * time.Second
)

// cacheTime is how long a remote file system may hide a new file. By default, NFS caches names for a minute, and rclone
// for five.
const cacheTime = 6 * time.Minute

// Leader is the member that leads.
type Leader struct {
	ID       uint64
	Name     string
	PeerURLs []string
}

// CheckerOptions of a Checker. All fields are required.
type CheckerOptions struct {
	Clock    clockwork.Clock
	Logger   *zap.Logger
	Metrics  *metrics.BackupLocation
	Location archive.Location
	// Name, MemberID and DataDir are those of this member. Revision returns that of its store.
	Name     string
	MemberID uint64
	DataDir  string
	Revision func() int64
	Peers    *peerapi.Client
	// Leader returns the leader, or the zero value if none is known. LeaderChanged returns a channel that is closed at
	// the next change.
	Leader        func() Leader
	LeaderChanged func() <-chan struct{}
}

// Checker checks a member's backup location, and answers the checks of the others.
type Checker struct {
	CheckerOptions
	listing chan struct{} // holds a token while an answer is made

	temporary   temporary
	gracePeriod time.Duration // for a file to appear
	leader      uint64        // whom verdict and awaited are about
	verdict     verdict
	hasNoted    bool // this member has stored a catalog.Lag, and not removed it
	// awaited is a file of the leader that this member's directory has lacked since a time.
	awaited string
	since   time.Time
}

// verdict says whether this member has the leader's backups.
type verdict int

const (
	notCompared verdict = iota
	shared
	notShared
)

// NewChecker returns a Checker that does not run yet.
func NewChecker(o CheckerOptions) *Checker {
	return &Checker{CheckerOptions: o, listing: make(chan struct{}, 1), gracePeriod: cacheTime}
}

// Run checks until ctx ends. A directory that hangs keeps it from returning.
func (c *Checker) Run(ctx context.Context) {
	pause := minPause
	for {
		changed := c.LeaderChanged()
		c.checkMount()
		before := c.awaited
		c.compare(ctx)
		if newlyMissed := c.awaited != "" && c.awaited != before; newlyMissed && c.gracePeriod == 0 {
			pause = minPause // the next check decides
		}
		select {
		case <-c.Clock.After(pause):
			pause = min(2*pause, maxPause)
		case <-changed:
			pause = minPause
		case <-ctx.Done():
			return
		}
	}
}

// checkMount looks at the mount of the directory, which may come and go while the member runs.
func (c *Checker) checkMount() {
	if c.Location.Dir == "" {
		return
	}
	m, err := readMachine()
	if err != nil {
		return // this is no Linux, or /proc is hidden
	}
	mount, err := m.mountOf(c.Location.Dir)
	if err != nil {
		return // the schedule reports a directory that can't be opened
	}
	c.gracePeriod = cacheTime
	if isLocal(mount) {
		c.gracePeriod = 0
	}
	why := m.whyTemporary(mount)
	if why == c.temporary {
		return
	}
	c.temporary = why
	data, _ := m.mountOf(c.DataDir) // nil is another mount
	c.Metrics.SetTemporary(metrics.Temporary{Cause: why.name, WithData: data == mount})
	if why.name != "" {
		c.Logger.Warn(why.text+". Move --snapshot-dir to a persistent volume, or use S3", zap.String("snapshot-dir", c.Location.Dir))
	}
}

// compare compares this member's backup location with the leader's.
func (c *Checker) compare(ctx context.Context) {
	leader := c.Leader()
	if leader.ID != c.leader {
		c.leader = leader.ID
		c.forget()
	}
	if leader.ID == c.MemberID {
		return
	}
	for _, peerURL := range leader.PeerURLs {
		if theirs, err := c.ask(ctx, peerURL, c.awaited); err == nil && theirs.Member == leader.ID {
			c.compareWith(ctx, leader, theirs)
			return
		}
	}
}

func (c *Checker) compareWith(ctx context.Context, leader Leader, theirs answer) {
	switch {
	case theirs.Bucket != c.bucket():
		c.reportNotShared(ctx, leader, zap.String("leader-stores-in", cmp.Or(theirs.Bucket, "a directory")))
		return
	case theirs.Bucket != "" && c.hasNoted: // the leader has moved to this member's bucket
		c.removeLag(ctx)
		c.forget()
		return
	case theirs.File == "": // one bucket, or a leader without backups
		c.forget()
		return
	}
	files, err := c.files(ctx)
	_, found := files[theirs.File]
	switch {
	case found:
		c.awaited = ""
		c.reportShared(ctx)
	case theirs.File != c.awaited:
		// The leader may have removed the file since its answer. The next answer shows that.
		c.awaited = theirs.File
		c.since = c.Clock.Now()
	case c.Clock.Since(c.since) >= c.gracePeriod:
		c.reportNotShared(ctx, leader, zap.String("missing-file", theirs.File), zap.Error(err))
	}
}

func (c *Checker) forget() {
	c.verdict = notCompared
	c.awaited = ""
	c.Metrics.ResetShared()
}

func (c *Checker) reportShared(ctx context.Context) {
	if c.verdict == notShared {
		c.Logger.Info("the backup directory has the leader's backups again", zap.String("snapshot-dir", c.Location.Dir))
	}
	if c.verdict != shared {
		c.removeLag(ctx)
	}
	c.verdict = shared
	c.Metrics.SetShared()
}

func (c *Checker) reportNotShared(ctx context.Context, leader Leader, facts ...zap.Field) {
	facts = append(facts, zap.NamedError("note-error", c.noteLag(ctx, leader)))
	if c.verdict != notShared {
		c.Logger.With(facts...).Warn("this member does not see the leader's backups, so a restore on this node would lose writes. "+
			"Give all members the same backup location, either a shared directory or S3",
			zap.String("location", cmp.Or(c.Location.Dir, c.bucket())), zap.String("leader", leader.Name))
	}
	c.verdict = notShared
	c.Metrics.SetNotShared()
}

// noteLag tells those who restore from the backup location how far the cluster has got.
func (c *Checker) noteLag(ctx context.Context, leader Leader) error {
	ctx, cancel := context.WithTimeout(ctx, maxPause)
	defer cancel()
	place, err := c.open(ctx)
	if err != nil {
		return err
	}
	c.hasNoted = true
	lag := catalog.Lag{Member: c.Name, Leader: leader.Name, Time: c.Clock.Now().UTC(), Revision: c.Revision()}
	return lag.Store(ctx, place)
}

// removeLag may fail, because a note that stays no longer counts when the backups pass its revision.
func (c *Checker) removeLag(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, maxPause)
	defer cancel()
	c.hasNoted = false
	if place, err := c.open(ctx); err == nil {
		_ = catalog.RemoveLag(ctx, place)
	}
}
