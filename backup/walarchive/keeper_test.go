// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package walarchive

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/backup/archive"
)

var rounds = flag.Int("rounds", 3, "number of seeds of TestKeptMoments")

// cluster writes one timeline and its snapshots into a folder, one entry for each file.
type cluster struct {
	machine
	place  archive.Place
	now    time.Time
	at     Position
	id     archive.ID
	oldest string // the mark of the store's oldest row
	packer *Packer
}

func newCluster(t testing.TB) *cluster {
	c := &cluster{machine: newMachine(t), now: noon, at: Begin(7, 0), id: 1, oldest: "2 00000001", packer: NewPacker(nil)}
	var err error
	c.place, err = archive.Location{Dir: filepath.Dir(c.dir)}.Open(t.Context(), clockwork.NewRealClock())
	c.check(errors.Join(err, os.Mkdir(c.dir, 0o700)))
	return c
}

func (c *cluster) check(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

// ship stores a file with one more entry.
func (c *cluster) ship(after time.Duration) File {
	c.now = c.now.Add(after)
	c.packer.Begin(c.at)
	c.packer.Add(c.entry(c.at.Index + 1))
	f, data, err := c.packer.End(int64(c.at.Index+2), c.now)
	c.check(err)
	c.write(f, data)
	c.at = f.After
	return f
}

// snapshot stores a snapshot, and returns the path of its data.
func (c *cluster) snapshot() string {
	name := fmt.Sprintf("%s-%016x-%08x", c.now.Format("20060102T150405Z"), uint64(c.id), c.at.Index)
	m := archive.Manifest{Version: 1, Name: name, Format: archive.FormatNative, Size: 4, SHA256: fmt.Sprintf("%x", sha256.Sum256([]byte("data")))}
	m.Time = c.now
	m.ClusterID = c.id
	m.Timeline = c.at.Timeline
	m.RaftIndex = c.at.Index
	m.Revision = int64(c.at.Index + 1000*uint64(c.id))
	c.check(json.Unmarshal(fmt.Appendf(nil, `{"lineage": {"writes": [%q]}}`, c.oldest), &m))
	text, err := json.Marshal(m)
	path := filepath.Join(filepath.Dir(c.dir), name)
	c.check(errors.Join(err, os.WriteFile(path+".db.zst", []byte("data"), 0o600), os.WriteFile(path+".json", text, 0o600)))
	return path + ".db.zst"
}

// run stores a snapshot and a file each hour.
func (c *cluster) run(hours int) {
	for range hours {
		c.snapshot()
		c.ship(time.Hour)
	}
}

func (c *cluster) keeper(r Retention) *Keeper {
	return &Keeper{Place: c.place, Clock: clockwork.NewFakeClockAt(c.now), Timeline: c.at.Timeline, Retention: r}
}

func (c *cluster) tidy(r Retention) Tidied {
	c.Helper()
	done, err := c.keeper(r).Tidy(c.Context())
	c.check(err)
	return done
}

func (c *cluster) contents() *Contents {
	contents, err := Survey(c.Context(), c.place)
	c.check(err)
	return &contents
}

// oldestMoment returns the index of the oldest snapshot from which the log can be read to its end.
func (c *cluster) oldestMoment() uint64 {
	c.Helper()
	for _, p := range c.contents().Periods() {
		if p.Timeline() == c.at.Timeline && p.To().Index == c.at.Index {
			r := Reader{Log: c.Log, At: Of(p.Snapshots[0]), Entry: func(*raftpb.Entry, *File) error { return nil }}
			if err := r.Read(c.Context()); err != nil || r.At.Index != c.at.Index {
				c.Fatalf("read up to %d of %d: %v", r.At.Index, c.at.Index, err)
			}
			return p.From().Index
		}
	}
	c.Fatalf("no period ends with entry %d", c.at.Index)
	return 0
}

// dying is a context that ends at some question.
type dying struct {
	context.Context
	left atomic.Int64
}

func (d *dying) Err() error {
	if d.left.Add(-1) < 0 {
		return context.Canceled
	}
	return nil
}

func dyingAfter(ctx context.Context, questions int64) context.Context {
	d := &dying{Context: ctx}
	d.left.Store(questions)
	return d
}

// TestKeptMoments lets two leaders merge and prune at the same time, and interrupts them. The cluster is stopped for
// weeks, and one leader's clock is a year ahead in every other round.
func TestKeptMoments(t *testing.T) {
	t.Parallel()
	const retention = Retention(4 * time.Hour)
	for seed := range uint64(*rounds) {
		rng := rand.New(rand.NewPCG(seed, 1))
		c := newCluster(t)
		keepers := []*Keeper{c.keeper(retention), c.keeper(retention)}
		skew := time.Duration(seed%2) * 365 * 24 * time.Hour
		ran := []time.Duration{0} // by index
		c.snapshot()
		for range 40 {
			for range 1 + rng.IntN(5) {
				step := time.Duration(1+rng.IntN(12)) * time.Minute
				if rng.IntN(40) == 0 {
					step = 30 * 24 * time.Hour
				}
				c.ship(step)
				ran = append(ran, ran[len(ran)-1]+min(step, retention.maxStep()))
			}
			if rng.IntN(2) == 0 {
				c.snapshot()
			}
			ended := make(chan error)
			for _, k := range keepers {
				k.Clock = clockwork.NewFakeClockAt(c.now)
				ctx := dyingAfter(t.Context(), rng.Int64N(40))
				go func() {
					_, err := k.Tidy(ctx)
					ended <- err
				}()
			}
			_, _, err := archive.Prune(t.Context(), c.place, archive.PruneOptions{
				ClusterID: c.id, Policy: archive.Policy{Last: 1}, Clock: clockwork.NewFakeClockAt(c.now), Log: retention,
			})
			for _, err := range []error{err, <-ended, <-ended} {
				if err != nil && !errors.Is(err, context.Canceled) {
					t.Fatalf("seed %d: %v", seed, err)
				}
			}
			want := time.Duration(retention) - min(skew.Abs(), retention.maxStep())
			if oldest := c.oldestMoment(); oldest > 0 && ran[c.at.Index]-ran[oldest] < want {
				t.Fatalf("seed %d: the log reaches back only %v", seed, ran[c.at.Index]-ran[oldest])
			}
			if rng.IntN(8) == 0 {
				c.now = c.now.Add(skew)
				skew = -skew
			}
		}
		c.tidy(retention)
		oldest := c.oldestMoment()
		files := c.contents().Files
		keptTooLong := ran[c.at.Index]-ran[oldest] > 2*time.Duration(retention)
		nothingMerged := uint64(len(files)) >= c.at.Index-oldest
		untidy := keptTooLong || nothingMerged
		if skew == 0 && untidy {
			t.Errorf("seed %d: %d files have %d entries of %v", seed, len(files), c.at.Index-oldest, ran[c.at.Index]-ran[oldest])
		}
	}
}

func TestMergeIsFinished(t *testing.T) {
	t.Parallel()
	for name, spoil := range map[string]func(c *cluster, parts Files){
		"not begun": func(*cluster, Files) {},
		"half removed": func(c *cluster, parts Files) {
			_, err := c.Merge(c.Context(), parts)
			c.check(errors.Join(err, c.Remove(c.Context(), parts[0])))
		},
		"merged into a damaged file": func(c *cluster, parts Files) {
			merged, err := c.Merge(c.Context(), parts)
			c.check(err)
			c.write(merged, nil)
		},
	} {
		c := newCluster(t)
		c.snapshot()
		parts := Files{c.ship(time.Second), c.ship(time.Second), c.ship(time.Second)}
		c.ship(time.Hour)
		c.ship(time.Second)
		spoil(c, parts)
		c.tidy(DefaultRetention)
		if files := c.contents().Files; len(files) != 3 || c.oldestMoment() != 0 {
			t.Errorf("%s: %v", name, files)
		}
	}
}

func TestMergeAroundDamage(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	for i := range 5 {
		if f := c.ship(time.Second); i == 2 {
			c.write(f, nil)
		}
	}
	c.ship(time.Hour)
	k := c.keeper(DefaultRetention)
	for _, merged := range []int{0, 2, 0} {
		if done, err := k.Tidy(t.Context()); err != nil || len(done.Merged) != merged || !strings.Contains(fmt.Sprint(done.Left), "corrupt") {
			t.Fatalf("%+v: %v", done, err)
		}
	}
}

func TestWhatExpiryLeaves(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		then   func(c *cluster, snapshots []string)
		oldest uint64
	}{
		"nothing happens":          {func(*cluster, []string) {}, 4},
		"a stop of a month":        {func(c *cluster, _ []string) { c.ship(30 * 24 * time.Hour) }, 5},
		"a clock that is far back": {func(c *cluster, _ []string) { c.now = c.now.AddDate(-1, 0, 0) }, 0},
		"a damaged snapshot":       {func(c *cluster, all []string) { c.check(os.WriteFile(all[4], []byte("date"), 0o600)) }, 3},
		"idle for days": {func(c *cluster, _ []string) {
			for range 20 {
				c.now = c.now.Add(6 * time.Hour)
				c.snapshot()
			}
		}, 11}, // the last file stays
	} {
		c := newCluster(t)
		var snapshots []string
		for range 12 {
			snapshots = append(snapshots, c.snapshot())
			c.ship(time.Hour)
		}
		test.then(c, snapshots)
		c.tidy(Retention(8 * time.Hour))
		if oldest := c.oldestMoment(); oldest != test.oldest {
			t.Errorf("%s: the log begins after entry %d, want %d", name, oldest, test.oldest)
		}
		if spans := c.contents().Spans(); len(spans) != 1 || spans[0].State != Restorable {
			t.Errorf("%s: %+v", name, spans)
		}
	}
}

