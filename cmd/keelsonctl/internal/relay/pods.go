// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"context"
	"fmt"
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
	return &Pods{ctx: ctx, find: cluster.find, warn: warn, sessions: map[string]*session{}}
}

// Start implements connect.Relays. It starts all relays at once, so that a lost node delays nothing.
func (p *Pods) Start(ctx context.Context) (endpoints []string, user string, err error) {
	execs, err := p.find(ctx)
	if err != nil {
		return nil, "", err
	}
	p.mu.Lock()
	p.execs = execs
	p.mu.Unlock()

	names, results := p.startAll(ctx)
	failures := map[string]error{}
	for range names {
		r := <-results
		if r.err == nil {
			first := slices.Index(names, r.name)
			return slices.Concat(names[first:], names[:first]), r.session.user, nil
		}
		failures[r.name] = r.err
	}
	if ctx.Err() != nil {
		return nil, "", ctx.Err()
	}
	return nil, "", joinFailures(failures)
}

// Await implements connect.Relays.
func (p *Pods) Await(ctx context.Context) (endpoints []string) {
	names, results := p.startAll(ctx)
	for range names {
		if r := <-results; r.err == nil {
			endpoints = append(endpoints, r.name)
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
	return s.mux.OpenStream()
}

// result says whether the relay of a Pod has started.
type result struct {
	name    string
	session *session
	err     error
}

// startAll starts the relays that do not run. The channel gets one result for each name.
func (p *Pods) startAll(ctx context.Context) (names []string, _ <-chan result) {
	p.mu.Lock()
	defer p.mu.Unlock()
	results := make(chan result, len(p.execs))
	for name := range p.execs {
		names = append(names, name)
		s := p.sessionLocked(name)
		go func() { results <- result{name, s, s.await(ctx)} }()
	}
	slices.Sort(names)
	return names, results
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
	if s := p.sessions[name]; s == nil || s.needsRestart() {
		p.sessions[name] = startSession(p.ctx, p.execs[name], func(cause error) {
			p.warn(fmt.Sprintf("lost the connection through the Pod %s: %v", name, cause))
		})
	}
	return p.sessions[name]
}
