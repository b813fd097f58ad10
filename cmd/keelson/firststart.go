// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"time"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.uber.org/zap"

	"keelson.io/keelson/cmd/datadir"
	"keelson.io/keelson/cmd/internal/options"
	"keelson.io/keelson/cmd/keelson/bootstrap"
	"keelson.io/keelson/cmd/keelson/internal/firststart"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore/archive"
)

// newGuard returns the guard of a founder, or nil if the member has no place.
func (c *config) newGuard(clusterID uint64, logger *zap.Logger) *firststart.Guard {
	if c.Snapshots.Schedule == "" {
		return nil
	}
	mode := c.EmptyStart.Mode
	if mode == options.EmptyStartAuto {
		if mode = firststart.Found; c.Snapshots.Log.Interval != 0 {
			mode = firststart.Refuse
		}
	}
	founders, _ := types.NewURLsMap(c.InitialCluster) // the cluster's id was computed from it
	return &firststart.Guard{
		Clock: clockwork.NewRealClock(), Logger: logger, Location: c.Snapshots.Location, Mode: mode,
		ClusterID: archive.ID(clusterID), Token: c.InitialClusterToken, Founders: founders, Name: c.Name, DataDir: c.DataDir,
	}
}

// awaitPlace returns when the place has no backups of the cluster, or when other founders have founded it.
func awaitPlace(ctx context.Context, guard *firststart.Guard, founding *bootstrap.Founding) error {
	var reported time.Time
	for {
		obstacle := guard.Check(ctx)
		if obstacle == nil {
			return nil
		}
		// The founders are asked after the place: the backups may be their first ones.
		runs, err := founding.Runs(ctx)
		switch {
		case runs || err != nil:
			return err
		case errors.Is(obstacle, firststart.ErrBackups):
			return obstacle
		case time.Since(reported) >= reportEvery:
			guard.Logger.Warn("waiting to found the cluster", zap.Error(obstacle))
			reported = time.Now()
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(askLeaderEvery):
		}
	}
}

// obstacleOf is the guard for a search of --auto-join. One of several founders goes on searching: it joins as soon as
// another one is restored.
func obstacleOf(guard *firststart.Guard) func(context.Context) (string, error) {
	if guard == nil {
		return nil
	}
	return func(ctx context.Context) (string, error) {
		switch err := guard.Check(ctx); {
		case err == nil, errors.Is(err, firststart.ErrBackups) && len(guard.Founders) == 1:
			return "", err
		case errors.Is(err, firststart.ErrBackups):
			return err.Error() + ". With --auto-join it is enough to restore one member, with --alone: the others then join", nil
		default:
			return err.Error(), nil
		}
	}
}

// restoreSelf restores the only member of a cluster if the flags say so, and if its start has failed because there are
// backups, or because such a restore was killed. It returns that failure otherwise.
func (c *config) restoreSelf(ctx context.Context, failure error, l *listeners, tls *tlsFiles, logger *zap.Logger) error {
	if c.EmptyStart.Mode != firststart.Restore || c.InitialClusterState != options.ClusterNew {
		return failure
	}
	if _, hasLog, _ := disk.ReadIdentity(c.Dir().WAL); !errors.Is(failure, firststart.ErrBackups) && (hasLog || c.Dir().CheckCreated() == nil) {
		return failure
	}
	id, err := c.cluster().Identity(ctx)
	if err != nil {
		return errors.Join(failure, err)
	}
	guard := c.newGuard(id.ClusterID, logger)
	if !guard.Restores() {
		return errors.Join(failure, errors.New("--snapshot-on-empty-start=restore is only for a cluster of one member"))
	}
	f := datadir.Founding{Identity: disk.Identity{ClusterID: id.ClusterID, MemberID: id.MemberID}, Founders: id.Peers}
	return c.probed(l, tls, logger, "restoring the backups", func() error {
		return guard.Restore(ctx, c.Dir(), f, c.EmptyStart.Identity, &c.History)
	})
}
