// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"keelson.io/keelson/etcdapi/peerapi"
	"keelson.io/keelson/server/bootstrap"
)

// joining returns the cluster's configuration for a member of the trio, or for a new member.
func (c *trio) joining(name string, more ...string) bootstrap.InitialCluster {
	members := more
	for _, m := range c.members {
		members = append(members, m.name+"="+m.url())
	}
	initial := bootstrap.InitialCluster{Name: name, Members: strings.Join(members, ","), Token: "trio"}
	for _, m := range members {
		if url, found := strings.CutPrefix(m, name+"="); found {
			initial.AdvertisePeerURLs = []string{url}
		}
	}
	return initial
}

// hang makes one member of the trio accept questions about the members and never answer. It is the one that is asked
// first, except for one given member.
func (c *trio) hang(but *third) {
	others := slices.DeleteFunc(slices.Clone(c.members), func(m *third) bool { return m == but })
	first := slices.MinFunc(others, func(a, b *third) int { return strings.Compare(a.url(), b.url()) })
	first.peer.Config.Handler.(*http.ServeMux).HandleFunc("GET "+peerapi.MembersPath, func(_ http.ResponseWriter, r *http.Request) {
		<-r.Context().Done()
	})
}

// One member that hangs does not prevent another one from joining.
func TestJoinBesideAMemberThatHangs(t *testing.T) {
	c := startTrio(t, trioOptions{})
	eventually(t, "all are known", func() bool {
		return !slices.ContainsFunc(c.members, func(m *third) bool {
			own, known := m.store.Member(m.id)
			return !known || len(own.ClientURLs) == 0 || m.store.ClusterVersion() == ""
		})
	})
	const half = 5 * time.Second // of the time that a joining member gives the others
	ctx, cancel := context.WithTimeout(testContext(t), half)
	defer cancel()
	lost := c.members[0]
	c.hang(lost)
	rt := &http.Transport{}
	defer rt.CloseIdleConnections()

	founder, err := c.joining(lost.name).Identity(ctx)
	if err != nil {
		t.Fatal(err)
	}
	_, err = c.joining(lost.name).CheckNew(ctx, rt, founder)
	if err == nil || !strings.Contains(err.Error(), "has already been bootstrapped") {
		t.Errorf("a member without data that is to found its cluster: %v", err)
	}

	const url = "http://127.0.0.1:9"
	added, err := c.client(c.leader()).MemberAddAsLearner(ctx, []string{url})
	if err != nil {
		t.Fatal(err)
	}
	c.caughtUp()
	identity, remotes, err := c.joining("dora", "dora="+url).Join(ctx, rt)
	if err != nil || identity.MemberID != added.Member.ID || len(remotes) != 3 {
		t.Errorf("join: %+v, %v, %v", identity, remotes, err)
	}
	_, _, err = c.joining("emma", "emma=http://127.0.0.1:10").Join(ctx, rt)
	if err == nil || !strings.Contains(err.Error(), "error validating peerURLs") {
		t.Errorf("join without an invitation: %v", err)
	}
}

// A member may lag and not know yet that a member was removed and its successor added. The successor can join even if
// the lagging member answers first.
func TestJoinBesideAMemberThatLags(t *testing.T) {
	c := startTrio(t, trioOptions{})
	eventually(t, "all are known", func() bool {
		return !slices.ContainsFunc(c.members, func(m *third) bool {
			own, known := m.store.Member(m.id)
			return !known || len(own.ClientURLs) == 0 || m.store.ClusterVersion() == ""
		})
	})
	c.caughtUp()
	ctx := testContext(t)
	leader, followers := c.leader(), c.followers()
	lost, lags := followers[0], followers[1]
	rt := &http.Transport{}
	defer rt.CloseIdleConnections()
	old := httptest.NewRecorder()
	lags.PeerHandler(http.NotFoundHandler()).ServeHTTP(old, httptest.NewRequestWithContext(ctx, http.MethodGet, peerapi.MembersPath, nil))
	client := c.client(leader)
	if _, err := client.MemberRemove(ctx, lost.id); err != nil {
		t.Fatal(err)
	}
	added, err := client.MemberAdd(ctx, []string{lost.url()})
	if err != nil {
		t.Fatal(err)
	}
	answered := make(chan struct{})
	var once sync.Once
	lags.peer.Config.Handler.(*http.ServeMux).HandleFunc("GET "+peerapi.MembersPath, func(w http.ResponseWriter, r *http.Request) {
		first := false
		once.Do(func() { first = true })
		if !first {
			lags.PeerHandler(http.NotFoundHandler()).ServeHTTP(w, r)
			return
		}
		maps.Copy(w.Header(), old.Header())
		w.Header().Set("Content-Length", strconv.Itoa(old.Body.Len()))
		_, err := w.Write(old.Body.Bytes())
		if err := errors.Join(err, http.NewResponseController(w).Flush()); err != nil {
			t.Error(err)
		}
		close(answered)
	})
	leader.peer.Config.Handler.(*http.ServeMux).HandleFunc("GET "+peerapi.MembersPath, func(w http.ResponseWriter, r *http.Request) {
		<-answered
		leader.PeerHandler(http.NotFoundHandler()).ServeHTTP(w, r)
	})
	identity, remotes, err := c.joining(lost.name).Join(ctx, rt)
	if err != nil || identity.MemberID != added.Member.ID || len(remotes) != 2 {
		t.Errorf("join as %x: %+v, %v, %v", added.Member.ID, identity, remotes, err)
	}
}
