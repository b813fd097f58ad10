// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"fmt"
	"path/filepath"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/test/harness"
)

const marked = `, deletionTimestamp: "2026-12-19T13:00:00Z"`

// mistakes writes objects of the namespace attic.
type mistakes struct {
	*store
	endpoint string
}

func startMistakes(t *testing.T, flags ...string) mistakes {
	return mistakesOn(t, harness.Start(t, harness.Keelson, harness.Options{Args: flags}))
}

func mistakesOn(t *testing.T, server *harness.Server) mistakes {
	return mistakes{&store{T: t, client: server.Client(t), objects: map[string]*unstructured.Unstructured{}}, "--endpoints=" + server.Endpoint()}
}

// object writes a Secret or a ConfigMap, and returns its key.
func (m mistakes) object(kind, name, metadata, data string) string {
	key := map[string]string{"Secret": "/registry/secrets/attic/", "ConfigMap": "/registry/configmaps/attic/"}[kind] + name
	m.put(key, "kubectl", fmt.Sprintf("{apiVersion: v1, kind: %s, metadata: {name: %s, namespace: attic%s}, data: {%s}}", kind, name, metadata, data))
	return key
}

func (m mistakes) namespace(metadata string) {
	m.put(attic, "kubectl", "{apiVersion: v1, kind: Namespace, metadata: {name: attic"+metadata+"}}")
}

func (m mistakes) save(place string) {
	m.Helper()
	if _, errs, code := run(m.T, "snapshot", "save", place, m.endpoint); code != 0 {
		m.Fatal(errs)
	}
}

func (m mistakes) compact() {
	m.Helper()
	r, err := m.client.Put(m.Context(), "compacted", "")
	if err == nil {
		_, err = m.client.Compact(m.Context(), r.Header.Revision, clientv3.WithCompactPhysical())
	}
	if err != nil {
		m.Fatal(err)
	}
}

// TestFallbackForSecrets has Secrets that were written before, between and after backups.
func TestFallbackForSecrets(t *testing.T) {
	t.Parallel()
	m := startMistakes(t, harness.KeepNoSecrets)
	place := filepath.Join(t.TempDir(), "backups")
	m.namespace("")
	early := m.object("Secret", "early", "", "a: MQ==")
	changed := m.object("Secret", "changed", "", "a: MQ==")
	m.save(place)
	m.remove(early)
	m.compact()
	m.object("Secret", "changed", "", "a: Mg==")
	m.save(place)
	m.object("Secret", "changed", "", "a: Mw==")
	m.remove(changed)
	m.remove(m.object("Secret", "late", "", "a: MQ=="))
	m.compact()
	ask(t, "a member with backups", m.endpoint, []question{
		{"undelete secrets -n attic --reveal -o name --fallback " + place, 1, "secret/changed\nsecret/early\n",
			"secrets/late -n attic: neither the history nor a backup has its content"},
		{"undelete secret/changed -n attic --reveal --fallback " + place + "/latest", 1,
			"apiVersion: v1\ndata:\n  a: Mg==\nkind: Secret\nmetadata:\n  name: changed\n  namespace: attic\n", "without its later write at revision 8"},
		{"undelete secrets -n attic --fallback " + t.TempDir(), 1, "", "has no snapshot"},
	})
}

// TestFallbackKeepsObjectsApart has backups of an earlier namespace with the same name, and then of both.
func TestFallbackKeepsObjectsApart(t *testing.T) {
	t.Parallel()
	m := startMistakes(t, harness.KeepNoSecrets)
	places := []string{filepath.Join(t.TempDir(), "first"), filepath.Join(t.TempDir(), "both")}
	for i, password := range []string{"MQ==", "Mg=="} {
		m.namespace("")
		m.object("Secret", "db", "", "")
		secret := m.object("Secret", "db", "", "a: "+password)
		m.save(places[i])
		m.namespace(marked)
		m.remove(secret)
		m.remove(attic)
	}
	m.compact()
	const namespace = "apiVersion: v1\nkind: Namespace\nmetadata:\n  name: attic\nspec: {}\n"
	ask(t, "a member with backups", m.endpoint, []question{
		{"undelete ns/attic --reveal --fallback " + places[0], 1, namespace, "neither the history nor a backup has its content"},
		{"undelete ns/attic --reveal --fallback " + places[1], 0,
			namespace + "---\napiVersion: v1\ndata:\n  a: Mg==\nkind: Secret\nmetadata:\n  name: db\n  namespace: attic\n", "from the backup"},
	})
}

// TestFallbackForGaps deletes a namespace on a member without a history.
func TestFallbackForGaps(t *testing.T) {
	t.Parallel()
	for name, during := range map[string]bool{"the history begins during the deletion": true, "after it": false} {
		m := startMistakes(t, "--history-retention=0")
		place := filepath.Join(t.TempDir(), "backups")
		m.namespace("")
		outdated := m.object("ConfigMap", "outdated", "", "")
		m.save(place)
		m.remove(outdated)
		first := m.object("ConfigMap", "first", "", "")
		second := m.object("ConfigMap", "second", "", "")
		m.compact()
		m.save(place)
		m.namespace(marked)
		m.remove(first)
		m.compact()
		m.remove(second)
		if m.remove(attic); !during {
			m.compact()
		}
		ask(t, name, m.endpoint, []question{
			{"undelete ns/attic -o name", 1, "", "no backups are scheduled"},
			{"undelete ns/attic -o name --fallback " + place, 0, "namespace/attic\nconfigmap/first\nconfigmap/second\n", "from the backup of"},
		})
	}
}

// TestBeforeTheDeletion covers the versions that a deletion has changed, and the objects that it has not removed yet.
func TestBeforeTheDeletion(t *testing.T) {
	t.Parallel()
	m := startMistakes(t)
	m.namespace("")
	m.object("ConfigMap", "state", "", "phase: running")
	m.object("ConfigMap", "held", ", finalizers: [example.com/hold]", "")
	owned := m.object("ConfigMap", "owned", ", ownerReferences: [{apiVersion: apps/v1, kind: Deployment, name: web, uid: u, controller: true}]", "")
	m.namespace(marked)
	m.object("ConfigMap", "held", ", finalizers: [example.com/hold]"+marked, "")
	m.remove(m.object("ConfigMap", "state", "", "phase: failed"))
	m.remove(owned)
	m.remove(attic)
	ask(t, "a running member", m.endpoint, []question{
		{"undelete ns/attic -o name", 1, "namespace/attic\nconfigmap/state\n", "configmaps/held -n attic: the object is still being deleted, and is waiting for the finalizer example.com/hold"},
		{"undelete ns/attic -o name --include cm", 1, "namespace/attic\nconfigmap/owned\nconfigmap/state\n", "its owner Deployment web, which no longer exists"},
		{"undelete cm/owned -n attic -o name", 0, "namespace/attic\nconfigmap/owned\n", "its owner Deployment web, which no longer exists"},
		{"undelete cm/state -n attic", 0, "apiVersion: v1\nkind: Namespace\nmetadata:\n  name: attic\nspec: {}\n---\n" +
			"apiVersion: v1\ndata:\n  phase: running\nkind: ConfigMap\nmetadata:\n  name: state\n  namespace: attic\n", "Printed the manifests of 2 objects:\n  namespaces/attic\n  configmaps/state -n attic\n"},
	})
}
