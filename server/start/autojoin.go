// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package start

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.uber.org/zap"

	"keelson.io/keelson/etcdapi/autojoin"
	"keelson.io/keelson/etcdapi/peerapi"
	"keelson.io/keelson/internal/space"
	"keelson.io/keelson/server/bootstrap"
)

// identifyByAutoJoin is Identify for a member with --auto-join and without a usable WAL. It returns when the member may
// bootstrap its cluster, or has been added to it.
func (m *Member) identifyByAutoJoin(ctx context.Context) (Identity, error) {
	if err := m.Secure(); err != nil { // the others must reach this process before it is a member
		return Identity{}, err
	}
	m.metrics.Waiting.Set(1)
	m.Waits()
	search, err := m.newSearch(ctx)
	if err != nil {
		return Identity{}, err
	}
	if m.damage != "" {
		if err := m.moveAside(ctx, search); err != nil {
			return Identity{}, err
		}
	}
	search.Seeker.Served = len(m.Dir.MovedAside()) > 0
	if search.Seeker.Served {
		m.answerAs(autojoin.Answer{State: autojoin.Damaged})
	} else {
		defer m.guardBootstrap(ctx)()
		m.answerAs(autojoin.Answer{State: autojoin.Empty, ClusterID: search.Seeker.ClusterID})
	}
	result, err := search.Run(ctx)
	if err != nil {
		return Identity{}, err
	}
	m.answerAs(autojoin.Answer{State: autojoin.Starting, ClusterID: result.ClusterID, Witnessed: result.Witnessed})
	m.startAs(peerapi.Reopening)
	how := "bootstrapping the cluster: no member of --initial-cluster has data"
	switch {
	case result.MemberID == m.process:
		how = "joined the cluster as a learner"
	case result.Peers == nil:
		how = "joining the cluster as a member that was added manually"
	default:
		m.warnOfBackups(ctx)
	}
	m.Logger.Info(how, zap.Stringer("local-member-id", types.ID(result.MemberID)), zap.Stringer("cluster-id", types.ID(result.ClusterID)))
	return Identity{Identity: result.Identity, Joins: result.Peers == nil, Remotes: result.Remotes}, nil
}

// newSearch returns a search whose rounds become Facts.InitialMembers, and which bootstraps only if Decide says so.
func (m *Member) newSearch(ctx context.Context) (*bootstrap.Search, error) {
	rt, err := m.Transport()
	if err != nil {
		return nil, err
	}
	search, err := m.Cluster.NewSearch(ctx, rt, m.process, m.AskTimeout)
	if err != nil {
		return nil, err
	}
	search.Seeker.Request.Token = m.token()
	search.Prepare = func(r *autojoin.Request) { r.FreeBytes = freeBytes(m.Dir.Snap()) }
	var obstacle string
	search.Obstacle = func(context.Context) (string, error) {
		d := m.update(func(f *Facts) { f.InitialMembers = InitialMembers{Empty: true} })
		obstacle = d.Why
		return obstacle, d.failure()
	}
	search.Waiting = func(why string) {
		if why != obstacle {
			m.update(func(f *Facts) { f.InitialMembers = InitialMembers{ClusterRuns: search.Seeker.SawCluster(), Why: why} })
		}
	}
	m.search.Store(search)
	return search, nil
}

func (m *Member) answerAs(a autojoin.Answer) { m.locked(func() { m.answer = a }) }

// token returns --initial-cluster-token if it is set. A member that an operator has added usually lacks it.
func (m *Member) token() string {
	if !m.TokenGiven {
		return ""
	}
	return m.Cluster.Token
}

// moveAside moves the corrupt files aside, once the leader of their cluster would replace this member.
func (m *Member) moveAside(ctx context.Context, search *bootstrap.Search) error {
	m.startAs(peerapi.Reopening)
	owner := m.Dir.Owner(ctx)
	m.answerAs(autojoin.Answer{State: autojoin.Damaged})
	search.Seeker.Request.Damage = &autojoin.Damage{ClusterID: owner.ClusterID, MemberID: owner.MemberID, Listed: owner.Listed}
	if _, err := search.Run(ctx); err != nil {
		return fmt.Errorf("the data directory %s is corrupt and was left unchanged: %w\nthe corruption that was found: %s",
			m.Dir.Data, err, m.damage)
	}
	if _, err := m.Dir.MoveAside(m.Clock.Now()); err != nil {
		return err
	}
	m.warnOfMovedFiles()
	search.Seeker.Request.Damage = nil
	m.locked(func() {
		m.damage = ""
		m.header = ""
	})
	return nil
}

func (m *Member) warnOfMovedFiles() {
	if dirs := m.Dir.MovedAside(); len(dirs) > 0 {
		m.Logger.Warn("corrupt files were moved aside. Check the disk, and delete the files when the cluster is healthy",
			zap.Strings("folders", dirs))
	}
}

// freeBytes returns the free space of the disk on which a directory is, or will be. What can't be measured stops no
// join.
func freeBytes(dir string) int64 {
	for _, err := os.Stat(dir); err != nil && dir != filepath.Dir(dir); _, err = os.Stat(dir) {
		dir = filepath.Dir(dir)
	}
	free, err := space.Free(dir)
	if err != nil {
		return math.MaxInt64
	}
	return free
}
