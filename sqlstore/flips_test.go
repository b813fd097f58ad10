// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/sqlstore/watch"
)

var flips = flag.Int("flips", 1000, "seeds of TestFlippedBit; one in 25 with -short")

// quickClock runs a thousand times as fast, because reads wait seconds for a disk that may recover.
type quickClock struct {
	clockwork.Clock
	start time.Time
}

func (c quickClock) Now() time.Time { return c.start.Add(1000 * time.Since(c.start)) }

func (c quickClock) After(d time.Duration) <-chan time.Time { return time.After(d / 1000) }

// flipPageSize is small, so that a small store has many pages, and values that overflow.
const flipPageSize = 4096

// agedStore returns a closed store with whole and shared values, deletions, leases, history and free pages.
func agedStore(t *testing.T) *fixture {
	f := newFixture(t, func(o *Options) {
		o.CacheBytes = 1
		o.DB.PageSize = flipPageSize
	})
	random := rand.New(rand.NewPCG(1, 2))
	text := func(n int) string {
		b := make([]byte, n)
		for i := range b {
			b[i] = byte('a' + random.IntN(26))
		}
		return string(b)
	}
	template := text(3000)
	for i := range 400 {
		name := strconv.Itoa(random.IntN(30))
		switch i % 8 {
		case 0:
			f.must(put("/registry/secrets/a/"+name, text(random.IntN(6000))))
		case 1, 2:
			f.must(put("/registry/pods/a/web-"+name, template+text(30)))
		case 3:
			f.must(del("/registry/leases/a/"+name, ""))
		case 4:
			f.must(&pb.InternalRaftRequest{LeaseGrant: &pb.LeaseGrantRequest{ID: int64(i), TTL: 3600}})
			f.must(&pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte("/registry/events/a/" + name), Lease: int64(i)}})
		default:
			f.must(put("/registry/leases/a/"+name, text(20)))
		}
	}
	f.compact(f.store.Revision() / 2)
	noError(t, f.store.Close(t.Context()))
	return f
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// question is something that a client or a member asks a store.
type question func(ctx context.Context, s *Store) (any, error)

// list reads all keys at a revision.
func list(ctx context.Context, s *Store, r *pb.RangeRequest) (any, error) {
	r.Key = []byte{0}
	r.RangeEnd = []byte{0}
	resp, err := s.Range(ctx, r, nil)
	if err != nil {
		return nil, err
	}
	return resp.KVs, nil
}

// replay returns the events from a revision on, as a watcher that lags gets them.
func replay(ctx context.Context, s *Store, from int64) (any, error) {
	var events []string
	for at, end := (watch.Position{Revision: from}), s.Revision()+1; at.Revision < end; {
		page, err := watchedStore{s}.Page(ctx, at, end, 50_000, func(string, bool) bool { return true })
		if err != nil {
			return nil, err
		}
		for _, e := range page.Events {
			events = append(events, fmt.Sprint(e.Key, e.Version, string(e.Encoded)))
		}
		at = page.Next
	}
	return events, nil
}

// questions change nothing.
var questions = map[string]question{
	"list": func(ctx context.Context, s *Store) (any, error) { return list(ctx, s, &pb.RangeRequest{}) },
	"keys": func(ctx context.Context, s *Store) (any, error) {
		return list(ctx, s, &pb.RangeRequest{KeysOnly: true})
	},
	"old list": func(ctx context.Context, s *Store) (any, error) {
		return list(ctx, s, &pb.RangeRequest{Revision: s.CompactRevision()})
	},
	"watch":       func(ctx context.Context, s *Store) (any, error) { return replay(ctx, s, s.CompactRevision()) },
	"later watch": func(ctx context.Context, s *Store) (any, error) { return replay(ctx, s, s.Revision()-70) },
	"hash":        func(ctx context.Context, s *Store) (any, error) { return s.HashKV(ctx, 0) },
	"hash of a compaction": func(ctx context.Context, s *Store) (any, error) {
		ordered := []compaction{{after: s.CompactRevision(), at: s.Revision() - 20}}
		return s.hashAll(ctx, ordered, new(hashedRows), newPace(s.opts.DB.Clock, s.competing))
	},
	"state": func(_ context.Context, s *Store) (any, error) {
		index, term := s.Applied()
		return fmt.Sprint(index, term, s.Revision(), s.CompactRevision(), s.Leases()), nil
	},
	"snapshot": func(ctx context.Context, s *Store) (any, error) {
		snapshot, err := s.OpenBackend(ctx)
		if err != nil {
			return nil, err
		}
		content, err := io.ReadAll(snapshot.Body)
		return content, errors.Join(err, snapshot.Body.Close())
	},
}

// drawPlace returns an offset in a file. Most bytes are values, so half of the places are where a page has its
// structure: at its two ends.
func drawPlace(random *rand.Rand, size int) int {
	page := random.IntN(size/flipPageSize) * flipPageSize
	if random.IntN(3) == 0 {
		page = random.IntN(12) * flipPageSize // the header, the pointer map and the roots
	}
	switch random.IntN(4) {
	case 0:
		return page + random.IntN(1+random.IntN(100))
	case 1:
		return page + flipPageSize - 1 - random.IntN(300)
	}
	return random.IntN(size)
}

