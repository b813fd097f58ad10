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
	"time"
)

// measurement is what one round of a row on one peer gives. Figures that a row does not have are 0.
type measurement struct {
	value        float64 // in the row's unit
	p50, p99     time.Duration
	cpu          time.Duration // of the server, for an operation
	writtenBytes float64       // by the server, for an operation
	memoryBytes  int64
	memory       memoryUse // only in the rows rest-*
	// eventP50 and eventP99 are the times from a write's beginning until a watch has its event.
	eventP50, eventP99 time.Duration
	longest            time.Duration // of the operations
}

// metered runs the part of a row that counts. run returns the row's value and the latency of each operation; work that
// has no such latencies is one operation. The measurement covers what the server did until it was at rest.
func (s *server) metered(ctx context.Context, run func() (value float64, all latencies, err error)) (measurement, error) {
	before, err := s.usage()
	if err != nil {
		return measurement{}, err
	}
	value, all, err := run()
	if err != nil {
		return measurement{}, err
	}
	after, err := s.rest(ctx)
	n := max(len(all), 1)
	return measurement{
		value: value,
		p50:   all.percentile(.50), p99: all.percentile(.99), longest: all.percentile(1),
		cpu:          (after.cpu - before.cpu) / time.Duration(n),
		writtenBytes: float64(after.writtenBytes-before.writtenBytes) / float64(n),
		memoryBytes:  after.memoryBytes,
	}, err
}

// cell names the measurements of a row on a peer.
type cell struct{ row, peer string }

// results are the measurements of each cell: one for each round, or for each turn.
type results map[cell][]measurement

// measurer runs rows on peers.
type measurer struct {
	cfg      config
	dir      string
	progress io.Writer
	results  results
}

// measure runs the rounds. Rows that want the same store in the same state share a server.
func (m *measurer) measure(ctx context.Context, peers []*peer, rows []row) error {
	for round := range m.cfg.rounds {
		for _, group := range groups(rows) {
			order := slices.Clone(peers)
			if round%2 == 1 { // a server may profit from the one before it
				slices.Reverse(order)
			}
			together := 1
			if group[0].turns > 0 {
				together = len(order)
			}
			var errs []error // a store may be too much for one peer only
			for some := range slices.Chunk(order, together) {
				errs = append(errs, m.group(ctx, some, group, round))
			}
			if err := errors.Join(errs...); err != nil {
				return err
			}
		}
	}
	return nil
}

// groups cuts rows, in their order, where a new server is needed.
func groups(rows []row) [][]row {
	var all [][]row
	for i, r := range rows {
		hasContent := r.pods > 0 || r.objects != nil
		sharesServer := i > 0 && hasContent && r.sameStore(rows[i-1].setup)
		if sharesServer {
			all[len(all)-1] = append(all[len(all)-1], r)
		} else {
			all = append(all, []row{r})
		}
	}
	return all
}

// group measures rows that share a server, on some peers. Their servers run at the same time, and take turns.
func (m *measurer) group(ctx context.Context, peers []*peer, rows []row, round int) (err error) {
	var servers []*server
	defer func() {
		for _, s := range servers {
			err = errors.Join(err, s.stop())
		}
		for _, p := range peers {
			err = errors.Join(err, os.RemoveAll(m.dataDir(p))) // the next peer may need the space
		}
	}()
	for _, p := range peers {
		first := slices.IndexFunc(rows, func(r row) bool { return p.can(r.needs) })
		if first < 0 || ctx.Err() != nil {
			continue
		}
		s, err := m.serverFor(ctx, p, rows[first])
		if err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
		servers = append(servers, s)
	}
	for _, r := range rows {
		for range max(r.turns, 1) {
			if err := m.turn(ctx, servers, r, round); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}

// turn measures a row once on each server that can do it.
func (m *measurer) turn(ctx context.Context, servers []*server, r row, round int) error {
	for _, s := range servers {
		if !s.peer.can(r.needs) {
			continue
		}
		fmt.Fprintf(m.progress, "round %d: %s on %s\n", round+1, r.name, s.peer.name)
		result, err := r.run(ctx, s)
		if err != nil {
			return errors.Join(fmt.Errorf("%s: %s: %w", s.peer.name, r.name, err), s.logTail())
		}
		at := cell{r.name, s.peer.name}
		m.results[at] = append(m.results[at], result)
	}
	return nil
}

// dataDir is where p has its data while it is measured.
func (m *measurer) dataDir(p *peer) string { return filepath.Join(m.dir, p.name+".data") }

// serverFor starts p with the members and pods that r wants. What is loaded into a single member is kept
// for the next rounds, if the peer can start with it: the members of a cluster have new addresses each time.
func (m *measurer) serverFor(ctx context.Context, p *peer, r row) (_ *server, err error) {
	if o := r.objects; o != nil && o.maker == nil {
		if o.maker, err = o.prepare(ctx, o.count); err != nil {
			return nil, err
		}
	}
	data, pods := m.dataDir(p), r.pods
	if pods == 0 || r.members > 1 || !p.can(restarting) {
		s, err := startServer(ctx, p, data, r.setup)
		if err != nil || pods == 0 {
			return s, err
		}
		if err := loadPods(ctx, s, pods); err != nil {
			return nil, errors.Join(err, s.stop())
		}
		return s, nil
	}
	loaded := filepath.Join(m.dir, fmt.Sprintf("%s.%d-pods", p.name, pods))
	if _, err := os.Stat(loaded); errors.Is(err, os.ErrNotExist) {
		fmt.Fprintf(m.progress, "loading %d pods into %s\n", pods, p.name)
		if err := prepare(ctx, p, loaded, pods); err != nil {
			return nil, errors.Join(err, os.RemoveAll(loaded))
		}
	}
	if err := copyDir(loaded, data); err != nil {
		return nil, err
	}
	// The rows measure a usual start. The first one after a copy takes longer, because keelson then checks all data.
	s, err := startServer(ctx, p, data, r.setup)
	if err == nil {
		err = s.stop()
	}
	if err != nil {
		return nil, err
	}
	return startServer(ctx, p, data, r.setup)
}

// prepare makes a data directory with pods in it.
func prepare(ctx context.Context, p *peer, dir string, pods int) error {
	s, err := startServer(ctx, p, dir, single)
	if err != nil {
		return err
	}
	err = loadPods(ctx, s, pods)
	if err == nil {
		_, err = s.rest(ctx)
	}
	return errors.Join(err, s.stop())
}
