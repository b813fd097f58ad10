// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/membershippb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/replica"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/sqlstore/wire"
)

// membershipAt returns the membership at the applied index of an etcd's store. It begins with the members in snapshot,
// and applies the log's changes to them. snapshot is the payload of the .snap file at the log's beginning, nil if there
// is no such file.
//
// The store has members and a configuration, too. But an etcd from 3.5.1 to 3.5.19 never changes a member there: a
// promoted learner stays one, and new URLs are missing. And no etcd writes the configuration together with the index.
func membershipAt(log *disk.Recovered, snapshot []byte, store *sqldb.State) (*boltfile.Membership, error) {
	stored, err := sqlstore.Describe(store)
	if err != nil {
		return nil, err
	}
	c := cluster{members: make(map[uint64]*sqlstore.Member), known: stored.Removed}
	for _, m := range stored.Members {
		c.known = append(c.known, m.ID)
	}
	if log.Snapshot.GetIndex() > 0 {
		first := stored.Members // etcd 3.8 writes no .snap files, and keeps the members in the store up to date
		if snapshot != nil {
			if first, err = replica.MembersIn(snapshot); err != nil {
				return nil, err
			}
		}
		c.begin(first, log.Snapshot.GetConfState())
	}
	err = log.Each(0, func(e *raftpb.Entry) error {
		if e.GetIndex() > store.AppliedIndex {
			return nil
		}
		if err := c.apply(e); err != nil {
			return fmt.Errorf("cannot decode the membership change in WAL entry %d: %w", e.GetIndex(), err)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if err := c.checkVotes(log.Snapshot.GetConfState(), stored); err != nil {
		return nil, err
	}
	return c.membership()
}

// cluster follows the members through the log of an etcd.
type cluster struct {
	members map[uint64]*sqlstore.Member
	known   []uint64 // ids that the store has or had; etcd has refused to add any other member
}

// begin sets the members at the beginning of the log. Those that are not in the configuration are leftovers of etcd
// 3.5. An etcd 3.4 writes no configuration.
func (c *cluster) begin(members []sqlstore.Member, conf *raftpb.ConfState) {
	for _, m := range members {
		votes := slices.Contains(conf.GetVoters(), m.ID)
		if conf == nil || votes || slices.Contains(conf.GetLearners(), m.ID) {
			m.IsLearner = m.IsLearner && !votes
			c.members[m.ID] = &m
		}
	}
}

// apply applies an entry, unless etcd has refused it.
func (c *cluster) apply(e *raftpb.Entry) error {
	change := changeIn(e)
	if change == nil {
		set := attributesIn(e)
		if m := c.members[set.GetMember_ID()]; m != nil {
			m.Name, m.ClientURLs = set.GetMemberAttributes().GetName(), set.GetMemberAttributes().GetClientUrls()
		}
		return nil
	}
	id := change.GetNodeId()
	if change.GetType() == raftpb.ConfChangeRemoveNode {
		delete(c.members, id)
		return nil
	}
	var to membership.ConfigChangeContext
	if err := json.Unmarshal(change.GetContext(), &to); err != nil {
		return err
	}
	m, update := c.members[id], change.GetType() == raftpb.ConfChangeUpdateNode
	switch {
	case m == nil && !update && !to.IsPromote && slices.Contains(c.known, id):
		c.members[id] = &sqlstore.Member{
			ID: id, PeerURLs: to.PeerURLs, IsLearner: change.GetType() == raftpb.ConfChangeAddLearnerNode,
			Name: to.Name, ClientURLs: to.ClientURLs,
		}
	case m == nil: // etcd has refused to add it, or it was removed before
	case to.IsPromote:
		m.IsLearner = false
	case update && !c.uses(to.PeerURLs, id):
		m.PeerURLs = to.PeerURLs
	}
	return nil
}

// uses says whether another member than the given one has one of the URLs.
func (c *cluster) uses(urls []string, except uint64) bool {
	for id, m := range c.members {
		if id != except && slices.ContainsFunc(m.PeerURLs, func(u string) bool { return slices.Contains(urls, u) }) {
			return true
		}
	}
	return false
}

// checkVotes refuses a learner of raft's configuration that etcd lists as a voter, in the log or in the store. Until
// 2026, etcd forgot that a member is a learner when its peer URLs changed, and then refused to promote it. keelson
// would give it a vote, and count another majority than the etcds in the cluster. conf is the configuration at the
// beginning of the log, for a store without one.
func (c *cluster) checkVotes(conf *raftpb.ConfState, stored *sqlstore.Snapshot) error {
	if len(stored.ConfState) > 0 {
		conf = new(raftpb.ConfState)
		if err := proto.Unmarshal(stored.ConfState, conf); err != nil {
			return fmt.Errorf("cannot decode the raft configuration in etcd's store: %w", err)
		}
	}
	for _, id := range conf.GetLearners() {
		isVoter := func(m sqlstore.Member) bool { return m.ID == id && !m.IsLearner }
		if m := c.members[id]; m != nil && (isVoter(*m) || slices.ContainsFunc(stored.Members, isVoter)) {
			return fmt.Errorf("member %s has no vote in raft, although etcd lists it as a voter. "+
				"Remove that member from the cluster and add it again", types.ID(id))
		}
	}
	return nil
}

func (c *cluster) membership() (*boltfile.Membership, error) {
	conf := new(raftpb.ConfState)
	var members []sqlstore.Member
	for _, id := range slices.Sorted(maps.Keys(c.members)) {
		m := c.members[id]
		if members = append(members, *m); m.IsLearner {
			conf.Learners = append(conf.Learners, id)
		} else {
			conf.Voters = append(conf.Voters, id)
		}
	}
	return replica.Membership(conf, members)
}

// attributesIn returns the name and the client URLs of a member in an entry, or nil.
func attributesIn(e *raftpb.Entry) *membershippb.ClusterMemberAttrSetRequest {
	r := new(pb.InternalRaftRequest)
	if wire.UnmarshalEntry(e.GetData(), r, new(wire.EntryMemory)) != nil {
		return nil // which no member applies
	}
	return r.GetClusterMemberAttrSet()
}
