// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"keelson.io/keelson/sqlstore/sqldb"
)

// versionBytes is about the space that a version of the fixture takes.
const versionBytes = 3050

// removeMany begins a compaction after a revision, which removes so many versions of each resource. It returns the run,
// and the revision of the compaction.
func (f *fixture) removeMany(after int64, counts map[string]int) (*Run, int64) {
	to := after + 1
	for _, n := range counts {
		to += int64(n)
	}
	run := f.Begin(to)
	revision := after
	for _, dir := range slices.Sorted(maps.Keys(counts)) {
		key := "/registry/" + dir + "/default/a"
		if isFoundation(ResourceOf("/registry/" + dir + "/a")) {
			key = "/registry/" + dir + "/a"
		}
		resource := run.Resource(key)
		for range counts[dir] {
			revision++
			row := sqldb.Row{Key: []byte(key), Revision: revision, CreateRevision: 1, Version: revision, Value: valueOf(revision)}
			row.Time = f.clock.Now().UnixMilli()
			run.Add(f.t.Context(), resource, &Version{Row: row, End: revision + 1})
		}
	}
	run.Flush(f.t.Context())
	run.Date(func(int64) int64 { return f.clock.Now().UnixMilli() })
	return run, to
}

// compactMany is removeMany with the end of the compaction. Five minutes pass afterwards.
func (f *fixture) compactMany(after int64, counts map[string]int) int64 {
	run, to := f.removeMany(after, counts)
	run.Finish(f.t.Context())
	f.clock.Advance(5 * time.Minute)
	return to
}

func (f *fixture) wantCrowded(resources ...string) {
	f.t.Helper()
	gauges := f.Store.opts.Crowded
	crowding, err := f.crowding(f.t.Context())
	if err != nil || !slices.Equal(crowding, resources) {
		f.t.Errorf("the history is shortened by %q, want %q: %v", crowding, resources, err)
	}
	for _, resource := range resources {
		if testutil.ToFloat64(gauges.WithLabelValues(resource)) != 1 {
			f.t.Errorf("the metric does not name %s", resource)
		}
	}
}

func TestNoisyResourceLosesItsOwnVersions(t *testing.T) {
	for name, noise := range map[string]int{"over several compactions": 200, "in each compaction": 1500} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, "24h,3MB")
			revision := int64(0)
			for range 10 {
				revision = f.compactMany(revision, map[string]int{"configmaps": 10, "pods": noise, "serviceaccounts": 10})
			}
			for _, resource := range []string{"configmaps", "serviceaccounts"} {
				if n, oldest := f.count(resource), f.oldest(resource); n != 100 || oldest > 0 {
					t.Errorf("%d of 100 versions of %s are left, from revision %d on", n, resource, oldest)
				}
			}
			if f.oldest("pods") <= 0 {
				t.Error("the history of Pods claims to be complete")
			}
			f.wantCrowded("pods")
			since := time.Unix(int64(testutil.ToFloat64(f.Store.opts.CompleteSince)), 0)
			if age := f.clock.Since(since); age > 30*time.Minute {
				t.Errorf("the metric says that the history is complete for %v", age)
			}

			f.clock.Advance(25 * time.Hour)
			f.compactMany(revision, map[string]int{"pods": 1})
			f.wantCrowded()
		})
	}
}

// The quiet resources lose versions, too, once they need more than the half that the noisy resource leaves them.
func TestNoisyResourceKeepsHalf(t *testing.T) {
	f := newFixture(t, "24h,3MB")
	revision := int64(0)
	for range 40 {
		revision = f.compactMany(revision, map[string]int{"configmaps": 10, "pods": 50, "serviceaccounts": 10})
		revision = f.compactMany(revision, map[string]int{"configmaps": 10, "serviceaccounts": 10})
	}
	const half, slack = 1_500_000 / versionBytes, 100
	noisy := f.count("pods")
	quiet := f.count("configmaps") + f.count("serviceaccounts")
	if noisy < half-slack || quiet < half-slack || f.oldest("configmaps") >= f.oldest("pods") {
		t.Errorf("%d Pods are left from revision %d on, and %d others from revision %d on; half of the history is %d versions",
			noisy, f.oldest("pods"), quiet, f.oldest("configmaps"), half)
	}
}

