// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package fields

import (
	"cmp"
	"maps"
	"slices"
)

// Undo finds the fields that some of an object's writes have changed, and who has changed them since. It gets the
// writes in their order, and calls the versions by their numbers.
type Undo struct {
	Shape *Shape
	// Load returns a version again. An object may have more versions than fit into memory.
	Load func(version int) (map[string]any, error)
	// Force undoes fields in conflict, too.
	Force bool
	root  mark
}

// mark is a field that is to be undone, or a step to such fields.
type mark struct {
	below     map[string]*mark
	path      Path   // nil for a mere step
	base      int    // the version before the first write
	changedBy string // who has changed the field since
}

// each passes the marks at and below m to fn.
func (m *mark) each(fn func(*mark)) {
	if m.path != nil {
		fn(m)
	}
	for _, below := range m.below {
		below.each(fn)
	}
}

// Add adds a write that is to be undone. base is the version before it.
func (u *Undo) Add(base int, changed Set) {
	for p := range changed.Paths() {
		m := &u.root
		for i := 0; i < len(p) && m.path == nil; i++ { // an earlier write of the whole covers its parts
			if m.below == nil {
				m.below = map[string]*mark{}
			}
			if m.below[p[i]] == nil {
				m.below[p[i]] = &mark{}
			}
			m = m.below[p[i]]
		}
		if m.path == nil {
			m.path = slices.Clone(p)
			m.base = base
			m.changedBy = ""
		}
	}
}

// Keep adds a write that stays. after is the object after it. A field that the write has put back is done.
func (u *Undo) Keep(manager string, after map[string]any, changed Set) error {
	touched := map[*mark]bool{}
	for p := range changed.Paths() {
		m := &u.root
		for i := 0; i < len(p) && m != nil; i++ {
			if m.path != nil {
				touched[m] = true
			}
			m = m.below[p[i]]
		}
		if m != nil {
			m.each(func(m *mark) { touched[m] = true })
		}
	}
	return u.byBase(slices.Collect(maps.Keys(touched)), func(then map[string]any, marks []*mark) {
		differ := u.Shape.Changed(then, after)
		for _, m := range marks {
			m.changedBy = manager
			if !differ.Touches(m.path) {
				m.path = nil
			}
		}
	})
}

// byBase passes marks to fn with their bases, from the newest base on.
func (u *Undo) byBase(marks []*mark, fn func(then map[string]any, marks []*mark)) error {
	slices.SortFunc(marks, func(a, b *mark) int { return cmp.Compare(b.base, a.base) })
	for len(marks) > 0 {
		n := 1
		for n < len(marks) && marks[n].base == marks[0].base {
			n++
		}
		then, err := u.Load(marks[0].base)
		if err != nil {
			return err
		}
		fn(then, marks[:n])
		marks = marks[n:]
	}
	return nil
}

// Conflicts are the fields that others have changed since, by manager.
type Conflicts map[string]Set

// Result returns now without the writes. Fields in conflict stay as they are, unless Force is set.
func (u *Undo) Result(now map[string]any) (map[string]any, Conflicts, error) {
	var all []*mark
	u.root.each(func(m *mark) { all = append(all, m) })
	conflicts := Conflicts{}
	err := u.byBase(all, func(then map[string]any, marks []*mark) {
		differ := u.Shape.Changed(then, now)
		undo := Set{}
		for _, m := range marks {
			switch {
			case !differ.Touches(m.path):
			case m.changedBy == "" || u.Force:
				undo.Add(m.path)
			default:
				if conflicts[m.changedBy] == nil {
					conflicts[m.changedBy] = Set{}
				}
				conflicts[m.changedBy].Add(m.path)
			}
		}
		now = u.Shape.Restore(now, then, undo)
	})
	return now, conflicts, err
}
