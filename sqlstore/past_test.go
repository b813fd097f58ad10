// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/sqlstore/past"
)

// keepDay keeps all versions that the tests write.
var keepDay = past.Retention{Age: 24 * time.Hour, Bytes: 1 << 30, Resources: map[string]time.Duration{"leases.coordination.k8s.io": 0}}

// TestVersions writes and deletes random objects between compactions and restarts. Any period must show exactly the
// versions that were current in it, no matter which of them were compacted.
func TestVersions(t *testing.T) {
	f := newFixture(t, func(o *Options) { o.History, o.CompactionBatch = keepDay, 10 })
	rng := rand.New(rand.NewPCG(1, 2))
	type written struct {
		text          string
		revision, end int64
		deletion      bool
	}
	versions := map[string][]written{}
	write := func(key, value string, r *pb.InternalRaftRequest) {
		f.must(r)
		revision := f.store.Revision()
		if list := versions[key]; len(list) > 0 {
			list[len(list)-1].end = revision
		}
		versions[key] = append(versions[key], written{fmt.Sprintf("%s@%d=%s", key, revision, value), revision, 0, value == ""})
	}
	check := func() {
		t.Helper()
		since := 2 + rng.Int64N(f.store.Revision())
		q := past.Query{Key: []byte("/registry/pods/a/"), End: []byte("/registry/pods/b0"), Since: since, Until: since + rng.Int64N(50), Changed: rng.IntN(2) == 0}
		if rng.IntN(3) == 0 {
			q.Key, q.End = []byte("/registry/pods/b/3"), nil
		}
		var want, got []string
		for key, list := range versions {
			if q.End == nil && key != string(q.Key) {
				continue
			}
			for _, v := range list {
				throughout := v.revision <= q.Since && (v.end == 0 || v.end > q.Until)
				current := v.revision <= q.Until && (v.end == 0 || v.end > q.Since)
				if v.deletion && v.revision > q.Since && v.revision <= q.Until || !v.deletion && current && !(q.Changed && throughout) {
					want = append(want, v.text)
				}
			}
		}
		err := f.store.Versions(t.Context(), q, nil, func(v past.Version) error {
			got = append(got, fmt.Sprintf("%s@%d=%s", v.Key, v.Revision, v.Value))
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		slices.Sort(want)
		slices.Sort(got)
		if got = slices.Compact(got); !slices.Equal(got, want) {
			t.Fatalf("%+v at revision %d:\n got %v\nwant %v", q, f.store.Revision(), got, want)
		}
	}
	for step := range 3000 {
		key := fmt.Sprintf("/registry/pods/%c/%d", 'a'+rng.IntN(2), rng.IntN(12))
		list := versions[key]
		switch n := rng.IntN(100); {
		case n < 20 && len(list) > 0 && !list[len(list)-1].deletion:
			write(key, "", del(key, ""))
		case n < 97:
			write(key, fmt.Sprint("value ", step), put(key, fmt.Sprint("value ", step)))
		case n == 97:
			f.reopen()
		default:
			if at := f.store.Revision() - rng.Int64N(30); at > max(f.store.CompactRevision(), 1) {
				f.compact(at)
			}
		}
		if step%5 == 0 {
			check()
		}
	}
	if oldest, err := f.store.past.Oldest(t.Context(), "pods"); err != nil || oldest > 1 {
		t.Errorf("the history claims to begin at %d (%v)", oldest, err)
	}
}

// TestCompactionWhileCopied: a client that waits for a compaction does not wait for the end of a copy of the files.
func TestCompactionWhileCopied(t *testing.T) {
	f := newFixture(t, func(o *Options) { o.History, o.DB.BeingCopied = keepDay, func() bool { return true } })
	for range 3 {
		f.must(put("/registry/pods/a/b", "v"))
	}
	select {
	case <-f.must(compactAt(f.store.Revision())).(*CompactionResult).Done:
	case <-time.After(persistTimeout / 2):
		t.Error("it waits")
	}
	if n := f.pods(); n != 2 {
		t.Errorf("%d versions were kept", n)
	}
}

// TestVersionsDuringCompaction asks for the versions of a key again and again while a compaction moves them to the
// history.
func TestVersionsDuringCompaction(t *testing.T) {
	f := newFixture(t, func(o *Options) { o.History = keepDay })
	const key, writes = "/registry/pods/a/b", 2000
	for range writes {
		f.must(put(key, "v"))
	}
	last := f.store.Revision()
	compacted := f.must(compactAt(last)).(*CompactionResult).Done
	for done := false; !done; {
		select {
		case <-compacted:
			done = true
		default:
		}
		found := 0
		err := f.store.Versions(t.Context(), past.Query{Key: []byte(key), Since: 2, Until: 2}, nil, func(past.Version) error {
			found++
			return nil
		})
		if err != nil || found == 0 {
			t.Fatalf("the first version is missing (%v)", err)
		}
	}
}

// busyClock is a clock by which everything takes a millisecond.
type busyClock struct{ *restlessClock }

func (c busyClock) Now() time.Time {
	c.Advance(time.Millisecond)
	return c.restlessClock.Now()
}

// TestHistoryRests moves many versions of a key to the history in one step. Writes must not wait for its end.
func TestHistoryRests(t *testing.T) {
	f := newFixture(t, func(o *Options) { o.History = keepDay })
	const key, writes = "/registry/pods/a/b", 1000
	for range writes {
		f.must(put(key, "v"))
	}
	e, _ := f.store.view.Load().Tree.Get(key)
	run, err := f.store.beginHistory(t.Context(), f.store.Revision())
	if err != nil {
		t.Fatal(err)
	}
	clock := busyClock{&restlessClock{FakeClock: clockwork.NewFakeClock()}}
	start, revision := clock.Now(), int64(0)
	p := newPace(clock, func() int64 { revision += 100; return revision })
	if err := f.store.keepHistory(t.Context(), run, []obsolete{{&e, writes - 1}}, nil, p); err != nil {
		t.Fatal(err)
	}
	if all := clock.Now().Sub(start); clock.waited < all/2 {
		t.Errorf("it rested for %v of %v", clock.waited, all)
	}
	if found := f.pods(); found != writes-1 {
		t.Errorf("%d versions are in the history, want %d", found, writes-1)
	}
}

// TestVersionsNotKept compacts objects of a resource whose versions are not kept.
func TestVersionsNotKept(t *testing.T) {
	f := newFixture(t, func(o *Options) { o.History = keepDay })
	for range 3 {
		f.must(put("/registry/leases/kube-system/a", "v"))
		f.must(put("key", "v"))
	}
	now := f.store.Revision()
	f.compact(now)
	found := 0
	all := past.Query{Key: []byte{0}, End: []byte{0}, Until: now, Oldest: now}
	err := f.store.Versions(t.Context(), all, nil, func(past.Version) error {
		found++
		return nil
	})
	if err != nil || found != 2 {
		t.Errorf("%d versions (%v), want the current ones of 2 keys", found, err)
	}
	if oldest, err := f.store.past.Oldest(t.Context(), "leases.coordination.k8s.io"); err != nil || oldest != f.store.CompactRevision() {
		t.Errorf("the history of leases begins at %d (%v), want the compacted revision", oldest, err)
	}
}

// TestVersionsDeletedWhileRead compacts the store while its versions are read. Those of Leases are not kept, and those
// of Pods are deleted once for want of space, so that the reader must get an error instead of the rest.
func TestVersionsDeletedWhileRead(t *testing.T) {
	f := newFixture(t, func(o *Options) { o.History = keepDay })
	for _, test := range []struct {
		resource string
		full     bool
		want     error
	}{{"leases", false, past.ErrDeleted}, {"pods", false, nil}, {"pods", true, past.ErrDeleted}} {
		prefix := "/registry/" + test.resource + "/a/"
		for i := range 10 {
			f.must(put(prefix+"b", fmt.Sprint(i)))
		}
		oldest, _, err := f.store.Oldest(t.Context(), []byte(prefix))
		if err != nil {
			t.Fatal(err)
		}
		revisions := map[int64]bool{}
		q := past.Query{Key: []byte(prefix), End: []byte(prefix + "c"), Until: f.store.Revision(), Oldest: oldest}
		compact := func(int64) error {
			if f.store.CompactRevision() < q.Until {
				f.compact(q.Until)
				if test.full && !f.store.MakeRoom(0, 1) {
					t.Error("there was nothing to delete")
				}
			}
			return nil
		}
		err = f.store.Versions(t.Context(), q, compact, func(v past.Version) error {
			revisions[v.Revision] = true
			return nil
		})
		if !errors.Is(err, test.want) || err == nil && len(revisions) != 10 {
			t.Errorf("%+v: %d versions, %v", test, len(revisions), err)
		}
	}
}

// pods counts the versions of Pods that compactions have removed. A compaction that was interrupted may store them
// again.
func (f *fixture) pods() int {
	f.t.Helper()
	revisions := map[int64]bool{}
	q := past.Query{Key: []byte("/registry/pods/"), End: []byte("/registry/pods0"), Until: 1 << 40, Oldest: 1 << 40}
	if err := f.store.past.Versions(f.t.Context(), q, nil, func(v past.Version) error { revisions[v.Revision] = true; return nil }); err != nil {
		f.t.Fatal(err)
	}
	return len(revisions)
}

// copyHistory copies the files of a history.
func copyHistory(t *testing.T, from, to string) {
	t.Helper()
	if from == to {
		return
	}
	for _, ending := range []string{"", "-wal", "-shm"} {
		if _, err := os.Stat(HistoryPath(from) + ending); err == nil {
			copyFile(t, HistoryPath(from)+ending, HistoryPath(to)+ending)
		}
	}
	blocks := past.Dir(HistoryPath(to))
	if err := errors.Join(os.RemoveAll(blocks), os.CopyFS(blocks, os.DirFS(past.Dir(HistoryPath(from))))); err != nil {
		t.Fatal(err)
	}
}

// TestForeignHistory puts the history of a store beside another one that has the same revisions.
func TestForeignHistory(t *testing.T) {
	p := newPair(t, func(o *Options) { o.History = keepDay })
	for i := range 10 {
		p.both(put("/registry/pods/a/b", fmt.Sprint(i)))
	}
	for _, f := range []*fixture{p.fixture, p.behind} {
		f.compact(f.store.Revision())
		if err := f.store.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	for _, test := range []struct {
		from string
		want int
	}{{p.behind.opts.DB.Path, 9}, {p.opts.DB.Path, 0}} {
		copyHistory(t, test.from, p.behind.opts.DB.Path)
		p.behind.open()
		if found := p.behind.pods(); found != test.want {
			t.Errorf("%d versions from %s, want %d", found, test.from, test.want)
		}
		if err := p.behind.store.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	p.behind.open()
	p.open()
}

// TestHistoryStaysInRestore replaces the database by a snapshot from another member, which has another id: while the
// store is open, and after a crash.
func TestHistoryStaysInRestore(t *testing.T) {
	for name, restore := range map[string]func(p *pairOfStores) error{
		"open": func(p *pairOfStores) error {
			p.transfer()
			return p.behind.store.Close(t.Context())
		},
		"received": func(p *pairOfStores) error {
			index := p.save(p.file)
			return errors.Join(p.behind.store.Close(t.Context()), FinishRestore(t.Context(), p.behind.opts.DB, p.file, index))
		},
		"taken over": func(p *pairOfStores) error {
			index := p.save(takenOver(p.behind.opts.DB.Path))
			return errors.Join(p.behind.store.Close(t.Context()), FinishRestore(t.Context(), p.behind.opts.DB, p.file, index))
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPair(t, func(o *Options) { o.History = keepDay })
			for i := range 10 {
				p.both(put("/registry/pods/a/b", fmt.Sprint(i)))
			}
			p.compact(p.store.Revision())
			p.behind.compact(p.behind.store.Revision())
			p.must(put("a", "later"))
			if err := restore(p); err != nil {
				t.Fatal(err)
			}
			for range 2 {
				p.behind.open()
				if found := p.behind.pods(); found != 9 {
					t.Errorf("%d versions, want 9", found)
				}
				if err := p.behind.store.Close(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			p.behind.open()
		})
	}
}

// TestHistoryAfterPowerLoss loses all that was written to the store since its last checkpoint. The history is on the
// disk by then, and must not look newer than the store.
func TestHistoryAfterPowerLoss(t *testing.T) {
	f := newFixture(t, func(o *Options) { o.History, o.DB.CheckpointEvery = keepDay, time.Hour })
	for range 2 {
		for i := range 10 {
			f.must(put("/registry/pods/a/b", fmt.Sprint(i)))
		}
		f.compact(f.store.Revision())
	}
	path := filepath.Join(t.TempDir(), "keelson.db")
	copyFile(t, f.opts.DB.Path, path)
	copyHistory(t, f.opts.DB.Path, path)
	after := newFixture(t, func(o *Options) { o.History, o.DB.Path = keepDay, path })
	if found := after.pods(); found != 19 {
		t.Errorf("%d versions, want 19", found)
	}
}

// TestUnreadableVersion compacts a version that can't be read, and others with it. None of them may come back after a
// restart.
func TestUnreadableVersion(t *testing.T) {
	const a, b = "/registry/pods/a/a", "/registry/pods/a/b"
	f := newFixture(t, func(o *Options) { o.History = keepDay })
	for _, key := range []string{a, a, b, b} {
		f.must(put(key, "v"))
	}
	if err := f.store.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	spoil(t, f.opts.DB.Path, "UPDATE stored SET value = 'text' WHERE seq = 3"+dropSums)
	f.open()
	f.must(compactAt(f.store.Revision()))
	until(t, "the index has no old versions", func() bool { return f.store.stats.replaced.Load() == 0 })
	f.must(del(a, ""))
	f.must(put(b, "v"))
	f.compact(f.store.Revision())
	f.reopen()
	if got := f.read(0, a, ""); got != nil {
		t.Errorf("after its deletion, there is %q", got)
	}
	if oldest, err := f.store.past.Oldest(t.Context(), "pods"); err != nil || oldest != 5 {
		t.Errorf("the history begins at %d (%v), want the revision of the compaction that could not read all", oldest, err)
	}
}

// TestInterruptedDeletion stops the store while a compaction deletes rows. If the history was off, it must not claim to
// have their versions.
func TestInterruptedDeletion(t *testing.T) {
	for _, off := range []bool{false, true} {
		f := newFixture(t, func(o *Options) { o.History = keepDay })
		compact := func() int64 {
			for i := range 10 {
				f.must(put("/registry/pods/a/b", fmt.Sprint(i)))
			}
			f.compact(f.store.Revision())
			if err := f.store.Close(t.Context()); err != nil {
				t.Fatal(err)
			}
			return f.store.Revision()
		}
		first, want, history := compact(), int64(0), HistoryPath(f.opts.DB.Path)
		if off {
			spoil(t, history, "PRAGMA user_version = 99") // as if a newer release had written it
		}
		f.open()
		last := compact()
		if off {
			spoil(t, history, "PRAGMA user_version = 3")
			want = last
		}
		spoil(t, f.opts.DB.Path, fmt.Sprintf("UPDATE setting SET value = %d WHERE name = 'compact_revision_finished'", first)+dropSums)
		f.open()
		if oldest, err := f.store.past.Oldest(t.Context(), "pods"); err != nil || max(oldest, 0) != want {
			t.Errorf("off: %v; the history begins at %d (%v), want %d", off, oldest, err, want)
		}
	}
}
