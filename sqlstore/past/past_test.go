// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"
	sqlite3 "modernc.org/sqlite/lib"

	"keelson.io/keelson/sqlstore/sqldb"
)

type fixture struct {
	*Store
	t     *testing.T
	opts  Options
	owner Owner
	clock *clockwork.FakeClock
	logs  *observer.ObservedLogs
}

func newFixture(t *testing.T, retention string) *fixture {
	t.Helper()
	r, err := ParseRetention(retention)
	if err != nil {
		t.Fatal(err)
	}
	core, logs := observer.New(zapcore.WarnLevel)
	f := &fixture{t: t, owner: Owner{ID: "own"}, clock: clockwork.NewFakeClock(), logs: logs}
	f.opts = Options{
		Path: filepath.Join(t.TempDir(), "history"), Retention: r, Clock: f.clock, Logger: zap.New(core),
		Bytes: prometheus.NewGauge(prometheus.GaugeOpts{}), Failures: prometheus.NewCounter(prometheus.CounterOpts{}),
	}
	f.open(Compactions{-1, -1})
	t.Cleanup(func() { f.close() })
	return f
}

func (f *fixture) open(c Compactions) {
	f.Store = Open(f.t.Context(), f.opts)
	f.Continue(f.t.Context(), f.owner, c)
}

func (f *fixture) close() {
	f.t.Helper()
	if err := f.Close(); err != nil {
		f.t.Fatal(err)
	}
}

// compact removes the versions from one revision to before another one: one version a revision, of 50 objects in turn.
func (f *fixture) compact(resource string, from, to int64) {
	f.remove(resource, from, to).Finish(f.t.Context())
}

// remove is compact without its end.
func (f *fixture) remove(resource string, from, to int64) *Run {
	ctx := f.t.Context()
	run := f.Begin(to)
	for object := range int64(50) {
		key := fmt.Sprintf("/registry/%s/default/%02d", resource, object)
		if run.Resource(key) == "" {
			continue
		}
		for revision := from; revision < to; revision++ {
			if revision%50 == object {
				run.Add(ctx, run.Resource(key), &Version{End: revision + 50, Row: sqldb.Row{
					Key: []byte(key), Revision: revision, CreateRevision: 1, Version: revision, Value: valueOf(revision), Time: f.clock.Now().UnixMilli(),
				}})
			}
		}
	}
	run.Flush(ctx)
	return run
}

// valueOf returns 3000 bytes that zstd can hardly shrink.
func valueOf(revision int64) []byte {
	value := make([]byte, 3000)
	x := uint64(revision)
	for i := range value {
		x = x*6364136223846793005 + 1442695040888963407
		value[i] = byte(x >> 56)
	}
	return value
}

// count returns how many versions of a resource there are, and checks them.
func (f *fixture) count(resource string) (n int) {
	f.t.Helper()
	q := Query{Key: []byte("/registry/" + resource + "/"), End: []byte("/registry/" + resource + "0"), Until: 1 << 40, Oldest: 1 << 40}
	err := f.Versions(f.t.Context(), q, nil, func(v Version) error {
		if n++; !bytes.Equal(v.Value, valueOf(v.Revision)) || v.Row.Version != v.Revision || v.CreateRevision != 1 {
			return fmt.Errorf("revision %d has version %d and other bytes than were written", v.Revision, v.Row.Version)
		}
		return nil
	})
	if err != nil {
		f.t.Fatal(err)
	}
	return n
}

func (f *fixture) oldest(resource string) int64 {
	f.t.Helper()
	revision, err := f.Oldest(f.t.Context(), resource)
	if err != nil {
		f.t.Fatal(err)
	}
	return revision
}

