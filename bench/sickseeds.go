// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// confirmations is the number of runs in which a peer must do worse.
const confirmations = 3

// comparison runs seeds on several peers. The first peer is the one that the others must match.
type comparison struct {
	cfg   config
	peers []*peer
	dir   string
}

// seedResult has the runs of one seed, each with a result for each peer.
type seedResult struct {
	schedule schedule
	runs     [][]runResult
}

// finding says that a client of a peer has noticed more than that of the first peer.
type finding struct {
	peer, client int
	measure      measure
}

// compareSeeds prints each seed when it has ended, and then the totals. A finding that is not known is an error.
func compareSeeds(ctx context.Context, cfg config, peers []*peer, dir string, out io.Writer) error {
	if len(peers) < 2 {
		return errors.New("-seeds needs two peers, such as -peers etcd,keelson")
	}
	c := comparison{cfg: cfg, peers: peers, dir: dir}
	seeds := make(chan int, cfg.seeds) // some take three times as long as others
	for i := range cfg.seeds {
		seeds <- cfg.seed + i
	}
	close(seeds)
	var mu sync.Mutex
	var results []seedResult
	var errs []error
	var workers sync.WaitGroup
	for range cfg.atOnce {
		workers.Go(func() {
			for seed := range seeds {
				result, err := c.examine(ctx, seed)
				if ctx.Err() != nil {
					return
				}
				mu.Lock()
				if err == nil {
					results = append(results, result)
					err = c.printSeed(out, seed, result)
				}
				if err != nil {
					errs = append(errs, fmt.Errorf("seed %d: %w", seed, err))
				}
				mu.Unlock()
			}
		})
	}
	workers.Wait()
	return errors.Join(append(errs, ctx.Err(), c.printTotals(out, results))...)
}

// examine runs a seed, and again as long as it may have a finding.
func (c comparison) examine(ctx context.Context, seed int) (seedResult, error) {
	result := seedResult{schedule: drawSchedule(seed, c.cfg.sick)}
	for n := range confirmations {
		run, err := c.runAll(ctx, result.schedule, fmt.Sprintf("seed-%d-run-%d", seed, n+1))
		if err != nil {
			return result, err
		}
		result.runs = append(result.runs, run)
		if len(result.findings()) == 0 && len(result.flooders()) == 0 {
			break
		}
	}
	return result, nil
}

// runAll gives a cluster of each peer the schedule at the same time, so that a busy machine slows down all alike.
func (c comparison) runAll(ctx context.Context, s schedule, name string) ([]runResult, error) {
	results := make([]runResult, len(c.peers))
	var started sync.WaitGroup
	started.Add(len(c.peers))
	return results, forEach(ctx, len(c.peers), len(c.peers), func(ctx context.Context, _, i int) error {
		cluster := &sickCluster{peer: c.peers[i], seeded: true}
		err := cluster.start(ctx, c.dir, s.leader)
		started.Done()
		if err == nil {
			started.Wait()
			results[i], err = cluster.play(ctx, s)
		}
		if err = errors.Join(err, cluster.close(), c.keepLogs(cluster, name), os.RemoveAll(cluster.dir)); err != nil {
			return fmt.Errorf("%s: %w", cluster.peer.name, err)
		}
		return nil
	})
}

func (c comparison) keepLogs(cluster *sickCluster, name string) error {
	if c.cfg.logs == "" {
		return nil
	}
	to := filepath.Join(c.cfg.logs, name, cluster.peer.name)
	logs, err := filepath.Glob(filepath.Join(cluster.dir, "m*.log"))
	errs := []error{err, os.MkdirAll(to, 0o700)}
	for _, log := range logs {
		errs = append(errs, replaceFile(filepath.Join(to, filepath.Base(log)), log))
	}
	return errors.Join(errs...)
}

// clearlyWorse leaves room for the two seconds by which one election may take longer than another.
func (m measure) clearlyWorse(got, reference float64) bool {
	switch m {
	case failedRequests:
		return got > 1.1*reference+2*clientRate
	case secondsToRecover:
		return got > reference+2
	}
	return got > reference
}

