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
		p50:   all.percentile(.50), p99: all.percentile(.99),
		cpu:          (after.cpu - before.cpu) / time.Duration(n),
		writtenBytes: float64(after.writtenBytes-before.writtenBytes) / float64(n),
		memoryBytes:  after.memoryBytes,
	}, err
}

// cell names the measurements of a row on a peer.
type cell struct{ row, peer string }

// results are the measurements of each cell, by round.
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
			var errs []error // a store may be too much for one peer only
			for _, p := range order {
				if err := m.group(ctx, p, group, round); err != nil {
					errs = append(errs, fmt.Errorf("%s: %w", p.name, err))
				}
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
		if i > 0 && (r.pods > 0 || r.objects != nil) && r.setup == rows[i-1].setup {
			all[len(all)-1] = append(all[len(all)-1], r)
		} else {
			all = append(all, []row{r})
		}
	}
	return all
}

// group measures rows that share a server, on p.
func (m *measurer) group(ctx context.Context, p *peer, rows []row, round int) (err error) {
	rows = slices.DeleteFunc(slices.Clone(rows), func(r row) bool { return !p.can(r.needs) })
	if len(rows) == 0 || ctx.Err() != nil {
		return ctx.Err()
	}
	if o := rows[0].objects; o != nil && o.maker == nil {
		if o.maker, err = o.prepare(ctx, o.count); err != nil {
			return err
		}
	}
	defer func() { err = errors.Join(err, os.RemoveAll(m.dataDir(p))) }() // the next peer may need the space
	s, err := m.serverFor(ctx, p, rows[0])
	if err != nil {
		return err
	}
	for _, r := range rows {
		fmt.Fprintf(m.progress, "round %d: %s on %s\n", round+1, r.name, p.name)
		result, err := r.run(ctx, s)
		if err != nil {
			return errors.Join(fmt.Errorf("%s: %w", r.name, err), s.stop(), s.logTail())
		}
		m.results[cell{r.name, p.name}] = append(m.results[cell{r.name, p.name}], result)
	}
	return s.stop()
}

// dataDir is where p has its data while it is measured.
func (m *measurer) dataDir(p *peer) string { return filepath.Join(m.dir, p.name+".data") }

// serverFor starts p with the members and pods that r wants. What is loaded into a single member is kept
// for the next rounds, if the peer can start with it: the members of a cluster have new addresses each time.
func (m *measurer) serverFor(ctx context.Context, p *peer, r row) (*server, error) {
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
