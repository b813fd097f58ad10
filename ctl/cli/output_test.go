// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"strings"
	"testing"

	"github.com/mattn/go-runewidth"
	"sigs.k8s.io/yaml"
)

func TestNoEscapeSequence(t *testing.T) {
	const name = "a\x1b[2J\u009b\x9b\r\u202eé日"
	const want = "a\ufffd[2J\ufffd\ufffd\ufffd\ufffdé日"
	var table, failure, errs, out strings.Builder
	if err := (Table{Rows: [][]string{{name, "x"}}}).Write(&table); err != nil {
		t.Fatal(err)
	}
	PrintError(&failure, errors.New(name))
	s := Streams{Out: &out, Err: &errs}.Guarded()
	for _, b := range []byte(name) { // a buffer may end within a character
		_, _ = s.Err.Write([]byte{b})
		_, _ = s.Out.Write([]byte{b})
	}
	for _, got := range []string{table.String(), failure.String(), errs.String()} {
		if !strings.Contains(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
	if out.String() != name {
		t.Errorf("a pipe gets %q", out.String())
	}
}

// TestListInPieces covers that a list has the text that it would have if it were encoded at once.
func TestListInPieces(t *testing.T) {
	type row struct {
		ID    uint64   `json:"id"`
		Share float64  `json:"share"`
		Names []string `json:"names"`
	}
	all := []row{{math.MaxUint64, 1e6, nil}, {2, 0.5, []string{"on", "a\nb"}}, {}}
	for n := range len(all) + 1 {
		asJSON, _ := json.MarshalIndent(all[:n], "", "  ")
		asYAML, _ := yaml.Marshal(all[:n])
		for format, want := range map[Format]string{FormatJSON: string(asJSON) + "\n", FormatYAML: string(asYAML)} {
			var out strings.Builder
			a := Env{Streams: Streams{Out: &out}, Output: format}
			if err := a.Print(all[:n], Table{}); err != nil || out.String() != want {
				t.Errorf("%q (%v), want %q", out.String(), err, want)
			}
		}
	}
}

func TestFittedLosesNothing(t *testing.T) {
	table := Table{Header: []string{"TIME", "CHANGED BY", "OBJECT"}, Rows: [][]string{
		{"12:00:00", "kubectl", "pods/web"},
		{"12:00:01", "kube-controller-manager", "replicasets.apps/web-5d4384ee4f"},
		{"12:00:02", strings.Repeat("m", 128), strings.Repeat("日", 100) + "1"},
	}}
	var whole strings.Builder
	if err := table.Write(&whole); err != nil {
		t.Fatal(err)
	}
	for width := 1; width < 200; width++ {
		var out strings.Builder
		if err := table.writeFitted(&out, width); err != nil {
			t.Fatal(err)
		}
		if strings.Join(strings.Fields(out.String()), "") != strings.Join(strings.Fields(whole.String()), "") {
			t.Fatalf("%d columns:\n%s", width, out.String())
		}
		for line := range strings.SplitSeq(out.String(), "\n") {
			if runewidth.StringWidth(line) > max(width, len(rowIndent)+2) {
				t.Fatalf("%d columns: %q", width, line)
			}
		}
		if want := "\n12:00:00  kubectl                  pods/web\n"; width == 80 && !strings.Contains(out.String(), want) {
			t.Errorf("a long row has moved the others:\n%s", out.String())
		}
	}
}

func TestInterruptedOutput(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for _, format := range Formats {
		var out strings.Builder
		a := Env{Streams: Streams{Out: &out}, Output: Format(format)}
		if err := a.PrintFitted(ctx, []int{1}, Table{Header: []string{"N"}}); !errors.Is(err, context.Canceled) || out.Len() > 0 {
			t.Errorf("%s: %q, %v", format, out.String(), err)
		}
	}
}
