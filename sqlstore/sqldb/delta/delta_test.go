// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package delta

import (
	"bytes"
	"encoding/json"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func noise(rng *rand.Rand, n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(rng.Uint32())
	}
	return b
}

// edited returns a value with some parts replaced, inserted, removed, repeated or set to Erased.
func edited(rng *rand.Rand, value []byte, edits int) []byte {
	value = bytes.Clone(value)
	for range edits {
		from := rng.IntN(len(value) + 1)
		to := min(from+rng.IntN(60), len(value))
		with := [][]byte{noise(rng, to-from), noise(rng, rng.IntN(60)), nil, value[from/2 : to], bytes.Repeat([]byte{Erased}, 40)}
		value = slices.Concat(value[:from], with[rng.IntN(len(with))], value[to:])
	}
	return value
}

func newBase(value []byte) *Base {
	b := new(Base)
	b.Reset(value)
	return b
}

// roundTrip returns the difference of a value, after it has checked that the difference gives the value back.
func roundTrip(t *testing.T, base, value []byte) Delta {
	t.Helper()
	var d Delta
	if !d.Diff(newBase(base), value, math.MaxInt) {
		t.Fatal("no difference without a limit")
	}
	wantValue(t, d, base, value)
	var other Delta
	if !other.Diff(newBase(base), value, d.Size()+window*longerStepBytes) || other.Diff(newBase(base), value, d.Size()-1) {
		t.Fatalf("the limit does not decide about a difference of %d bytes", d.Size())
	}
	return d
}

func wantValue(t *testing.T, d Delta, base, value []byte) {
	t.Helper()
	if got, err := d.Append(nil, base, len(value)); err != nil || !bytes.Equal(got, value) {
		t.Fatalf("the pieces %s give another value (%v)", d.Pieces, err)
	}
}

func TestEditsTakeLittleSpace(t *testing.T) {
	for seed := range uint64(500) {
		rng := rand.New(rand.NewPCG(seed, 1))
		size := rng.IntN(20_000)
		if seed%100 == 0 {
			size *= 100 // has a longer stride
		}
		base := bytes.ReplaceAll(noise(rng, size), []byte{Erased}, nil)
		edits := rng.IntN(10)
		if d := roundTrip(t, base, edited(rng, base, edits)); d.Size() > 30+200*edits {
			t.Errorf("seed %d: %d edits take %d bytes: %s", seed, edits, d.Size(), d.Pieces)
		}
	}
}

func TestPiecesAreBounded(t *testing.T) {
	base := noise(rand.New(rand.NewPCG(1, 3)), 200_000)
	value := bytes.Clone(base)
	for at := 0; at < len(value); at += 100 {
		value[at]++
	}
	if n := bytes.Count(roundTrip(t, base, value).Pieces, []byte("[")) - 1; n != 2*maxMatches+1 {
		t.Errorf("%d pieces", n)
	}
}

// TestErasure erases a base again and again, as its values go. The remaining values must decode with the erased base,
// and new values also with each older copy. Each byte that is left must be needed.
func TestErasure(t *testing.T) {
	for seed := range uint64(100) {
		rng := rand.New(rand.NewPCG(seed, 2))
		base := noise(rng, 1+rng.IntN(1500))
		copies := [][]byte{bytes.Clone(base)}
		var values [][]byte
		var deltas []Delta
		for range 6 {
			for range 2 {
				value := edited(rng, copies[rng.IntN(len(copies))], 8) // may have the erased bytes at their places
				values = append(values, value)
				deltas = append(deltas, roundTrip(t, base, value))
				for _, older := range copies {
					wantValue(t, deltas[len(deltas)-1], older, value)
				}
			}
			values = values[1:]
			deltas = deltas[1:]
			eraseFor(t, base, deltas)
			for i, d := range deltas {
				wantValue(t, d, base, values[i])
			}
			copies = append(copies, bytes.Clone(base))
		}
	}
}

// eraseFor erases what some differences do not use, and compares the result with a plain model.
func eraseFor(t *testing.T, base []byte, deltas []Delta) {
	t.Helper()
	var use Use
	want := bytes.Repeat([]byte{Erased}, len(base))
	for _, d := range deltas {
		var list [][2]int
		use.Add(d.Pieces)
		if err := json.Unmarshal(d.Pieces, &list); err != nil {
			t.Fatal(err)
		}
		for _, p := range list {
			if p[0] < len(base) {
				copy(want[p[0]:], base[p[0]:p[0]+p[1]])
			}
		}
	}
	if use.Needs(base) != bytes.Equal(base, want) {
		t.Fatalf("Needs says %v", use.Needs(base))
	}
	if use.Erase(base); !bytes.Equal(base, want) || !use.Needs(base) {
		t.Fatal("other bytes are erased than the unused ones")
	}
}

func TestMalformedPieces(t *testing.T) {
	for _, text := range []string{
		"", "[", "[]", "[[0,3]", "[[0,3]]]", "[[0,3],]", "[,[0,3]]", "[[0, 3]]", "[[00,3]]", "[[-0,3]]", "[[0,3],[0,0]]",
		"[[0,2]]", "[[0,4]]", "[[2,3]]", "[[6,3]]", "[[9999999999,3]]", "[[0,1][1,2]]", "[[0,3,1]]",
	} {
		d := Delta{Pieces: []byte(text), Own: []byte("efgh")}
		if got, err := d.Append(nil, []byte("abcd"), 3); !errors.Is(err, ErrMalformed) {
			t.Errorf("%q gives %q, %v", text, got, err)
		}
	}
	var use Use
	if use.Add([]byte("[[0,1],damaged")); !use.Needs([]byte("abcd")) {
		t.Error("malformed pieces let bytes of their base go")
	}
}

// FuzzAppend checks that the decoder accepts only JSON, and reads it as the format says.
func FuzzAppend(f *testing.F) {
	f.Add([]byte("[[0,2],[5,3],[1,3]]"), []byte("abcd"), []byte("efgh"), 8)
	f.Add([]byte("[]"), []byte{}, []byte{}, 0)
	f.Fuzz(func(t *testing.T, text, base, own []byte, size int) {
		var use Use
		use.Add(text)
		erased := bytes.Clone(base)
		use.Erase(erased)
		d := Delta{Pieces: text, Own: own}
		got, err := d.Append(nil, base, size)
		if err != nil {
			return
		}
		var list [][2]int
		if err := json.Unmarshal(text, &list); err != nil {
			t.Fatal(err)
		}
		var want []byte
		for _, p := range list {
			want = append(want, slices.Concat(base, own)[p[0]:p[0]+p[1]]...)
		}
		if !bytes.Equal(got, want) || len(got) != size {
			t.Fatalf("got %q, want %q of %d bytes", got, want, size)
		}
		wantValue(t, d, erased, want)
	})
}

func FuzzDiff(f *testing.F) {
	text := "a text that is long enough to have some matches in it, with \xff, and more text after that byte"
	f.Add([]byte(text), []byte("first "+text+text))
	f.Add([]byte{}, []byte{})
	f.Add([]byte("short"), []byte(text))
	f.Fuzz(func(t *testing.T, base, value []byte) { roundTrip(t, base, value) })
}