// TestRanges asks for single keys and for ranges, whose versions are in many blocks of two runs.
func TestRanges(t *testing.T) {
	const objects, versions = 50, 40
	f := newFixture(t, "24h,1GiB")
	f.compact("pods", 1, 1001)
	f.compact("pods", 1001, 2001)
	keyOf := func(i int) []byte { return fmt.Appendf(nil, "/registry/pods/default/%02d", i) }
	for first := 0; first < objects; first += 7 {
		for _, end := range []int{first, first + 1, min(first+10, objects), objects, objects + 1} {
			q, want := Query{Key: keyOf(first), End: keyOf(end), Until: 1 << 40}, versions*(end-first)
			switch end {
			case first:
				q.End, want = nil, versions
			case objects + 1:
				q.End, want = []byte{0}, versions*(objects-first)
			}
			got := 0
			if err := f.Versions(t.Context(), q, nil, func(Version) error { got++; return nil }); err != nil || got != want {
				t.Fatalf("%q to %q: %d versions, %v; want %d", q.Key, q.End, got, err, want)
			}
		}
	}
	got := 0
	q := Query{Key: []byte("/registry/pods/default/"), Until: 1 << 40}
	if err := f.Versions(t.Context(), q, nil, func(Version) error { got++; return nil }); err != nil || got != 0 {
		t.Errorf("a key that no object has: %d versions, %v", got, err)
	}
}

func TestRetention(t *testing.T) {
	f := newFixture(t, "24h,1MB,configmaps=1h,secrets=0")
	f.compact("pods", 0, 100)
	f.compact("configmaps", 100, 200)
	f.compact("secrets", 200, 300)
	if pods, maps, secrets := f.count("pods"), f.count("configmaps"), f.count("secrets"); pods != 100 || maps != 100 || secrets != 0 {
		t.Errorf("there are %d pods, %d configmaps and %d secrets", pods, maps, secrets)
	}
	if f.oldest("pods") > 0 || f.oldest("secrets") != 300 {
		t.Errorf("the history of pods begins at %d, and that of secrets at %d", f.oldest("pods"), f.oldest("secrets"))
	}
	f.clock.Advance(2 * time.Hour)
	f.compact("pods", 300, 400)
	if pods, maps := f.count("pods"), f.count("configmaps"); pods != 200 || maps != 0 || f.oldest("configmaps") != 200 || f.oldest("pods") > 0 {
		t.Errorf("two hours later there are %d pods and %d configmaps, from revision %d on", pods, maps, f.oldest("configmaps"))
	}
	f.compact("pods", 400, 600) // 1.2 MB in all
	if pods := f.count("pods"); pods != 300 || f.oldest("pods") != 100 {
		t.Errorf("after the bound there are %d pods, from revision %d on", pods, f.oldest("pods"))
	}
	f.compact("pods", 600, 1100) // larger than the bound alone
	if pods := f.count("pods"); pods != 0 || f.oldest("pods") != 1100 {
		t.Errorf("after a large compaction there are %d pods, from revision %d on", pods, f.oldest("pods"))
	}
}

// TestWrongClock compacts while the clock is wrong. What is kept afterwards depends on the times that are right.
func TestWrongClock(t *testing.T) {
	const year = 365 * 24 * time.Hour
	f := newFixture(t, "24h,1GiB")
	revision := int64(0)
	for _, step := range []struct {
		what    string
		advance time.Duration
		kept    int
	}{
		{"the clock is right", 20 * year, 10},
		{"12 hours later", 12 * time.Hour, 20},
		{"the clock is behind", -20 * year, 30},
		{"the clock is right again", 20*year + time.Minute, 40},
		{"the first one is too old", 13 * time.Hour, 40},
		{"the clock is ahead", 10 * year, 10},
		{"the clock is right again", -10 * year, 20},
		{"the one from the future would be too old", 25 * time.Hour, 10},
	} {
		f.clock.Advance(step.advance)
		f.compact("pods", revision, revision+10)
		revision += 10
		if kept := f.count("pods"); kept != step.kept {
			t.Errorf("%s: %d versions are kept, want %d", step.what, kept, step.kept)
		}
	}
}

// TestLongKey removes many versions of a key that is much larger than their values. They must neither wait in memory
// with a copy of the key each, nor exceed the bound of the file.
func TestLongKey(t *testing.T) {
	f, ctx := newFixture(t, "24h,16MB"), t.Context()
	run := f.Begin(100)
	for revision := range int64(64) {
		key := append([]byte("/registry/pods/a/"), make([]byte, 1<<20)...)
		run.Add(ctx, "pods", &Version{Row: sqldb.Row{Key: key, Revision: revision + 1}, End: revision + 2})
		if n := len(run.packed) + len(run.filed); n > 2 {
			t.Fatalf("%d blocks wait in memory", n)
		}
	}
	run.Flush(ctx)
	if bytes := size(t, f.opts.Path); bytes > 40<<20 {
		t.Errorf("the file has %d bytes, more than the bound allows", bytes)
	}
	run.Finish(ctx)
}

