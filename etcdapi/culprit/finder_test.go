// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package culprit

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/etcdapi/quota"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/sqldb"
)

// fixture is a Finder on a real store. The test sets the time and the quota's report.
type fixture struct {
	*testing.T
	*Finder
	store  *sqlstore.Store
	clock  *clockwork.FakeClock
	logs   *observer.ObservedLogs
	report quota.Report
	index  uint64
}

func start(t *testing.T) *fixture {
	t.Helper()
	return startWith(t, sqlstore.Options{})
}

func startWith(t *testing.T, opts sqlstore.Options) *fixture {
	t.Helper()
	t.Parallel()
	opts.DB = sqldb.Options{Path: filepath.Join(t.TempDir(), "keelson.db"), Clock: clockwork.NewRealClock()}
	store, err := sqlstore.Open(t.Context(), opts)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close(context.Background()) })
	core, logs := observer.New(zap.WarnLevel)
	f := &fixture{T: t, store: store, clock: clockwork.NewFakeClock(), logs: logs}
	f.Finder = New(Options{Clock: f.clock, Logger: zap.New(core), Store: store, Report: func(n int) quota.Report {
		r := f.report
		r.Consumers = r.Consumers[:min(n, len(r.Consumers))]
		return r
	}})
	return f
}

func (f *fixture) apply(r *pb.InternalRaftRequest) {
	f.Helper()
	f.index++
	r.Header = &pb.RequestHeader{ID: f.index}
	data, err := proto.Marshal(r)
	if err != nil {
		f.Fatal(err)
	}
	if out, err := f.store.Apply([]sqlstore.Entry{{Index: f.index, Term: 1, Data: data}}, nil); err != nil || out[0].Err != nil {
		f.Fatal(out, err)
	}
}

func (f *fixture) put(key, value string, times int) {
	for range times {
		f.apply(&pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte(key), Value: []byte(value)}})
	}
}

// periods calls write and looks, once for each search. It returns the names of the last look.
func (f *fixture) periods(n int, write func()) (names []string) {
	for range n {
		write()
		f.clock.Advance(searchEvery)
		names = nil
		for _, c := range f.Look(f.Context()) {
			names = append(names, c.Name)
		}
	}
	return names
}

// scrape returns the metrics as text. The registry refuses invalid and equal series.
func (f *fixture) scrape() string {
	f.Helper()
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(f.Finder)
	families, err := registry.Gather()
	if err != nil {
		f.Fatal(err)
	}
	var text strings.Builder
	for _, family := range families {
		for _, m := range family.Metric {
			text.WriteString(family.GetName())
			for _, l := range m.Label {
				text.WriteString(" " + l.GetName() + "=" + l.GetValue())
			}
			text.WriteString("\n")
		}
	}
	return text.String()
}

// written returns an object whose managers have written at some seconds.
func written(bytes int, managers map[string]int) string {
	var entries []string
	for name, second := range managers {
		entries = append(entries, fmt.Sprintf(`{"manager":%q,"time":%q}`, name, time.Unix(int64(1e9+second), 0).UTC().Format(time.RFC3339)))
	}
	return `{"apiVersion":"v1","data":"` + strings.Repeat("x", bytes) + `","metadata":{"managedFields":[` + strings.Join(entries, ",") + `]}}`
}

func by(manager string) string { return written(0, map[string]int{manager: 0}) }

