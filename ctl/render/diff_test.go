// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package render

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// differenceOf returns the diff of two objects whose YAML has these lines after the first.
func differenceOf(t *testing.T, a, b []string) string {
	t.Helper()
	var both [2]*unstructured.Unstructured
	for i, lines := range [][]string{a, b} {
		both[i] = &unstructured.Unstructured{Object: map[string]any{"text": strings.Join(lines, "\n") + "\nend\n"}}
	}
	text, err := Difference(both, [2]string{"a", "b"})
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// TestDifferenceApplies covers that a diff makes the second text of the first.
func TestDifferenceApplies(t *testing.T) {
	yamlOf := func(lines []string) string { return "text: |\n  " + strings.Join(lines, "\n  ") + "\n  end\n" }
	rng := rand.New(rand.NewPCG(3, 4))
	for range *rounds {
		kinds := 1 << rng.IntN(12)
		a := []string{"first"}
		b := []string{"first"}
		length := rng.IntN(400)
		rate := 2 + rng.IntN(40)
		for range length {
			line := fmt.Sprint("l", rng.IntN(kinds))
			side := rng.IntN(rate)
			if side != 0 {
				a = append(a, line)
			}
			if side != 1 {
				b = append(b, line)
			}
		}
		text := differenceOf(t, a, b)
		if applied(t, text, yamlOf(a)) != yamlOf(b) || (text == "") != slices.Equal(a, b) {
			t.Fatalf("%q to %q:\n%s", a, b, text)
		}
	}
}

// applied returns a text after a diff. It checks the numbers and the context of each hunk.
func applied(t *testing.T, diff, text string) string {
	t.Helper()
	old := slices.Collect(strings.Lines(text))
	result := []string(nil)
	at := 0
	for _, hunk := range strings.Split(diff, "\n@@ ")[1:] {
		var from, fromLines, to, toLines int
		if _, err := fmt.Sscanf(hunk, "-%d,%d +%d,%d @@", &from, &fromLines, &to, &toLines); err != nil {
			t.Fatal(err)
		}
		result = append(result, old[at:from-1]...)
		at = from - 1
		for _, line := range strings.Split(strings.TrimSuffix(hunk, "\n"), "\n")[1:] {
			if line[0] != '-' {
				result = append(result, line[1:]+"\n")
			}
			if line[0] != '+' {
				if old[at] != line[1:]+"\n" {
					t.Fatalf("line %d is %q, not %q", at+1, old[at], line)
				}
				at++
			}
		}
		if at != from-1+fromLines || len(result) != to-1+toLines {
			t.Fatalf("wrong numbers in %s", hunk)
		}
	}
	return strings.Join(append(result, old[at:]...), "")
}

// TestManyChanges covers that a diff stays short with more changes than the library looks for.
func TestManyChanges(t *testing.T) {
	for _, kinds := range []int{150, 20_000} {
		var a []string
		for i := range 20_000 {
			a = append(a, fmt.Sprint("l", i%kinds))
		}
		b := slices.Clone(a)
		for i := 0; i < len(b); i += 20 {
			b[i] = "changed"
		}
		if added := strings.Count(differenceOf(t, a, b), "\n+ "); added < 1000 || added > 1100 {
			t.Errorf("%d different lines: %d added, want 1000", kinds, added)
		}
	}
}

func TestDifferenceOfNewObject(t *testing.T) {
	got, err := Difference([2]*unstructured.Unstructured{1: {Object: map[string]any{"a": "\u009b"}}}, [2]string{"/dev/null", "k\x1b\n\trevision 2"})
	if want := "--- /dev/null\n+++ k\ufffd\ufffd\trevision 2\n@@ -0,0 +1 @@\n+a: \"\\x9B\"\n"; err != nil || got != want {
		t.Errorf("%q (%v), want %q", got, err, want)
	}
}
