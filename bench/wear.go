// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// A small cluster in its steady state.
const (
	wearLeases     = 6
	wearLeaseBytes = 416
	// wearCycle has one compaction, as kube-apiserver makes them.
	wearCycle = 5 * time.Minute
	// batchFlag is given to a second server of each keelson.
	batchFlag = "--backend-batch-interval=15s"
)

// wearRates are in writes a second.
var wearRates = []float64{2.5, 0.3}

// wearRun is a peer at one rate, on a device of its own.
type wearRun struct {
	label   string
	rate    float64
	server  *server
	device  device
	writes  int
	written int64 // bytes
	spare   int64 // bytes of one spare snapshot
}

// wear prints a table of what reaches the device of each peer at each rate. The servers are nearly idle, and a device
// counts only its own writes, so all run in the same period.
func wear(ctx context.Context, period time.Duration, peers []*peer, dir string, out io.Writer) (err error) {
	var runs []*wearRun
	for _, rate := range wearRates {
		for _, p := range withBatching(peers) {
			r := &wearRun{label: p.name, rate: rate, device: device(filepath.Join(dir, fmt.Sprint("wear", len(runs))))}
			runs = append(runs, r)
			defer func() { err = errors.Join(err, r.close()) }()
			if err := r.start(ctx, *p); err != nil {
				return fmt.Errorf("%s: %w", r.label, err)
			}
		}
	}
	if err := forEach(ctx, len(runs), len(runs), func(ctx context.Context, _, i int) error {
		err := runs[i].measure(ctx, period)
		if err != nil && ctx.Err() == nil { // not an interrupt, nor the failure of another server
			return errors.Join(fmt.Errorf("%s: %w", runs[i].label, err), runs[i].server.logTail())
		}
		return err
	}); err != nil {
		return err
	}
	for _, r := range runs {
		if err := r.measureSpare(ctx); err != nil {
			return errors.Join(fmt.Errorf("%s: %w", r.label, err), r.server.logTail())
		}
	}
	return printWear(out, runs, period)
}

// withBatching returns the peers, and after each keelson the same one with batchFlag.
func withBatching(peers []*peer) []*peer {
	var all []*peer
	for _, p := range peers {
		all = append(all, p)
		if p.can(remembering) { // only a keelson does
			batched := *p
			batched.name += " " + batchFlag
			batched.args = func(cluster []place, i int) []string { return append(p.args(cluster, i), batchFlag) }
			all = append(all, &batched)
		}
	}
	return all
}

// start starts p on a new device.
func (r *wearRun) start(ctx context.Context, p peer) (err error) {
	p.name = filepath.Base(string(r.device)) // each server needs its own file for its output
	if err = r.device.mount(ctx); err == nil {
		r.server, err = startServer(ctx, &p, filepath.Join(string(r.device), "data"), single)
	}
	return err
}

// close takes down as much as start has made.
func (r *wearRun) close() (err error) {
	if r.server != nil {
		err = r.server.stop()
	}
	return errors.Join(err, r.device.unmount())
}

// measure counts what reaches the device during the writes of a period.
func (r *wearRun) measure(ctx context.Context, period time.Duration) error {
	c, err := r.server.dial(1)
	if err != nil {
		return err
	}
	defer func() { _ = c.close() }() // every answer has arrived
	if _, err := r.server.rest(ctx); err != nil {
		return err
	}
	before, err := r.device.written()
	if err != nil {
		return err
	}
	if err := r.write(ctx, c, period); err != nil {
		return err
	}
	after, err := r.device.written()
	r.written = after - before
	return err
}

// write renews the Leases for a period. It compacts at four fifths of each cycle, so that the compaction has something
// to remove, and time to end.
func (r *wearRun) write(ctx context.Context, c *client, period time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, period+operationTimeout) // ends the wait for a server that has died
	defer cancel()
	began := time.Now()
	cycle := min(period, wearCycle)
	compaction := cycle * 4 / 5
	var revision int64
	for {
		due := time.Duration(float64(r.writes) / r.rate * float64(time.Second))
		next := min(due, compaction, period)
		err := sleep(ctx, time.Until(began.Add(next)))
		switch {
		case err != nil || next == period:
			return err
		case next == compaction:
			compaction += cycle
			if r.server.peer.can(compacting) {
				_, err = c.kv(0).Compact(ctx, &pb.CompactionRequest{Revision: revision})
			}
		default:
			var resp *pb.PutResponse
			n := r.writes % wearLeases
			resp, err = c.kv(0).Put(ctx, &pb.PutRequest{Key: leaseKey(n), Value: renewedLease(n, wearLeaseBytes)})
			revision = resp.GetHeader().GetRevision()
			r.writes++
		}
		if err != nil {
			return err
		}
	}
}

// printWear prints a line for each run. The first one of a rate is what the others are compared with.
func printWear(out io.Writer, runs []*wearRun, period time.Duration) error {
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n\n| writes a second | peer | GB a day | against %s | kB a write | MB a spare snapshot |\n", machine(), runs[0].label)
	b.WriteString("| --- | --- | --- | --- | --- | --- |\n")
	base := runs[0]
	for _, r := range runs {
		if r.rate != base.rate {
			base = r
		}
		fmt.Fprintf(&b, "| %g | %s | %s | %.2fx | %s | %s |\n", r.rate, r.label, figure(r.daily(period)/1e9),
			r.daily(period)/base.daily(period), figure(float64(r.written)/1e3/float64(r.writes)), figure(float64(r.spare)/1e6))
	}
	_, err := io.WriteString(out, b.String())
	return err
}
