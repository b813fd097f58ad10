// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package spare

import (
	"context"
	"errors"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/schedule"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/internal/space"
	"keelson.io/keelson/internal/timer"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/sqldb"
)

// MaxAge is how long a spare snapshot may keep a deleted Secret.
const MaxAge = 24 * time.Hour

const (
	// renewAge leaves time for a few attempts.
	renewAge = MaxAge - time.Hour
	// settleTime is well above the 30 seconds for which a hypervisor's page cache keeps a write.
	settleTime = 3 * time.Minute
	// maxPurged is about 1 GB.
	maxPurged = 16

	stepTime     = time.Second
	failurePause = 10 * time.Minute
)

// Options of a Keeper.
type Options struct {
	// Options has Logger and CatchUp, and what schedule.Once needs but for the location, the format and TempDir.
	// FreeBytes is that of the fuller of the member's disks.
	schedule.Options
	Dir datadir.Dir
	// MaxStoreBytes is the size of the largest store that gets a spare snapshot. 0: none.
	MaxStoreBytes int64
	// Backups is the location of the scheduled snapshots, or nil without a schedule.
	Backups *archive.Location
	// LastIndex and LastTerm are those of the WAL's last entry, before any client could write.
	LastIndex, LastTerm uint64
}

// Keeper makes and removes the spare snapshots of a running member.
type Keeper struct {
	Options
	// mayHaveFiles is false once all were removed. newest is in Unix seconds.
	mayHaveFiles atomic.Bool
	newest       atomic.Int64
	// copyIsCorrupt covers the time until a scrub has judged the store.
	copyIsCorrupt atomic.Bool
	isBackedUp    atomic.Bool

	// Only Run uses these.
	snapshots   []Snapshot
	isLoaded    bool
	settles     time.Time // when the older one may go
	nextAttempt time.Time
	dueSince    time.Time // zero unless this member waits for its turn
	isTooLarge  bool
	// restores is the store's count of snapshots from a leader when the newest spare snapshot was begun.
	restores int
}

// New returns a Keeper that has not looked at any file yet.
func New(o Options) *Keeper {
	o.Location = archive.Location{Dir: o.Dir.Spare()}
	o.Format = archive.FormatNative
	o.TempDir = o.Dir.Spare() // beside the store, its reads may look like a copy by another process
	k := &Keeper{Options: o}
	k.mayHaveFiles.Store(true)
	if o.Backups != nil {
		k.nextAttempt = o.Clock.Now().Add(firstBackupTime)
	}
	return k
}

// Newest returns the time of the newest spare snapshot in Unix seconds, or 0.
func (k *Keeper) Newest() float64 { return float64(k.newest.Load()) }

// MakeRoom removes the spare snapshots if the disk is short of space. It may be called beside Run.
func (k *Keeper) MakeRoom() {
	if k.mayHaveFiles.Load() && k.lacksRoom(0) && !k.hasFoundDamage() {
		k.remove("the disk is short of space")
	}
}

// Run works until ctx ends, or until a backup has taken the spare snapshot's place.
func (k *Keeper) Run(ctx context.Context) {
	if k.MaxStoreBytes == 0 {
		k.remove("spare snapshots are disabled for this member")
		return
	}
	if k.Backups != nil {
		go k.awaitBackup(ctx)
	}
	for !k.isBackedUp.Load() || k.hasFoundDamage() {
		pause := stepTime
		if err := k.step(ctx); err != nil && ctx.Err() == nil {
			k.Logger.Warn("cannot maintain the spare snapshot. Check its directory", zap.Error(err))
			pause = time.Minute
		}
		if timer.Sleep(ctx, k.Clock, pause) != nil {
			return
		}
	}
	k.remove("the backup location has a newer snapshot")
}

