// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"keelson.io/keelson/test/e2e/controlplane"
	"keelson.io/keelson/test/harness"
)

// TestRestore restores a snapshot under the running control plane. What was created after the snapshot is gone, and
// what was deleted is back, for new requests as for informers that ran all the time. Resource versions grow. As after a
// restore of etcd, the controllers are started anew: they would act on objects that are gone until they have listed
// again.
func TestRestore(t *testing.T) {
	if env.store != controlplane.StoreKeelson {
		t.Skip("keelsonctl restores snapshots for keelson only")
	}
	const namespace = "salvage"
	ctl, place := build(t, env.builder.Keelsonctl), filepath.Join(env.options.Dir, "snapshots")
	past := aging(t, env.cluster, place)
	past.Save = append([]string{"--endpoints", env.cluster.Store().ClientURLs()[0]}, env.cluster.Store().ToolFlags()...)
	harness.Age(t, past)
	kubectl(t, "create", "namespace", namespace)
	kubectl(t, "create", "deployment", "crew", "-n", namespace, "--image=registry.example.com/crew:1", "--replicas=3")
	kubectl(t, "rollout", "status", "deployment/crew", "-n", namespace, "--timeout=120s")
	for i := range 10 {
		createConfigMap(t, namespace, fmt.Sprint("old-", i))
	}
	pods := startInformer(t, env.cluster, namespace, "pods", &corev1.Pod{})
	configMaps := startInformer(t, env.cluster, namespace, "configmaps", &corev1.ConfigMap{})
	savedPods, savedMaps := pods.check(t), configMaps.check(t)

	// kube-apiserver ends when it looks for its mark of compactions and a restore has taken the mark away.
	eventually(t, "the first compaction", func() error {
		resp, err := storeClient(t).Get(t.Context(), "compact_rev_key")
		if err == nil && len(resp.Kvs) == 0 {
			err = errors.New("there was none")
		}
		return err
	})
	keelsonctl(t, ctl, append([]string{"snapshot", "save", place}, past.Save...)...)

	kubectl(t, "delete", "configmap", "old-0", "old-1", "-n", namespace)
	kubectl(t, "scale", "deployment/crew", "-n", namespace, "--replicas=6")
	kubectl(t, "create", "deployment", "late", "-n", namespace, "--image=registry.example.com/late:1", "--replicas=2")
	kubectl(t, "rollout", "status", "deployment/crew", "-n", namespace, "--timeout=120s")
	kubectl(t, "rollout", "status", "deployment/late", "-n", namespace, "--timeout=120s")
	newest := createConfigMap(t, namespace, "new")
	if got := pods.check(t); len(got) != 8 {
		t.Fatalf("%d Pods before the restore, want 8", len(got))
	}

	check(t, env.cluster.StopControllers(t.Context()))
	restoreMember(t, ctl, place)

	for name, c := range map[string]struct {
		informer *informer
		want     map[string]acknowledgement
	}{"Pods": {pods, savedPods}, "ConfigMaps": {configMaps, savedMaps}} {
		if got := c.informer.check(t); !maps.Equal(got, c.want) {
			t.Errorf("%s after the restore: %v, want %v", name, got, c.want)
		}
	}
	if revision := createConfigMap(t, namespace, "newer"); revision <= newest {
		t.Errorf("resource version %d after the restore, %d before it", revision, newest)
	}
	check(t, env.cluster.StartControllers(t.Context()))
	// The controllers know the restored Pods and add to them.
	kubectl(t, "scale", "deployment/crew", "-n", namespace, "--replicas=4")
	kubectl(t, "rollout", "status", "deployment/crew", "-n", namespace, "--timeout=120s")
	now := pods.check(t)
	for name := range savedPods {
		if now[name].uid != savedPods[name].uid {
			t.Errorf("Pod %s was replaced after the restore", name)
		}
	}
	if len(now) != 4 {
		t.Errorf("%d Pods, want 4: %v", len(now), slices.Collect(maps.Keys(now)))
	}
	checkComponents(t, env.cluster)
	kubectl(t, "delete", "namespace", namespace, "--timeout=90s")
}

// restoreMember replaces the shared cluster's store by the newest snapshot of a place.
func restoreMember(t *testing.T, ctl, place string) {
	t.Helper()
	member := env.cluster.Store().Members()[0]
	check(t, member.Stop(t.Context()))
	restored := member.DataDir() + "-restored"
	keelsonctl(t, ctl, "snapshot", "restore", filepath.Join(place, "latest"),
		"--data-dir", restored, "--above", member.DataDir(), "--name", member.Name(),
		"--initial-cluster", member.Name()+"="+member.PeerURL(), "--initial-advertise-peer-urls", member.PeerURL())
	member.MoveTo(restored)
	check(t, member.Start(t.Context()))
}