// TestOtherRetention covers that versions which were not kept are missing, whatever is kept now.
func TestOtherRetention(t *testing.T) {
	f := newFixture(t, "24h,1MB,secrets=0")
	f.compact("secrets", 0, 100)
	f.close()
	f.opts.Retention = KeepAll
	f.open(Compactions{100, 100})
	if f.oldest("pods") > 0 || f.oldest("secrets") != 100 {
		t.Errorf("the history of pods begins at %d, and that of secrets at %d", f.oldest("pods"), f.oldest("secrets"))
	}
}

// TestInterrupted stops during a compaction that does not keep everything: no versions of Secrets, and not all of the
// Pods, which exceed the bound. With another Retention, they must still count as missing.
func TestInterrupted(t *testing.T) {
	for _, resource := range []string{"secrets", "pods"} {
		f := newFixture(t, "24h,1MB,secrets=0")
		f.remove(resource, 0, 1000)
		f.close()
		f.opts.Retention = KeepAll
		f.open(Compactions{1000, -1})
		if count, oldest := f.count(resource), f.oldest(resource); count >= 1000 || oldest != 1000 {
			t.Errorf("%s: there are %d versions, from revision %d on", resource, count, oldest)
		}
	}
}

// canceled returns the context of a start after the signal to stop.
func canceled(t *testing.T) context.Context {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	return ctx
}

// TestStopDuringStart stops the member before the history is open. The next start must find it.
func TestStopDuringStart(t *testing.T) {
	f := newFixture(t, DefaultRetention)
	f.compact("pods", 0, 100)
	f.close()
	f.Store = Open(canceled(t), f.opts)
	f.close()
	f.open(Compactions{100, 100})
	if count := f.count("pods"); count != 100 {
		t.Errorf("%d versions are left of 100", count)
	}
}

// TestContinue opens the file beside stores that are in other states than before.
func TestContinue(t *testing.T) {
	for name, test := range map[string]struct {
		now      Compactions
		released bool
		count    int
		oldest   int64
	}{
		"as it was":                       {Compactions{100, 100}, false, 100, 0},
		"in another compaction":           {Compactions{200, 100}, false, 100, 0},
		"before the end was recorded":     {Compactions{100, 50}, false, 100, 0},
		"the same in another compaction":  {Compactions{200, 50}, false, 100, 0},
		"compacted without history":       {Compactions{300, 300}, false, 100, 300},
		"compacting after a gap":          {Compactions{300, 200}, false, 100, 300},
		"replaced by a store from before": {Compactions{50, 50}, false, 0, 50},
		"replaced by a member's":          {Compactions{100, 100}, true, 100, 0},
		"replaced by a compacting member": {Compactions{200, 100}, true, 100, 200},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, DefaultRetention)
			f.compact("pods", 0, 100)
			if test.released {
				f.Release(t.Context())
			}
			f.close()
			f.open(test.now)
			if count, oldest := f.count("pods"), f.oldest("pods"); count != test.count || max(oldest, 0) != test.oldest {
				t.Errorf("%d versions from revision %d on, want %d from %d", count, oldest, test.count, test.oldest)
			}
		})
	}
}

// TestOwner opens the file beside the same store, and beside others.
func TestOwner(t *testing.T) {
	own, other := Owner{ID: "own"}, Owner{ID: "other"}
	release := func(f *fixture) error { return Release(canceled(t), f.opts.Path) }
	forget := func(f *fixture) error { // as releases did that knew no owner
		db, err := openFile(t.Context(), f.opts.Path)
		if err == nil {
			_, err = db.Exec("DELETE FROM owner")
		}
		return errors.Join(err, db.Close())
	}
	for name, test := range map[string]struct {
		change func(*fixture) error
		next   Owner
		kept   bool
	}{
		"the same":                       {nil, own, true},
		"another":                        {nil, other, false},
		"a new one":                      {nil, Owner{"other", true}, false},
		"a snapshot from another member": {release, other, true},
		"a snapshot from a member of an older release": {release, Owner{"other", true}, true},
		"an upgraded one": {forget, Owner{"own", true}, true},
		"another, and a history of an older release": {forget, other, false},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, DefaultRetention)
			f.compact("pods", 0, 100)
			f.close()
			if test.change != nil {
				if err := test.change(f); err != nil {
					t.Fatal(err)
				}
			}
			f.owner = test.next
			for range 2 { // the second time, the store has had its id before
				f.open(Compactions{100, 100})
				if kept := f.count("pods") == 100; kept != test.kept || (f.logs.FilterMessageSnippet("deleting the object history").Len() == 0) != test.kept {
					t.Errorf("kept: %v, want %v; log: %v", kept, test.kept, f.logs.All())
				}
				f.close()
				f.owner.New = false
			}
			f.open(Compactions{100, 100})
		})
	}
}

