// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"encoding/json"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// TestObjects checks what the titles of the rows say: the objects have their own keys and values, the announced size,
// and their format.
func TestObjects(t *testing.T) {
	for _, group := range groups(realRows(config{realPods: 4000})) {
		name := group[0].name
		o := group[0].objects
		object, err := o.prepare(t.Context(), o.count)
		if err != nil {
			t.Fatal(err)
		}
		size := 0
		seen := map[string]bool{}
		buffer := make([]byte, bufferBytes)
		for n := range o.count {
			key, value, err := object(buffer, n, 0)
			if err != nil || seen[string(key)] || seen[string(value)] {
				t.Fatalf("%s: %s is no new object: %v", name, key, err)
			}
			if name == "custom-load" && !json.Valid(value) {
				t.Fatalf("%s is no JSON: %s", key, value)
			}
			size += len(value)
			seen[string(key)] = true
			seen[string(value)] = true
		}
		if ratio := float64(size) / float64(o.volume()); ratio < .9 || ratio > 1.1 {
			t.Errorf("%s: an object has %d bytes, not %d", name, size/o.count, o.bytes)
		}
	}
}

func TestRealPodDecodes(t *testing.T) {
	object, err := realPods(replicas)(t.Context(), 1000)
	if err != nil {
		t.Fatal(err)
	}
	var pods [2]corev1.Pod
	for version := range pods {
		key, value, err := object(make([]byte, bufferBytes), 7, version)
		message, hasMagic := bytes.CutPrefix(value, []byte("k8s\x00"))
		var envelope runtime.Unknown
		pod := &pods[version]
		if err != nil || !hasMagic || envelope.Unmarshal(message) != nil || pod.Unmarshal(envelope.Raw) != nil {
			t.Fatalf("version %d is no Pod: %v", version, err)
		}
		if string(key) != podsStart+pod.Namespace+"/"+pod.Name {
			t.Errorf("%s has the Pod %s", key, pod.Name)
		}
	}
	first, second := pods[0], pods[1]
	if first.UID != second.UID || first.Status.ContainerStatuses[0].ContainerID == second.Status.ContainerStatuses[0].ContainerID {
		t.Errorf("an update must keep the Pod and restart its containers:\n%v\n%v", first.Status, second.Status)
	}
}

// BenchmarkRealPod shows the client's cost of a Pod, which it takes from the server's processors.
func BenchmarkRealPod(b *testing.B) {
	object, err := realPods(replicas)(b.Context(), 100_000)
	buffer := make([]byte, bufferBytes)
	for n := 0; err == nil && b.Loop(); n++ {
		_, _, err = object(buffer, n, 0)
	}
	if err != nil {
		b.Fatal(err)
	}
}
