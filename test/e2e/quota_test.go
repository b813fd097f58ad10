// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"keelson.io/keelson/test/e2e/controlplane"
)

// TestQuota fills the store of a control plane. Its nodes and controllers must go on renewing their Leases, and
// deletions must end the alarm.
func TestQuota(t *testing.T) {
	if env.store != controlplane.StoreKeelson {
		t.Skip("etcd refuses heartbeats at its quota")
	}
	opts := env.options
	opts.QuotaBytes = 16 << 20
	cluster := startCluster(t, "quota", opts)
	configMaps := cluster.Client().CoreV1().ConfigMaps(metav1.NamespaceDefault)
	fill := func() error {
		data := make([]byte, 200<<10)
		_, _ = rand.Read(data) // it never fails
		_, err := configMaps.Create(t.Context(), &corev1.ConfigMap{
			ObjectMeta: metav1.ObjectMeta{GenerateName: "filler-"}, BinaryData: map[string][]byte{"data": data},
		}, metav1.CreateOptions{})
		return err
	}

	// A compaction may free some space. Only renewals since the last write that passed count.
	full := time.Now()
	eventually(t, "renewals of all Leases at the quota", func() error {
		err := fill()
		for ; err == nil; err = fill() {
			full = time.Now()
		}
		if !strings.Contains(err.Error(), "database space exceeded") {
			return err
		}
		// The controllers would end after ten seconds without a renewal.
		return errors.Join(renewedSince(t, cluster, corev1.NamespaceNodeLease, full.Add(time.Second)),
			renewedSince(t, cluster, metav1.NamespaceSystem, full.Add(11*time.Second)))
	})
	must(t, cluster, "wait", "nodes", "--all", "--for=condition=Ready", "--timeout=0")
	checkComponents(t, cluster)

	check(t, configMaps.DeleteCollection(t.Context(), metav1.DeleteOptions{}, metav1.ListOptions{}))
	eventually(t, "a write after the deletions", fill)
}

// renewedSince returns nil if a namespace has Leases, and all were renewed after a time.
func renewedSince(t *testing.T, cluster *controlplane.Cluster, namespace string, since time.Time) error {
	leases, err := cluster.Client().CoordinationV1().Leases(namespace).List(t.Context(), metav1.ListOptions{})
	if err != nil {
		return err
	}
	if len(leases.Items) == 0 {
		return fmt.Errorf("%s has no Leases", namespace)
	}
	for _, lease := range leases.Items {
		if renewed := lease.Spec.RenewTime; renewed == nil || !renewed.After(since) {
			return fmt.Errorf("the Lease %s/%s was renewed at %v, not after %v", namespace, lease.Name, renewed, since)
		}
	}
	return nil
}
