// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package peer

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"os"
	"slices"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"
	"go.etcd.io/etcd/server/v3/etcdserver/api/snap"
	stats "go.etcd.io/etcd/server/v3/etcdserver/api/v2stats"
)

// links are the connections with all members, made with one CA bundle. rafthttp reads the bundle only when it starts.
type links struct {
	*rafthttp.Transport
	handler   http.Handler      // of requests that members send over their connections
	questions http.RoundTripper // of other requests to members
	cas       []string          // the certificates of the bundle
}

// newLinks returns links that are not started.
func (t *Transport) newLinks() (*links, error) {
	id := types.ID(t.opts.MemberID)
	questions, err := rafthttp.NewRoundTripper(t.opts.TLS, DialTimeout(t.opts.ElectionTimeout))
	if err != nil {
		return nil, fmt.Errorf("peer: %w", err)
	}
	l := &links{questions: questions, cas: readCAs(t.opts.TLS.TrustedCAFile), Transport: &rafthttp.Transport{
		Logger:      t.opts.Logger,
		TLSInfo:     t.opts.TLS,
		DialTimeout: DialTimeout(t.opts.ElectionTimeout),
		ID:          id,
		URLs:        t.opts.URLs,
		ClusterID:   types.ID(t.opts.ClusterID),
		Raft:        snapshotless{t.receiver},
		Snapshotter: snap.New(t.opts.Logger, t.opts.SnapDir),
		ServerStats: stats.NewServerStats(t.opts.Name, id.String()),
		LeaderStats: stats.NewLeaderStats(t.opts.Logger, id.String()),
		ErrorC:      t.errors,
	}}
	raft := l.Transport.Handler()
	mux := http.NewServeMux()
	mux.Handle("/", raft)
	mux.Handle(rafthttp.RaftSnapshotPrefix, t.receiver.admit(raft))
	mux.Handle(rafthttp.RaftStreamPrefix+"/", buffered(raft))
	l.handler = mux
	return l, nil
}

// connect makes the connections with the known members.
func (t *Transport) connect(l *links) {
	for id, urls := range t.peers {
		l.AddPeer(types.ID(id), urls)
	}
}

// Reconnect closes all connections with members and makes new ones with the current CA bundle of Options.TLS. Messages
// sent in the meantime are lost, as on any network. After an error nothing has changed.
//
// A bundle that removes no CA is no reason to cut a member off. With such a bundle it is an error if a connected member
// refuses a new connection.
func (t *Transport) Reconnect() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.state.Load() == stopped {
		return nil
	}
	next, err := t.newLinks()
	if err != nil {
		return err
	}
	if t.state.Load() == waiting {
		t.links.Store(next)
		return nil
	}
	if next.trustsAllOf(t.links.Load()) {
		if err := t.tryConnected(next); err != nil {
			return err
		}
	}
	if err := next.Start(); err != nil {
		return fmt.Errorf("peer: %w", err)
	}
	last := t.links.Swap(next)
	last.Stop()
	last.closeIdle()
	t.connect(next)
	return nil
}

// tryConnected makes a request over next to each member that is connected.
func (t *Transport) tryConnected(next *links) error {
	defer next.closeIdle()
	for id, urls := range t.peers {
		if t.ActiveSince(id).IsZero() {
			continue
		}
		var err error
		for _, url := range urls {
			if _, err = t.kindAt(t.ctx, next.questions, url); err == nil {
				break
			}
		}
		if err != nil {
			return fmt.Errorf("member %s does not accept a new connection: %w. Install the new CA bundle on that member too",
				types.ID(id), err)
		}
	}
	return nil
}

// readCAs returns the certificates of a bundle, or none if it can't be read.
func readCAs(path string) (cas []string) {
	content, _ := os.ReadFile(path) // rafthttp reports that
	for block, rest := pem.Decode(content); block != nil; block, rest = pem.Decode(rest) {
		cas = append(cas, string(block.Bytes))
	}
	return cas
}

// trustsAllOf says that l is known to have each CA of last.
func (l *links) trustsAllOf(last *links) bool {
	removed := func(ca string) bool { return !slices.Contains(l.cas, ca) }
	return len(last.cas) > 0 && !slices.ContainsFunc(last.cas, removed)
}

func (l *links) closeIdle() {
	if idle, ok := l.questions.(interface{ CloseIdleConnections() }); ok {
		idle.CloseIdleConnections()
	}
}

// RoundTrip implements http.RoundTripper for other requests to members. It makes connections as rafthttp does.
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	return t.links.Load().questions.RoundTrip(r)
}
