// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package fields

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime"
)

// Shape says how the elements of an object's lists are told apart. The zero value knows no list.
type Shape struct {
	keys  []string // of this list
	isSet bool
	below map[string]*Shape // by the step to a field; all elements share ""
}

// Learn adds what the managed fields of a version say.
func (s *Shape) Learn(entries []Entry) {
	for _, e := range entries {
		s.learn(e.Fields)
	}
}

func (s *Shape) learn(owned Set) {
	for step, rest := range owned {
		switch step[0] {
		case 'v':
			s.isSet = true
		case 'k':
			var keys map[string]any
			_ = json.Unmarshal([]byte(step[2:]), &keys) // Entries has checked it
			for key := range keys {
				if !slices.Contains(s.keys, key) {
					s.keys = append(s.keys, key)
				}
			}
		}
		if len(rest) > 0 {
			if s.below == nil {
				s.below = map[string]*Shape{}
			}
			if s.below[slot(step)] == nil {
				s.below[slot(step)] = &Shape{}
			}
			s.below[slot(step)].learn(rest)
		}
	}
}

func slot(step string) string {
	if isField(step) {
		return step
	}
	return ""
}

func isField(step string) bool { return strings.HasPrefix(step, "f:") }

// isElement says whether a step leads to an element of a list, by its keys or by its value.
func isElement(step string) bool {
	return strings.HasPrefix(step, "k:") || strings.HasPrefix(step, "v:")
}

func (s *Shape) at(step string) *Shape {
	if below := s.below[slot(step)]; below != nil {
		return below
	}
	return &Shape{}
}

// absent is the value of a field that an object lacks. A field may be null.
type absent struct{}

// parts are the fields of a map, or the elements of a list that can be told apart.
type parts struct {
	values map[string]any // by step
	order  []string       // of a list; nil for a map
}

func (p parts) get(step string) any {
	if v, ok := p.values[step]; ok {
		return v
	}
	return absent{}
}

// split returns the parts of a value. ok is false if the value is one field.
func (s *Shape) split(value any) (p parts, ok bool) {
	switch v := value.(type) {
	case map[string]any:
		p.values = make(map[string]any, len(v))
		for name, field := range v {
			p.values["f:"+name] = field
		}
		return p, true
	case []any:
		p = parts{make(map[string]any, len(v)), make([]string, len(v))}
		for i, element := range v {
			p.order[i] = s.stepTo(element)
			p.values[p.order[i]] = element
		}
		_, unnamed := p.values[""]
		isSetOrMap := s.isSet || s.keys != nil
		areDistinct := !unnamed && len(p.values) == len(v)
		return p, isSetOrMap && areDistinct
	}
	return p, false
}

func (s *Shape) stepTo(element any) string {
	fields, isMap := element.(map[string]any)
	if s.isSet {
		return encodeStep("v:", element)
	} else if !isMap || s.keys == nil {
		return ""
	}
	keys := map[string]any{}
	for _, key := range s.keys {
		if value, ok := fields[key]; ok {
			keys[key] = value
		}
	}
	return encodeStep("k:", keys)
}

func encodeStep(kind string, value any) string {
	data, _ := json.Marshal(value) // it was decoded from JSON, or the like
	return kind + string(data)
}

// splitBoth splits two values of one field. A missing value counts as an empty one if the other one has parts, so that
// a later part by another writer is no conflict. ok is false if the field can only be compared as a whole.
func (s *Shape) splitBoth(a, b any) (pa, pb parts, ok bool) {
	pa, okA := s.split(a)
	pb, okB := s.split(b)
	switch {
	case a == absent{}:
		return parts{}, pb, okB && len(pb.values) > 0
	case b == absent{}:
		return pa, parts{}, okA && len(pa.values) > 0
	}
	return pa, pb, okA && okB && (pa.order == nil) == (pb.order == nil)
}

// Changed returns the fields in which two objects differ.
func (s *Shape) Changed(before, after map[string]any) Set {
	changed, _ := s.changed(before, after)
	return changed
}