// TestOtherTimelines has a restored cluster in a place with the log that it came from, with that of an unrelated
// cluster of the same id, and with that of its original, which goes on.
func TestOtherTimelines(t *testing.T) {
	t.Parallel()
	old := newCluster(t)
	unrelated := *old
	original := *old
	restored := *old
	unrelated.at = Begin(8, 0)
	unrelated.id = 2
	unrelated.oldest = "2 00000002"
	original.at = Begin(9, 0)
	original.now = noon.Add(time.Second)
	restored.at = Begin(10, 0)
	restored.id = 2
	restored.now = noon.AddDate(0, 1, 0)
	old.run(3)
	unrelated.run(3)
	original.run(3)
	for _, step := range []struct {
		hours int
		want  []archive.ID
	}{{7, []archive.ID{7, 8, 9}}, {2, []archive.ID{8, 9}}} {
		restored.run(step.hours)
		original.ship(restored.now.Sub(original.now))
		if done := restored.tidy(Retention(8 * time.Hour)); !slices.Equal(done.Others, step.want) || len(done.Left) != len(step.want) {
			t.Errorf("after %d more hours: %v stay, want %v: %q", step.hours, done.Others, step.want, done.Left)
		}
	}
}

func TestSpans(t *testing.T) {
	t.Parallel()
	lose := func(index int) func(*cluster) {
		return func(c *cluster) { c.check(c.Remove(c.Context(), c.contents().Files[index-1])) }
	}
	for want, spoil := range map[string]func(*cluster){
		"restorable 0-6,":                        func(*cluster) {},
		"restorable 0-0,gap 0-3,restorable 3-6,": lose(1),
		"restorable 0-1,gap 1-3,restorable 3-6,": lose(2),
		"restorable 0-4,gap 4-6,":                lose(5),
		"restorable 0-5,late 5-6,":               func(c *cluster) { lose(6)(c); c.snapshot() },
		"restorable 0-4,fork 4-6,": func(c *cluster) {
			c.at = c.contents().Files[4].Before
			c.fork = 5
			c.ship(time.Second)
			if done := c.tidy(Retention(time.Second)); len(done.Removed)+len(done.Merged) > 0 || len(done.Left) == 0 {
				t.Errorf("after a fork: %+v", done)
			}
		},
		"restorable 0-6,gap 1-1,": func(c *cluster) { c.at = Begin(8, 0); c.ship(time.Second) },
	} {
		c := newCluster(t)
		for i := range 6 {
			if i%3 == 0 {
				c.snapshot()
			}
			c.ship(time.Hour)
		}
		spoil(c)
		got := ""
		for _, s := range c.contents().Spans() {
			got += fmt.Sprintf("%s %d-%d,", s.State, s.From.Index, s.To.Index)
		}
		if got != want {
			t.Errorf("got %s want %s", got, want)
		}
	}
}

