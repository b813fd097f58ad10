// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"time"
)

const (
	// watchedReplicas is the number of Pods of a Deployment. With so many Deployments, no cache has the bases of all.
	watchedReplicas = 12
	// watchedTurns is the number of updates of each Pod in a round.
	watchedTurns = 3
)

// watchedRows are the updates of kube-apiservers, whose watch caches get each of them back. The load has no watch. The
// rows plain-* have the same Pods without any of that.
func watchedRows(cfg config) []row {
	var (
		load        = setup{members: cfg.members, turns: 1}
		update      = setup{members: cfg.members, turns: watchedTurns}
		plainLoad   = load
		plainUpdate = update
	)
	load.objects = &objects{count: cfg.watchedPods, bytes: realPodBytes, prepare: realPods(watchedReplicas)}
	update.objects = load.objects
	plainLoad.objects = &objects{count: cfg.watchedPods, bytes: realPodBytes, prepare: realPods(watchedReplicas), plain: true}
	plainUpdate.objects = plainLoad.objects
	return []row{
		{"watched-load", loadTitle(load, watchedReplicas), perSecond, watching, load, loadObjects},
		{"watched-update", "update each of those Pods, under a watch with prev_kv at each member",
			perSecond, watching, update, after(loadObjects, updateWatched)},
		{"watched-stall", "longest of those updates", milliseconds, watching, update, longestOf(eachTurn())},
		{"watched-events", "p99 of the delay of their events", milliseconds, watching, update, eventsOf(eachTurn())},
		{"plain-load", loadTitle(plainLoad, watchedReplicas), perSecond, watching, plainLoad, loadObjects},
		{"plain-update", "update each of those Pods by a put, without a watch",
			perSecond, watching, plainUpdate, after(loadObjects, updatePlain)},
	}
}

// loadTitle describes the load of Pods, of which a Deployment has so many replicas.
func loadTitle(s setup, replicas int) string {
	members, security := fmt.Sprintf("%d members", s.members), "mutual TLS"
	if s.members == 1 {
		members = "1 member"
	}
	if s.objects.plain {
		security = "no TLS"
	}
	return fmt.Sprintf("%s: create %s Pods of 10.5 kB in %s Deployments, %d clients, %s",
		members, thousands(s.objects.count), thousands(max(s.objects.count/replicas, 1)), objectWriters, security)
}

// updatePlain writes the next version of all Pods. The value is the number of writes in a second.
func updatePlain(ctx context.Context, s *server) (measurement, error) {
	s.dataset.version++
	m, _, err := s.writeObjects(ctx, s.dataset.count, s.dataset.version)
	return m, err
}

// updateWatched writes the next version of all Pods. The value is the number of writes in a second, until each watch
// has delivered the last of them.
func updateWatched(ctx context.Context, s *server) (measurement, error) {
	s.dataset.version++
	m, err := s.withClient(len(s.addresses), func(c *client) (measurement, error) {
		return s.watched(ctx, c, func(events *watchCaches) (latencies, error) {
			all, _, err := s.dataset.write(ctx, c, s.dataset.count, s.dataset.version, events)
			return all, err
		}, func(writes int, took time.Duration) float64 { return float64(writes) / took.Seconds() })
	})
	s.dataset.turns = append(s.dataset.turns, m)
	return m, err
}

// eachTurn returns the measurements of a server's updates under a watch, one with each call. It makes an update unless
// an earlier row has.
func eachTurn() runner {
	taken := make(map[*server]int)
	return after(loadObjects, func(ctx context.Context, s *server) (measurement, error) {
		turn := taken[s]
		taken[s]++
		if turn < len(s.dataset.turns) {
			return s.dataset.turns[turn], nil
		}
		return updateWatched(ctx, s)
	})
}

// longestOf makes a row of the longest operation of another one, in milliseconds.
func longestOf(run runner) runner {
	return func(ctx context.Context, s *server) (measurement, error) {
		m, err := run(ctx, s)
		return measurement{value: inMilliseconds(m.longest)}, err
	}
}