// findings returns what is clearly worse in all runs.
func (r seedResult) findings() (all []finding) {
	for peer, result := range r.runs[0] {
		for client := range result.clients {
			for m := range measures {
				asGood := func(run []runResult) bool {
					return !m.clearlyWorse(run[peer].clients[client].harm[m], run[0].clients[client].harm[m])
				}
				if !slices.ContainsFunc(r.runs, asGood) {
					all = append(all, finding{peer, client, m})
				}
			}
		}
	}
	return all
}

var errFinding = errors.New("it has a finding")

// printSeed returns errFinding for a wrong answer, for clearly more traffic, and for a finding that is not known.
func (c comparison) printSeed(out io.Writer, seed int, r seedResult) error {
	var b strings.Builder
	var found error
	fmt.Fprintf(&b, "- seed %d: %v\n", seed, r.schedule)
	for _, run := range r.runs {
		for peer, result := range run {
			if len(result.wrong) == 0 {
				continue
			}
			fmt.Fprintf(&b, "  - WRONG: %s: %s (%d in all)\n", c.peers[peer].name, result.wrong[0], len(result.wrong))
			if peer > 0 {
				found = errFinding
			}
		}
	}
	for _, f := range r.findings() {
		label := "FINDING"
		if known := r.knownAs(f); known != "" {
			label = "known (" + known + ")"
		} else {
			found = errFinding
		}
		fmt.Fprintf(&b, "  - %s: %s, %s: %s %.3v, %s %.3v\n", label, r.runs[0][0].clients[f.client].name, measureNames[f.measure],
			c.peers[f.peer].name, r.figures(f, f.peer), c.peers[0].name, r.figures(f, 0))
	}
	for _, peer := range r.flooders() {
		found = errFinding
		fmt.Fprintf(&b, "  - FINDING: MB between the members: %s %.1f, %s %.1f\n", c.peers[peer].name, r.megabytes(peer), c.peers[0].name, r.megabytes(0))
	}
	_, err := io.WriteString(out, b.String())
	return errors.Join(found, err)
}

// figures returns what the client of a finding has noticed with a peer, in each run.
func (r seedResult) figures(f finding, peer int) (all []float64) {
	for _, run := range r.runs {
		all = append(all, run[peer].clients[f.client].harm[f.measure])
	}
	return all
}

// printTotals adds up the first run of each seed.
func (c comparison) printTotals(out io.Writer, results []seedResult) error {
	var b strings.Builder
	fmt.Fprintf(&b, "\n%s\n\n| client, %d seeds | peer | requests | %s |\n", machine(), len(results), strings.Join(measureNames[:], " | "))
	b.WriteString(strings.Repeat("| --- ", 3+len(measureNames)) + "|\n")
	for _, kind := range clientKinds {
		for peer, p := range c.peers {
			total := totalOf(results, peer, kind)
			fmt.Fprintf(&b, "| %s | %s | %d |", kind, p.name, total.requests)
			for _, harm := range total.harm {
				fmt.Fprintf(&b, " %.0f |", harm)
			}
			b.WriteString("\n")
		}
	}
	b.WriteString("\n| peer | MB between the members |\n| --- | --- |\n")
	for peer, p := range c.peers {
		total := 0.0
		for _, r := range results {
			total += r.runs[0][peer].megabytes
		}
		fmt.Fprintf(&b, "| %s | %.1f |\n", p.name, total)
	}
	_, err := io.WriteString(out, b.String())
	return err
}

func totalOf(results []seedResult, peer int, kind string) (total clientResult) {
	for _, r := range results {
		for _, client := range r.runs[0][peer].clients {
			if client.kind != kind {
				continue
			}
			total.requests += client.requests
			for m, harm := range client.harm {
				total.harm[m] += harm
			}
		}
	}
	return total
}
