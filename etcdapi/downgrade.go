// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"errors"

	"github.com/coreos/go-semver/semver"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/api/v3/version"
	serverversion "go.etcd.io/etcd/server/v3/etcdserver/version"
	"go.uber.org/zap"

	"keelson.io/keelson/replica"
)

var errUnknownMethod = errors.New("etcdserver: unknown method")

// Downgrade allows the cluster to go back to the previous minor version. Members of that version can then replace the
// running ones.
func (s *maintenanceService) Downgrade(ctx context.Context, r *pb.DowngradeRequest) (*pb.DowngradeResponse, error) {
	manager := serverversion.NewManager(s.opts.Logger, s.versions)
	var err error
	switch r.Action {
	case pb.DowngradeRequest_VALIDATE:
		err = withTarget(s.versions, r, func(target *semver.Version) error { return manager.DowngradeValidate(ctx, target) })
	case pb.DowngradeRequest_ENABLE:
		err = withTarget(s.versions, r, func(target *semver.Version) error { return manager.DowngradeEnable(ctx, target) })
		if err != nil {
			s.opts.Logger.Warn("reject downgrade request", zap.Error(err))
		}
	case pb.DowngradeRequest_CANCEL:
		// As in etcd, clients do not learn of a failure.
		if err := manager.DowngradeCancel(ctx); err != nil {
			s.opts.Logger.Warn("failed to cancel downgrade", zap.Error(err))
		}
	default:
		err = errUnknownMethod
	}
	if err != nil {
		return nil, grpcError(err)
	}
	return &pb.DowngradeResponse{
		Header: s.self.pbHeader(s.store.Revision()), Version: version.Cluster(s.store.ClusterVersion()),
	}, nil
}

// withTarget calls do with the target version of a request, reduced to major and minor.
func withTarget(v versions, r *pb.DowngradeRequest, do func(*semver.Version) error) error {
	target, err := semver.NewVersion(r.Version)
	if err != nil {
		if target, err = semver.NewVersion(r.Version + ".0"); err != nil {
			return rpctypes.ErrGRPCWrongDowngradeVersionFormat
		}
	}
	if v.GetClusterVersion() == nil {
		return rpctypes.ErrGRPCClusterVersionUnavailable
	}
	return do(replica.MajorMinor(target))
}

// watchDowngrade ends a downgrade when all members run the target version. It runs until the server stops and acts only
// while this member leads.
func (v versions) watchDowngrade() {
	if v.opts.DowngradeCheckInterval == 0 {
		return
	}
	for sleep(v.stop, v.opts.Clock, v.opts.DowngradeCheckInterval) {
		if term, leads := v.leadingTerm(); leads {
			serverversion.NewMonitor(v.opts.Logger, v.inTerm(term)).CancelDowngradeIfNeeded()
		}
	}
}
