// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/sqlstore/past"
	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/sqlstore/wire"
)

// setClock shows the time that a test sets. Its timers are real.
type setClock struct {
	clockwork.Clock
	shown *clockwork.FakeClock
}

func (c setClock) Now() time.Time { return c.shown.Now() }

// timed is a store whose writes have the times of a clock.
type timed struct {
	*fixture
	clock *clockwork.FakeClock
}

func newTimed(t *testing.T, retention past.Retention) timed {
	clock := clockwork.NewFakeClockAt(time.Unix(1_800_000_000, 0))
	f := newFixture(t, func(o *Options) {
		o.History = retention
		o.DB.Clock = setClock{o.DB.Clock, clock}
	})
	return timed{f, clock}
}

// after moves the clock, and returns its time.
func (f timed) after(d time.Duration) int64 {
	f.clock.Advance(d)
	return f.clock.Now().UnixMilli()
}

// compact moves the clock until the compaction is done, because the database paces its deletions by it.
func (f timed) compact(rev int64) {
	done := f.must(compactAt(rev)).(*CompactionResult).Done
	for {
		select {
		case <-done:
			return
		case <-time.After(time.Millisecond):
			f.after(5 * time.Millisecond)
		}
	}
}

// propose writes a key as a keelson proposes it, with the time.
func (f timed) propose(key string) {
	f.t.Helper()
	raw, err := proto.Marshal(&pb.PutRequest{Key: []byte(key), Value: []byte("v")})
	if err != nil {
		f.t.Fatal(err)
	}
	f.index++
	data := wire.AppendInternal(nil, wire.EntryHeader{ID: f.index, Time: f.after(0)}, wire.KindPut, raw)
	if out, err := f.store.Apply([]Entry{{Index: f.index, Term: 1, Data: data}}, nil); err != nil || out[0].Err != nil {
		f.t.Fatal(out, err)
	}
}

func (f timed) revisionsAt(key string, time int64) [2]int64 {
	f.t.Helper()
	low, high, err := f.store.RevisionsAt(f.t.Context(), past.Query{Key: []byte(key)}, time, nil)
	if err != nil {
		f.t.Fatal(err)
	}
	return [2]int64{low, high}
}

const (
	podKey   = "/registry/pods/a/b"
	leaseKey = "/registry/leases/a/b"
)

// TestRevisionsAt mixes writes of keelson, late writes of an etcd, and compactions. The key's true version at a time
// must be within the bounds, and the bounds must be equal unless the key's writes through the etcd leave a doubt.
func TestRevisionsAt(t *testing.T) {
	for _, etcd := range []bool{false, true} {
		f := newTimed(t, keepDay)
		rng := rand.New(rand.NewPCG(3, 4))
		keys := []string{podKey, "/registry/pods/a/c", "/registry/secrets/a/b", leaseKey}
		type written struct {
			key            string
			revision, time int64
		}
		var writes []written
		start := f.after(0)
		doubts := 0
		for step := range 150 {
			key := keys[rng.IntN(len(keys))]
			now := f.after(time.Duration(rng.IntN(700)) * time.Millisecond)
			if etcd && rng.IntN(3) == 0 {
				f.after(time.Duration(rng.IntN(3000)) * time.Millisecond)
				f.must(put(key, "v"))
			} else {
				f.propose(key)
			}
			writes = append(writes, written{key, f.store.Revision(), now})
			if step%40 == 39 {
				f.compact(f.store.Revision() - 3)
			}
		}
		for range 100 {
			key := keys[rng.IntN(3)]
			at := start + rng.Int64N(f.after(0)-start)
			got := f.revisionsAt(key, at)
			for _, w := range writes {
				if w.key != key {
					continue
				}
				missesEarlier := w.time <= at && w.revision > got[1]
				hasLater := w.time > at && w.revision <= got[0]
				if missesEarlier || hasLater {
					t.Fatalf("%s at %d: revisions %v, but there is %+v", key, at, got, w)
				}
			}
			if got[0] != got[1] {
				doubts++
			}
		}
		if doubts > 0 != etcd || doubts > 50 {
			t.Errorf("with an etcd: %v; %d of 100 times are inexact", etcd, doubts)
		}
	}
}

