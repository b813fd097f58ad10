// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"bytes"
	"compress/flate"
	"crypto/aes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
	"testing"

	aesvalue "k8s.io/apiserver/pkg/storage/value/encrypt/aes"

	"keelson.io/keelson/registry/object"
)

// compress returns a value as kube-apiserver 1.38 stores it with --storage-compression-config.
func compress(t *testing.T, value string) []byte {
	t.Helper()
	body := bytes.NewBuffer(binary.AppendUvarint(nil, uint64(len(value))))
	w, err := flate.NewWriter(body, flate.BestSpeed)
	if err != nil {
		t.Fatal(err)
	}
	_, err = w.Write([]byte(value))
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	head := []byte("\x00k8s\x01")
	sum := crc32.Checksum(slices.Concat(head, body.Bytes()), crc32.MakeTable(crc32.Castagnoli))
	return append(binary.LittleEndian.AppendUint32(head, sum), body.Bytes()...)
}

// TestCompressed covers each reader of values. CBC has to recognize an object to know that its key was the right one.
func TestCompressed(t *testing.T) {
	const crd = `{"apiVersion": "apiextensions.k8s.io/v1beta1", "kind": "CustomResourceDefinition",
		"metadata": {"name": "anchors.example.com", "managedFields": [{"manager": "helm"}]}}`
	keys, err := ReadKeys([]byte(configuration("EncryptionConfiguration")))
	if err != nil {
		t.Fatal(err)
	}
	block, err := aes.NewCipher(bytes.Repeat([]byte("d"), 32))
	if err != nil {
		t.Fatal(err)
	}
	encrypted, err := aesvalue.NewCBCTransformer(block).TransformToStorage(t.Context(), compress(t, crd), nil)
	if err != nil {
		t.Fatal(err)
	}
	value := keys.Decrypt("", append([]byte("k8s:enc:aescbc:v1:key1:"), encrypted...))

	if o, err := Decode(value); err != nil || o.GetName() != "anchors.example.com" || o.GetAPIVersion() != "apiextensions.k8s.io/v1" {
		t.Errorf("Decode: %v, %v", o, err)
	}
	if o, err := Metadata(value); err != nil || o.Name != "anchors.example.com" {
		t.Errorf("Metadata: %v, %v", o, err)
	}
	if entries, err := object.Entries(value); err != nil || len(entries) != 1 || entries[0].Manager != "helm" {
		t.Errorf("Entries: %v, %v", entries, err)
	}
	if _, err := Decode(value[:len(value)-1]); !errors.Is(err, object.ErrNoObject) {
		t.Errorf("Decode of a cut value: %v", err)
	}
}
