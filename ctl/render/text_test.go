// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package render

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode"

	kubeyaml "k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/yaml"

	"keelson.io/keelson/ctl/cli"
)

var rounds = flag.Int("rounds", 300, "number of random cases in each property test")

// pieces are what YAML or a terminal gives a meaning.
var pieces = []string{
	"\x00", "\a", "\t", "\n", "\n", "\n\n", "\r", "\r\n", "\x1b[2J", "\x7f", "\u0080", "\u0085", "\u009b", "\u00a0", "\u2028", "\u2029",
	"\u202e", "\ufeff", "\ufffd", "\ufffe", "\uffff", "\xff", "\U0001f600", "\U000e0001", "é", "日本", " ", " ", "  ", "<<", "=", "~", "null",
	"y", "n", "on", "Off", "true", "1e3", "0x1f", "0o7", "010", "1_0", "1:30", ".inf", ".5", "2026-01-02", "18446744073709551616", "-", "- ",
	"---", "\n---\n", "...", "? ", ": ", ":", " #", "#", "&a", "*a", "!!binary ", "|", ">", "%", "'", `"`, `\`, "{", "[", ",", "a", "word",
	strings.Repeat("k", 1100), strings.Repeat("some words ", 12),
}

func randomText(rng *rand.Rand) string {
	var text strings.Builder
	for range rng.IntN(1 + rng.IntN(7)) {
		text.WriteString(pieces[rng.IntN(len(pieces))])
	}
	return text.String()
}

func randomObject(rng *rand.Rand, depth int) map[string]any {
	object := map[string]any{}
	for range rng.IntN(6) {
		object[strings.ToValidUTF8(randomText(rng), "?")] = randomValue(rng, depth)
	}
	return object
}

func randomValue(rng *rand.Rand, depth int) any {
	switch n := rng.IntN(8); {
	case n == 0 && depth > 0:
		return randomObject(rng, depth-1)
	case n == 1 && depth > 0:
		return []any{randomValue(rng, depth-1), randomValue(rng, depth-1)}[:rng.IntN(3)]
	case n == 2:
		others := []any{nil, true, int64(math.MaxInt64), int64(math.MinInt64), int64(1<<53 + 1), 0.1, 1e6, 1e19, 1e21, 1e-7, math.MaxFloat64}
		return others[rng.IntN(len(others))]
	}
	return randomText(rng)
}

func format(t *testing.T, name string) *Format {
	t.Helper()
	f := new(Format)
	if err := f.Set(name); err != nil {
		t.Fatal(err)
	}
	return f
}

func itemsOf(objects ...any) Items {
	return func(fn func(map[string]any) error) error {
		for _, o := range objects {
			if err := fn(o.(map[string]any)); err != nil && !errors.Is(err, ErrUnprintable) {
				return err
			}
		}
		return nil
	}
}

// canonical returns JSON with sorted keys and the fewest escapes.
func canonical(t *testing.T, data []byte) string {
	t.Helper()
	var value any
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	if err := decoder.Decode(&value); err != nil {
		t.Fatalf("%v in %s", err, data)
	}
	data, _ = json.Marshal(value)
	return string(data)
}

// checkRoundTrip reads an object and a List of it as kubectl does.
func checkRoundTrip(t *testing.T, object map[string]any) {
	t.Helper()
	for _, name := range []string{"yaml", "json"} {
		var one, list bytes.Buffer
		f := format(t, name)
		if err := errors.Join(f.Print(&one, object), f.PrintList(&list, itemsOf(object, object))); err != nil {
			t.Fatalf("%q: %v", object, err)
		}
		for out, value := range map[*bytes.Buffer]any{&one: object, &list: listOf(object, object)} {
			text := out.String()
			if strings.ContainsFunc(text, func(r rune) bool { return r != '\n' && unicode.In(r, unicode.Cc, unicode.Bidi_Control) }) {
				t.Fatalf("a control character in %q", text)
			}
			got, err := kubeyaml.NewYAMLReader(bufio.NewReader(out)).Read()
			if err == nil && name == "yaml" {
				got, err = yaml.YAMLToJSONStrict(got)
			}
			if err != nil {
				t.Fatalf("%v in\n%s", err, text)
			}
			if want, _ := json.Marshal(value); canonical(t, got) != canonical(t, want) {
				t.Fatalf("%s, want %s, from\n%s", got, want, text)
			}
		}
	}
}

func TestRoundTrip(t *testing.T) {
	for _, piece := range pieces {
		checkRoundTrip(t, map[string]any{piece: map[string]any{piece: piece}})
	}
	rng := rand.New(rand.NewPCG(1, 2))
	for range *rounds {
		checkRoundTrip(t, randomObject(rng, 3))
	}
}

func FuzzRoundTrip(f *testing.F) {
	f.Add("<<", "a\u0085b\n\n")
	f.Fuzz(func(t *testing.T, key, value string) { checkRoundTrip(t, map[string]any{key: []any{value}}) })
}

// TestFormOfKubectl covers that a List which is printed object by object has the text of one that is printed at once.
func TestFormOfKubectl(t *testing.T) {
	thing := func(name string, spec any) any {
		return map[string]any{"kind": "Thing", "metadata": map[string]any{"name": name}, "spec": spec}
	}
	all := []any{
		thing("a", map[string]any{"k10": 1e6, "k9": "one\ntwo\n", "long": strings.Repeat("<word> ", 30) + "é", "on": []any{}, "n": int64(1)}),
		thing("b", map[string]any{}), thing("c", map[string]any{"n": int64(3), "on": []any{"x", "y"}}),
	}
	for n := range len(all) + 1 {
		list := listOf(all[:n]...)
		asYAML, _ := yaml.Marshal(list)
		asJSON, _ := json.MarshalIndent(list, "", "    ")
		wanted := map[string]string{"yaml": string(asYAML), "json": string(asJSON) + "\n"}
		for _, template := range []string{
			`{.items[*].metadata.name}`, `{.items[*].spec.n}|{.kind}{"}\n"}{.items[*].spec}`, `{.items[?(@.metadata.name!="b")].spec.n}`,
			`x{range .items[*]}{.metadata.name}{range .spec.on[*]}-{@}{end}{'\t'}{end}y`, `{..name}`, `{.items}`,
			`{.items[1].metadata.name}`, `{.items[-1].metadata.name}`,
		} {
			var whole strings.Builder
			if execute(&whole, template, list) == nil {
				wanted["jsonpath="+template] = whole.String()
			} else if n == len(all) {
				t.Errorf("%s fails", template)
			}
		}
		for name, want := range wanted {
			var got strings.Builder
			if err := format(t, name).PrintList(&got, itemsOf(all[:n]...)); err != nil || got.String() != want {
				t.Errorf("%s of %d objects: %q (%v), want %q", name, n, got.String(), err, want)
			}
		}
	}
}

func TestNameOfObjectWithItems(t *testing.T) {
	var out strings.Builder
	object := map[string]any{"apiVersion": "ex.com/v1", "kind": "Thing", "metadata": map[string]any{"name": "t\x1b\n"}, "items": []any{"a"}}
	if err := format(t, "name").Print(&out, object); err != nil || out.String() != "thing.ex.com/t\ufffd\ufffd\n" {
		t.Errorf("%q, %v", out.String(), err)
	}
}

func TestNestingLimits(t *testing.T) {
	nested := func(levels int, value any) map[string]any {
		for range levels {
			value = map[string]any{"a": value}
		}
		return value.(map[string]any)
	}
	checkRoundTrip(t, nested(cli.MaxDepth, "x"))
	for _, name := range []string{"yaml", "json"} {
		for _, object := range []map[string]any{
			nested(cli.MaxDepth+1, "x"), nested(200, make([]any, 100_000)), nested(200, strings.Repeat("a ", 100_000)), {"a": math.NaN()},
		} {
			var got, want strings.Builder
			f := format(t, name)
			plain := nested(1, "x")
			if err := f.Print(&got, object); !errors.Is(err, ErrUnprintable) {
				t.Fatalf("%s: %v", name, err)
			}
			err := errors.Join(f.PrintList(&got, itemsOf(object, plain, object)), f.PrintList(&want, itemsOf(plain)))
			if err != nil || got.String() != want.String() {
				t.Errorf("%q (%v), want %q", got.String(), err, want.String())
			}
		}
	}
}
