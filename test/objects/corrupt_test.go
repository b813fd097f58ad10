// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"os"
	"path/filepath"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/test/harness"
)

// TestCorruptHistoryFile flips a bit in the history of ConfigMaps, which have files of their own because of their age.
// The first command must already name the lost resource, and must still answer for the other resources.
func TestCorruptHistoryFile(t *testing.T) {
	t.Parallel()
	server := harness.Start(t, harness.Keelson, harness.Options{Args: []string{"--history-retention=24h,1GiB,configmaps=48h"}})
	m := mistakes{&store{T: t, client: server.Client(t), objects: map[string]*unstructured.Unstructured{}}, "--endpoints=" + server.Endpoint()}
	m.namespace("")
	settings := m.object("ConfigMap", "settings", "", "a: b")
	m.put(old, "kubectl", "{apiVersion: v1, kind: Service, metadata: {name: old, namespace: attic}}")
	m.namespace(marked)
	for _, content := range []string{settings, old, attic} {
		m.remove(content)
	}
	m.compact()
	server.Stop()

	own, err := filepath.Glob(filepath.Join(server.DataDir(), "member", "snap", "keelson.db-history-blocks", "*-????????????????.zst"))
	if err != nil || len(own) != 1 {
		t.Fatalf("the ConfigMaps are in %q: %v", own, err)
	}
	data, err := os.ReadFile(own[0])
	if err != nil {
		t.Fatal(err)
	}
	data[len(data)/2] ^= 1
	harness.WriteFile(t, own[0], data)

	const cause = "because one of its files was missing or corrupt"
	questions := []question{
		{"undelete -o name ns/attic", 1, "", cause},
		{"undelete -o name ns/attic --exclude configmaps", 0, "namespace/attic\nservice/old\n", cause},
	}
	ask(t, "a stopped member", "--data-dir="+server.DataDir(), questions)
	server.Restart()
	ask(t, "a running member", m.endpoint, questions)
}
