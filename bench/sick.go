// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// The load of -sick.
const (
	sickRate    = 20
	sickTimeout = 5 * time.Second

	secretKey   = "/registry/secrets/shop/db"
	secretValue = "password=tangerine0"
)

var sickValue = strings.Repeat("v", 2000)

type fault struct {
	name   string
	inject func(*sickCluster) error
}

var faults = []fault{
	{"hung disk", atFirstMember(symptoms{syncDelay: hung})},
	{"partition", atFirstMember(symptoms{loses: packetLoss{to: allPackets, from: allPackets}})},
	{"one-way partition", atFirstMember(symptoms{loses: packetLoss{from: allPackets}})},
	{"large packets are lost", atFirstMember(symptoms{loses: packetLoss{to: largePackets, from: largePackets}})},
	{"flipped bit", func(c *sickCluster) error { return c.members[0].flipBit() }},
}

func atFirstMember(s symptoms) func(*sickCluster) error {
	return func(c *sickCluster) error { return c.set([sickMembers]symptoms{s}) }
}

// failures counts requests.
type failures struct {
	mu          sync.Mutex
	all, failed int
	last        time.Duration // the latest beginning of one that has failed
}

func (f *failures) add(began time.Duration, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.all++
	if !ok {
		f.failed++
		f.last = max(f.last, began)
	}
}

// sick prints the failed requests for each fault. The clusters of one round run at once: they are nearly idle.
func sick(ctx context.Context, cfg config, peers []*peer, dir string, out io.Writer) error {
	peers = slices.DeleteFunc(peers, func(p *peer) bool { return !p.can(clustering) })
	if cfg.seeds > 0 {
		return compareSeeds(ctx, cfg, peers, dir, out)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n\n| sickness | peer | failed requests | the last began after | MB between the members |\n| --- | --- | --- | --- | --- |\n", machine())
	for _, f := range faults {
		counts := make([]failures, len(peers))
		clusters := 2 * len(peers)
		megabytes := make([]float64, clusters)
		for range cfg.rounds {
			err := forEach(ctx, clusters, clusters, func(ctx context.Context, _, i int) (err error) {
				c := &sickCluster{peer: peers[i/2]}
				defer func() { err = errors.Join(err, c.close(), os.RemoveAll(c.dir)) }()
				if err := c.start(ctx, dir, i%2); err != nil {
					return fmt.Errorf("%s: %w", c.peer.name, err)
				}
				sent, err := c.megabytesDuring(func() error { return c.measure(ctx, f, cfg.sick, &counts[i/2]) })
				megabytes[i] += sent
				return err
			})
			if err != nil {
				return fmt.Errorf("%s: %w", f.name, err)
			}
		}
		for i, p := range peers {
			fmt.Fprintf(&b, "| %s | %s | %d of %d | %.1f s | %.1f |\n",
				f.name, p.name, counts[i].failed, counts[i].all, counts[i].last.Seconds(), megabytes[2*i]+megabytes[2*i+1])
		}
	}
	_, err := io.WriteString(out, b.String())
	return err
}

// measure makes the first member sick, and begins requests at a fixed rate.
func (c *sickCluster) measure(ctx context.Context, f fault, period time.Duration, count *failures) error {
	if err := f.inject(c); err != nil {
		return err
	}
	var requests sync.WaitGroup
	defer requests.Wait()
	start := time.Now()
	for n := range int(period * sickRate / time.Second) {
		due := time.Duration(n) * time.Second / sickRate
		if err := sleep(ctx, time.Until(start.Add(due))); err != nil {
			return err
		}
		requests.Go(func() { count.add(due, c.request(ctx, n)) })
	}
	return c.exited()
}

// request says whether request n gets the right answer.
func (c *sickCluster) request(ctx context.Context, n int) bool {
	ctx, cancel := context.WithTimeout(ctx, sickTimeout)
	defer cancel()
	if n%2 == 0 {
		_, err := c.client.Put(ctx, "/registry/configmaps/shop/"+strconv.Itoa(n), sickValue)
		return err == nil
	}
	got, err := c.client.Get(ctx, secretKey)
	return err == nil && len(got.Kvs) == 1 && string(got.Kvs[0].Value) == secretValue
}
