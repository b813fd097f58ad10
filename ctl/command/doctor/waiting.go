// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/etcdapi/peerapi"
	"keelson.io/keelson/server/start"
)

// A member that waits at its start speaks no gRPC, and tells its reason over HTTP.

const startCheck = "start"

const (
	// askStartDelay is the time in which a healthy member answers by gRPC. It then gets no second question.
	askStartDelay = 500 * time.Millisecond
	// askStartLimit is the time for the reason, after gRPC has failed at once.
	askStartLimit = time.Second
)

// askStart returns what the server at a URL or an endpoint says of its start, or nil.
func askStart(ctx context.Context, env *cli.Env, endpoint string) *start.Process {
	config, err := env.Connection.ClientTLS()
	if err != nil {
		return nil // the connection by gRPC reports it
	}
	transport, base := reachHTTP(endpoint, config, 0)
	transport.DisableKeepAlives = true
	p, err := start.Ask(ctx, peerapi.NewClient(transport), base)
	if err != nil || p.Phase == "" {
		return nil
	}
	return &p
}

// askPeerPort is askStart for the first of some peer URLs that answers. The port may accept only members' certificates.
func (c *clusterChecker) askPeerPort(ctx context.Context, urls []string) *start.Process {
	ctx, cancel := context.WithTimeout(ctx, c.Connection.DialTimeout)
	defer cancel()
	for _, url := range urls {
		if p := askStart(ctx, c.Env, url); p != nil {
			return p
		}
	}
	return nil
}

// callOrAskStart makes a call by gRPC. If that fails, it returns what each endpoint says of its start, or nil for it.
// The questions run beside a slow call, so a dead endpoint costs its time limit once.
func callOrAskStart(ctx context.Context, env *cli.Env, endpoints []string, call func() error) ([]*start.Process, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	said := make([]*start.Process, len(endpoints))
	var asking sync.WaitGroup
	ask := sync.OnceFunc(func() {
		for i, endpoint := range endpoints {
			asking.Go(func() { said[i] = askStart(ctx, env, endpoint) })
		}
	})
	began := time.Now()
	defer time.AfterFunc(askStartDelay, ask).Stop()
	err := call()
	if err == nil {
		return nil, nil
	}
	ask()
	limit := time.AfterFunc(min(askStartLimit, askStartDelay+askStartLimit-time.Since(began)), cancel)
	defer limit.Stop()
	asking.Wait()
	return said, err
}

// reasonOf returns why a process does not serve yet, as plain text. It is nil for one that is silent, or has started.
func reasonOf(p *start.Process) *start.Reason {
	switch {
	case p == nil || p.Phase == start.Started:
		return nil
	case p.Reason == nil:
		return &start.Reason{What: "is starting", Advice: "Run doctor again in a moment."}
	}
	return &start.Reason{What: plain(p.Reason.What), Why: plain(p.Reason.Why), Advice: plain(p.Reason.Advice)}
}

// plain returns a server's text as one line that can't steer a terminal, also in JSON.
func plain(text string) string { return cli.Printable(strings.Join(strings.Fields(text), " ")) }

// noteWaitReason takes the reason of the process at a member's address, unless that is another member.
func (p *probedMember) noteWaitReason(said *start.Process) {
	reason := reasonOf(said)
	if reason == nil {
		return
	}
	if p.Name == "" || p.Name == unstarted {
		p.Name = plain(said.Name)
	}
	if p.Name == plain(said.Name) {
		p.Waits = reason
	}
}

// waitFinding tells why a member waits. If the reason has no advice of its own, its cause does.
func waitFinding(name string, r *start.Reason) finding {
	f := finding{levelError, startCheck, name, r.What, r.Advice}
	if r.Why != "" {
		f.Text += ": " + r.Why
	}
	return f
}

// connect returns a client of --endpoints. If none of them serves and one waits, it returns neither a client nor an
// error, and the examination has what each one says.
func (a *app) connect(ctx context.Context, e *examination) (client *clientv3.Client, err error) {
	endpoints := slices.Clone(a.Connection.Endpoints)
	said, err := callOrAskStart(ctx, a.Env, endpoints, func() (err error) {
		client, err = a.Connection.Connect(ctx)
		return err
	})
	// A refused user or password is no fault of the endpoints, and one of them serves.
	failures, ofEndpoints := err.(interface{ Unwrap() []error })
	waits := slices.ContainsFunc(said, func(p *start.Process) bool { return reasonOf(p) != nil })
	if !waits || !ofEndpoints || len(failures.Unwrap()) != len(endpoints) {
		return client, err
	}
	for i, endpoint := range endpoints {
		p := &probedMember{Endpoint: endpoint, Role: roleDown}
		p.noteWaitReason(said[i])
		switch {
		case !p.waits():
			e.add(finding{Level: levelError, Check: "cluster", Text: failures.Unwrap()[i].Error()})
		case !slices.ContainsFunc(e.Members, p.waitsLike):
			e.Members = append(e.Members, p)
			e.add(waitFinding(p.Name, p.Waits))
		}
	}
	return nil, nil
}

func (p *probedMember) waits() bool { return p.Waits != nil }

// waitsLike says whether another address has led to the same member that waits.
func (p *probedMember) waitsLike(other *probedMember) bool {
	return other.waits() && other.Name == p.Name
}
