// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"
	"go.uber.org/zap"

	"keelson.io/keelson/cmd/internal/options"
	"keelson.io/keelson/cmd/keelson/bootstrap"
	"keelson.io/keelson/etcdapi/peerapi"
	"keelson.io/keelson/raftlog/disk"
)

// identity has the ids of this member and its cluster, and says how the log begins.
type identity struct {
	bootstrap.Identity
	joins    bool                // this member joins a running cluster
	remotes  []bootstrap.Remote  // the other members of that cluster
	founding *bootstrap.Founding // what the other founders say; nil if this member founds no cluster
}

// identify determines the ids of this member and its cluster. A member that has a log takes them from the log and
// ignores the flags for founding a cluster. A new member computes them from these flags, or asks the other members if
// the cluster runs already. members answers the questions of other members meanwhile. identify writes nothing to disk.
func identify(ctx context.Context, c *config, members *memberServer, logger *zap.Logger) (identity, error) {
	if err := c.Dir().CheckCreated(); err != nil {
		return identity{}, err
	}
	known, found, err := disk.ReadIdentity(c.Dir().WAL)
	if err != nil {
		return identity{}, err
	}
	if found {
		members.startAs(peerapi.Reopening)
		if c.Discovery.Token != "" {
			logger.Warn("discovery token is ignored since cluster already initialized; valid logs are found", zap.String("wal-dir", c.Dir().WAL))
		}
		return identity{Identity: bootstrap.Identity{ClusterID: known.ClusterID, MemberID: known.MemberID}}, nil
	}
	if err := c.Dir().CheckNew(); err != nil {
		return identity{}, err
	}
	if c.ForceNewCluster {
		return identity{}, fmt.Errorf("--force-new-cluster needs the data of a member; %s holds none", c.DataDir)
	}
	if c.InitialClusterState == options.ClusterNew {
		members.startAs(peerapi.Founding)
	}
	if err := c.discover(ctx, logger); err != nil {
		return identity{}, err
	}
	cluster := c.cluster()
	rt, err := rafthttp.NewRoundTripper(c.questionTLS(), c.peerDialTimeout())
	if err != nil {
		return identity{}, fmt.Errorf("peer TLS: %w", err)
	}
	if c.InitialClusterState == options.ClusterExisting {
		joined, remotes, err := cluster.Join(ctx, rt)
		return identity{Identity: joined, joins: true, remotes: remotes}, err
	}
	founder := identity{}
	founder.Identity, err = cluster.Identity(ctx)
	if err == nil {
		founder.founding, err = cluster.CheckNew(ctx, rt, founder.Identity)
	}
	if err == nil && len(founder.Peers) == 1 && slices.ContainsFunc(c.ListenPeerURLs, isRemote) {
		err = founder.CheckCalls(ctx, members.calls)
	}
	return founder, err
}

// cluster returns what the flags say about the cluster.
func (c *config) cluster() bootstrap.InitialCluster {
	return bootstrap.InitialCluster{
		Name: c.Name, Members: c.InitialCluster, Token: c.InitialClusterToken,
		AdvertisePeerURLs: c.InitialAdvertisePeerURLs.StringSlice(),
	}
}

// findRemotes returns the members that this member connects with while its log names none. A member that joined and
// stopped before the leader had sent an entry asks the other members again. If no member answers, this member waits
// until the leader connects.
func (c *config) findRemotes(ctx context.Context, id identity, known int, logger *zap.Logger) []bootstrap.Remote {
	if known > 0 || id.Peers != nil || id.remotes != nil {
		return id.remotes
	}
	rt, err := rafthttp.NewRoundTripper(c.questionTLS(), c.peerDialTimeout())
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, c.peerDialTimeout())
		defer cancel()
		id.remotes, err = c.cluster().Remotes(ctx, rt, id.MemberID)
	}
	if err != nil {
		logger.Warn("cannot ask where the other members are", zap.Error(err))
	}
	return id.remotes
}

// election returns the election timeout.
func (c *config) election() time.Duration { return time.Duration(c.ElectionMillis) * time.Millisecond }

// peerDialTimeout returns the timeout that etcd has for a connection to another member: a second for the network and
// one election timeout.
func (c *config) peerDialTimeout() time.Duration { return time.Second + c.election() }