// TestFlippedBit flips one bit anywhere in the file, before or after the start. Each answer must be right, or an error
// that names corruption. If an answer fails, the scrub must fail too.
func TestFlippedBit(t *testing.T) {
	t.Parallel()
	o, clean, want := storeToFlip(t)
	seeds := *flips
	noticed := 0
	if testing.Short() {
		seeds /= 25
	}
	for seed := range seeds {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(uint64(seed), 0))
			f := bitFlip{at: drawPlace(random, len(clean)), bit: 1 << random.IntN(8), running: random.IntN(2) == 0}
			if flipAndAsk(t, f, o, clean, want) {
				noticed++
			}
		})
	}
	t.Logf("%d of %d flips were noticed, and the others changed no answer", noticed, seeds)
}

// TestFlippedSettingName puts the settings out of order. A search by name then misses some of them, perhaps the sum
// that would show the flip.
func TestFlippedSettingName(t *testing.T) {
	t.Parallel()
	o, clean, want := storeToFlip(t)
	sum := bytes.Index(clean, []byte("content_sum"))
	page := sum - sum%flipPageSize
	names := regexp.MustCompile(`[a-z_]{8,}`).FindAllIndex(clean[page:page+flipPageSize], -1)
	if len(names) < 8 {
		t.Fatalf("only %d names of settings were found", len(names))
	}
	for _, name := range names {
		for _, bit := range []byte{0x40, 0x80} { // the name sorts earlier, or later
			flipAndAsk(t, bitFlip{at: page + name[0] + 1, bit: bit}, o, clean, want)
		}
	}
}

// storeToFlip returns the options of a closed store, its file, and its answers to the questions.
func storeToFlip(t *testing.T) (o Options, clean []byte, want map[string]any) {
	f := agedStore(t)
	clean, err := os.ReadFile(f.opts.DB.Path)
	noError(t, err)
	f.open()
	want = map[string]any{}
	for name, ask := range questions {
		want[name], err = ask(t.Context(), f.store)
		noError(t, err)
	}
	noError(t, f.store.Close(t.Context()))
	f.opts.DB.Clock = quickClock{clockwork.NewRealClock(), time.Now()}
	f.opts.Logger = nil
	return f.opts, clean, want
}

// bitFlip is a bit of the file that changes, before the start or while the store is running.
type bitFlip struct {
	at      int
	bit     byte
	running bool
}

// flipAndAsk asks all questions of a store with a flipped bit. It says whether the flip was noticed.
func flipAndAsk(t *testing.T, f bitFlip, o Options, clean []byte, want map[string]any) (noticed bool) {
	for _, suffix := range []string{"-wal", "-shm", "-undo"} {
		noError(t, os.RemoveAll(o.DB.Path+suffix))
	}
	file, err := os.Create(o.DB.Path)
	noError(t, err)
	defer func() { noError(t, file.Close()) }() // not before the store: that would release SQLite's locks
	_, err = file.Write(clean)
	noError(t, err)
	flip := func() {
		_, err := file.WriteAt([]byte{clean[f.at] ^ f.bit}, int64(f.at))
		noError(t, err)
	}
	where := fmt.Sprintf("page %d, byte %d, bit %#x, running %v", f.at/flipPageSize+1, f.at%flipPageSize, f.bit, f.running)
	if !f.running {
		flip()
	}
	s, err := Open(t.Context(), o)
	if err != nil {
		if !errors.Is(err, sqldb.ErrCorrupt) && !strings.Contains(err.Error(), "header is corrupt") {
			t.Errorf("%s: start: %v", where, err)
		}
		return true
	}
	defer func() { _ = s.Close(t.Context()) }() // it may meet the corruption
	if f.running {
		flip()
		emptyCaches(t, s)
	}
	for _, name := range slices.Sorted(maps.Keys(questions)) {
		s.corruption.Store(nil) // each must find it by itself
		got, err := questions[name](t.Context(), s)
		switch {
		case errors.Is(err, sqldb.ErrCorrupt) && s.Corruption() != nil:
			noticed = true
		case err != nil:
			t.Errorf("%s: %s: %v", where, name, err)
		case !reflect.DeepEqual(got, want[name]):
			t.Errorf("%s: %s: a wrong answer", where, name)
		}
	}
	err = s.db.now().Scrub(t.Context(), context.Context.Err)
	if noticed && !errors.Is(err, sqldb.ErrCorrupt) {
		t.Errorf("%s: the scrub says: %v", where, err)
	}
	return noticed || err != nil
}

// emptyCaches commits a change, after which SQLite's readers read all pages again.
func emptyCaches(t *testing.T, s *Store) {
	noError(t, s.db.now().Write(&sqldb.Batch{Settings: []sqldb.Setting{{Name: "test", Int: 1}}}))
	if err := s.db.now().Flush(t.Context()); !errors.Is(err, sqldb.ErrCorrupt) {
		noError(t, err)
	}
}
