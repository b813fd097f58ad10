// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package fields

import (
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
)

// Path leads to a field. Its steps are written as in managed fields: f:NAME for a field, k:{KEYS} for an element of a
// list with keys, and v:VALUE for one of a set.
type Path []string

// orderStep follows the path of a list, and stands for the order of its elements.
const orderStep = "order"

// String returns a path such as spec.containers[web].image.
func (p Path) String() string {
	var text strings.Builder
	for _, step := range p {
		name := step[2:]
		switch {
		case step == orderStep:
			text.WriteString(" (order)")
		case step[0] == 'k':
			var keys map[string]any
			_ = json.Unmarshal([]byte(name), &keys) // this package has written it
			var values []string
			for _, key := range slices.Sorted(maps.Keys(keys)) {
				values = append(values, fmt.Sprint(keys[key]))
			}
			text.WriteString("[" + strings.Join(values, ",") + "]")
		case step[0] == 'v':
			text.WriteString("[" + strings.Trim(name, `"`) + "]")
		case strings.ContainsAny(name, "./"):
			text.WriteString("[" + name + "]")
		default:
			text.WriteString("." + name)
		}
	}
	return strings.TrimPrefix(text.String(), ".")
}

// Set has paths as a tree of their steps. A path ends at a step with an empty Set.
type Set map[string]Set

// Paths returns the paths in order. Each is valid until the next one comes.
func (s Set) Paths() iter.Seq[Path] {
	return func(yield func(Path) bool) { s.walk(nil, yield) }
}

func (s Set) walk(above Path, yield func(Path) bool) bool {
	for _, step := range slices.Sorted(maps.Keys(s)) {
		path := append(above, step)
		isLeaf := len(s[step]) == 0
		if isLeaf && !yield(path) {
			return false
		}
		if !s[step].walk(path, yield) {
			return false
		}
	}
	return true
}

// Add adds a path. It replaces the paths below it, and is covered by one above it.
func (s Set) Add(p Path) {
	for _, step := range p[:len(p)-1] {
		next, known := s[step]
		if known && len(next) == 0 {
			return
		} else if !known {
			next = Set{}
			s[step] = next
		}
		s = next
	}
	s[p[len(p)-1]] = nil
}

// Where returns the paths that keep accepts.
func (s Set) Where(keep func(Path) bool) Set {
	kept := Set{}
	for p := range s.Paths() {
		if keep(p) {
			kept.Add(p)
		}
	}
	return kept
}

// Touches says whether the set has a path, or one above or below it.
func (s Set) Touches(p Path) bool {
	for _, step := range p {
		next, known := s[step]
		if !known || len(next) == 0 {
			return known
		}
		s = next
	}
	return true
}

// has says whether the set has a path, or one below it.
func (s Set) has(p Path) bool {
	for _, step := range p {
		var known bool
		if s, known = s[step]; !known {
			return false
		}
	}
	return true
}

// All returns the paths as texts.
func (s Set) All() (names []string) {
	for p := range s.Paths() {
		names = append(names, p.String())
	}
	return names
}

// Names returns the first few paths, for a message.
func (s Set) Names() string { return Few(s.All()) }

// Few joins the first few of some paths, and counts the others.
func Few(names []string) string {
	const few = 5
	if len(names) > few {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:few], ", "), len(names)-few)
	}
	return strings.Join(names, ", ")
}
