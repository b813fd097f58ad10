// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package start

import (
	"flag"
	"fmt"
	"hash/maphash"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
)

var depth = flag.Int("depth", 5, "Length of the sequences of TestSearch.")

// TestSearch begins with a healthy cluster of three, and tries all sequences of events up to a length. It checks the
// rules of the package's comment (rules_test.go) in each state. States that differ only in the nodes' names count once.
//
//	go test ./server/start -run 'TestSearch$' -v -timeout 0 -depth 8
//
// It does not cover a disk that is rolled back, a lost race between two members, a timeline that has no snapshot yet,
// or older releases.
func TestSearch(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(400))
	x := newSearch(fault{})
	length := *depth
	if testing.Short() { // the last step is nine tenths of the work
		length--
	}
	if found := x.run(length, t.Logf); found != "" {
		t.Fatal(found)
	}
	for _, cause := range []Cause{OtherClusterStarts, HasSuccessor, ParentContinued, ReusesRevisions, LacksWrites} {
		if x.causes[cause] == 0 {
			t.Errorf("no member has waited because %s", causeTexts[cause])
		}
	}
}

// fault takes a record away from the product.
type fault struct {
	// allServed: no peer says that it has never served. noRecovery: a recovery looks like a removal by a quorum.
	allServed, noRecovery bool
	// noEnds: a command does not record where its parent ended. noRecord: no leader records a successor.
	noEnds, noRecord bool
	// reuses: a member starts below the revisions of the backups.
	reuses bool
}

func (f fault) told(p Process) Process {
	p.Unserved = p.Unserved && !f.allServed
	if f.noRecovery {
		p.Recovery = 0
	}
	return p
}

func (f fault) recorded(d *archive.Descent) record {
	if f.noEnds {
		d.Ends = nil
	}
	return recordOf(d)
}

func (f fault) decided(d Decision) Decision {
	if f.reuses && d.Cause == ReusesRevisions {
		return Decision{Do: Open}
	}
	return d
}

// TestSearchFindsFaults shows that each record is needed, and that the search notices.
func TestSearchFindsFaults(t *testing.T) {
	for f, want := range map[fault]string{
		{allServed: true}: "rule 2", {noRecovery: true}: "rule 2", {noEnds: true}: "rule 2", {noRecord: true}: "no message", {reuses: true}: "rule 5",
	} {
		found := newSearch(f).run(*depth, func(string, ...any) {})
		if !strings.Contains(found, want) {
			t.Errorf("with %+v, the search should find a break of %s, and finds: %s", f, want, found)
		}
		t.Logf("%+v: %s", f, strings.Split(found, "\n")[0])
	}
}

// TestDroppedSideIsOverruled judges a sequence that is longer than those of "make test". An overruled member is left
// without a quorum, and its former peer refuses it.
func TestDroppedSideIsOverruled(t *testing.T) {
	const a, b, c = 0, 1, 2
	x := newSearch(fault{})
	w := x.healthy()
	take := func(name string, node uint8) {
		i := slices.IndexFunc(events, func(e event) bool { return e.name == name })
		if !x.take(w, step{uint8(i), node}) {
			t.Fatalf("%q can't happen in:\n%s", name, w)
		}
	}
	take("power cut", a)
	take("recover", a)
	take("recover", b)
	take("start", b)
	take("start all", a)
	take("overrule at", a)
	take("follow JoinOther at", c)
	take("choose the side of", b)
	if x.judge(w); x.failure != "" {
		t.Error(x.failure)
	}
}

type search struct {
	fault    fault
	catalogs map[[maxSides]stored]*catalog.Catalog
	// Worlds are remembered by their hashes: of 64 bits, two of 100 million are equal in one run of 4000.
	seed    maphash.Seed
	visited map[uint64]bool
	// resolved has false for a world whose remedies are being followed.
	resolved  map[uint64]bool
	rebooted  map[uint64]bool
	explained map[string]bool
	causes    map[Cause]int
	failure   string
}

func newSearch(f fault) *search {
	return &search{
		fault: f, catalogs: map[[maxSides]stored]*catalog.Catalog{}, seed: maphash.MakeSeed(), visited: map[uint64]bool{},
		resolved: map[uint64]bool{}, rebooted: map[uint64]bool{}, explained: map[string]bool{}, causes: map[Cause]int{},
	}
}

func (x *search) fail(format string, args ...any) {
	if x.failure == "" {
		x.failure = fmt.Sprintf(format, args...)
	}
}

// step is an event at a node.
type step struct{ event, node uint8 }

// path is a sequence of steps. The search keeps these in place of worlds, which are larger.
type path struct {
	steps  [12]step
	length uint8
}

func (p *path) String() string {
	var words []string
	for _, s := range p.steps[:p.length] {
		text := events[s.event].name
		if !events[s.event].everywhere {
			text += " " + names[s.node]
		}
		words = append(words, text)
	}
	return strings.Join(words, "; ")
}

func (x *search) healthy() *world {
	w := &world{made: 1}
	w.sides[1].origin = bootstrapped
	w.sides[1].cluster = 1
	w.sides[1].base = 3
	for n := range w.nodes {
		w.nodes[n] = node{side: 1, replica: replica{index: nodes, revision: 3, voters: 1<<nodes - 1}, running: started}
	}
	x.settle(w)
	return w
}

// take applies a step, and says whether it can happen.
func (x *search) take(w *world, s step) bool {
	e := &events[s.event]
	if e.everywhere && s.node != 0 { // it is the same at each node
		return false
	}
	if !e.do(x, w, s.node) {
		return false
	}
	x.settle(w)
	return true
}

// run returns the shortest sequence that breaks a rule, or nothing.
func (x *search) run(depth int, logf func(string, ...any)) string {
	first := x.healthy()
	level := []path{{}}
	x.visited[x.hash(first)] = true
	for length := 1; length <= depth; length++ {
		var next []path
		for _, p := range level {
			from := *first
			for _, s := range p.steps[:p.length] {
				x.take(&from, s)
			}
			p.length++
			for i := range len(events) * nodes {
				w := from
				p.steps[p.length-1] = step{uint8(i / nodes), uint8(i % nodes)}
				if x.take(&w, p.steps[p.length-1]) && x.visit(&w) && length < depth {
					next = append(next, p)
				}
				if x.failure != "" {
					return fmt.Sprintf("%s, after: %s\n%s", x.failure, &p, &w)
				}
			}
		}
		level = next
		logf("%d events: %d states", length, len(x.visited))
	}
	return ""
}

// visit judges a world, unless it is known.
func (x *search) visit(w *world) bool {
	hash := x.hash(w)
	if x.visited[hash] {
		return false
	}
	x.visited[hash] = true
	x.judge(w)
	return true
}

var permutations = [][nodes]uint8{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}}

// hash is the same for worlds that differ in the order of their nodes.
func (x *search) hash(w *world) uint64 {
	var hashes [6]uint64
	for i, to := range permutations {
		renamed := *w
		for n, me := range w.nodes {
			me.voters = 0
			for other := range uint8(nodes) {
				if w.nodes[n].voters.has(other) {
					me.voters.add(to[other])
				}
			}
			renamed.nodes[to[n]] = me
		}
		for s := range renamed.sides {
			if side := &renamed.sides[s]; side.origin == recovered {
				side.recoveredNode = to[side.recoveredNode]
			}
		}
		hashes[i] = maphash.Comparable(x.seed, renamed)
	}
	return slices.Min(hashes[:])
}
