// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package object

import (
	"bytes"
	"errors"
	"testing"
)

// TestReduceCompressed covers that the writers of an object can be told from its metadata alone.
func TestReduceCompressed(t *testing.T) {
	for encoding, value := range markedPods(t) {
		reduced, err := OnlyMetadata(deflated(t, value))
		if err != nil {
			t.Fatalf("%s: %v", encoding, err)
		}
		got, errGot := Entries(reduced)
		want, errWant := Entries(value)
		if err := errors.Join(errGot, errWant); err != nil || len(got) != len(want) || got[0].Manager != want[0].Manager {
			t.Errorf("%s has the entries %+v (%v), want %+v", encoding, got, err, want)
		}
	}
	for value, want := range map[string]error{"k8s:enc:aescbc:v1:key:?": ErrEncrypted, "text": ErrNoObject, "k8s\x00\xff": ErrNoObject} {
		if _, err := OnlyLinks([]byte(value)); !errors.Is(err, want) {
			t.Errorf("%q: %v", value, err)
		}
	}
}

// FuzzReduce covers that a reduced value can be reduced again, and that the input stays as it is.
func FuzzReduce(f *testing.F) {
	for _, value := range markedPods(f) {
		f.Add(value)
	}
	f.Add([]byte(`{"kind":"Secret","data":{"a":"MQ=="},"metadata":{"annotations":{"b":"c"}}}`))
	f.Add([]byte(`{"kind":"CustomResourceDefinition","spec":{"versions":[{"name":"v1","schema":{}}]}}`))
	mask := func(value []byte) ([]byte, error) {
		return MaskSecret(value, func(string, []byte) string { return "AAAA" })
	}
	f.Fuzz(func(t *testing.T, value []byte) {
		original := bytes.Clone(value)
		for _, reduce := range []func([]byte) ([]byte, error){OnlyMetadata, OnlyLinks, mask} {
			reduced, err := reduce(value)
			if err != nil {
				continue
			}
			if _, err := reduce(reduced); err != nil {
				t.Errorf("%q can't be read again: %v", reduced, err)
			}
		}
		if !bytes.Equal(value, original) {
			t.Errorf("the value has become %q", value)
		}
	})
}
