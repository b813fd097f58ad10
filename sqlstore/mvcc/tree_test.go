// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package mvcc

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"

	"pgregory.net/rapid"
)

// TestTreeKeepsEveryNumber includes numbers that no store writes, such as a creation after the revision.
func TestTreeKeepsEveryNumber(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		first, second := rapid.Make[Meta]().Draw(t, "first"), rapid.Make[Meta]().Draw(t, "second")
		e := NewEntry("key", first)
		tree := BuildTree([]*Entry{&e})
		before := tree.Snapshot()
		e.Add(second)
		tree.Set(&e)
		if got, _ := before.Get("key"); got.Len() != 1 || *got.Last() != first {
			t.Errorf("the snapshot has %+v, want %+v", got, first)
		}
		if got, _ := tree.Get("key"); got.Len() != 2 || *got.Meta(0) != first || *got.Last() != second {
			t.Errorf("the tree has %+v, want %+v and %+v", got, first, second)
		}
	})
}

// podTree returns a tree of Pods that were created in random order, 30 for each Deployment.
func podTree(pods int) Tree {
	tree, rng := BuildTree(nil), rand.New(rand.NewPCG(1, 2))
	for i, n := range rng.Perm(pods) {
		key := fmt.Sprintf("/registry/pods/team-%d/service-%d-7d9c6b5f48-%05x", n/3000, n/30, rng.IntN(1<<20))
		revision := int64(1e9 + i)
		tree.Set(new(NewEntry(key, Meta{Revision: revision, Seq: revision, Create: revision - 100, Number: 5, Size: 10_000})))
	}
	return tree
}

// TestBytesOfKey guards the figure that the manual gives for a key.
func TestBytesOfKey(t *testing.T) {
	const pods, most = 30_000, 50
	live := func() int64 {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before := live()
	tree := podTree(pods)
	bytes := (live() - before) / int64(tree.Live())
	runtime.KeepAlive(tree)
	t.Logf("a key takes %d bytes", bytes)
	if bytes > most {
		t.Errorf("want at most %d", most)
	}
}

// TestScanMakesNoGarbage matters because each compaction scans all keys.
func TestScanMakesNoGarbage(t *testing.T) {
	tree := podTree(3000)
	if n := testing.AllocsPerRun(1, func() { tree.Scan("", "", func(*Entry) bool { return true }) }); n > 10 {
		t.Errorf("a scan of %d keys makes %g allocations", tree.Live(), n)
	}
}