func TestLoop(t *testing.T) {
	f := start(t)
	second := 0
	write := func() {
		f.put("/registry/leases/kube-system/fast-election", by("cilium"), 25)
		f.put("/registry/masterleases/10.0.0.1", by("kube-apiserver"), 10)
		f.put("/registry/configmaps/kube-system/old-election", by("controller"), 3)
		f.put("/registry/secrets/of-another/program", "no object", 20)
		f.put("/app/counter", by("app"), 20)
		f.put("/registry/leases/shop/mad", by("elector"), 70)
		for range 5 { // two managers undo each other's changes, and a third one is idle
			second += 2
			f.put("/tenant/configmaps/shop/state", written(0, map[string]int{"helm": 0, "argocd": second, "operator": second - 1}), 1)
			f.put("/tenant/configmaps/shop/state", written(0, map[string]int{"helm": 0, "argocd": second, "operator": second + 1}), 1)
		}
		for range 4 {
			f.put("/registry/pods/shop/again", by("job"), 1)
			f.apply(&pb.InternalRaftRequest{DeleteRange: &pb.DeleteRangeRequest{Key: []byte("/registry/pods/shop/again")}})
		}
	}
	want := []string{
		"leases.coordination.k8s.io/mad in namespace shop", "configmaps/state in namespace shop below /tenant", "pods/again in namespace shop",
	}
	if got := f.periods(3, write); !slices.Equal(got, want) || f.logs.Len() != 0 {
		t.Fatalf("after 15 seconds: %q, and %d lines", got, f.logs.Len())
	}
	// Compactions take all but the last period away.
	for range int(loopLogDelay/searchEvery)/3 + 1 {
		f.apply(&pb.InternalRaftRequest{Compaction: &pb.CompactionRequest{Revision: f.loops.marks[len(f.loops.marks)-2].revision}})
		if got := f.periods(3, write); !slices.Equal(got, want) {
			t.Fatalf("after a compaction: %q", got)
		}
	}
	c := f.Look(t.Context())[1]
	if managers := c.Managers(); c.WritesPerSecond != 2 || !slices.Contains(managers, "argocd") || !slices.Contains(managers, "operator") {
		t.Error(c.Text())
	}
	if f.logs.Len() != len(want) {
		t.Errorf("the log has %v", f.logs.All())
	}
	if got := f.periods(int(loopWindow/searchEvery), func() {}); got != nil || f.scrape() != "" {
		t.Errorf("a minute after the end: %q", got)
	}
}

// TestManagersDuringCompaction has a compaction that never ends. The index keeps versions that can't be read, and their
// bytes must not count for the manager of another version.
func TestManagersDuringCompaction(t *testing.T) {
	f := startWith(t, sqlstore.Options{NoCompaction: true})
	const key = "/registry/configmaps/shop/state"
	f.put(key, written(1000, map[string]int{"operator": 0}), 1000)
	f.put(key, by("kubectl"), 1)
	f.apply(&pb.InternalRaftRequest{Compaction: &pb.CompactionRequest{Revision: f.store.Index().Revision}})
	f.put(key, written(1000, map[string]int{"operator": 1}), 20)
	f.report = quota.Report{UsedBytes: 900, QuotaBytes: 1000, Consumers: []quota.Consumer{
		{Resource: "configmaps", Namespace: "shop", Keys: "/registry/configmaps/shop/", Culprit: true},
	}}
	if c := f.Look(t.Context())[0]; !slices.Equal(c.Managers(), []string{"operator"}) {
		t.Error(c.Text())
	}
}

// TestBurstIsNoLoop is also about a member that catches up.
func TestBurstIsNoLoop(t *testing.T) {
	f := start(t)
	for _, writes := range []int{0, 1, 500, 1, 1, 1} {
		if got := f.periods(1, func() { f.put("/registry/minions/a", by("kubelet"), writes) }); got != nil {
			t.Fatal(got)
		}
	}
}

// TestManyLoops checks that the names are few and stay, although the fastest objects change.
func TestManyLoops(t *testing.T) {
	f := start(t)
	round := 0
	write := func() {
		round++
		for i := range 2 * maxLoops {
			f.put(fmt.Sprint("/registry/pods/a/", strings.Repeat("ü", 100), i, strings.Repeat("ü", 100)), by("m"), 8+(i+round/2)%4)
		}
	}
	first := f.periods(3, write)
	last := f.periods(4, write)
	slices.Sort(first)
	if slices.Sort(last); len(first) != maxLoops || !slices.Equal(first, last) {
		t.Errorf("first %q, then %q", first, last)
	}
	// The metrics need no credentials, so they must not name an object, its namespace or its manager.
	if got := f.scrape(); got != "keelson_hot_object_writes_per_second resource=pods\n" {
		t.Errorf("metrics:\n%s", got)
	}
}

