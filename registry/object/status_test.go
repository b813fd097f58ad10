// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package object

import "testing"

func TestSameButStatus(t *testing.T) {
	const before = `{"metadata":{"name":"a"},"spec":{"size":1},"status":{"ready":false}}`
	for after, want := range map[string]bool{
		`{"metadata":{"name":"a"},"spec":{"size":1},"status":{"ready":true}}`:  true,
		`{"metadata":{"name":"a"},"spec":{"size":2},"status":{"ready":true}}`:  false,
		`{"metadata":{"name":"a"},"spec":{"size":1},"data":1,"status":{}}`:     false,
		`{"metadata":{"name":"b"},"spec":{"size":1},"status":{"ready":false}}`: false,
		"k8s:enc:aescbc:v1:key:?": false,
	} {
		if got := SameButStatus([]byte(before), []byte(after)); got != want {
			t.Errorf("%s: %t", after, got)
		}
	}
}