// TestDamage damages the file in several ways. The history begins again, and says so.
func TestDamage(t *testing.T) {
	for name, damage := range map[string]func(path string) error{
		"not a database": func(path string) error { return os.WriteFile(path, []byte(strings.Repeat("text ", 1000)), 0o600) },
		"cut short":      func(path string) error { return os.Truncate(path, 5000) },
		"zeros inside": func(path string) error {
			data, err := os.ReadFile(path)
			if err == nil {
				clear(data[4096:])
				err = os.WriteFile(path, data, 0o600)
			}
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, DefaultRetention)
			f.compact("pods", 0, 100)
			f.close()
			if err := damage(f.opts.Path); err != nil {
				t.Fatal(err)
			}
			f.open(Compactions{100, 100})
			f.compact("pods", 100, 200)
			f.compact("pods", 200, 300)
			if count, oldest := f.count("pods"), f.oldest("pods"); count < 100 || oldest < 100 || oldest > 200 {
				t.Errorf("%d versions, from revision %d on", count, oldest)
			}
			if f.logs.FilterMessageSnippet("starting a new one").Len() != 1 {
				t.Errorf("the log has %v", f.logs.All())
			}
		})
	}
}

// withoutFiles runs fn while this process can't open any file.
func withoutFiles(t *testing.T, fn func()) {
	t.Helper()
	var usual syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &usual); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Max: usual.Max}); err != nil {
		t.Fatal(err)
	}
	fn()
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &usual); err != nil {
		t.Fatal(err)
	}
}

// TestTooManyOpenFiles covers that a start and a reader who can't open a file delete nothing, and that the versions of
// a compaction count as missing.
func TestTooManyOpenFiles(t *testing.T) {
	f := newFixture(t, DefaultRetention)
	f.compact("pods", 0, 100)
	f.close()
	withoutFiles(t, func() { f.open(Compactions{100, 100}) })
	if n := testutil.ToFloat64(f.opts.Failures); n != 1 {
		t.Errorf("the metric counts %.0f failures, want 1", n)
	}
	f.close()
	f.open(Compactions{100, 100})
	f.count("pods") // opens the catalogue
	var failed error
	withoutFiles(t, func() {
		failed = f.Versions(t.Context(), everything, nil, func(Version) error { return nil })
		f.compact("pods", 100, 200)
	})
	if count, oldest := f.count("pods"), f.oldest("pods"); !errors.Is(failed, syscall.EMFILE) || count != 100 || oldest != 200 {
		t.Errorf("after the error %v, there are %d versions from revision %d on, want 100 from 200 on", failed, count, oldest)
	}
}

// TestGiveWayUnopened deletes a file for want of space that could not be opened at the start.
func TestGiveWayUnopened(t *testing.T) {
	f := newFixture(t, DefaultRetention)
	f.compact("pods", 0, 100)
	f.close()
	withoutFiles(t, func() { f.open(Compactions{100, 100}) })
	if !f.GiveWay(t.Context()) || f.GiveWay(t.Context()) {
		t.Error("the file did not give way, or did so twice")
	}
	f.compact("pods", 100, 200)
	if count, oldest := f.count("pods"), f.oldest("pods"); count != 100 || oldest != 100 {
		t.Errorf("%d versions, from revision %d on; want 100 from 100 on", count, oldest)
	}
}

