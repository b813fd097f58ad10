// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"errors"
	"flag"
	"slices"
	"strings"
	"sync"
	"testing"

	"keelson.io/keelson/test/internal/tools"
)

// This file has the course of TestMistakes, which judges "keelsonctl undo".

// sitesAtOnce is what two cores can serve. A site spends most of its time waiting.
const sitesAtOnce = 10

// mistake is one action, which must become one row of the list.
type mistake struct {
	// name is also that of the namespace.
	name string
	// by is the row's column of that name.
	by string

	prepare, do func(*site)
	// later happens between the mistake and its undo. then runs after the undo has passed the common checks.
	later, then func(*site)

	// consents are the flags that the command must ask for. The user gives no others.
	consents []string
	// left is an object that can't be undone. The command must name it, and exit with 1.
	left string
	// kept are objects that the mistake has created, and that the command must keep and name.
	kept []string

	// killAfter is the number of writes after which the undo is killed, or 0. outlivesKill says that it makes fewer.
	killAfter    int
	outlivesKill bool

	// isAlone keeps other sites away, because a write without a namespace may join the incident of any of them.
	isAlone bool
	// isShort selects the mistake for -short.
	isShort   bool
	needsHelm bool
	// byOwner lets the owner of the namespace run the commands, through the history service.
	byOwner bool
}

func allMistakes() []mistake {
	// The slow ones begin first.
	return slices.Concat(fluxMistakes, operatorMistakes, killedSwaps(), []mistake{stuckSwap()}, helmMistakes, kubectlMistakes, ownerMistakes)
}

func TestMistakes(t *testing.T) {
	flag.Visit(func(f *flag.Flag) {
		if slices.Contains([]string{"seeds", "seed", "first", "noisy", "owners", "etcd"}, f.Name) {
			t.Skipf("-%s selects a run of TestUndo", f.Name)
		}
	})
	p := startPlane(t)
	p.findHelm(t)
	together(t, []*plane{p}, func(p *plane) {
		p.age(t, newCRDWithStatus("Kustomization", kustomizeGroup), newCRDWithStatus("Queue", sharedGroup))
		p.addStorageClasses(t)
		p.serveHistory(t)
	})

	var others []subtest
	for _, m := range allMistakes() {
		test := subtest{m.name, func(t *testing.T) { m.run(t, p) }}
		switch {
		case testing.Short() && !m.isShort:
		case m.isAlone:
			test.run(t)
		default:
			others = append(others, test)
		}
	}
	runSideBySide(t, others)
}

func (p *plane) findHelm(t *testing.T) {
	t.Helper()
	paths, err := tools.Helm.Find(t.Context())
	if errors.Is(err, tools.ErrMissing) {
		return
	}
	if err != nil {
		t.Fatal(err)
	}
	p.helm = paths[0]
}

// subtest is a function that may end by must.
type subtest struct {
	name string
	do   func(*testing.T)
}

func (s subtest) run(t *testing.T) {
	t.Run(s.name, func(t *testing.T) { together(t, []*testing.T{t}, s.do) })
}

// runSideBySide does without t.Parallel, which would run only as many subtests as there are cores.
func runSideBySide(t *testing.T, subtests []subtest) {
	places := make(chan struct{}, sitesAtOnce)
	var running sync.WaitGroup
	for _, s := range subtests {
		places <- struct{}{}
		running.Go(func() {
			s.run(t)
			<-places
		})
	}
	running.Wait()
}

func (m mistake) run(t *testing.T, p *plane) {
	if m.needsHelm && p.helm == "" {
		t.Skip("the PATH has neither helm nor micromamba")
	}
	s := m.commit(t, p)
	var result *ending
	if m.killAfter > 0 {
		result = s.killAndRerun(m)
	} else {
		if m.isShort { // a third is enough, because each command costs time
			s.checkPreview()
		}
		result = s.undo(m.consents)
	}
	if m.left != "" {
		result.check(1, m.left)
	} else {
		result.check(0, m.kept...)
		s.keep(m.kept)
		s.checkState()
	}
	s.step(m.then)
}

// commit makes the mistake in a new namespace, and finds its row.
func (m mistake) commit(t *testing.T, p *plane) *site {
	s := newSite(t, p, m.name)
	if m.byOwner {
		s.handToOwner()
	}
	s.step(m.prepare)
	s.wanted = s.settle()
	s.awaitGap()

	before := p.revision(t)
	m.do(s)
	s.mistaken = s.settle()
	s.row = s.onlyRowAfter(before, m.by)

	if m.later != nil {
		s.awaitGap()
		m.later(s)
	}
	return s
}

func (s *site) step(do func(*site)) {
	if do != nil {
		do(s)
	}
}

// keep adds objects of the mistake to the wanted state.
func (s *site) keep(names []string) {
	for _, typeAndName := range names {
		resource, name, _ := strings.Cut(typeAndName, "/")
		k := s.in(resource, name)
		s.wanted[k] = s.mistaken[k]
	}
}

// typing returns the step of a person who runs commands in the site's namespace.
func typing(lines ...string) func(*site) {
	return func(s *site) {
		for _, line := range lines {
			s.run(line)
		}
	}
}
