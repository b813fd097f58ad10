// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package server

import (
	"context"
	"path"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"

	"keelson.io/keelson/backup/schedule"
	"keelson.io/keelson/metrics"
	"keelson.io/keelson/repair"
	"keelson.io/keelson/repair/spare"
	"keelson.io/keelson/server/start"
)

// openSpare must be called before clients are served.
func (n *node) openSpare(c *config, id start.Identity) (err error) {
	o := spare.Options{Dir: c.Dir(), Options: schedule.Options{
		Clock: clockwork.NewRealClock(), Logger: n.logger, Origin: c.origin(id),
		Store: n.store, CatchUp: n.log.ReadIndex, ReserveBytes: c.snapshotReserve(),
		FreeBytes: func() (uint64, error) {
			log, store, err := n.log.FreeBytes()
			return min(log, store), err
		},
	}}
	if c.Snapshots.Schedule != "" {
		o.Backups = &c.Snapshots.Location
	}
	if c.History.Of("secrets") >= spare.MaxAge {
		o.MaxStoreBytes = c.SpareSnapshotMaxBytes
	}
	o.LastIndex, o.LastTerm, err = n.log.LastEntry()
	n.spare = spare.New(o)
	metrics.ExportSpare(prometheus.DefaultRegisterer, n.spare.Newest)
	return err
}

// repairAdvice is for a member that has closed its files.
func (c *config) repairAdvice(ctx context.Context) string {
	backups := c.Snapshots.Location.Dir
	if s3 := c.Snapshots.Location.S3; s3.Bucket != "" {
		backups = "s3://" + path.Join(s3.Bucket, s3.Folder)
	}
	return repair.Advise(ctx, c.Dir(), backups)
}
