// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package bootstrap

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/pkg/v3/netutil"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/raft/v3"
	"go.uber.org/zap"

	"keelson.io/keelson/internal/cmdline"
)

// InitialCluster is what etcd's flags say about the cluster that this member founds or joins.
type InitialCluster struct {
	// Name is the name of this member (--name).
	Name string
	// Members lists all members as name=url,name=url (--initial-cluster).
	Members string
	// Token distinguishes clusters that have the same members (--initial-cluster-token).
	Token string
	// AdvertisePeerURLs are the peer URLs of this member (--initial-advertise-peer-urls). For a founder, Members must
	// list the same ones. A member that joins does not need them, because the cluster already knows its URLs.
	AdvertisePeerURLs []string
}

// Identity is what the log of a member begins with.
type Identity struct {
	ClusterID, MemberID uint64
	// Peers are all founders in the order of their ids, each with the payload of the log's entry that adds it. It is
	// empty for a member that joins.
	Peers []raft.Peer
}

// resolveTimeout bounds the DNS look-ups that compare two lists of URLs, as in etcd. They are repeated, because the
// name of a new machine may not be known yet. A test shortens it.
var resolveTimeout = 30 * time.Second

// Identity computes the ids that etcd gives to the founders of a cluster. Errors name the flag that is wrong. If ctx
// ends first, the error is ctx's.
func (c InitialCluster) Identity(ctx context.Context) (Identity, error) {
	urls, err := c.urls()
	if err != nil {
		return Identity{}, err
	}
	own := urls[c.Name].StringSlice()
	err = compareURLs(ctx, own, c.AdvertisePeerURLs)
	if ctx.Err() != nil {
		return Identity{}, ctx.Err()
	}
	if err != nil {
		return Identity{}, fmt.Errorf("--initial-cluster has %s for member %q, but --initial-advertise-peer-urls is %s: %w",
			strings.Join(own, ","), c.Name, strings.Join(c.AdvertisePeerURLs, ","), err)
	}
	cluster, err := membership.NewClusterFromURLsMap(zap.NewNop(), c.Token, urls)
	if err != nil {
		return Identity{}, fmt.Errorf("--initial-cluster %q is invalid: %w", c.Members, err)
	}
	identity := Identity{
		ClusterID: uint64(cluster.ID()),
		MemberID:  uint64(cluster.MemberByName(c.Name).ID),
	}
	for _, id := range cluster.MemberIDs() {
		payload, err := json.Marshal(cluster.Member(id))
		if err != nil {
			return Identity{}, fmt.Errorf("cannot encode member %s: %w", id, err)
		}
		identity.Peers = append(identity.Peers, raft.Peer{ID: uint64(id), Context: payload})
	}
	return identity, nil
}

// URLs returns the peer URLs of the members by name. The error names the flag that is wrong.
func (c InitialCluster) URLs() (types.URLsMap, error) { return c.urls() }

// urls parses and checks the list of members.
func (c InitialCluster) urls() (types.URLsMap, error) {
	if err := errors.Join(cmdline.CheckAddresses(c.Members), cmdline.CheckAddresses(strings.Join(c.AdvertisePeerURLs, ","))); err != nil {
		return nil, fmt.Errorf("--initial-cluster or --initial-advertise-peer-urls is invalid: %w", err)
	}
	members := cmdline.Split(c.Members)
	for i, member := range members {
		if name, url, named := strings.Cut(member, "="); named {
			members[i] = cmdline.Clean(name) + "=" + cmdline.Clean(url)
		}
	}
	urls, err := types.NewURLsMap(strings.Join(members, ","))
	if err != nil {
		return nil, fmt.Errorf("--initial-cluster %q is invalid: %w", c.Members, err)
	}
	return urls, c.check(urls)
}

func (c InitialCluster) check(urls types.URLsMap) error {
	if _, ok := urls[c.Name]; !ok {
		return fmt.Errorf("couldn't find local name %q in the initial cluster configuration %q (--initial-cluster)", c.Name, c.Members)
	}
	seen := make(map[string]string)
	for name, list := range urls {
		for _, u := range list.StringSlice() {
			if other, twice := seen[u]; twice {
				return fmt.Errorf("--initial-cluster %q is invalid, because members %q and %q have the same URL %s",
					c.Members, other, name, u)
			}
			seen[u] = name
		}
	}
	return nil
}

// compareURLs compares the URLs as text first, and then by the addresses of their hosts. The error says how they
// differ, or which host has no address.
func compareURLs(ctx context.Context, a, b []string) error {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	_, err := netutil.URLStringsEqual(ctx, zap.NewNop(), a, b)
	return err
}