func (k *Keeper) step(ctx context.Context) error {
	if k.Store.Corruption() != nil {
		return nil
	}
	size := k.Store.Stats().DB.TotalBytes
	k.noteSize(size)
	if k.isTooLarge && !k.hasFoundDamage() {
		k.remove("the store is larger than --spare-snapshot-max-bytes")
		return nil
	}
	isSelf := func(m sqlstore.Member) bool { return m.ID == uint64(k.Origin.MemberID) }
	if !slices.ContainsFunc(k.Store.Members(), isSelf) { // it is joining
		return nil
	}
	if err := k.load(ctx); err != nil {
		return err
	}
	if _, err := os.Stat(k.Dir.Spare()); errors.Is(err, fs.ErrNotExist) { // by MakeRoom, or by a person
		k.setSnapshots(nil)
	}
	purged, err := k.trim()
	if err != nil {
		return err
	}
	mayAdd := !k.Clock.Now().Before(k.nextAttempt) && k.isDue(size, purged) && !k.lacksRoom(roomToAdd(size))
	if !mayAdd {
		k.dueSince = time.Time{}
	} else if k.isUrgent(size, purged) || k.hasTurn(ctx) {
		k.dueSince = time.Time{}
		k.add(ctx)
	}
	return k.dropOldest(ctx, purged)
}

// roomToAdd is the free space for a snapshot of a store. The copy and the snapshot exist together. The margin keeps the
// next segment from removing the snapshot at once.
func roomToAdd(size int64) int64 { return 2*size + space.OthersShare }

// noteSize warns once when the store has outgrown the limit.
func (k *Keeper) noteSize(size int64) {
	isTooLarge := size > k.MaxStoreBytes
	if isTooLarge && !k.isTooLarge && k.Backups == nil {
		k.Logger.Warn("the store is too large for a spare snapshot, so a power cut may lose this member's data. "+
			"Set up backups, or raise --spare-snapshot-max-bytes", zap.Int64("store-bytes", size), zap.Int64("limit", k.MaxStoreBytes))
	}
	k.isTooLarge = isTooLarge
}

// clusterHasChanged says that the only snapshot has other members than the store, or that a snapshot from the leader
// has left a gap in the WAL after it.
func (k *Keeper) clusterHasChanged() bool {
	sameMembers := slices.EqualFunc(k.snapshots[0].Members, k.Store.Members(), func(then archive.Member, now sqlstore.Member) bool {
		return uint64(then.ID) == now.ID && then.Learner == now.IsLearner && slices.Equal(then.PeerURLs, now.PeerURLs)
	})
	return !sameMembers || k.restores != k.Store.Stats().Restores
}

// load takes over the snapshots that the WAL continues, once.
func (k *Keeper) load(ctx context.Context) error {
	if k.isLoaded {
		return nil
	}
	all, err := List(ctx, k.Dir)
	if err != nil {
		return err
	}
	_, first, err := disk.TrimPurged(k.Dir.WAL, 0)
	if err != nil {
		return err
	}
	k.isLoaded = true
	if len(k.Store.Members()) > 1 {
		k.restores = -1 // a snapshot from the leader may have come just before the last stop
	}
	k.settles = k.Clock.Now().Add(settleTime)
	return k.keepOnly(slices.DeleteFunc(all, func(s Snapshot) bool {
		isLast := s.RaftIndex == k.LastIndex && s.RaftTerm == k.LastTerm
		isInWAL := first <= s.RaftIndex+1 && (s.RaftIndex < k.LastIndex || isLast)
		return !isInWAL || s.ClusterID != k.Origin.ClusterID
	}))
}

// trim removes the purged segments that no snapshot needs, and returns the number of the others.
func (k *Keeper) trim() (purged int, err error) {
	needed := uint64(math.MaxUint64)
	if len(k.snapshots) > 0 {
		needed = k.snapshots[0].RaftIndex
	}
	purged, _, err = disk.TrimPurged(k.Dir.WAL, needed)
	return purged, err
}