// lock has another process write to the file, until the returned function is called.
func (f *fixture) lock() (unlock func()) {
	f.t.Helper()
	other, err := newPool(f.opts.Path)
	if err == nil {
		other.SetMaxOpenConns(1)
		_, err = other.Exec("BEGIN IMMEDIATE")
	}
	if err != nil {
		f.t.Fatal(err)
	}
	return func() {
		if err := other.Close(); err != nil {
			f.t.Fatal(err)
		}
	}
}

// TestReadsOnly opens and reads the history while nothing can be written to it, as on a full disk.
func TestReadsOnly(t *testing.T) {
	f := newFixture(t, DefaultRetention)
	f.compact("pods", 0, 100)
	unlock := f.lock()
	defer unlock()
	f.close()
	f.open(Compactions{100, 100})
	if count := f.count("pods"); count != 100 {
		t.Errorf("%d versions, want 100", count)
	}
}

// set sets a pragma of the connection that writes.
func (f *fixture) set(pragma string) {
	f.t.Helper()
	if _, err := f.writer.Exec("PRAGMA " + pragma); err != nil {
		f.t.Fatal(err)
	}
}

// TestRefusedWrites has the file refuse the versions of one compaction. The earlier ones must stay, and those must
// count as missing.
func TestRefusedWrites(t *testing.T) {
	for name, refuse := range map[string]func(f *fixture) (accept func()){
		"locked": func(f *fixture) func() {
			f.set("busy_timeout = 0")
			return f.lock()
		},
		"a file can't be written": func(f *fixture) func() {
			file := filepath.Join(Dir(f.opts.Path), fileName(200, "pods", false))
			f.must(os.Mkdir(file, 0o700)) // the next compaction removes it
			return func() {}
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, DefaultRetention)
			f.compact("pods", 0, 100)
			accept := refuse(f)
			f.compact("pods", 100, 200)
			if oldest := f.oldest("pods"); oldest != 200 {
				t.Errorf("the history begins at %d, want 200", oldest)
			}
			accept()
			f.compact("pods", 200, 300)
			f.close()
			f.open(Compactions{300, 300})
			if count, oldest := f.count("pods"), f.oldest("pods"); count != 200 || oldest != 200 {
				t.Errorf("afterwards there are %d versions, from revision %d on; want 200 from 200 on", count, oldest)
			}
		})
	}
}

// TestLockedInRestore replaces the store by a snapshot while another process writes to the file.
func TestLockedInRestore(t *testing.T) {
	f := newFixture(t, DefaultRetention)
	f.compact("pods", 0, 100)
	f.set("busy_timeout = 0")
	unlock := f.lock()
	f.Release(t.Context())
	unlock()
	f.Continue(t.Context(), Owner{ID: "other"}, Compactions{100, 100})
	if count := f.count("pods"); count != 100 {
		t.Errorf("%d versions are left of 100", count)
	}
}

// reported is SQLite's error for a damaged file.
type reported struct{ error }

func (reported) Code() int { return sqlite3.SQLITE_CORRUPT }

// TestFailingDisk covers that damage only counts if the disk can read the file: SQLite takes both for damage.
func TestFailingDisk(t *testing.T) {
	f := newFixture(t, DefaultRetention)
	f.compact("pods", 0, 100)
	failure := reported{errors.New("the disk has failed for a moment")}
	if err := f.read(t.Context(), func(*sql.DB) error { return failure }); !errors.Is(err, failure) {
		t.Error(err)
	}
	if count := f.count("pods"); count != 100 {
		t.Errorf("%d versions are left of 100", count)
	}
	f.close()
	unreadable := f.opts.Path + "-wal"
	if err := errors.Join(os.Truncate(f.opts.Path, 5000), os.Mkdir(unreadable, 0o700)); err != nil {
		t.Fatal(err)
	}
	if isDamaged(t.Context(), f.opts.Path) {
		t.Error("a file that can't be read counts as damaged")
	}
	if err := os.Remove(unreadable); err != nil {
		t.Fatal(err)
	}
	if !isDamaged(t.Context(), f.opts.Path) {
		t.Error("a damaged file does not count as damaged")
	}
}

