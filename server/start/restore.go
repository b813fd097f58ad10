// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package start

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.uber.org/zap"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/backup/restore"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/raftlog/disk"
)

// restoreWasKilled says whether the directory has the rest of a restore that this member may repeat. One of several
// members never restores itself: the others may have later writes.
func (m *Member) restoreWasKilled() bool {
	_, hasWAL, _ := disk.ReadIdentity(m.Dir.WAL) // a WAL that can't be read is none
	mayRestore := m.OnEmpty == OnEmptyRestore && !m.Existing && len(m.InitialMembers()) == 1
	return mayRestore && !hasWAL && m.Dir.CheckCreated() != nil
}

// restore restores the latest point in time of the backups. After an error, the data directory is as it was.
func (m *Member) restore(ctx context.Context) error {
	m.Logger.Warn("this member has no data, so it is restoring the latest point in time from its backups")
	c, err := m.readBackups(ctx)
	if err == nil {
		err = m.restoreFrom(ctx, c)
	}
	if err != nil {
		return fmt.Errorf("this member has no data and cannot restore its backups automatically: %w\n%s", err, m.restoreOrBootstrap())
	}
	return nil
}

func (m *Member) readBackups(ctx context.Context) (c *catalog.Catalog, err error) {
	location := *m.Backups
	if m.IdentityFile != "" {
		if location.Identities, err = archive.ReadIdentities(m.IdentityFile); err != nil {
			return nil, fmt.Errorf("--snapshot-restore-identity: %w", err)
		}
	}
	location.Session = &archive.Session{Patience: archive.DefaultPatience}
	place, err := location.Open(ctx, m.Clock)
	if err != nil {
		return nil, err
	}
	return catalog.Read(ctx, place, m.Clock.Now())
}

func (m *Member) restoreFrom(ctx context.Context, c *catalog.Catalog) error {
	id, err := m.Cluster.Identity(ctx)
	if err != nil {
		return err
	}
	plan, err := c.Plan(ctx, catalog.Moment{}, 0)
	if err != nil {
		return err
	}
	q := restore.Request{Builder: restore.Builder{Plan: plan, History: m.History}, Dir: m.Dir}
	q.Cluster = func(r *restore.Restored) (datadir.Founding, error) {
		f := datadir.Founding{Identity: disk.Identity{ClusterID: id.ClusterID, MemberID: id.MemberID}, Founders: id.Peers}
		if n := len(r.Moment.Members); n > 1 {
			return f, fmt.Errorf("the cluster had %d members, and the other members may have writes that are missing from the backups", n)
		}
		if r.Base.ClusterID != archive.ID(id.ClusterID) && !m.owns(r.Base) {
			return f, errors.New("the latest backup belongs to a member with a different name and address, or to a cluster with a " +
				"different --initial-cluster-token")
		}
		return f, nil
	}
	q.Clone = plan.Bases[0].ClusterID.IsClone() // a clone that restores itself stays one
	r, err := q.Run(ctx)
	for _, text := range plan.Warnings {
		m.Logger.Warn(text)
	}
	if err != nil {
		return err
	}
	m.Logger.Warn("restored the backups. Any writes after the restored point in time are lost",
		zap.Time("moment", r.Time), zap.Int64("revision", r.Revision),
		zap.String("snapshot", r.Base.Name), zap.Int64("continues-at-revision", r.Continues()))
	return nil
}

// owns says whether a snapshot of another cluster id is this member's, as after a restore.
func (m *Member) owns(s *archive.Manifest) bool {
	if s.ClusterName != "" && s.ClusterName != m.Cluster.Token {
		return false
	}
	isOwnURL := func(url string) bool { return slices.Contains(m.Cluster.AdvertisePeerURLs, url) }
	return slices.ContainsFunc(s.Members, func(listed archive.Member) bool {
		return listed.Name == m.Cluster.Name || slices.ContainsFunc(listed.PeerURLs, isOwnURL)
	})
}
