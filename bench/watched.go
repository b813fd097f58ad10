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

// watchedRows are the updates of a kube-apiserver, whose watch cache gets each of them back. The load has no watch.
func watchedRows(cfg config) []row {
	n := cfg.watchedPods
	pods := &objects{count: n, bytes: realPodBytes, prepare: realPods(watchedReplicas)}
	return []row{
		{"watched-load", fmt.Sprintf("create %s Pods of 10.5 kB in %s Deployments, %d clients, mutual TLS",
			thousands(n), thousands(max(n/watchedReplicas, 1)), objectWriters),
			perSecond, watching, setup{members: 1, objects: pods, turns: 1}, loadObjects},
		{"watched-update", "update each of those Pods, under a watch with prev_kv",
			perSecond, watching, setup{members: 1, objects: pods, turns: watchedTurns}, after(loadObjects, updateWatched)},
	}
}

// updateWatched writes the next version of all Pods. The value is the number of writes in a second, until the watch has
// delivered the last of them.
func updateWatched(ctx context.Context, s *server) (measurement, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s.dataset.version++
	return s.withClient(1, func(c *client) (measurement, error) {
		w, err := startWatcher(ctx, c, 0, podsStart, podsEnd)
		if err != nil {
			return measurement{}, err
		}
		return s.metered(ctx, func() (float64, latencies, error) {
			began := time.Now()
			received := make(chan error, 1)
			go func() { received <- w.updates(s.dataset.count) }()
			all, _, err := s.dataset.write(ctx, c, s.dataset.count, s.dataset.version)
			if err != nil {
				return 0, nil, err
			}
			limit := time.AfterFunc(s.timeout, cancel)
			defer limit.Stop()
			err = <-received
			return float64(len(all)) / time.Since(began).Seconds(), all, err
		})
	})
}

// updates receives n events, each of which must have the version before it.
func (w *watcher) updates(n int) error {
	for left := n; left > 0; {
		resp, err := w.stream.Recv()
		if err == nil && resp.Canceled {
			err = fmt.Errorf("the watch was cancelled: %q", resp.CancelReason)
		}
		if err != nil {
			return fmt.Errorf("%d of %d updates are missing: %w", left, n, err)
		}
		for _, event := range resp.Events {
			hasPrevious := event.PrevKv.GetVersion() == event.Kv.Version-1 && len(event.PrevKv.GetValue()) > 0
			if !hasPrevious {
				return fmt.Errorf("an update of %s lacks the version before it", event.Kv.Key)
			}
		}
		left -= len(resp.Events)
	}
	return nil
}
