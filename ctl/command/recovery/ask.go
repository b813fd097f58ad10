// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/etcdapi/autojoin"
	"keelson.io/keelson/etcdapi/peerapi"
	"keelson.io/keelson/server/start"
	"keelson.io/keelson/sqlstore"
)

// state is what is known of a member.
type state string

const (
	stateSelf         state = "this member"
	stateUnreachable  state = "not reachable"
	stateEmpty        state = "has no data"
	stateCorrupt      state = "has damaged data"
	stateOtherCluster state = "of another cluster"
	stateStarting     state = "starting"
	stateUnknown      state = "can't be asked" // something accepts connections at its address
	stateNoLeader     state = "runs without a leader"
	stateWaits        state = "waits at its start"
	stateHasLeader    state = "has a leader"
)

// entry is the last entry of a raft log.
type entry struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

// after compares two raft logs as an election does.
func (e *entry) after(other *entry) bool {
	return cmp.Or(cmp.Compare(e.Term, other.Term), cmp.Compare(e.Index, other.Index)) > 0
}

// member is a member of the cluster, with its answer.
type member struct {
	Name     string   `json:"name"`
	ID       string   `json:"id"`
	PeerURLs []string `json:"peer_urls"`
	Learner  bool     `json:"learner"`
	State    state    `json:"state"`
	Last     *entry   `json:"last_entry,omitempty"`
	// Error says why the member is unreachable, or can't be asked.
	Error string `json:"error,omitempty"`
}

func (m *member) String() string { return cmp.Or(m.Name, m.ID) }

// asker asks the other members of a cluster.
type asker struct {
	peers   *peerapi.Client
	cluster types.ID
	timeout time.Duration
}

// askMembers returns all members with their answers, in the order of their names.
func askMembers(ctx context.Context, s *datadir.Survivor, transport http.RoundTripper, timeout time.Duration) []*member {
	a := asker{peerapi.NewClient(transport), types.ID(s.ClusterID), timeout}
	known := s.Members
	if !slices.ContainsFunc(known, func(m sqlstore.Member) bool { return m.ID == s.MemberID }) {
		known = append(slices.Clone(known), sqlstore.Member{ID: s.MemberID, IsLearner: true})
	}
	var all []*member
	var asking sync.WaitGroup
	for _, k := range known {
		m := &member{Name: k.Name, ID: types.ID(k.ID).String(), PeerURLs: k.PeerURLs, Learner: k.IsLearner, State: stateUnreachable}
		all = append(all, m)
		if k.ID == s.MemberID {
			m.State = stateSelf
			m.Last = &entry{s.LastTerm, s.LastIndex}
			continue
		}
		asking.Go(func() {
			for _, url := range m.PeerURLs {
				state, last, err := a.ask(ctx, url)
				m.State = state
				m.Last = last
				m.Error = ""
				if err != nil {
					m.Error = err.Error()
				}
				if m.State != stateUnreachable {
					return
				}
			}
		})
	}
	asking.Wait()
	slices.SortFunc(all, func(a, b *member) int { return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID)) })
	return all
}

// ask asks the member at a peer URL. Only a member to which no connection can be made counts as unreachable: a
// failed handshake or a late answer shows that something runs there.
func (a asker) ask(ctx context.Context, url string) (state, *entry, error) {
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	var connected atomic.Bool
	view, err := a.peers.Cluster(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		ConnectDone: func(_, _ string, err error) { connected.CompareAndSwap(false, err == nil) },
	}), url)
	if err != nil && connected.Load() { // a member may wait at its start, with or without data
		if p, err := start.Ask(ctx, a.peers, url); err == nil && p.Phase == start.Waiting && p.ClusterID != 0 {
			if types.ID(p.ClusterID) != a.cluster {
				return stateOtherCluster, nil, nil
			}
			return stateWaits, &entry{p.Term, p.Index}, nil
		}
		switch a.peers.Processes(ctx, []string{url}, a.timeout)[0].State {
		case autojoin.Empty:
			return stateEmpty, nil, nil
		case autojoin.Damaged:
			return stateCorrupt, nil, nil
		case autojoin.Starting:
			return stateStarting, nil, nil
		}
	}
	starting := new(peerapi.StartingError)
	switch {
	case errors.As(err, &starting) && starting.As == peerapi.Reopening:
		return stateStarting, nil, nil
	case errors.As(err, &starting):
		return stateEmpty, nil, nil
	case err != nil && !connected.Load():
		return stateUnreachable, nil, err
	case err != nil:
		return stateUnknown, nil, err
	case view.ID() != a.cluster:
		return stateOtherCluster, nil, nil
	}
	at, err := a.peers.Position(ctx, url)
	switch {
	case err == nil && at.Leader != 0:
		return stateHasLeader, &entry{at.Term, at.Index}, nil
	case err == nil:
		return stateNoLeader, &entry{at.Term, at.Index}, nil
	}
	if _, err := a.peers.NewestCluster(ctx, url); err == nil { // which needs a quorum
		return stateHasLeader, nil, nil
	}
	return stateNoLeader, nil, fmt.Errorf("the request failed, possibly because the member runs etcd: %w", err)
}
