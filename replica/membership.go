// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/coreos/go-semver/semver"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v2store"
	"go.etcd.io/etcd/server/v3/etcdserver/version"
	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/sqldb"
)

// MemberSource has the membership at one index of the log. It is implemented by *sqlstore.Store.
type MemberSource interface {
	Members() []sqlstore.Member
	Removed() []uint64
	ClusterVersion() string
}

// Cluster returns a membership in the form of etcd's membership package, for its rules and formats. The result is a
// copy. Only Logger and MaxLearners of opts are used.
func Cluster(members MemberSource, opts *Options) *membership.RaftCluster {
	cluster := membership.NewCluster(opts.Logger, membership.WithMaxLearners(opts.MaxLearners))
	cluster.SetBackend(storedMembership{members})
	cluster.UnsafeLoad()
	return cluster
}

// snapshotData is the payload of an etcd .snap file: the membership in the form of etcd's v2 store.
func snapshotData(members MemberSource, opts *Options) ([]byte, error) {
	const clusterPrefix, keysPrefix = "/0", "/1"
	tree := v2store.New(clusterPrefix, keysPrefix)
	Cluster(members, opts).Store(tree)
	data, err := tree.SaveNoCopy()
	if err != nil {
		return nil, fmt.Errorf("replica: membership of a snapshot: %w", err)
	}
	return data, nil
}

// MembersIn returns the members in the payload of an etcd .snap file, or of a snapshot that an etcd sends.
func MembersIn(data []byte) ([]sqlstore.Member, error) {
	type node struct {
		Value    string
		Children map[string]node
	}
	var tree struct{ Root node }
	if err := json.Unmarshal(data, &tree); err != nil {
		return nil, fmt.Errorf("replica: membership of a snapshot: %w", err)
	}
	members := []sqlstore.Member{}
	for name, n := range tree.Root.Children["0"].Children["members"].Children {
		id, err := strconv.ParseUint(name, 16, 64)
		m := sqlstore.Member{ID: id}
		for _, part := range n.Children { // peer URLs and vote; name and client URLs, once the member has started
			err = errors.Join(err, json.Unmarshal([]byte(part.Value), &m))
		}
		if err != nil {
			return nil, fmt.Errorf("replica: member %s of a snapshot: %w", name, err)
		}
		members = append(members, m)
	}
	return members, nil
}

// Membership returns the members of a configuration for boltfile.Import, with the votes of the configuration.
// Other members are left out: an etcd 3.6 also sends members that an etcd 3.5 removed long ago.
func Membership(conf *raftpb.ConfState, members []sqlstore.Member) (*boltfile.Membership, error) {
	at := &boltfile.Membership{Conf: conf, Members: []sqldb.Member{}}
	for _, m := range members {
		m.IsLearner = slices.Contains(conf.GetLearners(), m.ID)
		if !m.IsLearner && !slices.Contains(conf.GetVoters(), m.ID) {
			continue
		}
		data, err := json.Marshal(m)
		if err != nil {
			return nil, fmt.Errorf("replica: member %x: %w", m.ID, err)
		}
		at.Members = append(at.Members, sqldb.Member{ID: m.ID, JSON: data})
	}
	return at, nil
}

// storedMembership is a read-only membership.MembershipBackend. Only entries of the log change the membership.
type storedMembership struct{ MemberSource }

func (b storedMembership) ClusterVersionFromBackend() *semver.Version {
	v, err := semver.NewVersion(b.ClusterVersion())
	if err != nil {
		return nil // not decided yet
	}
	return v
}

func (b storedMembership) MustReadMembersFromBackend() (map[types.ID]*membership.Member, map[types.ID]bool) {
	members := make(map[types.ID]*membership.Member)
	for _, m := range b.Members() {
		members[types.ID(m.ID)] = &membership.Member{
			ID:             types.ID(m.ID),
			RaftAttributes: membership.RaftAttributes{PeerURLs: m.PeerURLs, IsLearner: m.IsLearner},
			Attributes:     membership.Attributes{Name: m.Name, ClientURLs: m.ClientURLs},
		}
	}
	removed := make(map[types.ID]bool)
	for _, id := range b.Removed() {
		removed[types.ID(id)] = true
	}
	return members, removed
}

func (storedMembership) DowngradeInfoFromBackend() *version.DowngradeInfo { return nil }
func (storedMembership) MustCreateBackendBuckets()                        {}

// The methods that write can't return errors. They must not be called: a change without an entry of the log would be
// lost, or would exist on this member only.

func (storedMembership) MustSaveClusterVersionToBackend(*semver.Version)   { unwritable() }
func (storedMembership) MustSaveMemberToBackend(*membership.Member)        { unwritable() }
func (storedMembership) MustDeleteMemberFromBackend(types.ID)              { unwritable() }
func (storedMembership) MustSaveDowngradeToBackend(*version.DowngradeInfo) { unwritable() }

func (storedMembership) TrimMembershipFromBackend() error { return errReadOnlyMembership }

var errReadOnlyMembership = errors.New("replica: membership is changed by the log only")

func unwritable() {
	// Cluster and its callers never reach this.
	panic(errReadOnlyMembership)
}