func TestFoundationsLoseNothingFirst(t *testing.T) {
	for _, dir := range []string{"namespaces", "persistentvolumes", "apiextensions.k8s.io/customresourcedefinitions"} {
		resource := ResourceOf("/registry/" + dir + "/a")
		t.Run(resource, func(t *testing.T) {
			f := newFixture(t, "24h,1MB")
			revision := int64(0)
			for range 5 {
				revision = f.compactMany(revision, map[string]int{dir: 100, "configmaps": 1})
			}
			if f.oldest(resource) <= 0 || f.oldest(resource) != f.oldest("configmaps") {
				t.Errorf("the history begins at revision %d, and that of ConfigMaps at %d", f.oldest(resource), f.oldest("configmaps"))
			}
			f.wantCrowded(resource)
		})
	}
}

// The stubs of Secrets count as Secrets, but they stay as long as the other resources do.
func TestStubsCountAsSecrets(t *testing.T) {
	history := ledger{{1, "pods", 20}, {1, stubs, 20}, {2, secrets, 40}, {2, stubs, 25}}
	if got, want := history.nextCut(100), (cut{resource: secrets, revision: 2, crowded: secrets}); got != want {
		t.Errorf("the next cut is %+v, want %+v", got, want)
	}
	history = ledger{{1, "pods", 20}, {2, stubs, 90}}
	if got, want := history.nextCut(100), (cut{revision: 1, crowded: secrets}); got != want {
		t.Errorf("without the content of Secrets, the next cut is %+v, want %+v", got, want)
	}
}

// A compaction is deleted in several transactions, and readers see the file in between.
func TestFoundationsAreDeletedLast(t *testing.T) {
	f := newFixture(t, "24h,6MB")
	counts := map[string]int{"namespaces": 1, "pods": 500, "serviceaccounts": 500, "configmaps": 500}
	revision := f.compactMany(0, counts)
	f.removeMany(revision, map[string]int{"configmaps": 500, "pods": 500})
	old := f.texts("SELECT DISTINCT resource FROM block WHERE run = (SELECT min(run) FROM block) ORDER BY 1")
	if !slices.Equal(old, []string{"namespaces", "pods", "serviceaccounts"}) {
		t.Errorf("while the first compaction is being deleted, it still has %q", old)
	}
}

// TestHistoryTellsWhatIsMissing compacts seeded mixtures of resources into a small history, with restarts in the middle
// of compactions. Each resource must have all versions from the revision that the history names.
func TestHistoryTellsWhatIsMissing(t *testing.T) {
	const limit = 2_000_000
	resources := []string{"configmaps", "namespaces", "pods", "serviceaccounts"}
	for seed := range uint64(4) {
		rng := rand.New(rand.NewPCG(seed, 0))
		f := newFixture(t, fmt.Sprintf("1h,%dB", limit))
		written := map[string][]int64{}
		revision := int64(0)
		for range 20 {
			counts := map[string]int{}
			next := revision
			for _, resource := range resources {
				counts[resource] = rng.IntN([]int{3, 30, 30, 100, 900}[rng.IntN(5)])
				for range counts[resource] {
					next++
					written[resource] = append(written[resource], next)
				}
			}
			if rng.IntN(5) == 0 { // the compaction is interrupted, and begins again
				_, to := f.removeMany(revision, counts)
				f.close()
				f.open(Compactions{to, revision})
			}
			revision = f.compactMany(revision, counts)
			for _, resource := range resources {
				if missing := f.firstMissing(resource, written[resource]); missing != 0 {
					t.Fatalf("seed %d: %s is complete from revision %d on, but %d is missing", seed, resource, f.oldest(resource), missing)
				}
			}
			var size int64
			if _, err := fmt.Sscan(f.texts("SELECT coalesce(sum(size), 0) FROM block")[0], &size); err != nil || size > limit {
				t.Fatalf("seed %d: the history has %d bytes: %v", seed, size, err)
			}
		}
	}
}

