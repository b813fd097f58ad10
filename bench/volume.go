// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// volumeRows are the names of the table's rows, in their order.
var volumeRows = []string{
	"start", "lists", "later", "streams", "writes", "first-compaction", "compaction", "scrub-tree", "scrub-rows",
	"join", "doctor", "snapshot", "backup", "restore", "restored", "keep-up",
}

const volumeHeader = "| step | cache | peer | s | reads | MB read | × store | MB written | × store | limit, MB " +
	"| anonymous, MB | resident, MB | working set, MB | p99, ms | longest, ms | notes |\n" +
	"| --- | --- | --- | --: | --: | --: | --: | --: | --: | --: | --: | --: | --: | --: | --: | --- |\n"

// volumeResult is a line of the table.
type volumeResult struct {
	row, peer         string
	cache             cacheState
	took              time.Duration
	traffic           []traffic // of each disk
	storeBytes, limit int64
	updatedBytes      int64 // of the values that keep-up has written
	memory            memoryUse
	latencies         latencies
	notes             []string
}

func (r *volumeResult) note(format string, args ...any) {
	r.notes = append(r.notes, fmt.Sprintf(format, args...))
}

func (r *volumeResult) String() string {
	each := func(format string, unit int64, of func(traffic) int64) string {
		var parts []string
		for _, t := range r.traffic {
			parts = append(parts, fmt.Sprintf(format, float64(of(t))/float64(unit)))
		}
		return strings.Join(parts, " + ")
	}
	read := func(t traffic) int64 { return t.readBytes }
	written := func(t traffic) int64 { return t.writtenBytes }
	notes := r.notes
	if r.updatedBytes > 0 {
		notes = append(slices.Clone(notes), each("%.1f bytes written for each byte of the updates", r.updatedBytes, written))
	}
	return "| " + strings.Join([]string{
		r.row, cmp.Or(string(r.cache), "-"), r.peer, orDash(r.took.Seconds()), each("%.0f", 1, func(t traffic) int64 { return t.reads }),
		each("%.0f", 1e6, read), each("%.1f", r.storeBytes, read),
		each("%.0f", 1e6, written), each("%.1f", r.storeBytes, written),
		orDash(float64(r.limit) / 1e6), orDash(float64(r.memory.anonymous) / 1e6),
		orDash(float64(r.memory.resident) / 1e6), orDash(float64(r.memory.workingSet) / 1e6),
		orDash(inMilliseconds(r.latencies.percentile(0.99))), orDash(inMilliseconds(r.latencies.percentile(1))),
		strings.Join(notes, "; "),
	}, " | ") + " |\n"
}

// canMeasureVolumes returns what this machine lacks for -volume.
func canMeasureVolumes() error {
	if os.Geteuid() != 0 {
		return errors.New("-volume needs root, to mount loop devices: nothing was measured")
	}
	for _, path := range []string{"/dev/fuse", "/dev/loop-control"} {
		if _, err := os.Stat(path); err != nil {
			return fmt.Errorf("-volume needs FUSE and loop devices: %w", err)
		}
	}
	group, err := newCgroup(0)
	if err != nil {
		return err
	}
	return group.remove()
}

