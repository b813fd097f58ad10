// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package index

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"pgregory.net/rapid"
)

// item is a key with its value, in the model and in a visit of the tree.
type item struct {
	key   string
	live  Liveness
	value int
}

// dataOf returns the data that goes with a value. Some is empty, and some needs two bytes for its length.
func dataOf(value int) []byte {
	if value%97 == 1 {
		return bytes.Repeat([]byte{byte(value)}, 130)
	}
	return bytes.Repeat([]byte{byte(value)}, value%7)
}

func (it item) is(key, data []byte, value int) bool {
	return it.key == string(key) && it.value == value && bytes.Equal(data, dataOf(value))
}

// model is a sorted slice, which is slow and simple.
type model []item

func (m model) find(key string) (int, bool) {
	return slices.BinarySearchFunc(m, key, func(it item, key string) int { return strings.Compare(it.key, key) })
}

func (m *model) set(it item) {
	i, found := m.find(it.key)
	if found {
		(*m)[i] = it
		return
	}
	*m = slices.Insert(*m, i, it)
}

func (m *model) delete(key string) {
	if i, found := m.find(key); found {
		*m = slices.Delete(*m, i, i+1)
	}
}

func (m model) between(lo, hi string) model {
	var in model
	for _, it := range m {
		if it.key >= lo && (hi == "" || it.key < hi) {
			in = append(in, it)
		}
	}
	return in
}

func (m model) liveItems() int {
	live := 0
	for _, it := range m {
		if it.live == Live {
			live++
		}
	}
	return live
}

// equal checks that tree has the content of want, in the whole range and in [lo, hi).
func equal(t interface {
	Helper()
	Fatalf(string, ...any)
}, tree *Tree[int], want model, longKeys bool, lo, hi string) {
	t.Helper()
	if err := tree.check(longKeys); err != nil {
		t.Fatalf("invariant: %v", err)
	}
	if tree.Live() != want.liveItems() {
		t.Fatalf("Live = %d, want %d", tree.Live(), want.liveItems())
	}
	for _, r := range [][2]string{{"", ""}, {lo, hi}, {lo, ""}, {"", hi}} {
		in := want.between(r[0], r[1])
		if got := tree.Count(r[0], r[1]); got != in.liveItems() {
			t.Fatalf("Count(%q, %q) = %d, want %d", r[0], r[1], got, in.liveItems())
		}
		i := 0
		tree.Ascend(r[0], r[1], func(key, data []byte, v int) bool {
			if i >= len(in) || !in[i].is(key, data, v) {
				t.Fatalf("Ascend(%q, %q): item %d is %q %d, want %v", r[0], r[1], i, key, v, in)
			}
			i++
			return true
		})
		if i != len(in) {
			t.Fatalf("Ascend(%q, %q): %d items, want %d", r[0], r[1], i, len(in))
		}
		live := 0
		tree.AscendLive(r[0], r[1], func(key, data []byte, v int) bool {
			for live < len(in) && in[live].live != Live {
				live++
			}
			if live >= len(in) || !in[live].is(key, data, v) {
				t.Fatalf("AscendLive(%q, %q): item %d is %q %d, want %v", r[0], r[1], live, key, v, in)
			}
			live++
			return true
		})
		if left := in[live:].liveItems(); left != 0 {
			t.Fatalf("AscendLive(%q, %q): %d items missing", r[0], r[1], left)
		}
	}
}

// keyShape makes keys from numbers, which are few enough for collisions and many enough for several levels.
type keyShape struct {
	long bool
	key  func(n int) string
}

var keyShapes = []keyShape{
	{key: func(n int) string { return fmt.Sprintf("/registry/pods/%04d", n) }},
	// Many keys are prefixes of others, and one is empty.
	{key: func(n int) string {
		return strings.NewReplacer("0", "\x00", "1", "\xff").Replace(strconv.FormatInt(int64(n+1), 2)[1:])
	}},
	// The lengths of shared parts and of suffixes need two bytes, and a few keys exceed a leaf.
	{long: true, key: func(n int) string {
		tail := n % 5 * 50
		if n%41 == 0 {
			tail = maxBytes
		}
		return fmt.Sprintf("%02d%s%02d%s", n/100, strings.Repeat("/", 130), n%100, strings.Repeat("x", tail))
	}},
}

func TestTreeEqualsModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		type frozen struct {
			tree *Tree[int]
			want model
		}
		var (
			want      model
			snapshots []frozen
			tree      = New[int]()
			shape     = rapid.SampledFrom(keyShapes).Draw(t, "shape")
			key       = rapid.Map(rapid.IntRange(0, 4000), shape.key)
			liveness  = rapid.SampledFrom([]Liveness{Live, Live, Dead})
			next      = 0
		)
		if n := rapid.SampledFrom([]int{0, 1, 40, 3000}).Draw(t, "built"); n > 0 {
			for i := range n {
				want.set(item{shape.key(i + i/2), Liveness(i % 5 % 2), i})
			}
			var b Builder[int]
			for _, it := range want {
				b.Append(it.key, it.live, dataOf(it.value), it.value)
			}
			tree = b.Tree()
		}
		set := func(k string, live Liveness) {
			next++
			tree.Set(k, live, dataOf(next), next)
			want.set(item{k, live, next})
		}
		remove := func(k string) {
			tree.Delete(k)
			want.delete(k)
		}
		t.Repeat(map[string]func(*rapid.T){
			"set":    func(t *rapid.T) { set(key.Draw(t, "key"), liveness.Draw(t, "live")) },
			"delete": func(t *rapid.T) { remove(key.Draw(t, "key")) },
			"set a run": func(t *rapid.T) {
				first, n := rapid.IntRange(0, 4000).Draw(t, "first"), rapid.IntRange(1, 300).Draw(t, "n")
				for i := range n {
					set(shape.key(first+i), Liveness(i%3%2))
				}
			},
			"delete a run": func(t *rapid.T) {
				from := key.Draw(t, "from")
				for _, it := range slices.Clone(want.between(from, "")[:min(300, len(want.between(from, "")))]) {
					remove(it.key)
				}
			},
			"get": func(t *rapid.T) {
				k := key.Draw(t, "key")
				data, v, ok := tree.Get(k)
				if i, found := want.find(k); found != ok || found && !want[i].is([]byte(k), data, v) {
					t.Fatalf("Get(%q) = %d, %v", k, v, ok)
				}
			},
			"snapshot": func(*rapid.T) {
				snapshots = append(snapshots, frozen{tree.Snapshot(), slices.Clone(want)})
			},
			"": func(t *rapid.T) {
				lo, hi := key.Draw(t, "lo"), key.Draw(t, "hi")
				equal(t, tree, want, shape.long, lo, hi)
				if len(snapshots) > 0 {
					s := rapid.SampledFrom(snapshots).Draw(t, "snapshot")
					equal(t, s.tree, s.want, shape.long, lo, hi)
				}
			},
		})
	})
}

// TestLongKeysSplitLeaves adds and removes keys that are larger than a leaf should be. A write copies its leaf, so no
// leaf may collect many of them.
func TestLongKeysSplitLeaves(t *testing.T) {
	const mostLongKeys = 6 // a leaf of maxItems is halved that often
	tree, rng := build(500), rand.New(rand.NewPCG(1, 2))
	tail := strings.Repeat("x", 2*maxBytes)
	for i := range 5000 {
		key := testKey(rng.IntN(500))
		if rng.IntN(4) > 0 {
			key += tail
		}
		if shrinks := i/1000%2 == 1; shrinks {
			tree.Delete(key)
		} else {
			tree.Set(key, Live, nil, i)
		}
		if bytes := largestLeaf(tree.root); bytes > mostLongKeys*len(tail)+maxBytes {
			t.Fatalf("after %d writes, a leaf has %d bytes", i, bytes)
		}
	}
	if err := tree.check(true); err != nil {
		t.Fatal(err)
	}
}

func largestLeaf(n *node[int]) int {
	bytes := len(n.records)
	for _, kid := range n.kids {
		bytes = max(bytes, largestLeaf(kid))
	}
	return bytes
}

