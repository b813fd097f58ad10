// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/server/start"
)

// network carries questions and raft's messages between processes, in no time. No socket is opened.
type network struct {
	machines []*machine

	mu        sync.Mutex
	processes []*process
}

func (n *network) add(p *process) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.processes = append(n.processes, p)
}

func (n *network) remove(p *process) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.processes = slices.DeleteFunc(n.processes, func(other *process) bool { return other == p })
}

// at returns the process that listens at a URL, or nil.
func (n *network) at(url string) *process {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, p := range n.processes {
		if p.machine.url == url {
			return p
		}
	}
	return nil
}

// dial returns the process that a machine reaches at a URL, or nil.
func (m *machine) dial(url string) *process {
	p := m.network.at(url)
	if p == nil || m.cut.Load() || p.machine.cut.Load() {
		return nil
	}
	return p
}

// RoundTrip implements http.RoundTripper. A process answers as one that has not opened its node, and tells how it
// starts.
func (m *machine) RoundTrip(r *http.Request) (*http.Response, error) {
	p := m.dial("http://" + r.URL.Host)
	if p == nil {
		return nil, errors.New("connection refused")
	}
	w := httptest.NewRecorder()
	if r.URL.Path == start.Path {
		p.ServeHTTP(w, r)
	} else if !p.ServeStarting(w, r) {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	return w.Result(), nil
}

// mailbox is the raftlog.Transport of a process, and has the messages that its log has not got yet.
type mailbox struct {
	owner    *process
	messages chan *raftpb.Message
	// urls has the other members. It is complete: no scenario changes the members of a cluster that runs.
	urls map[uint64]string
}

// Send implements raftlog.Transport. As package peer does, a member refuses other clusters, and members that it has
// removed.
func (b *mailbox) Send(messages []*raftpb.Message) {
	for _, m := range messages {
		to := b.owner.machine.dial(b.urls[m.GetTo()])
		if to == nil {
			continue
		}
		box := to.mailbox.Load()
		if box == nil || to.id.ClusterID != b.owner.id.ClusterID || box.urls[m.GetFrom()] == "" {
			continue
		}
		select {
		case box.messages <- proto.CloneOf(m):
		default: // raft repeats it
		}
	}
}

// SendSnapshot implements raftlog.Transport.
func (b *mailbox) SendSnapshot(m *raftpb.Message, s *raftlog.StateSnapshot) {
	b.owner.scenario.t.Errorf("member %x needs a snapshot, and no scenario is long enough for that (%v)", m.GetTo(), s.Body.Close())
}

// deliver passes the messages to a log, until that stops.
func (b *mailbox) deliver(log *raftlog.Log) {
	sc := b.owner.scenario
	for {
		select {
		case m := <-b.messages:
			if err := log.Step(sc.ctx, m); err != nil && !errors.Is(err, raftlog.ErrStopped) {
				sc.t.Errorf("%s refuses a %s: %v", b.owner.machine.host, m.GetType(), err)
			}
		case <-log.Done():
			return
		}
	}
}
