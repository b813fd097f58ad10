// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// joinTime is the time from the start of a second member until it answers a linearizable read, for which it needs
// everything that the first one has. The measurement covers the first one. The new member is removed afterwards.
func joinTime(ctx context.Context, s *server) (measurement, error) {
	return snapshotOf(ctx, s, func(c *client) (float64, latencies, error) {
		joining, err := s.newPlace(1)
		if err != nil {
			return 0, nil, err
		}
		cluster := pb.NewClusterClient(c.conn(0))
		added, err := addMember(ctx, cluster, s.places[0], joining)
		if err != nil {
			return 0, nil, err
		}
		start := time.Now()
		m, err := startMember(s.peer, []place{s.places[0], joining}, 1, "--initial-cluster-state=existing")
		if err != nil {
			return 0, nil, err
		}
		ctx, cancel := context.WithTimeout(ctx, s.timeout)
		defer cancel()
		if err := s.awaitMember(ctx, joining.client, m); err != nil {
			return 0, nil, errors.Join(err, m.logTail(), m.kill())
		}
		took := time.Since(start)
		return inMilliseconds(took), nil, errors.Join(removeMember(ctx, cluster, added), m.kill())
	})
}

// addMember adds a member to the cluster that has only first, and returns its ID. The store may have been copied from
// another place: so first gets its present address before.
func addMember(ctx context.Context, cluster pb.ClusterClient, first, joining place) (uint64, error) {
	now, err := cluster.MemberList(ctx, &pb.MemberListRequest{})
	if err != nil {
		return 0, err
	}
	if _, err := cluster.MemberUpdate(ctx, &pb.MemberUpdateRequest{
		ID: now.Members[0].ID, PeerURLs: []string{first.url(first.member)},
	}); err != nil {
		return 0, err
	}
	resp, err := cluster.MemberAdd(ctx, &pb.MemberAddRequest{PeerURLs: []string{joining.url(joining.member)}})
	if err != nil {
		return 0, err
	}
	return resp.Member.ID, nil
}

// removeMember removes a member that runs. A server refuses until the members have been connected for five seconds.
func removeMember(ctx context.Context, cluster pb.ClusterClient, id uint64) error {
	for {
		_, err := cluster.MemberRemove(ctx, &pb.MemberRemoveRequest{ID: id})
		if err == nil {
			return nil
		}
		if sleep(ctx, 100*time.Millisecond) != nil {
			return err
		}
	}
}
