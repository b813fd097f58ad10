// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package start

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/etcdapi/autojoin"
	"keelson.io/keelson/etcdapi/peerapi"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/server/bootstrap"
)

// Identity has the ids of this member and its cluster, and says how the WAL begins.
type Identity struct {
	bootstrap.Identity
	// Joins says that the member joins a cluster that runs. Remotes are the other members of that cluster.
	Joins   bool
	Remotes []bootstrap.Remote
	// HasLog says that the member had a WAL before this start.
	HasLog bool
}

// errRestore says that the member is to restore itself.
var errRestore = errors.New("the member must restore its data from the backups")

// Identify returns when the member knows its ids. A member that has a WAL takes them from there. One without data waits
// until it may bootstrap or join its cluster, and writes no file meanwhile, so it asks again after a restart.
func (m *Member) Identify(ctx context.Context) (Identity, error) {
	id, err := m.identify(ctx)
	if err == nil {
		return id, nil
	}
	restores := errors.Is(err, errRestore) || m.restoreWasKilled()
	if !restores {
		m.removeEmptyDirectory()
		return id, err
	}
	m.locked(func() {
		m.unlockDirectory()
		m.phase = Waiting
		m.decision.Reason = Reason{What: "restoring the backups", Why: "this member has no data"}
		m.answer = autojoin.Answer{State: autojoin.Starting}
	})
	m.Waits()
	if err := m.restore(ctx); err != nil {
		return id, err
	}
	m.locked(func() {
		m.phase = Deciding
		m.decision = Decision{}
	})
	return m.identify(ctx)
}

func (m *Member) identify(ctx context.Context) (id Identity, err error) {
	if m.AutoJoin {
		if err := m.Dir.FinishMove(); err != nil {
			return id, err
		}
		m.warnOfMovedFiles()
	}
	if err := m.Dir.CheckCreated(); err != nil {
		return id, err
	}
	if m.damage != "" {
		return m.identifyByAutoJoin(ctx)
	}
	known, found, err := disk.ReadIdentity(m.Dir.WAL)
	switch {
	case err != nil:
		return id, err
	case found:
		m.startAs(peerapi.Reopening)
		return Identity{Identity: bootstrap.Identity{ClusterID: known.ClusterID, MemberID: known.MemberID}, HasLog: true}, m.Secure()
	case m.AutoJoin && !m.ForceNewCluster:
		if err := m.Dir.CheckEmpty(ctx, m.Clock, m.Logger); err != nil {
			return id, err
		}
		return m.identifyByAutoJoin(ctx)
	}
	if err := m.Dir.CheckNew(); err != nil {
		return id, err
	}
	if m.ForceNewCluster {
		return id, fmt.Errorf("--force-new-cluster needs the data of an existing member, but the data directory %s contains none",
			m.Dir.Data)
	}
	return m.identifyByFlags(ctx)
}

// startAs tells the other members how this one starts.
func (m *Member) startAs(how string) { m.locked(func() { m.header = how }) }

// guardBootstrap makes the member veto a bootstrap until it has seen that its backup location is empty, if its settings
// say so.
func (m *Member) guardBootstrap(ctx context.Context) (stop func()) {
	m.update(func(*Facts) {})
	if !m.needsEmptyLocation() {
		return func() {}
	}
	return m.watchLocation(ctx)
}

// failure returns the error of a decision that ends the search of a member without data, or nil.
func (d Decision) failure() error {
	switch d.Do {
	case Restore:
		return errRestore
	case Refuse:
		return fmt.Errorf("%s.\n%s", d.Why, d.Advice)
	default:
		return nil
	}
}

// warnLimit bounds a read of the backup location that can only lead to a warning.
const warnLimit = 2 * time.Second

// warnOfBackups is for a member that bootstraps without proof of an empty backup location.
func (m *Member) warnOfBackups(ctx context.Context) {
	if m.Backups == nil || m.needsEmptyLocation() {
		return
	}
	c, err := m.readLocation(ctx, warnLimit, new(walarchive.Surveyor))
	if err == nil && c.AnyBackup() != "" {
		m.Logger.Warn("bootstrapping an empty cluster, although its backup location has backups. "+
			"If this is a mistake, stop the API servers and restore the backups (see docs/restore.md)",
			zap.Stringer("place", c.Place), zap.String("has", c.AnyBackup()))
	}
}

// Remotes returns the members that this one connects with while its store names none. A member that joined and stopped
// before the leader had sent an entry asks the others again. If none answers, it waits until the leader connects.
func (m *Member) Remotes(ctx context.Context, id Identity, known int) []bootstrap.Remote {
	if known > 0 || id.Peers != nil || id.Remotes != nil {
		return id.Remotes
	}
	rt, err := m.Transport()
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, m.AskTimeout)
		defer cancel()
		id.Remotes, err = m.Cluster.Remotes(ctx, rt, id.MemberID)
	}
	if err != nil {
		m.Logger.Warn("cannot fetch the peer URLs of the other members", zap.Error(err))
	}
	return id.Remotes
}
