// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package bootstrap

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.uber.org/zap"

	"keelson.io/keelson/etcdapi/peerapi"
)

// Remote is another member of the cluster that this member joins.
type Remote struct {
	ID       uint64
	PeerURLs []string
}

// Join asks the members of a running cluster, over connections that rt makes, and returns this member's ids and the
// other members. This member must have been added to the cluster before.
//
// Errors: no member answers, the cluster's members are not those that c lists, the cluster's version does not fit this
// server, or this member has run before.
func (c InitialCluster) Join(ctx context.Context, rt http.RoundTripper) (Identity, []Remote, error) {
	urls, err := c.urls()
	if err != nil {
		return Identity{}, nil, err
	}
	peers, others := peerapi.NewClient(rt), c.others(urls)
	views, err := askViews(ctx, peers, others)
	if err != nil {
		return Identity{}, nil, fmt.Errorf("cannot fetch cluster info from peer urls: %w", err)
	}
	var identity Identity
	var remotes []Remote
	for _, v := range views {
		// Without a quorum, a view may be older than the addition of this member.
		if identity, remotes, err = c.placeIn(v, urls); err == nil {
			return identity, remotes, checkCompatible(ctx, peers, others, v.Downgrading)
		}
	}
	return Identity{}, nil, err
}

// placeIn returns the ids that this member has in a view of the running cluster, and the other members.
func (c InitialCluster) placeIn(running peerapi.View, urls types.URLsMap) (Identity, []Remote, error) {
	local, err := membership.NewClusterFromURLsMap(zap.NewNop(), c.Token, urls)
	if err != nil {
		return Identity{}, nil, fmt.Errorf("--initial-cluster %q is invalid: %w", c.Members, err)
	}
	if err := membership.ValidateClusterAndAssignIDs(zap.NewNop(), local, running.RaftCluster); err != nil {
		return Identity{}, nil, fmt.Errorf("error validating peerURLs %s: %w. Add this member with `etcdctl member add` first, and list "+
			"exactly the cluster's members in --initial-cluster",
			running, err)
	}
	identity := Identity{ClusterID: uint64(running.ID()), MemberID: uint64(local.MemberByName(c.Name).ID)}
	if err := checkFirstStart(running, identity.MemberID); err != nil {
		return Identity{}, nil, err
	}
	return identity, remotesIn(running, identity.MemberID), nil
}

// Remotes returns the members of the running cluster except self, as the first member that answers knows them. A member
// needs them if it has joined and its log does not have the other members yet. If no member answers, the error is that
// of one of them.
func (c InitialCluster) Remotes(ctx context.Context, rt http.RoundTripper, self uint64) ([]Remote, error) {
	urls, err := c.urls()
	if err != nil {
		return nil, err
	}
	for running, failed := range askEach(ctx, c.others(urls), peerapi.NewClient(rt).Cluster) {
		if err = failed; err == nil {
			return remotesIn(running, self), nil
		}
	}
	return nil, err
}

// callTime is how long a founder waits for calls. A member tries to connect with each other member every 100 ms, and at
// least once a second over a network that has just come up.
const callTime = time.Second

// CheckCalls returns an error if the cluster that this member is to found alone runs already. Members that have joined
// since are not in the flags, so this member can't ask them. But they try to connect with it: calls has the headers of
// their requests. CheckCalls returns nil if none has come after a second.
func (i Identity) CheckCalls(ctx context.Context, calls <-chan http.Header) error {
	waiting, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	for {
		select {
		case <-waiting.Done():
			return ctx.Err()
		case call := <-calls:
			// One of the ids differs if the cluster was restored, or if this member was removed and added anew.
			if call.Get(peerapi.ClusterIDHeader) == types.ID(i.ClusterID).String() || call.Get("X-Raft-To") == types.ID(i.MemberID).String() {
				return fmt.Errorf("the cluster already exists, because its member %s is running: %w",
					call.Get("X-Server-From"), errBootstrapped(i.MemberID))
			}
		}
	}
}

// checkFirstStart returns an error if a member without data has served in the running cluster before. etcd does not
// check this for a member that joins. Such an etcd panics when the leader names an entry that it had stored, and it may
// have voted a second time by then.
func checkFirstStart(running peerapi.View, id uint64) error {
	member := running.Member(types.ID(id))
	if member == nil || len(member.ClientURLs) == 0 {
		return nil
	}
	return errBootstrapped(id)
}

func errBootstrapped(id uint64) error {
	return fmt.Errorf("member %x has already been bootstrapped, but its data is gone. Remove the member from the cluster, add it again, "+
		"and start it with the --initial-cluster and --initial-cluster-state that `etcdctl member add` prints. "+
		"To bootstrap a new cluster instead, set a different --initial-cluster-token", id)
}

// others returns the peer URLs of all members but this one.
func (c InitialCluster) others(urls types.URLsMap) []string {
	var all []string
	for name, list := range urls {
		if name != c.Name {
			all = append(all, list.StringSlice()...)
		}
	}
	slices.Sort(all)
	return all
}

// remotesIn returns all members of a cluster but one.
func remotesIn(running peerapi.View, self uint64) []Remote {
	var all []Remote
	for _, m := range running.Members() {
		if uint64(m.ID) != self {
			all = append(all, Remote{uint64(m.ID), m.PeerURLs})
		}
	}
	return all
}
