// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"

	"keelson.io/keelson/ctl/connect"
)

// Pods are the Pods of a cluster's members, each with at most one relay. They implement connect.Relays. An endpoint is
// a Pod's name as NAMESPACE/NAME.
type Pods struct {
	ctx     context.Context // of the command, because a relay outlives the request that has started it
	cluster Cluster
	find    func(context.Context) (map[string]execFunc, error)
	warn    func(string)

	mu       sync.Mutex
	execs    map[string]execFunc
	sessions map[string]*session
	store    *store // that Start has chosen
}

// NewPods returns the Pods that a Cluster names. Nothing is contacted before Start, and all relays end with ctx.
func NewPods(ctx context.Context, cluster Cluster, warn func(string)) *Pods {
	find := func(ctx context.Context) (map[string]execFunc, error) { return cluster.find(ctx, warn) }
	return &Pods{ctx: ctx, find: find, warn: warn, cluster: cluster, sessions: map[string]*session{}}
}

// Start implements connect.Relays. It starts all relays at once, and chooses a store.
func (p *Pods) Start(ctx context.Context) (endpoints []string, user connect.PodUser, err error) {
	execs, err := p.find(ctx)
	if err != nil {
		return nil, user, err
	}
	p.mu.Lock()
	p.execs = maps.Clone(execs)
	p.mu.Unlock()

	sessions := p.startAll()
	done := p.cluster.Waiting("keelson's Pods")
	answers := takeSurvey(ctx, sessions)
	done()
	if ctx.Err() != nil {
		return nil, user, ctx.Err()
	}
	chosen, err := answers.choose(p.cluster.HasPrefix)
	if err != nil {
		return nil, user, err
	}
	endpoints = p.keepOnly(chosen, answers.stores)
	first := slices.Index(endpoints, chosen.pods[0])
	return slices.Concat(endpoints[first:], endpoints[:first]), sessions[chosen.pods[0]].greeting.PodUser, nil
}

// keepOnly forgets the Pods of all stores but one, and returns the remaining Pods. Some of those may not have greeted.
func (p *Pods) keepOnly(chosen *store, all []*store) (endpoints []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, other := range all {
		if other == chosen {
			continue
		}
		if p.store == nil { // a command that connects again has been told
			p.warn("skipping a second store, in which no namespaces were found. To read from that store, pass " + other.flag())
		}
		for _, pod := range other.pods {
			delete(p.execs, pod)
		}
	}
	p.store = chosen
	return slices.Sorted(maps.Keys(p.execs))
}

// await waits for the relay in a Pod. It rejects a relay that greets after Start, and belongs to another store.
func (p *Pods) await(ctx context.Context, pod string, s *session) error {
	if err := s.await(ctx); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if storeOf(pod, s.greeting) != p.store.id {
		return &failure{"it belongs to another store than the Pod " + p.store.pods[0], "pass only the Pods of one store with --pod"}
	}
	return nil
}

// Await implements connect.Relays. A command calls it if the first member's history is incomplete, so Await warns of
// the members that it skips. It waits for a lost node only once, and later retries that node in the background.
func (p *Pods) Await(ctx context.Context) (endpoints []string) {
	for name, s := range p.startAll() {
		isWorthWaiting := !s.isRetry || s.hasGreeted()
		if !isWorthWaiting {
			continue
		}
		if err := p.await(ctx, name, s); err == nil {
			endpoints = append(endpoints, name)
		} else if ctx.Err() == nil {
			p.warn(fmt.Sprintf("the member in the Pod %s may have more of the history, but can't be asked: %v", name, err))
		}
	}
	return endpoints
}

// Dial implements connect.Relays.
func (p *Pods) Dial(ctx context.Context, endpoint string) (net.Conn, error) {
	s := p.session(endpoint)
	if s == nil {
		return nil, fmt.Errorf("the Pod %s no longer exists", endpoint)
	}
	if err := p.await(ctx, endpoint, s); err != nil {
		return nil, err
	}
	return openStream(s.mux)
}

// startAll starts the relays that do not run, and returns the session with each Pod.
func (p *Pods) startAll() map[string]*session {
	p.mu.Lock()
	defer p.mu.Unlock()
	sessions := map[string]*session{}
	for name := range p.execs {
		sessions[name] = p.sessionLocked(name)
	}
	return sessions
}

// session returns the session with a Pod, or nil for an unknown Pod.
func (p *Pods) session(name string) *session {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.execs[name] == nil {
		return nil
	}
	return p.sessionLocked(name)
}

// sessionLocked starts a new relay if the last one has ended.
func (p *Pods) sessionLocked(name string) *session {
	last := p.sessions[name]
	if last != nil && !last.needsRestart() {
		return last
	}
	s := startSession(p.ctx, p.execs[name], func(cause error) {
		p.warn(fmt.Sprintf("lost the connection through the Pod %s: %v", name, cause))
	})
	s.isRetry = last != nil && !last.hasGreeted()
	p.sessions[name] = s
	return s
}
