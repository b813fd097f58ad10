// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package object

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"
	"testing"

	"github.com/fxamacker/cbor/v2"
)

// markedPods returns a Pod that is being deleted, in all encodings. The first two are Kubernetes' own examples.
func markedPods(t testing.TB) map[string][]byte {
	t.Helper()
	path := filepath.Join(builtinObjects(t), "core.v1.Pod")
	encoded, errProtobuf := os.ReadFile(path + ".pb")
	text, errJSON := os.ReadFile(path + ".json")
	tagged, errCBOR := cbor.Marshal(cbor.Tag{Number: 55799, Content: map[string]any{"metadata": map[string]any{
		"deletionTimestamp": "2009-01-01T01:01:01Z", "deletionGracePeriodSeconds": 10, "finalizers": []string{"a/b"},
	}}})
	if err := errors.Join(errProtobuf, errJSON, errCBOR); err != nil {
		t.Fatal(err)
	}
	return map[string][]byte{"protobuf": encoded, "JSON": text, "CBOR": tagged}
}

// deflated returns a value as kube-apiserver compresses it.
func deflated(t *testing.T, value []byte) []byte {
	t.Helper()
	const head = "\x00k8s\x01"
	body := bytes.NewBuffer(binary.AppendUvarint(nil, uint64(len(value))))
	w, err := flate.NewWriter(body, flate.BestSpeed)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Write(value); err != nil || w.Close() != nil {
		t.Fatal("the value is not compressed:", err)
	}
	sum := crc32.Checksum(append([]byte(head), body.Bytes()...), crc32.MakeTable(crc32.Castagnoli))
	return append(binary.LittleEndian.AppendUint32([]byte(head), sum), body.Bytes()...)
}

func TestDeletionOf(t *testing.T) {
	for encoding, value := range markedPods(t) {
		want := Deletion{Marked: true, GraceSeconds: 10, Finalizers: 1, Bytes: len(value)}
		for _, stored := range [][]byte{value, deflated(t, value)} {
			if got, err := DeletionOf(stored); got != want || err != nil {
				t.Errorf("%s in %d bytes: %+v, %v", encoding, len(stored), got, err)
			}
			if !MayBePending(stored) {
				t.Errorf("%s in %d bytes is not pending", encoding, len(stored))
			}
		}
	}
	for encoding, value := range encodings(t) {
		if got, err := DeletionOf(value); got != (Deletion{Bytes: len(value)}) || err != nil || MayBePending(value) {
			t.Errorf("%s without a mark: %+v, %v", encoding, got, err)
		}
	}
	for value, want := range map[string]error{"k8s:enc:aescbc:v1:key:?": ErrEncrypted, "text": ErrNoObject, "k8s\x00\xff": ErrNoObject} {
		if _, err := DeletionOf([]byte(value)); !errors.Is(err, want) || !MayBePending([]byte(value)) {
			t.Errorf("%q: %v", value, err)
		}
	}
}

func FuzzDeletionOf(f *testing.F) {
	for _, value := range markedPods(f) {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value []byte) {
		d, err := DeletionOf(value)
		resultWithError := err != nil && d != (Deletion{})
		if d.Finalizers > d.Bytes || resultWithError {
			t.Errorf("%+v, %v", d, err)
		}
	})
}
