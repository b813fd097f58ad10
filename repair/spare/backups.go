// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package spare

import (
	"context"
	"slices"
	"time"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/internal/timer"
)

const (
	// lookPeriod is the time between two looks at the backup location.
	lookPeriod = 15 * time.Second
	// firstBackupTime is how long a member with a schedule makes no spare snapshot after its start. Usually it sees a
	// backup before then, and never needs one.
	firstBackupTime = time.Minute
)

// awaitBackup sets isBackedUp as soon as a backup can take the spare snapshot's place. It runs beside the steps,
// because a network file system may never answer.
func (k *Keeper) awaitBackup(ctx context.Context) {
	for !k.seesBackup(ctx) {
		if timer.Sleep(ctx, k.Clock, lookPeriod) != nil {
			return
		}
	}
	k.isBackedUp.Store(true)
}

// seesBackup says whether the newest backup is of this store, and at least as new as each spare snapshot. A backup gets
// its manifest only after it was verified. Errors count as no backup, and the schedule reports them.
func (k *Keeper) seesBackup(ctx context.Context) bool {
	m := k.newestBackup(ctx)
	if m == nil {
		return false
	}
	timeline, _ := k.Store.Timeline()
	// A cluster that was created again with the same URLs has the same id, and may find its predecessor's backups.
	isOfThisStore := m.Timeline == archive.TimelineID(timeline) && m.Revision <= k.Store.Revision()
	return isOfThisStore && k.isOutdatedBy(ctx, m)
}

func (k *Keeper) newestBackup(ctx context.Context) *archive.Manifest {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the renewal of credentials
	place, err := k.Backups.Open(ctx, k.Clock)
	if err != nil {
		return nil
	}
	all, _ := archive.List(ctx, archive.Scheduled(place))
	for _, s := range slices.Backward(all) {
		if s.ClusterID == k.Origin.ClusterID && !s.Time.After(k.Clock.Now()) {
			m, _ := archive.ReadManifest(ctx, place, s.Name)
			return m
		}
	}
	return nil
}

// isOutdatedBy says that no spare snapshot is newer than a backup. It reads only the manifests, because it is asked
// often.
func (k *Keeper) isOutdatedBy(ctx context.Context, backup *archive.Manifest) bool {
	place, err := open(ctx, k.Dir)
	if err != nil {
		return false
	}
	all, err := archive.List(ctx, place)
	return err == nil && !slices.ContainsFunc(all, func(s archive.Snapshot) bool {
		m, err := archive.ReadManifest(ctx, place, s.Name)
		return err == nil && m.RaftIndex > backup.RaftIndex
	})
}
