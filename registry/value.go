// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package registry

import "bytes"

// envelopes are the first bytes of an object in protobuf, of an encrypted one, of a compressed one, and of one in CBOR.
var envelopes = [][]byte{[]byte("k8s\x00"), []byte("k8s:enc:"), []byte("\x00k8s"), {0xd9, 0xd9, 0xf7}}

// typeBytes is the length within which kube-apiserver's JSON names the type of an object.
const typeBytes = 128

// IsObject says whether a value begins as those that kube-apiserver writes. It reads the first bytes only.
func IsObject(value []byte) bool {
	for _, envelope := range envelopes {
		if bytes.HasPrefix(value, envelope) {
			return true
		}
	}
	if bytes.HasPrefix(value, []byte(`{"apiVersion":"`)) {
		return true
	}
	head := value[:min(len(value), typeBytes)]
	return bytes.HasPrefix(head, []byte(`{"kind":"`)) && bytes.Contains(head, []byte(`","apiVersion":"`))
}