// TestExamineFindsHiddenFork has a clone whose files end at other entries, so that no two names disagree.
func TestExamineFindsHiddenFork(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.snapshot()
	c.put(1, 10)
	c.fork = 3
	c.put(1, 5)
	if a, err := Examine(t.Context(), c.place); err != nil || len(a.Problems) != 1 || !errors.Is(a.Problems[0], ErrForked) {
		t.Errorf("%v: %v", a.Problems, err)
	}
}

// TestNeededAtTheEnd keeps a snapshot whose entries may be on their way, beside a later one.
func TestNeededAtTheEnd(t *testing.T) {
	c := newCluster(t)
	c.ship(time.Minute)
	c.snapshot()
	c.ship(time.Minute) // the location gets it after the prune
	late := *c.contents().Files.End()
	c.snapshot()
	all := c.contents()
	needed := DefaultRetention.Needed(all.Snapshots, slices.DeleteFunc(all.Files, func(f File) bool { return f == late }))
	if !slices.Contains(needed, all.Snapshots[0].Name) {
		t.Errorf("the log ends with the snapshot %s, and needs %q", all.Snapshots[0].Name, needed)
	}
}

func TestParseRetention(t *testing.T) {
	for text, want := range map[string]Retention{"48h": DefaultRetention, " 2d\r": DefaultRetention, "All": 0, "": -1, "0": -1, "0s": -1, "-1h": -1, "48": -1} {
		got, err := ParseRetention(text)
		wrongValue := err == nil && got != want
		if (err != nil) != (want < 0) || wrongValue {
			t.Errorf("%q is %v: %v", text, got, err)
		}
	}
}