// TestUnreadablePart reads a part of the file that the disk can't read. The second time, the history begins again: the
// part may be needed by each compaction.
func TestUnreadablePart(t *testing.T) {
	f := newFixture(t, DefaultRetention)
	f.compact("pods", 0, 100)
	for _, want := range []int{100, 0} {
		if err := f.read(t.Context(), func(*sql.DB) error { return reported{errors.New("unreadable")} }); err == nil {
			t.Error("no error")
		}
		if count := f.count("pods"); count != want {
			t.Errorf("%d versions are left, want %d", count, want)
		}
	}
	if oldest := f.oldest("pods"); oldest != 100 {
		t.Errorf("the history begins at %d, want 100", oldest)
	}
}

// TestFailingDiskAtStart has the disk fail while the file is compared with the store. The file may be that of another
// store, so its versions must not be used.
func TestFailingDiskAtStart(t *testing.T) {
	f := newFixture(t, DefaultRetention)
	f.compact("pods", 0, 100)
	f.close()
	f.owner.ID = "other"
	f.Store = Open(t.Context(), f.opts)
	// Only this connection finds damage: in its own temporary tables.
	f.set("writable_schema = ON; CREATE TEMP TABLE t (a); UPDATE temp.sqlite_master SET sql = 'damaged'; PRAGMA writable_schema = RESET")
	f.Continue(t.Context(), f.owner, Compactions{100, 100})
	if count, oldest := f.count("pods"), f.oldest("pods"); count != 0 || oldest != 100 {
		t.Errorf("%d versions of another store, from revision %d on", count, oldest)
	}
	if f.logs.FilterMessageSnippet("is turned off until").Len() != 1 {
		t.Errorf("the log has %v", f.logs.All())
	}
}

// TestGiveWayInCompaction deletes the history in the middle of a compaction. The rest of its versions has no use.
func TestGiveWayInCompaction(t *testing.T) {
	f, ctx := newFixture(t, DefaultRetention), t.Context()
	run := f.Begin(100)
	for revision := range int64(4) {
		run.Add(ctx, "pods", &Version{Row: sqldb.Row{Key: []byte("/registry/pods/a/b"), Revision: revision + 1}, End: revision + 2})
		run.Flush(ctx)
		if revision == 1 && !f.GiveWay(ctx) {
			t.Error("there was nothing to delete")
		}
	}
	run.Finish(ctx)
	var blocks int
	if err := f.db.QueryRow("SELECT count(*) FROM block").Scan(&blocks); err != nil || blocks != 0 {
		t.Errorf("%d blocks that no run has (%v)", blocks, err)
	}
}

// TestGiveWayToReaders replaces the file while others read it. What is written afterwards must be in the new file.
func TestGiveWayToReaders(t *testing.T) {
	f := newFixture(t, DefaultRetention)
	ctx, cancel := context.WithCancel(t.Context())
	var readers sync.WaitGroup
	for range 4 {
		readers.Go(func() {
			for ctx.Err() == nil {
				if _, err := f.RevisionAt(ctx, 1<<50); err != nil && ctx.Err() == nil {
					t.Error(err)
				}
			}
		})
	}
	for round := range int64(20) {
		f.compact("pods", 100*round, 100*round+100)
		if !f.GiveWay(t.Context()) {
			t.Errorf("round %d: there was nothing to delete", round)
		}
	}
	f.compact("pods", 2000, 2100)
	cancel()
	readers.Wait()
	f.close()
	f.open(Compactions{2100, 2100})
	if count := f.count("pods"); count != 100 {
		t.Errorf("%d versions, want 100", count)
	}
}

// TestVersionsAreCopies keeps one version of each object. The blocks around them must not stay in memory.
func TestVersionsAreCopies(t *testing.T) {
	f := newFixture(t, DefaultRetention)
	f.compact("pods", 0, 3000)
	inUse := func() uint64 {
		runtime.GC()
		runtime.GC() // what a sync.Pool holds outlives one collection
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return m.HeapAlloc
	}
	f.count("pods") // fills SQLite's caches
	before := inUse()
	var kept []Version
	err := f.Versions(t.Context(), Query{Key: []byte{0}, End: []byte{0}, Since: 1500, Until: 1500, Oldest: 3000}, nil, func(v Version) error {
		kept = append(kept, v)
		return nil
	})
	if after := inUse(); err != nil || len(kept) != 50 || after > before+1<<20 {
		t.Errorf("%d versions of 3 KB take %d bytes (%v)", len(kept), after-before, err)
	}
	runtime.KeepAlive(kept)
}

