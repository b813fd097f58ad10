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
)

// Pods are the Pods of a cluster's members, each with at most one relay. They implement connect.Relays. An endpoint is
// a Pod's name as NAMESPACE/NAME.
type Pods struct {
	ctx  context.Context // of the command, because a relay outlives the request that has started it
	find func(context.Context) (map[string]execFunc, error)
	warn func(string)

	mu       sync.Mutex
	execs    map[string]execFunc
	sessions map[string]*session
}

// NewPods returns the Pods that a Cluster names. Nothing is contacted before Start, and all relays end with ctx.
func NewPods(ctx context.Context, cluster Cluster, warn func(string)) *Pods {
	find := func(ctx context.Context) (map[string]execFunc, error) { return cluster.find(ctx, warn) }
	return &Pods{ctx: ctx, find: find, warn: warn, sessions: map[string]*session{}}
}

// Start implements connect.Relays. It starts all relays at once, so that it need not wait for a lost node.
func (p *Pods) Start(ctx context.Context) (endpoints []string, user string, err error) {
	execs, err := p.find(ctx)
	if err != nil {
		return nil, "", err
	}
	p.mu.Lock()
	p.execs = execs
	p.mu.Unlock()

	type result struct {
		name string
		err  error
	}
	sessions := p.startAll()
	results := make(chan result, len(sessions))
	for name, s := range sessions {
		go func() { results <- result{name, s.await(ctx)} }()
	}
	failures := map[string]error{}
	for range sessions {
		r := <-results
		if r.err == nil {
			names := slices.Sorted(maps.Keys(sessions))
			first := slices.Index(names, r.name)
			return slices.Concat(names[first:], names[:first]), sessions[r.name].user, nil
		}
		failures[r.name] = r.err
	}
	if ctx.Err() != nil {
		return nil, "", ctx.Err()
	}
	return nil, "", joinFailures(failures)
}

// Await implements connect.Relays. A command calls it if the first member's history is incomplete, so Await warns of
// the members that it skips. It waits for a lost node only once, and later retries that node in the background.
func (p *Pods) Await(ctx context.Context) (endpoints []string) {
	for name, s := range p.startAll() {
		isWorthWaiting := !s.isRetry || s.hasGreeted()
		if !isWorthWaiting {
			continue
		}
		if err := s.await(ctx); err == nil {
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
	if err := s.await(ctx); err != nil {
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
