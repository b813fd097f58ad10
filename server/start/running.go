// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package start

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"keelson.io/keelson/etcdapi"
	"keelson.io/keelson/etcdapi/autojoin"
	"keelson.io/keelson/etcdapi/peerapi"
	"keelson.io/keelson/raftlog"
)

// ServePeers returns the handler for the peers of an open node: peers, with Path and the paths of --auto-join. Until
// stop is called, the member keeps its records.
func (m *Member) ServePeers(server *etcdapi.Server, peers http.Handler, log *raftlog.Log) (handler http.Handler, stop func()) {
	var data *Data
	m.locked(func() {
		m.log = log
		data = m.facts.Data
	})
	if !m.ChecksSplitBrain() {
		return peers, func() {}
	}
	if m.AutoJoin {
		peers = server.WithAutoJoin(peers, m.ownAnswer(), m.token())
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		m.keepRecords(ctx, data)
	}()
	handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == Path {
			m.ServeHTTP(w, r)
			return
		}
		peers.ServeHTTP(w, r)
	})
	return handler, func() {
		cancel()
		select {
		case <-ended:
		case <-m.Clock.After(time.Second): // a disk that hangs must not hold up the handover
		}
	}
}

// AwaitVote returns when a member with --auto-join serves and is no automatic learner, or when ctx ends.
func (m *Member) AwaitVote(ctx context.Context, server *etcdapi.Server, id Identity) {
	if !m.AutoJoin {
		return
	}
	for asked := false; ; {
		select {
		case <-server.Ready():
			m.healing.Store(false)
			step := server.AskForVote(ctx)
			if step.Do == autojoin.Done {
				m.metrics.Waiting.Set(0)
				if asked {
					m.Logger.Info("this member was promoted to a voting member")
				}
				return
			}
			asked = true
			m.metrics.Waiting.Set(1)
			m.reportRunning("waiting to be promoted to a voting member", step.Why)
		default:
			if id.Joins {
				m.reportRunning("waiting to be promoted to a voting member", "the member has not caught up with the leader yet")
			}
		}
		if m.sleep(ctx, askAgain) != nil {
			return
		}
	}
}

// CheckAddress is for a member with --auto-join that serves. If the cluster lists it at peer URLs where it does not
// answer, and it answers at those of its flags, its machine has a new address. An only member then tells the cluster,
// because the others of --initial-cluster could not join. Among several members, an operator decides.
func (m *Member) CheckAddress(ctx context.Context, server *etcdapi.Server, id Identity) {
	listed, known := m.store.Member(id.MemberID)
	initial := m.InitialMembers()
	if !m.AutoJoin || !known || len(initial) < 2 {
		return
	}
	own := initial[m.Cluster.Name].StringSlice()
	if slices.Equal(own, listed.PeerURLs) {
		return
	}
	moved := !m.answersAt(ctx, listed.PeerURLs) && m.answersAt(ctx, own)
	if !moved {
		return
	}
	fields := []zap.Field{zap.Strings("listed-at", listed.PeerURLs), zap.Strings("answers-at", own)}
	if len(m.store.Members()) == 1 {
		err := server.MoveTo(ctx, own)
		if err == nil {
			m.Logger.Info("this member has a new address, and has changed its peer URLs", fields...)
			return
		}
		fields = append(fields, zap.Error(err))
	}
	command := fmt.Sprintf("etcdctl member update %x --peer-urls %s", id.MemberID, strings.Join(own, ","))
	m.Logger.Warn("this member has a new address, so the other members may be unable to reach it",
		append(fields, zap.String("do", command))...)
}

// answersAt says whether this process answers at one of some peer URLs.
func (m *Member) answersAt(ctx context.Context, urls []string) bool {
	rt, err := m.Transport()
	return err == nil && slices.ContainsFunc(peerapi.NewClient(rt).Processes(ctx, urls, m.AskTimeout), func(a autojoin.Answer) bool {
		return a.Process == m.process
	})
}
