// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestRows runs every row on every peer but kine, small and short. It asserts that everything was measured and
// that every operation succeeded, and nothing about how fast. The rows mostly wait, so two runs share the time.
func TestRows(t *testing.T) {
	t.Parallel()
	for _, peers := range []string{"etcd,floor,etcd-wal", "keelson,no-history,shipping"} {
		t.Run(peers, func(t *testing.T) {
			t.Parallel()
			testRows(t, peers)
		})
	}
}

func TestMain(m *testing.M) {
	restWindow = 50 * time.Millisecond
	m.Run()
}

func testRows(t *testing.T, peers string) {
	dir, err := os.MkdirTemp("/var/tmp", "bench-test-") // in memory, nothing would be written to a disk
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	cfg, err := parse([]string{
		"-rounds=1", "-duration=100ms", "-pods=600", "-many-pods=1200", "-nodes=10000", "-dir=" + dir,
		"-watched-pods=200", "-wal-mb=1", "-ctl-crds=5", "-ctl-objects=200",
		"-real-pods=400", "-huge-pods=600", "-rest", "-rest-pods=300", "-rest-period=100ms", "-peers=" + peers,
	}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	var table bytes.Buffer
	if err := run(t.Context(), cfg, &table, testWriter{t}); err != nil {
		t.Fatal(err)
	}
	for _, name := range cfg.peers {
		p := knownPeer(name)
		measured := strings.Count(table.String(), "| "+p.name+" |")
		wanted := 0
		for _, r := range allRows(cfg) {
			if p.can(r.needs) {
				wanted++
			}
		}
		if measured != wanted {
			t.Errorf("%s: %d rows, want %d", p.name, measured, wanted)
		}
	}
	for line := range strings.Lines(table.String()) {
		if strings.Contains(line, "| 0.00 ") || strings.Contains(line, "NaN") {
			t.Errorf("a result of nothing: %s", line)
		}
	}
	if t.Failed() {
		t.Log(table.String())
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

// TestSoak looks for a time line of both servers, and draws it. One of them is given as a binary.
func TestSoak(t *testing.T) {
	t.Parallel()
	built, err := buildPeers(t.Context(), []string{"keelson"}, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := parse([]string{
		"-soak=1200ms", "-dir=" + t.TempDir(), "-peers=etcd,before=" + built[0].binary,
	}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	var lines bytes.Buffer
	if err := run(t.Context(), cfg, &lines, testWriter{t}); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"etcd", "before"} {
		if !strings.Contains(lines.String(), "\n"+name+",") {
			t.Errorf("no time line of %s:\n%s", name, lines.String())
		}
	}
	var picture strings.Builder
	if err := plotSoak(&lines, &picture); err != nil || !strings.Contains(picture.String(), ">etcd p99<") {
		t.Errorf("the picture, with %v:\n%s", err, picture.String())
	}
}

// testWriter logs what is written to it.
type testWriter struct{ t *testing.T }

func (w testWriter) Write(p []byte) (int, error) {
	w.t.Log(strings.TrimSpace(string(p)))
	return len(p), nil
}

func TestParseRefuses(t *testing.T) {
	for _, args := range [][]string{
		{"-rows=("}, {"-rounds=0"}, {"-duration=0s"}, {"-pods=-1"}, {"-nodes=1"}, {"surplus"}, {"-unknown"},
		{"-real-pods=0"}, {"-watched-pods=0"}, {"-huge-pods=-1"}, {"-rest-pods=0"}, {"-rest-period=0s"}, {"-wear=-1s"},
		{"-members=0"}, {"-ctl-crds=2"}, {"-ctl-objects=0"}, {"-volume-cache=warm,hot"},
	} {
		if _, err := parse(args, io.Discard); err == nil {
			t.Errorf("%v was taken", args)
		}
	}
}

func TestRunRefuses(t *testing.T) {
	for name, args := range map[string][]string{
		"no row is called":              {"-rows=nothing"},
		`no row is called "^rest-"`:     {"-rows=^rest-"},
		"no peer is called":             {"-peers=nobody"},
		"needs another name":            {"-peers=etcd=keelson"},
		"no such file":                  {"-peers=before=nowhere"},
		"huge-load needs 33600000.0 GB": {"-huge-pods=1000000000000", "-rows=huge"},
	} {
		cfg, err := parse(append(args, "-real-pods=1", "-watched-pods=1", "-dir="+t.TempDir()), io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		if err := run(t.Context(), cfg, io.Discard, io.Discard); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%v: %v", args, err)
		}
	}
}

func TestPercentile(t *testing.T) {
	var all latencies
	for i := range 100 {
		all = append(all, time.Duration(i+1))
	}
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	for p, want := range map[float64]time.Duration{0: 1, .5: 50, .99: 99, 1: 100} {
		if got := all.percentile(p); got != want {
			t.Errorf("percentile %v: %d, want %d", p, got, want)
		}
	}
	if got := (latencies)(nil).percentile(.5); got != 0 {
		t.Errorf("percentile of nothing: %d", got)
	}
}

func TestRatioIsThatOfMedians(t *testing.T) {
	base := []measurement{{value: 100}, {value: 200}, {value: 300}}
	rounds := []measurement{{value: 200}, {value: 210}, {value: 330}}
	if got := ratio(base, rounds); got != "1.05x" {
		t.Errorf("ratio %s", got)
	}
	if got := ratio(nil, rounds); got != "-" {
		t.Errorf("ratio to nothing %s", got)
	}
	if got := ratio(base, []measurement{{value: -40}}); got != "-" {
		t.Errorf("ratio of a negative difference %s", got)
	}
	if unknown := math.NaN(); ratio(base, []measurement{{value: unknown}}) != "-" || figure(unknown) != "-" {
		t.Error("a figure that is not known is not a dash")
	}
}

// TestLateOperationsCount runs a load that is twice as much as its caller can do.
func TestLateOperationsCount(t *testing.T) {
	l := load{callers: 1, perSecond: 1000, duration: 100 * time.Millisecond, op: func(ctx context.Context, _ int, _ *rand.Rand) error {
		return sleep(ctx, 2*time.Millisecond)
	}}
	out, err := l.run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if n := len(out.latencies); n < 100 || out.latencies.percentile(1) < 100*time.Millisecond {
		t.Errorf("%d operations, and the last one waited for %v", n, out.latencies.percentile(1))
	}
}

// TestStalledWritesTimeOut runs a load against a server that never answers.
func TestStalledWritesTimeOut(t *testing.T) {
	var failures writeFailures
	stall := func(ctx context.Context, _ int, _ *rand.Rand) error {
		<-ctx.Done()
		return failures.count(ctx, ctx.Err())
	}
	out, err := load{callers: 1, perSecond: 1000, duration: 100 * time.Millisecond, timeout: time.Second, op: stall}.run(t.Context())
	if n := len(out.latencies); err != nil || n == 0 || failures.timedOut.Load() != int64(n) {
		t.Errorf("of %d writes, %s; error: %v", n, &failures, err)
	}
}

func TestGroups(t *testing.T) {
	var sizes []int
	var rows []row
	some, others := new(objects), new(objects)
	for _, s := range []setup{{}, {}, {pods: 5}, {pods: 5}, {pods: 7}, {pods: 5}, {objects: some}, {objects: some}, {objects: others}} {
		rows = append(rows, row{setup: s})
	}
	for _, g := range groups(rows) {
		sizes = append(sizes, len(g))
	}
	if !slices.Equal(sizes, []int{1, 1, 2, 1, 1, 2, 1}) {
		t.Errorf("groups of %v", sizes)
	}
}

func TestThousands(t *testing.T) {
	for n, want := range map[int]string{7: "7", 999: "999", 1000: "1,000", 20_000: "20,000", 1_002_003: "1,002,003"} {
		if got := thousands(n); got != want {
			t.Errorf("%d: %s, want %s", n, got, want)
		}
	}
}