// TestNoLinksAreFollowed has a link to a foreign file where one of the history's files can be.
func TestNoLinksAreFollowed(t *testing.T) {
	for _, ending := range files {
		f := newFixture(t, DefaultRetention)
		f.close()
		foreign := filepath.Join(t.TempDir(), "foreign")
		if err := errors.Join(os.WriteFile(foreign, nil, 0o600), os.Symlink(foreign, f.opts.Path+".link"),
			os.Rename(f.opts.Path+".link", f.opts.Path+ending)); err != nil {
			t.Fatal(err)
		}
		f.open(Compactions{-1, -1})
		f.compact("pods", 0, 100)
		if n := f.count("pods"); n != 100 {
			t.Errorf("%q: %d versions", ending, n)
		}
		if content, err := os.ReadFile(foreign); err != nil || len(content) > 0 {
			t.Errorf("%q: %d bytes were written, %v", ending, len(content), err)
		}
	}
}

// TestNewerFile finds the file of a newer release, and must not touch it.
func TestNewerFile(t *testing.T) {
	f := newFixture(t, DefaultRetention)
	f.compact("pods", 0, 100)
	if _, err := f.db.Exec("PRAGMA user_version = 99"); err != nil {
		t.Fatal(err)
	}
	f.close()
	f.open(Compactions{100, 100})
	if f.Begin(200) != nil || f.count("pods") != 0 || f.oldest("pods") != 200 {
		t.Error("the file is used")
	}
	f.close()
	if _, err := openFile(t.Context(), f.opts.Path); !errors.Is(err, errNewer) {
		t.Errorf("the file was changed: %v", err)
	}
}

// TestGiveWay deletes the history for want of space, and then turns it off.
func TestGiveWay(t *testing.T) {
	f := newFixture(t, DefaultRetention)
	if f.GiveWay(t.Context()) {
		t.Error("an empty history gave way")
	}
	f.compact("pods", 0, 1000)
	before := size(t, f.opts.Path)
	if wal, err := os.Stat(f.opts.Path + "-wal"); err != nil || wal.Size() > 0 {
		t.Errorf("the -wal file was not emptied: %v, %v", wal, err)
	}
	measured := testutil.ToFloat64(f.opts.Bytes)
	f.close()
	f.opts.Bytes.Set(0)
	f.open(Compactions{1000, 1000})
	if n := testutil.ToFloat64(f.opts.Bytes); n != measured || n < 1000*3000 {
		t.Errorf("the metric shows %.0f bytes, and after a start %.0f", measured, n)
	}
	if !f.GiveWay(t.Context()) || f.count("pods") != 0 || f.oldest("pods") != 1000 {
		t.Errorf("the history begins at %d", f.oldest("pods"))
	}
	if n := testutil.ToFloat64(f.opts.Bytes); n > float64(before)/10 {
		t.Errorf("the metric shows %.0f bytes after the history was deleted", n)
	}
	if after := size(t, f.opts.Path); after > before/5 {
		t.Errorf("the file has %d bytes, before %d", after, before)
	}
	f.compact("pods", 1000, 1100)
	if f.count("pods") != 100 {
		t.Error("the history does not begin again")
	}
	f.close()
	f.opts.Retention = Retention{}
	f.open(Compactions{1100, 1100})
	if _, err := os.Stat(f.opts.Path); !os.IsNotExist(err) {
		t.Errorf("the file stays although the history is off: %v", err)
	}
}

