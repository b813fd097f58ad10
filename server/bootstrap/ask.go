// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/coreos/go-semver/semver"
	"go.etcd.io/etcd/api/v3/version"

	"keelson.io/keelson/etcdapi/peerapi"
)

// askTimeout bounds a question to the other members, as in etcd. All are asked at once, so that a member that never
// answers does not use up the time of the others.
const askTimeout = 10 * time.Second

// askEach asks at all URLs at once, within askTimeout, and yields the answers as they come.
func askEach[T any](ctx context.Context, urls []string, ask func(context.Context, string) (T, error)) iter.Seq2[T, error] {
	type answer struct {
		value T
		err   error
	}
	return func(yield func(T, error) bool) {
		ctx, cancel := context.WithTimeout(ctx, askTimeout)
		defer cancel()
		answers := make(chan answer, len(urls))
		for _, url := range urls {
			go func() {
				value, err := ask(ctx, url)
				answers <- answer{value, err}
			}()
		}
		for range urls {
			if a := <-answers; !yield(a.value, a.err) {
				return
			}
		}
	}
}

// askViews returns how the members at urls see their cluster: the newest view if a quorum answers, and otherwise every
// view that came. If no member answers, the error is that of one of them.
func askViews(ctx context.Context, peers *peerapi.Client, urls []string) ([]peerapi.View, error) {
	var views []peerapi.View
	err := errors.New("--initial-cluster lists no other member. Set it to the value that `etcdctl member add` printed")
	for v, failed := range askEach(ctx, urls, peers.Cluster) {
		if failed != nil {
			err = failed
			continue
		}
		views = append(views, v)
		if !haveQuorum(views) {
			continue // a linearizable read would wait in vain
		}
		for newest, failed := range askEach(ctx, urls, peers.NewestCluster) {
			if failed == nil {
				return []peerapi.View{newest}, nil
			}
		}
		break
	}
	if len(views) == 0 {
		return nil, err
	}
	return views, nil
}

// haveQuorum says whether the members that gave these views are a quorum, by the last of the views.
func haveQuorum(views []peerapi.View) bool {
	voters, answered := views[len(views)-1].VotingMembers(), 0
	for _, m := range voters {
		if slices.ContainsFunc(views, func(v peerapi.View) bool { return slices.Contains(m.PeerURLs, v.URL) }) {
			answered++
		}
	}
	return answered > len(voters)/2
}

// checkCompatible returns an error if this server can't join the cluster, for one of two reasons. The cluster's log may
// hold entries that this server does not know. So at least one member must tell the cluster's version, and every
// version that is told must fit. While the cluster is being downgraded, only a server of the next lower minor version
// fits. And no member may be an etcd before 3.5, because such a member panics at entries of keelson.
func checkCompatible(ctx context.Context, peers *peerapi.Client, urls []string, downgrading bool) error {
	own := semver.New(version.Version)
	lowest, highest := semver.New(version.MinClusterVersion), &semver.Version{Major: own.Major, Minor: own.Minor}
	if downgrading {
		highest.Minor++
		lowest = highest
	}
	decided, unknown := false, errors.New("there is no other member")
	var old *semver.Version // of the cluster, if it is before 3.5
	silent := false         // a member does not say its own version
	ask := func(ctx context.Context, url string) (versions, error) { return versionsOf(ctx, peers, url) }
	for of, err := range askEach(ctx, urls, ask) {
		cluster := of.cluster
		switch {
		case of.server != nil && of.server.LessThan(version.V3_5):
			return fmt.Errorf("incompatible with current running cluster: a member runs etcd %s. Upgrade all members to etcd 3.5 first",
				of.server)
		case err != nil:
			unknown, silent = err, silent || of.server == nil
		case cluster.LessThan(*lowest), highest.LessThan(*cluster):
			return fmt.Errorf("incompatible with current running cluster: the cluster has version %s, but this server has version %s",
				cluster, version.Version)
		default:
			decided = true
			// New clusters have the minimal version.
			if cluster.LessThan(version.V3_5) && cluster.String() != version.MinClusterVersion {
				old = cluster
			}
		}
	}
	if silent && old != nil {
		return fmt.Errorf("incompatible with current running cluster: the cluster has version %s, and a member did not answer. "+
			"That member might be running an etcd older than 3.5. Upgrade all members to etcd 3.5 first", old)
	}
	if !decided {
		return fmt.Errorf("incompatible with current running cluster: this server does not join without checking the cluster version, "+
			"and no member reported that version: %w", unknown)
	}
	return nil
}

type versions struct{ server, cluster *semver.Version }

// versionsOf asks a member for its version and that of its cluster. It is an error if the cluster's is not decided yet.
func versionsOf(ctx context.Context, peers *peerapi.Client, url string) (v versions, err error) {
	answer, err := peers.Versions(ctx, url)
	if err != nil {
		return v, err
	}
	if v.server, err = semver.NewVersion(answer.Server); err != nil {
		return v, fmt.Errorf("the member at %s reported the invalid server version %q: %w", url, answer.Server, err)
	}
	if v.cluster, err = semver.NewVersion(answer.Cluster); err != nil {
		return v, fmt.Errorf("the member at %s reported the cluster version %q, which cannot be parsed: %w", url, answer.Cluster, err)
	}
	return v, nil
}
