// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"keelson.io/keelson/etcdapi/peerapi"
)

// askAgain is the time between two questions to a founder. Members that run also try to connect with each other at this
// interval.
const askAgain = 100 * time.Millisecond

// Founding is a cluster that this member is to found, and what the other founders say about it.
//
// A member that has lost its data starts with the flags with which it once founded its cluster. Only the others know
// that the cluster exists, and they can't answer yet if all machines are starting after a power cut. If this member
// founded the cluster again, it could form a quorum with a member that lacks the newest writes, and these writes would
// be lost. So it waits until most founders, itself included, have answered. Without them it could not serve anyway.
type Founding struct {
	founders types.URLsMap // all of them, by name
	others   []string      // the peer URLs of the other founders
	identity Identity
	peers    *peerapi.Client
	said     map[string]error // by URL: why there is no answer yet; nil: the member knows no earlier start of this one
	runs     bool             // a founder has answered as a member of the cluster
}

// CheckNew asks each other founder at least once, over connections that rt makes. It returns an error if the cluster
// that c is to found runs already and has this member. The member has then lost its data, and with them the entries
// that it acknowledged and the votes that it gave. A cluster that was restored from a snapshot has another id than
// identity, but the same members.
//
// CheckNew also returns an error if another member belongs to a cluster with another id, because members of two
// clusters never connect. The founders that have no data could otherwise be a quorum, and serve an empty store beside a
// restored one.
func (c InitialCluster) CheckNew(ctx context.Context, rt http.RoundTripper, identity Identity) (*Founding, error) {
	urls, err := c.urls()
	if err != nil {
		return nil, err
	}
	f := &Founding{
		founders: urls, others: c.others(urls), identity: identity,
		peers: peerapi.NewClient(rt), said: make(map[string]error),
	}
	return f, f.ask(ctx, func() bool { return len(f.said) == len(f.others) })
}

// Wait asks the other founders until the cluster is known to be new. The errors are those of CheckNew. If ctx ends
// first, the error is ctx's.
func (f *Founding) Wait(ctx context.Context) error { return f.ask(ctx, f.New) }

// New says whether the cluster is known to be new: most founders, this one included, know no earlier start of this
// member. While a founder with a log is starting, New returns false, because that founder may know one. This has no
// time limit, even if that founder's disk hangs.
func (f *Founding) New() bool {
	answered := 1
	for _, urls := range f.founders {
		if slices.ContainsFunc(urls.StringSlice(), func(url string) bool { err, asked := f.said[url]; return asked && err == nil }) {
			answered++
		}
	}
	for _, err := range f.said {
		if errors.As(err, new(*peerapi.StartingError)) {
			return false
		}
	}
	return answered > len(f.founders)/2
}

// Runs asks each other founder once more, and says whether one of them has founded the cluster. This member then only
// follows. The errors are those of Wait.
func (f *Founding) Runs(ctx context.Context) (bool, error) {
	clear(f.said)
	err := f.ask(ctx, func() bool { return f.runs || len(f.said) == len(f.others) })
	return f.runs, err
}

// Missing says why there is no answer yet, for each URL without one.
func (f *Founding) Missing() []string {
	var all []string
	for _, err := range f.said {
		if err != nil {
			all = append(all, err.Error())
		}
	}
	slices.Sort(all)
	return all
}

// ask asks all other founders at the same time, again and again, until enough returns true or an answer forbids the
// founding.
func (f *Founding) ask(ctx context.Context, enough func() bool) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan founderAnswer)
	for _, url := range f.others {
		go f.askOne(ctx, url, answers)
	}
	for !enough() {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case a := <-answers:
			if a.refusal != nil {
				return a.refusal
			}
			f.said[a.url], f.runs = a.missing, f.runs || a.runs
		}
	}
	return nil
}

// founderAnswer is what the member at a URL has answered. Without an error, that member knows no earlier start of this
// one.
type founderAnswer struct {
	url     string
	runs    bool  // the member is one of the cluster
	missing error // why there is no answer yet
	refusal error // why this member must not found the cluster
}

// askOne asks the member at a URL again and again until ctx ends.
func (f *Founding) askOne(ctx context.Context, url string, answers chan<- founderAnswer) {
	for ctx.Err() == nil {
		a := founderAnswer{url: url}
		asking, cancel := context.WithTimeout(ctx, askTimeout)
		running, err := f.peers.Cluster(asking, url)
		cancel()
		var starting *peerapi.StartingError
		switch {
		case err == nil:
			a.runs, a.refusal = true, f.check(running)
		case !errors.As(err, &starting) || starting.As != peerapi.Founding:
			a.missing = err
		}
		select {
		case answers <- a:
		case <-ctx.Done():
			return
		}
		pause, cancel := context.WithTimeout(ctx, askAgain)
		<-pause.Done()
		cancel()
	}
}

// check returns an error if a running member's view forbids the founding.
func (f *Founding) check(running peerapi.View) error {
	if err := checkFirstStart(running, f.identity.MemberID); err != nil {
		return err
	}
	if uint64(running.ID()) != f.identity.ClusterID {
		return fmt.Errorf("the member at %s belongs to another cluster, %s. If that cluster was just restored and is waiting for this "+
			"member, restore the same snapshot here. Otherwise, add this member to that cluster with `etcdctl member add`. "+
			"To bootstrap a new cluster instead, stop the other member first", running.URL, running.ID())
	}
	return nil
}
