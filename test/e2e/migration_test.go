// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"keelson.io/keelson/test/e2e/controlplane"
)

// TestMigration moves the store under a running control plane from etcd to keelson and back, one member after the
// other, on the same data directories with the same flags. No acknowledged write is lost, resource versions grow, an
// open watch tells of each object once without a new list, and the controllers work on.
func TestMigration(t *testing.T) {
	etcd, keelson, ctl := build(t, env.builder.Etcd), build(t, env.builder.Keelson), build(t, env.builder.Keelsonctl)
	for _, members := range []int{1, storeMembers} {
		t.Run(fmt.Sprintf("members=%d", members), func(t *testing.T) { testMigration(t, members, etcd, keelson, ctl) })
	}
}

func testMigration(t *testing.T, members int, etcd, keelson, ctl string) {
	const namespace = "tide"
	opts := env.options
	opts.Store, opts.StoreBinary, opts.Members = controlplane.StoreEtcd, etcd, members
	cluster := startCluster(t, fmt.Sprintf("migration-%d", members), opts)
	must(t, cluster, "create", "namespace", namespace)
	must(t, cluster, "create", "deployment", "crew", "-n", namespace, "--image=registry.example.com/crew:1", "--replicas=1")
	pods := startInformer(t, cluster, namespace, "pods", &corev1.Pod{})
	scale := func(replicas int) {
		must(t, cluster, "scale", "deployment/crew", "-n", namespace, fmt.Sprintf("--replicas=%d", replicas))
		must(t, cluster, "rollout", "status", "deployment/crew", "-n", namespace, "--timeout=120s")
		if got := pods.check(t); len(got) != replicas {
			t.Errorf("%d Pods, want %d: %v", len(got), replicas, got)
		}
	}
	scale(3)
	watch := watchConfigMaps(t, cluster, namespace)
	writer := startWriter(t, cluster, namespace)

	for _, m := range cluster.Store().Members() {
		writer.during(t, m.Name()+" from etcd to keelson", func() {
			check(t, m.Kill()) // on SIGTERM, etcd would wait seven seconds for open watches
			m.Become(controlplane.StoreKeelson, keelson)
			check(t, m.Start(t.Context()))
		})
	}
	scale(5)
	for _, m := range cluster.Store().Members() {
		writer.during(t, m.Name()+" from keelson to etcd", func() {
			check(t, m.Stop(t.Context()))
			keelsonctl(t, ctl, "migrate", "undo", "--from", m.DataDir(), "--etcd-version=3.7")
			m.Become(controlplane.StoreEtcd, etcd)
			check(t, m.Start(t.Context()))
		})
	}
	scale(7)

	acked := writer.stop()
	checkStore(t, cluster, namespace, acked)
	watch.check(t, acked)
	checkSameRevision(t, cluster)
	checkComponents(t, cluster)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