// size returns the bytes of all files of a history.
func size(t *testing.T, path string) (bytes int64) {
	t.Helper()
	for _, ending := range files {
		info, err := os.Stat(path + ending)
		if err != nil {
			t.Fatal(err)
		}
		bytes += info.Size()
	}
	sizes, err := fileSizes(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, size := range sizes {
		bytes += size
	}
	return bytes
}

func TestParseRetention(t *testing.T) {
	for text, want := range map[string]string{
		"":                   "neither an age nor a size",
		"24h":                "needs both",
		"1GiB":               "needs both",
		"24h,1GiB,pods":      "neither an age nor a size",
		"24h,1GiB,pods=":     "not of the form RESOURCE=AGE",
		"24h,1GiB,=1h":       "not of the form RESOURCE=AGE",
		"24h,1GiB,pods=-1h":  "not of the form RESOURCE=AGE",
		"-24h,1GiB":          "not of the form RESOURCE=AGE",
		"24h,1GiB,2GiB":      "neither an age nor a size",
		"24h,99999999999TiB": "neither an age nor a size",
	} {
		if _, err := ParseRetention(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want an error with %q", text, err, want)
		}
	}
	r, err := ParseRetention("24h,1GiB,deployments.apps=0,leases=0,widgets.example.com=72h")
	if err != nil {
		t.Fatal(err)
	}
	for resource, want := range map[string]time.Duration{
		"pods": 24 * time.Hour, "deployments.apps": 0, "deployments.example.com": 24 * time.Hour, "leases.coordination.k8s.io": 0,
		"widgets.example.com": 72 * time.Hour, "": 0,
	} {
		if got := r.Of(resource); got != want {
			t.Errorf("%s: %v, want %v", resource, got, want)
		}
	}
}

func TestResourceOfRange(t *testing.T) {
	for key, want := range map[string]string{
		"/registry/deployments/":                      "deployments.apps",
		"/registry/deployments/shop/":                 "deployments.apps",
		"/registry/deployments/shop/web":              "deployments.apps",
		"/registry/clusterroles/":                     "clusterroles.rbac.authorization.k8s.io",
		"/registry/ingress/":                          "ingresses.networking.k8s.io",
		"/registry/controllers/":                      "replicationcontrollers",
		"/registry/minions/":                          "nodes",
		"/registry/services/specs/":                   "services",
		"/registry/services/endpoints/":               "endpoints",
		"/registry/services/endpoints/shop/":          "endpoints",
		"/registry/stable.example.com/crontabs/":      "crontabs.stable.example.com",
		"/registry/stable.example.com/crontabs/shop/": "crontabs.stable.example.com",
		"/registry/gyroships/":                        "gyroships",
		"/kubernetes.io/deployments/":                 "deployments.apps",
		"/kubernetes.io/clusterroles/":                "clusterroles.rbac.authorization.k8s.io",
		"/kubernetes.io/stable.example.com/crontabs/": "crontabs.stable.example.com",
		"/clusters/a/deployments/":                    "deployments.apps",
	} {
		if got := ResourceOfRange([]byte(key)); got != want {
			t.Errorf("%s: %q, want %q", key, got, want)
		}
	}
}

// TestDeletedWhileRead deletes versions while they are read. The reader must get all of them, or an error.
func TestDeletedWhileRead(t *testing.T) {
	all := Query{Key: []byte{0}, End: []byte{0}, Until: 1 << 40, Oldest: 1 << 40}
	for _, test := range []struct {
		name  string
		query Query
		apply func(f *fixture)
		want  error
	}{
		{"all", all, func(f *fixture) { f.GiveWay(t.Context()) }, ErrDeleted},
		{"all, and new ones come", all, func(f *fixture) {
			f.GiveWay(t.Context())
			f.compact("pods", 2000, 5000)
		}, ErrDeleted},
		{"the file is closed", all, func(f *fixture) { f.close() }, ErrDeleted},
		{"the oldest, which are already read", all, func(f *fixture) {
			f.clock.Advance(13 * time.Hour)
			f.compact("pods", 2000, 2001)
		}, nil},
		{"those that are not asked for", Query{Key: all.Key, End: all.End, Since: 1000, Until: 1 << 40, Oldest: 1 << 40}, func(f *fixture) {
			f.clock.Advance(13 * time.Hour)
			f.compact("pods", 2000, 2001)
		}, nil},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := newFixture(t, "24h,1GiB")
			f.compact("pods", 0, 1000)
			f.clock.Advance(12 * time.Hour)
			f.compact("pods", 1000, 2000)
			revisions := map[int64]bool{}
			err := f.Versions(t.Context(), test.query, nil, func(v Version) error {
				if revisions[v.Revision] = true; len(revisions) == 1000 {
					test.apply(f)
				}
				return nil
			})
			if !errors.Is(err, test.want) || err == nil && len(revisions) < int(2000-test.query.Since) {
				t.Errorf("%d versions, %v; want %v", len(revisions), err, test.want)
			}
		})
	}
}