// firstMissing returns the first of the revisions that the history should have for a resource and does not, or 0.
func (f *fixture) firstMissing(resource string, revisions []int64) int64 {
	f.t.Helper()
	oldest := f.oldest(resource)
	found := map[int64]bool{}
	q := Query{Key: []byte("/registry/" + resource + "/"), End: []byte("/registry/" + resource + "0"), Until: 1 << 40, Oldest: oldest}
	if err := f.Versions(f.t.Context(), q, nil, func(v Version) error { found[v.Revision] = true; return nil }); err != nil {
		f.t.Fatal(err)
	}
	for _, revision := range revisions {
		if revision >= oldest && !found[revision] {
			return revision
		}
	}
	return 0
}

// A reader has the ids of the newest blocks. A compaction deletes these blocks, and adds as many of another resource.
func TestReaderNoticesThatItsResourceWasCut(t *testing.T) {
	f := newFixture(t, "24h,1MB")
	revision := f.compactMany(0, map[string]int{"pods": 305})
	q := Query{Key: []byte("/registry/pods/"), End: []byte("/registry/pods0"), Until: 1 << 40}
	compacted := false
	err := f.Versions(t.Context(), q, nil, func(Version) error {
		if !compacted {
			compacted = true
			f.compactMany(revision, map[string]int{"serviceaccounts": 300})
		}
		return nil
	})
	if !errors.Is(err, ErrDeleted) {
		t.Errorf("the read ends with %v", err)
	}
}

// In a full history, the new blocks take the pages of the old ones. The file does not grow and shrink again, which
// would write those pages twice.
func TestFullHistoryReusesItsPages(t *testing.T) {
	for name, retention := range map[string]string{"by size": "24h,17MB", "by age": "22m,1GiB"} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, retention)
			pages := func() (n int64) {
				if _, err := fmt.Sscan(f.texts("PRAGMA page_count")[0], &n); err != nil {
					t.Fatal(err)
				}
				return n
			}
			counts := map[string]int{"pods": 1000}
			revision := int64(0)
			for range 6 {
				revision = f.compactMany(revision, counts)
			}
			before := pages()
			f.removeMany(revision, counts)
			if grown := (pages() - before) * 4096; grown > 1000*versionBytes/10 {
				t.Errorf("the file has grown by %d bytes", grown)
			}
		})
	}
}

// A large incident must not be given up only because the next compaction might be as large.
func TestLargePartIsNotCutEarly(t *testing.T) {
	f := newFixture(t, "24h,1MB")
	revision := f.compactMany(0, map[string]int{"pods": 300})
	f.compactMany(revision, map[string]int{"configmaps": 1})
	if n := f.count("pods"); n != 300 {
		t.Errorf("%d of 300 versions are left", n)
	}
}

// SQLite makes no checkpoints of its own in this file.
func TestWALStaysShort(t *testing.T) {
	f := newFixture(t, "24h,1GiB")
	f.removeMany(0, map[string]int{"pods": 5000})
	info, err := os.Stat(f.opts.Path + "-wal")
	if err != nil {
		t.Fatal(err)
	}
	if info.Size() > 4*waitBytes {
		t.Errorf("the -wal file has %d bytes", info.Size())
	}
}

// The rows of the blocks are spread over the whole file, so each would cost a read of the disk.
func TestLedgerReadsOnlyTheIndex(t *testing.T) {
	f := newFixture(t, "24h,1GiB")
	rows, err := f.writer.QueryContext(t.Context(), "EXPLAIN QUERY PLAN "+selectLedger, stubs)
	if err != nil {
		t.Fatal(err)
	}
	var plan []string
	for rows.Next() {
		var ignored int
		var step string
		if err := rows.Scan(&ignored, &ignored, &ignored, &step); err != nil {
			t.Error(err)
		}
		plan = append(plan, step)
	}
	if err := errors.Join(rows.Err(), rows.Close()); err != nil || !strings.Contains(strings.Join(plan, "\n"), "block USING COVERING INDEX") {
		t.Errorf("the plan is %q: %v", plan, err)
	}
}
