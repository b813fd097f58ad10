// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package server

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"
	"go.uber.org/zap"

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/internal/cmdline"
	"keelson.io/keelson/raftlog/peer"
	"keelson.io/keelson/server/bootstrap"
	"keelson.io/keelson/server/options"
	"keelson.io/keelson/server/start"
)

// newMember connects the start of a member with its settings, and with the ports on which it says why it waits.
func (c *config) newMember(tls *tlsFiles, waits func(), logger *zap.Logger) *start.Member {
	o := start.Options{
		Settings: start.Settings{
			Dir: c.Dir(), Cluster: c.cluster(), AutoJoin: c.AutoJoin, LogInterval: c.Snapshots.Log.Interval,
			OnEmpty: c.EmptyStart.Mode, Overruled: c.OverruleSuccessor, IdentityFile: c.EmptyStart.Identity,
			Existing: c.InitialClusterState == options.ClusterExisting, NeedsBackupDir: c.NeedsBackupDir(),
		},
		Clock: clockwork.NewRealClock(), Logger: logger, Registry: prometheus.DefaultRegisterer, ForceNewCluster: c.ForceNewCluster,
		TokenGiven: c.Given["initial-cluster-token"], Reachable: slices.ContainsFunc(c.ListenPeerURLs, isRemote),
		History: &c.History, AskTimeout: peer.DialTimeout(c.election()), Waits: waits,
	}
	if c.Snapshots.Schedule != "" {
		o.Backups = &c.Snapshots.Location
	}
	o.Discover = func(ctx context.Context) (bootstrap.InitialCluster, error) {
		err := c.discover(ctx, logger)
		return c.cluster(), err
	}
	o.Secure = func() error {
		c.warnOfTLS(logger)
		return errors.Join(c.selfCert(logger), tls.load(c, logger))
	}
	o.Transport = func() (http.RoundTripper, error) {
		rt, err := rafthttp.NewRoundTripper(c.questionTLS(), peer.DialTimeout(c.election()))
		if err != nil {
			return nil, fmt.Errorf("cannot set up peer TLS: %w", err)
		}
		return rt, nil
	}
	return start.New(o)
}

// cluster returns what the flags say about the cluster.
func (c *config) cluster() bootstrap.InitialCluster {
	return bootstrap.InitialCluster{
		Name: c.Name, Members: c.InitialCluster, Token: c.InitialClusterToken,
		AdvertisePeerURLs: c.InitialAdvertisePeerURLs.StringSlice(),
	}
}

// warnOfDiscovery warns, in etcd's words, of a token that a member with a WAL does not use.
func (c *config) warnOfDiscovery(id start.Identity, logger *zap.Logger) {
	if id.HasLog && c.Discovery.Token != "" {
		logger.Warn("discovery token is ignored since cluster already initialized; valid logs are found", zap.String("wal-dir", c.Dir().WAL))
	}
}

// election returns the election timeout.
func (c *config) election() time.Duration { return time.Duration(c.ElectionMillis) * time.Millisecond }

// heal turns the error with which a member ends into a start.DamageError, if it is one to heal. To other faults of its
// files it adds what to do.
func (c *config) heal(ctx context.Context, m *start.Member, err error) error {
	if ctx.Err() != nil {
		return err
	}
	advice := ""
	if datadir.NeedsRepair(err) {
		advice = c.repairAdvice(ctx) + "\n"
	}
	if !m.Heals(err) {
		if advice != "" { // supervisors show the last line, so that stays the fault
			err = fmt.Errorf("%s%w", advice, err)
		}
		return err
	}
	m.Logger.Error("this member's files are corrupt. The member will rejoin its cluster with a fresh copy of the data when a quorum "+
		"answers",
		zap.Error(cmdline.HideError(err)), zap.String("without-a-quorum", advice))
	return start.DamageError{Err: err}
}

// noteDamage keeps the first corruption that a read or a copy of the store has met.
func (n *node) noteDamage(err error) {
	select {
	case n.damage <- err:
	default:
	}
}

// finishStart does what is left when the node serves, and then ends a node that has found corruption. started is called
// when whoever waits for the start may stop the next member.
func (n *node) finishStart(ctx context.Context, m *start.Member, id start.Identity, started func()) {
	m.AwaitVote(ctx, n.server, id)
	n.notifySystemd(ctx, started)
	m.CheckAddress(ctx, n.server, id)
	if damage := m.AwaitLeave(ctx, n.server, n.damage, n.store.Corruption); damage != nil {
		n.leaving <- damage
	}
}