func TestNearQuota(t *testing.T) {
	f := start(t)
	for i := range 20 {
		f.put(fmt.Sprint("/registry/example.com/reports/a/", i), written(1000, map[string]int{"scanner": 0}), 1)
	}
	f.put("/registry/example.com/reports/a/large", written(4000, map[string]int{"kubectl": 0}), 1)
	f.put("/registry/example.com/reports/a/odd", written(4000, map[string]int{"\u202eodd": 0}), 1)
	f.put("/registry/secrets/a/b", "k8s:enc:aescbc:v1:key:"+strings.Repeat("x", 100), 9)
	f.put("/registry/configmaps/private/a", "no object", 1)
	f.report = quota.Report{UsedBytes: 799, QuotaBytes: 1000, Consumers: []quota.Consumer{
		{Group: "example.com", Resource: "reports", Keys: "/registry/example.com/reports/", LiveBytes: 30000, Culprit: true},
		{Prefix: "/tenant", Resource: "secrets", Namespace: "a", Keys: "/registry/secrets/a/", LiveBytes: 150, HistoryBytes: 1200, Culprit: true},
		{Resource: "configmaps", Namespace: "private", Keys: "/registry/configmaps/private/", LiveBytes: 50, Culprit: true},
		{LiveBytes: 40, Culprit: true},
		{Resource: "pods", Namespace: "innocent", Keys: "/registry/pods/innocent/", LiveBytes: 1},
	}}
	if got := f.Look(t.Context()); got != nil {
		t.Fatalf("below 80 %%: %v", got)
	}
	f.report.UsedBytes++
	all := f.Look(t.Context())
	for i, parts := range [][]string{
		{"80% full, filled by reports.example.com", "written by scanner, kubectl.", "delete the objects that are not needed"},
		{"most of it in secrets/b in namespace a", "encrypted", "in a loop", "--show-managed-fields"},
		{"configmaps in namespace private"},
		{"do not belong to Kubernetes"},
	} {
		for _, part := range parts {
			if text := all[i].Text() + ". " + all[i].Advice(); !strings.Contains(text, part) {
				t.Errorf("%q is not in: %s", part, text)
			}
		}
	}
	const want = `keelson_quota_culprit_bytes cause=history culprit=secrets kind=quota
keelson_quota_culprit_bytes cause=objects culprit=other kind=quota
keelson_quota_culprit_bytes cause=objects culprit=reports.example.com kind=quota
`
	if got := f.scrape(); got != want {
		t.Errorf("metrics:\n%s", got)
	}
	for _, test := range []struct {
		key, end string
		want     []bool
	}{
		{"\x00", "\x00", []bool{true, true, true, true}},
		{"/registry/secrets/", "/registry/secrets0", []bool{false, true, false, false}},
		{"/registry/example.com/reports/a/1", "\x00", []bool{false, true, false, false}},
		{"/registry/example.com/reports/a/0", "", []bool{false, false, false, false}},
	} {
		for i, c := range all {
			if c.Within([]byte(test.key), []byte(test.end)) != test.want[i] {
				t.Errorf("%s within %q to %q: want %v", c.Name, test.key, test.end, test.want[i])
			}
		}
	}

	// Each compaction takes the store below 80 % for a while.
	flap := func() { f.report.UsedBytes = 1599 - f.report.UsedBytes }
	if f.periods(int(repeatAfter/searchEvery)-1, flap); f.logs.Len() != len(all) {
		t.Errorf("%d lines within ten minutes", f.logs.Len())
	}
	if f.periods(2, flap); f.logs.Len() != 2*len(all) {
		t.Errorf("%d lines after ten minutes", f.logs.Len())
	}
}

func TestNearLimit(t *testing.T) {
	f := start(t)
	f.put("/tenant/pods/a/b", by("kubelet"), 4)
	f.put("/tenant/example.com/reports/a/b", by("scanner"), 1)
	f.report = quota.Report{QuotaBytes: -1, UsedBytes: 1000, Limits: []quota.LimitState{
		{Name: "/tenant/pods/", Bytes: 100, UsedBytes: 80}, {Name: "events", Bytes: 100, UsedBytes: 79},
		{Name: "reports.example.com", Bytes: 100, UsedBytes: 100},
	}}
	f.Look(t.Context())
	const want = `keelson_quota_culprit_bytes cause=history culprit=/tenant/pods/ kind=limit
keelson_quota_culprit_bytes cause=objects culprit=reports.example.com kind=limit
keelson_quota_limit_bytes limit=/tenant/pods/
keelson_quota_limit_bytes limit=events
`
	if got := f.scrape(); !strings.HasPrefix(got, want) {
		t.Errorf("metrics:\n%s", got)
	}
}
