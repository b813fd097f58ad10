// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// Changes returns the paths of the fields that differ between two versions of an object, such as
// "spec.template.spec.containers[web].image". The objects are those that DecodeContent returns. A path goes no deeper
// once it has 1024 bytes.
func Changes(before, after *unstructured.Unstructured) []string {
	var c comparison
	c.fields(nil, before.Object, after.Object, field)
	return c.paths
}

// maxPath is the length of a path, in bytes, past which a value counts as one field. Each changed field below would
// repeat the path.
const maxPath = 1024

// shortPath is the length of a path up to which its values are first compared as a whole. That is much faster for the
// parts that have not changed, but repeats the work at each level of those that have.
const shortPath = 64

// comparison collects the paths of changed fields. Its methods take the path of their values, and append to it.
type comparison struct{ paths []string }

func (c *comparison) values(path []byte, before, after any) {
	if len(path) <= shortPath && equal(before, after) {
		return
	}
	if len(path) <= maxPath {
		switch b := before.(type) {
		case map[string]any:
			if a, ok := after.(map[string]any); ok {
				c.fields(path, b, a, field)
				return
			}
		case []any:
			if a, ok := after.([]any); ok {
				c.elements(path, b, a)
				return
			}
		}
	}
	if !equal(before, after) {
		c.paths = append(c.paths, string(path))
	}
}

// equal is reflect.DeepEqual without its allocations.
func equal(a, b any) bool {
	switch a := a.(type) {
	case map[string]any:
		b, ok := b.(map[string]any)
		return ok && maps.EqualFunc(a, b, equal)
	case []any:
		b, ok := b.([]any)
		return ok && slices.EqualFunc(a, b, equal)
	case string:
		return a == b
	}
	return reflect.DeepEqual(a, b)
}

// fields compares fields, or elements of a list. step returns the step to one in a path.
func (c *comparison) fields(path []byte, before, after map[string]any, step func(name string) string) {
	names := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		b, had := before[name]
		if a, has := after[name]; had && has {
			c.values(below(path, step(name)), b, a)
		} else {
			c.paths = append(c.paths, string(below(path, step(name))))
		}
	}
}

// elements compares lists. Elements with a name or a type are compared with those of the same name or type, as
// kube-apiserver merges them.
func (c *comparison) elements(path []byte, before, after []any) {
	for _, key := range []string{"name", "type"} {
		b, a := byKey(before, key), byKey(after, key)
		if b != nil && a != nil {
			c.fields(path, b, a, element)
			return
		}
	}
	if len(before) != len(after) {
		c.paths = append(c.paths, string(path))
		return
	}
	for i := range before {
		c.values(below(path, element(strconv.Itoa(i))), before[i], after[i])
	}
}

// byKey returns the elements of a list by a field, or nil if that does not identify them.
func byKey(list []any, field string) map[string]any {
	elements := make(map[string]any, len(list))
	for _, element := range list {
		fields, _ := element.(map[string]any)
		key, ok := fields[field].(string)
		if _, double := elements[key]; !ok || double {
			return nil
		}
		elements[key] = element
	}
	return elements
}

// field returns the step to a field in a path. The keys of labels and annotations can contain dots.
func field(name string) string {
	if strings.ContainsAny(name, "./") {
		return element(name)
	}
	return name
}

// element returns the step to an element of a list.
func element(name string) string { return "[" + name + "]" }

// below appends a step to a path.
func below(path []byte, step string) []byte {
	if len(path) > 0 && step != "" && step[0] != '[' {
		path = append(path, '.')
	}
	return append(path, step...)
}

// Owner returns which one of some field managers owns most of the changed fields of an object, whose paths are as
// Changes returns them. It is empty if none owns any, or if several own as many.
func Owner(o *unstructured.Unstructured, managers, changed []string) (owner string) {
	paths := make([][]string, len(changed))
	for i, path := range changed {
		paths[i] = steps.FindAllString(path, -1)
	}
	owned, most := map[string]int{}, 0
	for _, e := range managedFields(o) {
		manager, _ := e["manager"].(string)
		if !slices.Contains(managers, manager) {
			continue
		}
		fields := newFieldSet(e["fieldsV1"])
		for _, path := range paths {
			if fields.has(path) {
				owned[manager]++
			}
		}
		most = max(most, owned[manager])
	}
	for manager, n := range owned {
		if n == most && owner != "" {
			return ""
		} else if n == most {
			owner = manager
		}
	}
	return owner
}

// steps splits a path as Changes returns it.
var steps = regexp.MustCompile(`[^.\[\]]+|\[[^\]]*\]`)

// fieldSet is what an entry of the managed fields owns, by the steps of paths.
type fieldSet map[string]fieldSet

// identities finds the texts in the key of an element of a list, such as k:{"name":"web"}.
var identities = regexp.MustCompile(`:"([^"]*)"`)

func newFieldSet(fieldsV1 any) fieldSet {
	fields, _ := fieldsV1.(map[string]any)
	if len(fields) == 0 {
		return nil
	}
	set := make(fieldSet, len(fields))
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		if name, ok := strings.CutPrefix(key, "f:"); ok {
			set[name] = newFieldSet(fields[key])
		} else if strings.HasPrefix(key, "k:") {
			element := newFieldSet(fields[key])
			for _, identity := range identities.FindAllStringSubmatch(key, -1) {
				set[identity[1]] = element
			}
		}
	}
	return set
}

// has says whether the set has the field with a path.
func (s fieldSet) has(path []string) bool {
	for i, step := range path {
		if i > 0 && s == nil {
			return true // the fields below belong together
		}
		var found bool
		if s, found = s[strings.Trim(step, "[]")]; !found {
			return false
		}
	}
	return true
}

func managedFields(o *unstructured.Unstructured) []map[string]any {
	list, _, _ := unstructured.NestedFieldNoCopy(o.Object, "metadata", "managedFields")
	elements, _ := list.([]any)
	entries := make([]map[string]any, 0, len(elements))
	for _, element := range elements {
		if e, ok := element.(map[string]any); ok {
			entries = append(entries, e)
		}
	}
	return entries
}
