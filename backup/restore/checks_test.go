// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package restore

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/backup/walarchive"
)

// shortHistory returns a cluster with three files of two entries each. Snapshots are at the entries 2 and 4.
func shortHistory(t *testing.T) *cluster {
	c := newCluster(t, t.TempDir(), 1)
	for i := range 3 {
		c.puts(2)
		if c.ship(); i < 2 {
			c.snapshot()
		}
	}
	return c
}

// openNewestSnapshot returns a Replayer of the newest snapshot, and the WAL archive that continues it.
func (c *cluster) openNewestSnapshot(from walarchive.Position) (*Replayer, *walarchive.Log) {
	b := Builder{Plan: planOf(c.t, c.place, c.at.Index)}
	path := filepath.Join(c.t.TempDir(), "db")
	r := must(Open(c.t.Context(), path, Options{Base: must(b.writeBase(c.t.Context(), path)), From: Position{Position: from}}))
	return r, b.Catalog.Log
}

func TestReplayMustMatchTheSnapshotsThatItPasses(t *testing.T) {
	t.Parallel()
	c := shortHistory(t)
	for name, change := range map[string]func(*archive.Manifest){
		"another hash":     func(m *archive.Manifest) { m.HashKV++ },
		"another revision": func(m *archive.Manifest) { m.Revision++ },
	} {
		b := Builder{Plan: planOf(t, c.place, 6)}
		change(b.Bases[0])
		b.Bases = b.Bases[1:] // the replay begins at the older snapshot
		if _, err := b.Build(t.Context(), filepath.Join(t.TempDir(), "db")); !errors.Is(err, ErrDiffers) {
			t.Errorf("%s: got %v, want %v", name, err, ErrDiffers)
		}
	}
}

// A standby calls Advance repeatedly. The entry is applied by then, so the second call must remember the difference.
func TestReplayMustReachTheRevisionOfEachFile(t *testing.T) {
	t.Parallel()
	c := shortHistory(t)
	c.puts(1)
	f, data, err := c.packer.End(c.store.Revision()+1, second(7))
	c.check(errors.Join(err, walarchive.In(c.place).Put(t.Context(), f, data)))
	r, log := c.openNewestSnapshot(walarchive.Position{})
	for call := range 2 {
		if err := r.Advance(t.Context(), log, catalog.Moment{}, nil); !errors.Is(err, ErrDiffers) {
			t.Errorf("call %d: got %v, want %v", call, err, ErrDiffers)
		}
	}
	c.check(r.Close(t.Context()))
}

// If the replay continued at such a position, it would skip entries or read those of another cluster.
func TestPositionThatDoesNotFitTheStoreIsIgnored(t *testing.T) {
	t.Parallel()
	c := shortHistory(t)
	for name, from := range map[string]walarchive.Position{
		"ahead of the store":  {Timeline: 1, Index: 5},
		"of another timeline": {Timeline: 2, Index: 4},
	} {
		r, log := c.openNewestSnapshot(from)
		err := r.Advance(t.Context(), log, catalog.Moment{}, nil)
		if at := r.Position(); err != nil || at.Position != c.at || at.Revision != c.store.Revision() {
			t.Errorf("%s: the replay ends at %+v: %v", name, at, err)
		}
		c.check(r.Close(t.Context()))
	}
}

func TestLastFileVanishesAfterThePlan(t *testing.T) {
	t.Parallel()
	c := shortHistory(t)
	b := Builder{Plan: planOf(t, c.place, 6)}
	c.check(os.Remove(c.files[2]))
	if built, err := b.Build(t.Context(), filepath.Join(t.TempDir(), "db")); !errors.Is(err, catalog.ErrNotCovered) {
		t.Errorf("got %+v and %v, want %v", built, err, catalog.ErrNotCovered)
	}
}

// The clock that stamps the writes is ahead of the clock that stamps the snapshot.
func TestSnapshotWithWritesAfterThePointInTime(t *testing.T) {
	t.Parallel()
	c := newCluster(t, t.TempDir(), 1)
	c.skew = during(2, 2, time.Minute)
	c.puts(2)
	c.snapshot()
	b := Builder{Plan: must(must(catalog.Read(t.Context(), c.place, time.Now())).Plan(t.Context(), catalog.Moment{Time: second(2)}, 0))}
	if built, err := b.Build(t.Context(), filepath.Join(t.TempDir(), "db")); !errors.Is(err, catalog.ErrNotCovered) {
		t.Errorf("got %+v and %v, want %v", built, err, catalog.ErrNotCovered)
	}
}