// measureVolumes prints the table of -volume. The peers run one after the other, so that one store takes space.
func measureVolumes(ctx context.Context, cfg config, out, progress io.Writer) (err error) {
	if !slices.ContainsFunc(volumeRows, cfg.rows.MatchString) {
		return fmt.Errorf("no step is called %q: choose from %s", cfg.rows, strings.Join(volumeRows, ", "))
	}
	if err := canMeasureVolumes(); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(cfg.dir, "keelson-bench-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	cfg.dir, cfg.logs = dir, cmp.Or(cfg.logs, dir)
	_, _ = fmt.Fprintln(progress, "building", strings.Join(cfg.peers, ", "))
	peers, err := buildPeers(ctx, cfg.peers, dir)
	if err := errors.Join(err, runToEnd(ctx, "go", "build", "-o", dir, "./slowdisk"), os.MkdirAll(cfg.logs, 0o750)); err != nil {
		return err
	}
	store, err := newVolumeStore(ctx, cfg.volume)
	if err != nil {
		return err
	}
	_, _ = fmt.Fprint(progress, volumeHeader)
	var all []*volumeResult
	for _, p := range peers {
		if p.can(clustering) {
			r := &volumeRun{cfg: cfg, peer: p, store: store, progress: progress, podVersion: 1000}
			err = errors.Join(err, r.run(ctx), r.close())
			all = append(all, r.results...)
		}
	}
	slices.SortStableFunc(all, func(a, b *volumeResult) int {
		return cmp.Or(slices.Index(volumeRows, a.row)-slices.Index(volumeRows, b.row), cmp.Compare(a.cache, b.cache))
	})
	_, _ = fmt.Fprintf(out, "%d MB; %s\n\n%s", cfg.volume, machine(), volumeHeader)
	for _, r := range all {
		_, _ = fmt.Fprint(out, r)
	}
	return err
}

// volumeRun takes one peer through the steps.
type volumeRun struct {
	cleanups
	cfg        config
	peer       *peer
	store      *volumeStore
	progress   io.Writer
	tool       string  // keelsonctl or etcdutl
	server     *server // has the place of the first member, but no processes
	client     *client // of the first member
	disk       *cloudDisk
	location   *cloudDisk // of the backup; always at full speed
	storeBytes int64
	podVersion int // of the last updates beside a step; above those of the load
	results    []*volumeResult
}

func (r *volumeRun) isEtcd() bool { return !r.peer.can(remembering) }

// wants says whether one of the rows is selected.
func (r *volumeRun) wants(rows ...string) bool {
	return slices.ContainsFunc(rows, r.cfg.rows.MatchString)
}

func (r *volumeRun) run(ctx context.Context) error {
	if err := r.prepare(ctx); err != nil {
		return err
	}
	if err := r.step(ctx, stepSetup{name: "load"}, (*volumeStep).load); err != nil {
		return fmt.Errorf("load %s: %w", r.peer.name, err)
	}
	for _, plan := range r.plans() {
		for _, cache := range r.cfg.volumeCache {
			if plan.wanted && ctx.Err() == nil {
				r.follow(ctx, plan, cache)
			}
		}
	}
	return ctx.Err()
}

// stepPlan says how to run a step.
type stepPlan struct {
	name       string
	wanted     bool
	limit      int64    // with little page cache
	before, do stepWork // before is not measured, and may be nil
}

// plans are in the order in which the steps run. keep-up is last, because it enlarges the files.
func (r *volumeRun) plans() []stepPlan {
	tight, tidy := r.store.tightLimit(), (*volumeStep).tidy
	restores := r.wants("restore", "restored")
	return []stepPlan{
		{"start", r.wants("start", "lists", "later"), r.store.advisedLimit(), tidy, (*volumeStep).startAndList},
		{"streams", r.wants("streams"), tight, tidy, (*volumeStep).streams},
		{"writes", r.wants("writes"), tight, nil, (*volumeStep).onlyWrites},
		{"compaction", r.wants("first-compaction", "compaction"), tight, (*volumeStep).age, (*volumeStep).compaction},
		{"scrub-tree", r.wants("scrub-tree", "scrub-rows") && !r.isEtcd(), tight, nil, (*volumeStep).scrub},
		{"join", r.wants("join", "doctor"), tight, tidy, (*volumeStep).join},
		{"snapshot", r.wants("snapshot") || (restores && r.isEtcd()), tight, tidy, (*volumeStep).snapshot},
		{"backup", (r.wants("backup") || restores) && !r.isEtcd(), tight, tidy, (*volumeStep).backup},
		{"restore", restores, tight, nil, (*volumeStep).restore},
		{"keep-up", r.wants("keep-up"), tight, tidy, (*volumeStep).keepUp},
	}
}

// follow runs a step in one state of the cache. The table shows its failures.
func (r *volumeRun) follow(ctx context.Context, plan stepPlan, cache cacheState) {
	setup := stepSetup{name: plan.name, cache: cache, limit: int64(r.cfg.volumeLimit) * 1e6}
	if setup.limit == 0 && cache == littleCache {
		setup.limit = plan.limit
	}
	for {
		if plan.before != nil {
			_ = r.step(ctx, stepSetup{name: "before-" + plan.name}, plan.before)
		}
		err := r.step(ctx, setup, plan.do)
		if !errors.Is(err, errOutOfMemory) || !r.isEtcd() || setup.limit == 0 {
			return
		}
		setup.limit *= 2
	}
}

// prepare makes what the steps share.
func (r *volumeRun) prepare(ctx context.Context) (err error) {
	if err := r.findTool(ctx); err != nil {
		return err
	}
	if r.disk, err = newCloudDisk(ctx, filepath.Join(r.cfg.dir, "disk.first"), r.cfg.volume); err != nil {
		return err
	}
	r.onClose(r.disk.close)
	if r.location, err = newCloudDisk(ctx, filepath.Join(r.cfg.dir, "disk.backups"), r.cfg.volume); err != nil {
		return err
	}
	r.onClose(r.location.close)
	r.server = &server{dataDir: r.disk.path("data"), quota: max(quotaBytes, int64(r.cfg.volume)*3e6)}
	first, err := r.server.newPlace(0)
	if err != nil {
		return err
	}
	r.server.places, r.server.addresses = []place{first}, []string{first.client}
	if r.client, err = r.server.dial(connections); err == nil {
		r.onClose(r.client.close)
	}
	return err
}

// findTool builds etcdutl or keelsonctl, unless the peer is a binary that has keelsonctl beside it.
func (r *volumeRun) findTool(ctx context.Context) (err error) {
	if r.isEtcd() {
		r.tool = filepath.Join(r.cfg.dir, "etcdutl")
		return runToEnd(ctx, "go", "build", "-C", "..", "-o", r.tool, "go.etcd.io/etcd/etcdutl/v3")
	}
	r.tool, err = r.peer.keelsonctl(ctx)
	return err
}