func TestVisitStops(t *testing.T) {
	tree := build(1000)
	for _, limit := range []int{1, 2, 47, 500} {
		var seen []int
		tree.Ascend(testKey(100), "", func(_, _ []byte, v int) bool { seen = append(seen, v); return len(seen) < limit })
		if len(seen) != limit || seen[0] != 100 || seen[limit-1] != 100+limit-1 {
			t.Errorf("Ascend to %d items: %v", limit, seen)
		}
	}
}

func TestEmptyRange(t *testing.T) {
	tree := build(100)
	for _, r := range [][2]string{{testKey(50), testKey(50)}, {testKey(51), testKey(50)}, {"~", ""}, {"", "!"}} {
		if n := tree.Count(r[0], r[1]); n != 0 {
			t.Errorf("Count(%q, %q) = %d", r[0], r[1], n)
		}
		tree.Ascend(r[0], r[1], func(key, _ []byte, _ int) bool { t.Errorf("Ascend(%q, %q): %q", r[0], r[1], key); return true })
	}
}

func TestSnapshotIsReadOnly(t *testing.T) {
	s := build(10).Snapshot()
	if s.Snapshot() != s {
		t.Error("a snapshot's snapshot is another tree")
	}
	for name, write := range map[string]func(){
		"Set":    func() { s.Set("a", Live, nil, 1) },
		"Delete": func() { s.Delete(testKey(1)) },
	} {
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("%s on a snapshot did not panic", name)
				}
			}()
			write()
		}()
	}
}

func TestBuilderRefusesDisorder(t *testing.T) {
	for _, second := range []string{"a", "b"} {
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("%q after %q did not panic", second, "b")
				}
			}()
			var b Builder[int]
			b.Append("b", Live, nil, 1)
			b.Append(second, Live, nil, 2)
		}()
	}
}

func TestBuilderSizes(t *testing.T) {
	for n := range 3 * builtItems * builtItems {
		if n > 200 && n%97 != 0 {
			continue
		}
		tree := build(n)
		if err := tree.check(false); err != nil {
			t.Fatalf("%d items: %v", n, err)
		}
		if tree.Live() != n {
			t.Fatalf("Live = %d, want %d", tree.Live(), n)
		}
	}
}

// TestReadersOfSnapshots checks each published snapshot in concurrent readers while the writer continues. The race
// detector checks the accesses.
func TestReadersOfSnapshots(t *testing.T) {
	const keys, rounds, readers = 3000, 400, 3
	type state struct {
		tree *Tree[int]
		sum  int
		live int
	}
	var (
		published atomic.Pointer[state]
		done      atomic.Bool
		wg        sync.WaitGroup
		tree      = build(keys)
		rng       = rand.New(rand.NewPCG(1, 2))
		sum       = keys * (keys - 1) / 2
	)
	publish := func() { published.Store(&state{tree.Snapshot(), sum, tree.Live()}) }
	publish()
	for range readers {
		wg.Go(func() {
			for !done.Load() {
				s := published.Load()
				sum := 0
				s.tree.Ascend("", "", func(_, _ []byte, v int) bool { sum += v; return true })
				if live := s.tree.Count("", "~"); sum != s.sum || live != s.live {
					t.Errorf("snapshot sums up to %d and has %d live items, want %d and %d", sum, live, s.sum, s.live)
					return
				}
			}
		})
	}
	for range rounds {
		for range 20 {
			k := testKey(rng.IntN(2 * keys))
			_, old, _ := tree.Get(k)
			sum -= old
			if rng.IntN(3) == 0 {
				tree.Delete(k)
				continue
			}
			v := rng.IntN(1000)
			tree.Set(k, Liveness(rng.IntN(2)), dataOf(v), v)
			sum += v
		}
		publish()
	}
	done.Store(true)
	wg.Wait()
	if err := tree.check(false); err != nil {
		t.Fatal(err)
	}
}

func testKey(i int) string { return fmt.Sprintf("/registry/pods/default/pod-%07d", i) }

// build returns a tree of n live items with the values 0 to n-1.
func build(n int) *Tree[int] {
	var b Builder[int]
	for i := range n {
		b.Append(testKey(i), Live, dataOf(i), i)
	}
	return b.Tree()
}
