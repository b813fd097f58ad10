// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"fmt"
	"time"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/etcd/api/v3/membershippb"
	"go.uber.org/zap"

	"keelson.io/keelson/internal/timer"
	"keelson.io/keelson/sqlstore/wire"
)

// retryInterval is the wait before a failed proposal is made again.
const retryInterval = 500 * time.Millisecond

// publish tells the cluster the name and client URLs of this member. It tries until they are applied, and returns false
// if the server stops before.
func (a *assembly) publish() bool {
	attributes := &membershippb.ClusterMemberAttrSetRequest{
		Member_ID:        a.self.memberID,
		MemberAttributes: &membershippb.Attributes{Name: a.opts.Name, ClientUrls: a.opts.ClientURLs},
	}
	for {
		_, err := a.proposer.proposeMessage(a.stop, wire.KindClusterMemberAttrSet, attributes)
		if err == nil {
			break
		}
		if a.stop.Err() != nil {
			return false
		}
		a.opts.Logger.Warn("failed to publish local member to cluster through raft",
			zap.String("local-member-id", fmt.Sprintf("%x", a.self.memberID)), zap.Error(err))
		if !sleep(a.stop, a.opts.Clock, retryInterval) {
			return false
		}
	}
	a.opts.Logger.Info("published local member to cluster through raft",
		zap.String("local-member-id", fmt.Sprintf("%x", a.self.memberID)),
		zap.String("cluster-id", fmt.Sprintf("%x", a.self.clusterID)),
		zap.String("name", a.opts.Name), zap.Strings("client-urls", a.opts.ClientURLs))
	return true
}

// sleep waits for d. It returns false if stop ends before.
func sleep(stop context.Context, clock clockwork.Clock, d time.Duration) bool {
	return timer.Sleep(stop, clock, d) == nil
}