// TestRevisionsAtInQuietStore writes nothing but Leases for longer than the retention.
func TestRevisionsAtInQuietStore(t *testing.T) {
	f := newTimed(t, keepDay)
	f.propose(podKey)
	f.propose(podKey)
	for day := range 4 {
		for range 2 {
			f.after(13 * time.Hour)
			f.propose(leaseKey)
			f.compact(f.store.Revision())
		}
		at := f.after(time.Hour)
		f.after(time.Hour)
		f.propose(leaseKey)
		f.compact(f.store.Revision())
		oldest, since, err := f.store.Oldest(t.Context(), []byte(podKey))
		for _, at := range []int64{at, since + 1000} {
			if got := f.revisionsAt(podKey, at); err != nil || got[0] != got[1] || got[0] < max(oldest, 3) {
				t.Errorf("day %d: revisions %v, and the history begins at %d (%v)", day, got, oldest, err)
			}
		}
	}
}

// TestHistoryOfNewDatabase opens databases as a migration and a restore leave them: without a history, and with a
// newest revision that has no time.
func TestHistoryOfNewDatabase(t *testing.T) {
	const long = 1_700_000_000_000
	row := func(revision, time int64) sqldb.Row {
		return sqldb.Row{Revision: revision, Key: []byte(podKey), CreateRevision: 2, Version: revision - 1, Value: []byte("v"), Time: time}
	}
	for name, test := range map[string]struct {
		rows      []sqldb.Row
		compacted int64
	}{
		"migration":           {[]sqldb.Row{row(2, 0), row(3, 0), row(4, 0)}, 0},
		"compacted migration": {[]sqldb.Row{row(3, 0), row(4, 0)}, 3},
		"restore":             {[]sqldb.Row{row(2, long), row(3, long), {Revision: 5000, Key: []byte{}, Value: []byte{}}}, 5000},
	} {
		t.Run(name, func(t *testing.T) {
			f := newTimed(t, keepDay)
			f.must(put(leaseKey, "so that the database stays"))
			path := f.opts.DB.Path
			err := errors.Join(f.store.Close(t.Context()), past.Remove(HistoryPath(path)), os.Remove(path))
			err = errors.Join(err, sqldb.Build(t.Context(), f.opts.DB, func(b *sqldb.Builder) (err error) {
				for _, r := range test.rows {
					err = errors.Join(err, b.Add(r))
				}
				if test.compacted > 0 {
					b.Batch.Settings = append(b.Batch.Settings, sqldb.Setting{Name: sqldb.SettingCompactScheduled, Int: test.compacted})
				}
				return err
			}))
			if err != nil {
				t.Fatal(err)
			}
			before := f.after(0)
			opened := f.after(time.Minute)
			f.open()
			newest := f.store.Revision()
			idle := f.after(time.Minute)
			f.after(time.Minute)
			f.propose(podKey)
			for _, when := range []string{"before a compaction", "after a compaction"} {
				for _, key := range []string{podKey, "/registry/"} {
					if oldest, at, err := f.store.Oldest(t.Context(), []byte(key)); err != nil || oldest != test.compacted || at != opened {
						t.Errorf("%s, %s begins at revision %d and %d ms after the start (%v)", when, key, oldest, at-opened, err)
					}
				}
				if got := f.revisionsAt(podKey, before); got[0] == got[1] || got[1] != newest {
					t.Errorf("%s, a time before the start means the revisions %v", when, got)
				}
				if got := f.revisionsAt(podKey, idle); got != [2]int64{newest, newest} {
					t.Errorf("%s, a time after the start means the revisions %v, want %d", when, got, newest)
				}
				f.propose(podKey)
				f.compact(f.store.Revision())
			}
		})
	}
}

// TestOldestAfterSnapshot: a member has missed a compaction, and gets a snapshot.
func TestOldestAfterSnapshot(t *testing.T) {
	p := newPair(t, func(o *Options) { o.History = keepDay })
	const secret = "/registry/secrets/a/b"
	for i := range 3 {
		p.both(put(podKey, fmt.Sprint(i)))
	}
	p.both(compactAt(p.store.Revision()))
	for range 2 {
		p.must(put(podKey, "missed"))
		p.must(put(secret, "missed"))
	}
	missed := p.store.Revision()
	p.compact(missed)
	p.transfer()
	for range 2 {
		for _, key := range []string{podKey, secret, "/registry/"} {
			oldest, _, err1 := p.behind.store.Oldest(t.Context(), []byte(key))
			named, err2 := p.behind.store.Named(t.Context(), []byte(key))
			if err := errors.Join(err1, err2); err != nil || oldest != missed || named != missed {
				t.Errorf("%s begins at %d, and its names at %d (%v), want %d", key, oldest, named, err, missed)
			}
		}
		p.behind.reopen()
	}
}