func (s *Shape) changed(before, after any) (below Set, differs bool) {
	b, a, ok := s.splitBoth(before, after)
	if !ok {
		return nil, !reflect.DeepEqual(before, after)
	}
	below = Set{}
	compare := func(step string, both bool) {
		if !both && !isField(step) { // an element comes and goes as a whole
			below[step] = nil
		} else if rest, differs := s.at(step).changed(b.get(step), a.get(step)); differs {
			below[step] = rest
		}
	}
	for step := range b.values {
		_, both := a.values[step]
		compare(step, both)
	}
	for step := range a.values {
		if _, both := b.values[step]; !both {
			compare(step, false)
		}
	}
	if !slices.Equal(among(b.order, a.values), among(a.order, b.values)) {
		below[orderStep] = nil
	}
	return below, len(below) > 0
}

// among returns the steps that have a value.
func among(steps []string, values map[string]any) []string {
	return slices.DeleteFunc(slices.Clone(steps), func(step string) bool {
		_, ok := values[step]
		return !ok
	})
}

// Restore returns now with some fields as they were then. The result shares its other fields with now.
func (s *Shape) Restore(now, then map[string]any, fields Set) map[string]any {
	if len(fields) == 0 {
		return now
	}
	return s.restore(now, then, fields).(map[string]any)
}

func (s *Shape) restore(now, then any, fields Set) any {
	n, t, ok := s.splitBoth(now, then)
	if !ok || len(fields) == 0 {
		return clone(then)
	}
	values := map[string]any{}
	maps.Copy(values, n.values)
	for step, rest := range fields {
		if step == orderStep {
			continue
		}
		if _, there := values[step]; !there && !isField(step) {
			rest = nil // a part of an element is no element
		}
		if values[step] = s.at(step).restore(n.get(step), t.get(step), rest); values[step] == (absent{}) {
			delete(values, step)
		}
	}
	if len(values) == 0 && then == (absent{}) {
		return then
	}
	if n.order == nil && t.order == nil {
		result := make(map[string]any, len(values))
		for step, value := range values {
			result[step[2:]] = value
		}
		return result
	}
	_, reorder := fields[orderStep]
	result := make([]any, 0, len(values))
	for _, step := range arrange(among(n.order, values), among(t.order, values), reorder) {
		result = append(result, values[step])
	}
	return result
}

// arrange returns the steps of two lists in the order of now. One that only then has follows the step that it followed
// then. With reorder, those that both have are in the order of then.
func arrange(now, then []string, reorder bool) []string {
	present := map[string]any{}
	common := map[string]any{}
	for _, step := range now {
		present[step] = nil
	}
	following := map[string][]string{}
	last := ""
	for _, step := range then {
		if _, ok := present[step]; ok {
			last = step
			common[step] = nil
		} else {
			following[last] = append(following[last], step)
		}
	}
	all := following[""]
	old := among(then, common)
	for _, step := range now {
		if _, ok := common[step]; ok && reorder {
			step = old[0]
			old = old[1:]
		}
		all = append(append(all, step), following[step]...)
	}
	return all
}

func clone(value any) any {
	if value == (absent{}) {
		return value
	}
	return runtime.DeepCopyJSONValue(value)
}

// MergePatch returns the JSON merge patch that makes one object into another.
func MergePatch(from, to map[string]any) map[string]any {
	patch := map[string]any{}
	for name := range from {
		if _, stays := to[name]; !stays {
			patch[name] = nil
		}
	}
	for name, value := range to {
		old, had := from[name]
		oldFields, wasMap := old.(map[string]any)
		if fields, isMap := value.(map[string]any); isMap && wasMap {
			if below := MergePatch(oldFields, fields); len(below) > 0 {
				patch[name] = below
			}
		} else if !had || !reflect.DeepEqual(old, value) {
			patch[name] = value
		}
	}
	return patch
}

// SetsNull says whether the change from one object to another writes a null, which a merge patch can't.
func SetsNull(from, to map[string]any) bool {
	for name, value := range to {
		old, had := from[name]
		oldFields, wasMap := old.(map[string]any)
		fields, isMap := value.(map[string]any)
		switch {
		case isMap && wasMap:
			if SetsNull(oldFields, fields) {
				return true
			}
		case had && reflect.DeepEqual(old, value):
		case hasNull(value):
			return true
		}
	}
	return false
}

func hasNull(value any) bool {
	switch v := value.(type) {
	case map[string]any:
		return slices.ContainsFunc(slices.Collect(maps.Values(v)), hasNull)
	case []any:
		return slices.ContainsFunc(v, hasNull)
	}
	return value == nil
}
