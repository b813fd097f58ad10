// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package firststart

import (
	"context"
	"fmt"

	"go.uber.org/zap"

	"keelson.io/keelson/cmd/datadir"
	"keelson.io/keelson/internal/backup/catalog"
	"keelson.io/keelson/internal/backup/restore"
	"keelson.io/keelson/sqlstore/archive"
	"keelson.io/keelson/sqlstore/past"
)

// Restores says whether the member is to restore its backups by itself. One of several never does: the others may have
// later writes.
func (g *Guard) Restores() bool { return g.Mode == Restore && len(g.Founders) == 1 }

// Restore makes the member in dir from the latest moment of the place, with raised revisions. identity is a file of
// private keys, or empty. After an error, dir is as it was.
func (g *Guard) Restore(ctx context.Context, dir datadir.Dir, f datadir.Founding, identity string, history *past.Retention) error {
	g.Logger.Warn("this member has no data: restoring the latest moment of its backups")
	if err := g.restore(ctx, dir, f, identity, history); err != nil {
		return fmt.Errorf("this member has no data, and can't restore its backups by itself: %w\n%s", err, g.advice())
	}
	return nil
}

func (g *Guard) restore(ctx context.Context, dir datadir.Dir, f datadir.Founding, identity string, history *past.Retention) (err error) {
	location := g.Location
	if identity != "" {
		if location.Identities, err = archive.ReadIdentities(identity); err != nil {
			return fmt.Errorf("--snapshot-restore-identity: %w", err)
		}
	}
	location.Session = &archive.Session{Patience: archive.DefaultPatience}
	place, err := location.OpenContext(ctx, g.Clock)
	if err != nil {
		return err
	}
	c, err := catalog.Read(ctx, place, g.Clock.Now())
	if err != nil {
		return err
	}
	plan, err := c.Plan(ctx, catalog.Moment{}, 0)
	if err != nil {
		return err
	}
	q := restore.Request{Builder: restore.Builder{Plan: plan, History: history}, Dir: dir}
	q.Cluster = func(r *restore.Restored) (datadir.Founding, error) {
		if !g.owns(r.Base) {
			return f, fmt.Errorf("the latest backup, %s, is of another cluster", r.Base.Name)
		} else if n := len(r.Moment.Members); n > 1 {
			return f, fmt.Errorf("the cluster had %d members, and the others may have later writes", n)
		}
		return f, nil
	}
	q.Clone = plan.Bases[0].ClusterID.IsClone() // a clone that restores itself stays one
	r, err := q.Run(ctx)
	for _, text := range plan.Warnings {
		g.Logger.Warn(text)
	}
	if err != nil {
		return err
	}
	g.Logger.Warn("restored the backups; writes after this moment are lost", zap.Time("moment", r.Time), zap.Int64("revision", r.Revision),
		zap.String("snapshot", r.Base.Name), zap.Int64("continues-at-revision", r.Continues()))
	return nil
}