// add makes a snapshot, or logs why not.
func (k *Keeper) add(ctx context.Context) {
	if k.CatchUp(ctx) != nil { // the member is stopping
		return
	}
	start := k.Clock.Now()
	restores := k.Store.Stats().Restores
	m, err := k.save(ctx)
	k.copyIsCorrupt.Store(errors.Is(err, sqldb.ErrCorrupt))
	if !k.mayHaveFiles.Swap(true) { // MakeRoom has come between
		k.remove("the disk is short of space")
		return
	}
	if err != nil {
		k.nextAttempt = k.Clock.Now().Add(failurePause)
		if ctx.Err() == nil {
			k.Logger.Warn("cannot make a spare snapshot", zap.Error(err), zap.Duration("next-attempt-in", failurePause))
		}
		return
	}
	k.restores = restores
	k.setSnapshots(append(k.snapshots, Snapshot{Manifest: m}))
	k.settles = k.Clock.Now().Add(settleTime)
	k.Logger.Info("made a spare snapshot", zap.String("name", m.Name), zap.Int64("revision", m.Revision),
		zap.Int64("bytes", m.Size), zap.Duration("took", k.Clock.Since(start)))
}

func (k *Keeper) save(ctx context.Context) (*archive.Manifest, error) {
	k.mayHaveFiles.Store(true)
	// From here on, the WAL keeps what the snapshot will need.
	if err := os.Mkdir(k.Dir.Spare(), 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	place, err := open(ctx, k.Dir)
	if err != nil {
		return nil, err
	}
	return schedule.Once(ctx, k.Options.Options, place)
}

// dropOldest removes the oldest snapshot when its time has come.
func (k *Keeper) dropOldest(ctx context.Context, purged int) error {
	if len(k.snapshots) == 0 || k.hasFoundDamage() || ctx.Err() != nil {
		return nil
	}
	hasSettled := !k.Clock.Now().Before(k.settles)
	isReplaced := len(k.snapshots) > 1
	isOver := hasSettled && (isReplaced || k.oldestAge() >= MaxAge)
	if !isOver && purged <= maxPurged {
		return nil
	}
	sound, err := List(ctx, k.Dir)
	if err != nil {
		return err
	}
	if len(sound) == len(k.snapshots) { // else a corrupt one goes in its place
		sound = k.snapshots[1:]
	}
	return k.keepOnly(sound)
}

// keepOnly removes all other files of the directory.
func (k *Keeper) keepOnly(snapshots []Snapshot) error {
	k.setSnapshots(snapshots)
	files, err := os.ReadDir(k.Dir.Spare())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, file := range files {
		if !slices.ContainsFunc(snapshots, func(s Snapshot) bool { return strings.HasPrefix(file.Name(), s.Name) }) {
			err = errors.Join(err, os.Remove(filepath.Join(k.Dir.Spare(), file.Name())))
		}
	}
	return err
}

func (k *Keeper) setSnapshots(snapshots []Snapshot) {
	k.snapshots = snapshots
	newest := int64(0)
	if n := len(snapshots); n > 0 {
		newest = snapshots[n-1].Time.Unix()
	}
	k.newest.Store(newest)
}

// remove removes all snapshots and their segments.
func (k *Keeper) remove(why string) {
	if !k.mayHaveFiles.Swap(false) {
		return
	}
	k.newest.Store(0)
	if _, err := os.Stat(k.Dir.Spare()); err == nil {
		k.Logger.Info("removing the spare snapshot", zap.String("cause", why))
	}
	if err := k.Dir.RemoveSpare(); err != nil {
		k.Logger.Warn("cannot remove the spare snapshot. Delete it manually", zap.Error(err))
	}
}

// oldestAge takes a time in the future for that of a wrong clock, which says nothing about the age.
func (k *Keeper) oldestAge() time.Duration {
	if age := k.Clock.Since(k.snapshots[0].Time); age > -time.Minute {
		return age
	}
	return MaxAge
}

func (k *Keeper) lacksRoom(bytes int64) bool {
	free, err := k.FreeBytes()
	return err == nil && free < k.ReserveBytes+uint64(bytes)
}

func (k *Keeper) hasFoundDamage() bool { return k.copyIsCorrupt.Load() || k.Store.Corruption() != nil }
