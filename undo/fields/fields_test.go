// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package fields

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/yaml"
)

func object(t *testing.T, text string) (o map[string]any) {
	t.Helper()
	data, err := yaml.YAMLToJSON([]byte(text))
	if err == nil {
		err = json.Unmarshal(data, &o)
	}
	if err != nil {
		t.Fatal(err)
	}
	return o
}

// managed returns the entries of managers, each of which is followed by its fields.
func managed(t *testing.T, pairs ...string) []Entry {
	t.Helper()
	var list []string
	for i := 0; i < len(pairs); i += 2 {
		manager, time, _ := strings.Cut(pairs[i], "@")
		list = append(list, fmt.Sprintf("{manager: %s, time: %q, fieldsV1: %s}", manager, time, pairs[i+1]))
	}
	return Entries(&unstructured.Unstructured{Object: object(t, "{metadata: {managedFields: ["+strings.Join(list, ",")+"]}}")})
}

// shape knows that env has the key name, at two depths, and that tags is a set.
func shape(t *testing.T) *Shape {
	s := &Shape{}
	s.Learn(managed(t, "m", `{"f:env": {'k:{"name":"a"}': {"f:env": {'k:{"name":"a"}': {}}}}, "f:tags": {'v:"a"': {}}}`))
	return s
}

func random(rng *rand.Rand, depth int) map[string]any {
	o := map[string]any{}
	for _, name := range []string{"a", "b", "env", "tags"} {
		list := []any{}
		for _, i := range rng.Perm(4)[:rng.IntN(5)] {
			if element := any(fmt.Sprint(i)); name != "env" || depth == 0 {
				list = append(list, element)
			} else {
				fields := random(rng, depth-1)
				fields["name"] = fmt.Sprint(i % (3 + rng.IntN(9))) // now and then twice
				list = append(list, fields)
			}
		}
		switch kind := rng.IntN(6); {
		case kind == 0:
		case kind == 1:
			o[name] = int64(rng.IntN(2))
		case len(name) == 1 && depth > 0:
			o[name] = random(rng, depth-1)
		default:
			o[name] = list
		}
	}
	return o
}

// TestRestoreAll is the package's invariant, and that the patch leads to the same object.
func TestRestoreAll(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	s := shape(t)
	for range 1000 {
		then, now := random(rng, 2), random(rng, 2)
		from, _ := json.Marshal(now)
		got := s.Restore(now, then, s.Changed(then, now))
		if after, _ := json.Marshal(now); !reflect.DeepEqual(got, then) || string(after) != string(from) {
			t.Fatalf("from %s\ngot  %v\nwant %v", from, got, then)
		}
		patch, _ := json.Marshal(MergePatch(now, then))
		patched, err := jsonpatch.MergePatch(from, patch)
		if err != nil || !reflect.DeepEqual(object(t, string(patched)), then) {
			t.Fatalf("%s with %s is %s, want %v: %v", from, patch, patched, then, err)
		}
	}
}

func TestSetsNull(t *testing.T) {
	for versions, want := range map[[2]string]bool{
		{`{"a": {"b": 1}}`, `{"a": {"b": null}}`}:                    true,
		{`{}`, `{"a": {"b": null}}`}:                                 true,
		{`{"a": [{"b": null}]}`, `{"a": [{"b": null}, 1]}`}:          true,
		{`{"a": {"b": null, "c": 1}}`, `{"a": {"b": null, "c": 2}}`}: false,
		{`{"a": {"b": null}}`, `{"a": {}}`}:                          false,
	} {
		if got := SetsNull(object(t, versions[0]), object(t, versions[1])); got != want {
			t.Errorf("from %s to %s: got %v", versions[0], versions[1], got)
		}
	}
}

