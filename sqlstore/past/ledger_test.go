// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"keelson.io/keelson/sqlstore/sqldb"
)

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
	if err != nil || !slices.Equal(slices.Sorted(maps.Keys(crowding)), resources) {
		f.t.Errorf("the history is shortened by %v, want %q: %v", crowding, resources, err)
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

func TestSeveralNoisyResources(t *testing.T) {
	f := newFixture(t, "24h,5MB")
	revision := f.compactMany(0, map[string]int{"configmaps": 5})
	for range 20 {
		revision = f.compactMany(revision, map[string]int{"endpointslices": 50, "pods": 50, "serviceaccounts": 50})
	}
	if n, oldest := f.count("configmaps"), f.oldest("configmaps"); n != 5 || oldest > 0 {
		t.Errorf("%d of 5 ConfigMaps are left, from revision %d on", n, oldest)
	}
	f.wantCrowded("endpointslices.discovery.k8s.io", "pods", "serviceaccounts")
}

// A large deletion is new, so older versions of other resources make room for it.
func TestLargeDeletionStays(t *testing.T) {
	f := newFixture(t, "24h,2MB")
	revision := int64(0)
	for range 7 {
		revision = f.compactMany(revision, map[string]int{"pods": 28, "serviceaccounts": 28})
	}
	f.compactMany(revision, map[string]int{"configmaps": 380})
	if n, oldest := f.count("configmaps"), f.oldest("configmaps"); n != 380 || oldest > 0 {
		t.Errorf("%d of 380 ConfigMaps are left, from revision %d on", n, oldest)
	}
}

// A resource that was quiet has its oldest versions in shared files. When it becomes noisy, it must not take the other
// resources of these files with it.
func TestQuietResourceBecomesNoisy(t *testing.T) {
	f := newFixture(t, "24h,1MB")
	revision := f.compactMany(0, map[string]int{"configmaps": 1, "pods": 1})
	for range 5 {
		revision = f.compactMany(revision, map[string]int{"pods": 100})
	}
	if n, oldest := f.count("configmaps"), f.oldest("configmaps"); n != 1 || oldest > 0 || f.count("pods") != 300 {
		t.Errorf("%d ConfigMaps are left from revision %d on, and %d Pods", n, oldest, f.count("pods"))
	}
}

// TestOrdinaryWrites fills the history in 12 hours with 40 resources. The second writes half as much as the first, the
// third a third, and so on. Each must reach back for some hours, and the small ones for the whole day.
func TestOrdinaryWrites(t *testing.T) {
	const resources, compactions, hour = 40, 288, 12
	l := &ledger{lost: losses{}}
	for revision := range int64(compactions) {
		l.compactions = append(l.compactions, revision+1)
	}
	for i := range int64(resources) {
		for _, revision := range l.compactions {
			l.add(fmt.Sprint("r", i), false, part{revision: revision, size: 1_000_000 / (i + 1)})
		}
	}
	l.cutExcess(l.total / 2)
	if hours := (compactions - l.lost["r0"]) / hour; hours < 4 || l.lost["r39"] > 0 {
		t.Errorf("the largest resource reaches back for %d hours, and a small one has lost %d compactions", hours, l.lost["r39"])
	}
}

// The bytes of a resource that has left a shared file stay on the disk, so they must count toward the size.
func TestUnusedBytesCount(t *testing.T) {
	l := &ledger{lost: losses{}, compactions: []int64{1, 2}}
	l.add("pods", true, part{revision: 1, size: 10, length: 10})
	l.add("pods", true, part{revision: 2, size: 10, length: 10})
	l.addUnused(map[string]int64{fileName(1, "", true): 100, fileName(2, "", true): 10})
	l.cutExcess(50)
	if want := (losses{"": 1}); !maps.Equal(l.lost, want) {
		t.Errorf("the losses are %v, want %v", l.lost, want)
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

// The stubs of Secrets stay as long as the other resources do.
func TestStubsLoseNothingFirst(t *testing.T) {
	for heaviest, want := range map[string]losses{
		secrets: {secrets: 2, secrets + crowdedSuffix: 2},
		stubs:   {"": 1, secrets + crowdedSuffix: 1},
	} {
		l := &ledger{lost: losses{}, compactions: []int64{1, 2}}
		l.add("pods", false, part{revision: 1, size: 20})
		l.add(heaviest, false, part{revision: 2, size: 90})
		if l.cutExcess(100); !maps.Equal(l.lost, want) {
			t.Errorf("with many %s, the losses are %v, want %v", heaviest, l.lost, want)
		}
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

// A large run must not wait for its end before it makes room.
func TestLargeRunPrunes(t *testing.T) {
	const limit = 10_000_000
	f := newFixture(t, fmt.Sprintf("24h,%dB", limit))
	revision := f.compactMany(0, map[string]int{"pods": 3000})
	f.removeMany(revision, map[string]int{"configmaps": 2500})
	if bytes := size(t, f.opts.Path); bytes > limit+limit/4 {
		t.Errorf("the history has %d bytes", bytes)
	}
}

// The rows of the blocks are larger than their index.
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