// TestUndo has the versions of an object. Those with a ! are by the manager whose writes are undone.
func TestUndo(t *testing.T) {
	for _, test := range []struct {
		versions        []string
		want, conflicts string
		forced          string
	}{
		{[]string{"{a: 1, b: 1}", "!{a: 2, b: 1, c: 2}", "{a: 2, b: 3, c: 2}"}, "{a: 1, b: 3}", "", ""},
		{[]string{"{a: 1}", "!{a: 2}", "{a: 3}"}, "{a: 3}", "a", "{a: 1}"},
		{[]string{"{a: 1}", "!{a: 2}", "{a: 3}", "{a: 2}"}, "{a: 2}", "a", "{a: 1}"},
		{[]string{"{a: 1}", "{a: 3}", "!{a: 2}", "!{a: 4}"}, "{a: 3}", "", ""},
		{[]string{"{a: 1}", "!{a: 2}", "{a: 1}", "!{a: 2}"}, "{a: 1}", "", ""},
		{[]string{"{a: 1}", "!{a: 2}", "{a: 1}", "{a: 5}"}, "{a: 5}", "", ""},
		{[]string{"{}", "!{m: {a: 1}}"}, "{}", "", ""},
		{[]string{"{}", "!{m: {a: 1}}", "{m: {a: 1, b: 1}}"}, "{m: {b: 1}}", "", ""},
		{[]string{"{l: [1, 1]}", "!{l: [2, 1]}", "{l: [2, 3]}"}, "{l: [2, 3]}", "l", "{l: [1, 1]}"},
		{[]string{"{tags: [a, b]}", "!{tags: [b, c]}", "{tags: [b, c, d]}"}, "{tags: [a, b, d]}", "", ""},
		{[]string{"{tags: [a, b]}", "!{tags: [b, a]}", "{tags: [b, c, a]}"}, "{tags: [a, c, b]}", "", ""},
		{[]string{"{env: [{name: a, v: 1}]}", "!{env: [{name: a, v: 2}]}", "!{}"}, "{env: [{name: a, v: 1}]}", "", ""},
		{[]string{"{env: [{name: a, v: 1}]}", "!{env: [{name: a, v: 2}]}", "{env: []}"}, "{env: []}", "env[a].v", "{env: [{name: a, v: 1}]}"},
		{[]string{"{}", "!{env: [{name: a}]}", "{env: [{name: a, v: 1}]}"}, "{env: [{name: a, v: 1}]}", "env[a]", "{}"},
	} {
		load := func(i int) (map[string]any, error) { return object(t, strings.TrimPrefix(test.versions[i], "!")), nil }
		u := Undo{Shape: shape(t), Load: load}
		now, _ := load(0)
		for i := 1; i < len(test.versions); i++ {
			before := now
			now, _ = load(i)
			if changed := u.Shape.Changed(before, now); test.versions[i][0] == '!' {
				u.Add(i-1, changed)
			} else if err := u.Keep("person", now, changed); err != nil {
				t.Fatal(err)
			}
		}
		got, conflicts, err := u.Result(now)
		if err != nil || !reflect.DeepEqual(got, object(t, test.want)) || conflicts["person"].Names() != test.conflicts {
			t.Errorf("%v: %v with the conflicts %v: %v", test.versions, got, conflicts, err)
		}
		u.Force = true
		got, _, err = u.Result(now)
		if test.forced == "" {
			continue
		}
		if err != nil || !reflect.DeepEqual(got, object(t, test.forced)) {
			t.Errorf("%v by force: %v: %v", test.versions, got, err)
		}
	}
}

func TestWriter(t *testing.T) {
	for name, test := range map[string]struct {
		before, after string
		old, entries  []string
		want          string
	}{
		"both in one second":  {"{a: 1, b: 1}", "{a: 1, b: 2}", []string{"x@1", `{"f:a": {}}`, "z@1", `{"f:b": {}}`}, []string{"x@1", `{"f:a": {}}`, "z@1", `{"f:b": {}}`}, "z"},
		"removal":             {"{m: {a: 1, b: 1}}", "{m: {a: 1}}", []string{"x@1", `{"f:m": {"f:b": {}}}`}, []string{"x@1", `{"f:m": {}}`}, ""},
		"removal by an apply": {"{a: 1, b: 1}", "{a: 1}", []string{"x@1", `{"f:a": {}, "f:b": {}}`}, []string{"x@2", `{"f:a": {}}`}, "x"},
		"part of a whole map": {"{m: {a: 1}}", "{m: {a: 2}}", []string{"x@1", `{"f:m": {}}`}, []string{"x@1", `{"f:m": {}}`}, "x"},
		"owner of only a map": {"{m: {a: 1}}", "{m: {a: 2}}", nil, []string{"x@1", `{"f:m": {}}`, "z@1", `{"f:m": {"f:a": {}}}`}, "z"},
		"no managed fields":   {"{a: 1}", "{a: 2}", nil, nil, ""},
		"key with an escape":  {"{}", "{env: [{name: <}]}", nil, []string{"x@1", `{"f:env": {'k:{"name":"<"}': {}}}`, "z@1", "{}"}, "x"},
	} {
		s := shape(t)
		after := object(t, test.after)
		if got := s.Writer(managed(t, test.old...), managed(t, test.entries...), after, s.Changed(object(t, test.before), after)); got != test.want {
			t.Errorf("%s: %q, want %q", name, got, test.want)
		}
	}
}
