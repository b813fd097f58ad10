// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"path/filepath"
	"testing"

	"keelson.io/keelson/test/e2e/controlplane"
	"keelson.io/keelson/test/harness"
)

// aging describes a control plane for harness.Age. Its members archive their WAL in a backup location.
func aging(t *testing.T, cluster *controlplane.Cluster, location string) harness.Aging {
	a := harness.Aging{
		TLS:     cluster.Store().ClientTLS(),
		Backups: []string{location},
		CreateNamespace: func(name string) {
			must(t, cluster, "create", "namespace", name)
			must(t, cluster, "create", "configmap", "settings", "-n", name, "--from-literal=a=b")
		},
		DeleteNamespace: func(name string) { must(t, cluster, "delete", "namespace", name, "--timeout=120s") },
	}
	for _, m := range cluster.Store().Members() {
		a.Members = append(a.Members, harness.AgingMember{Endpoint: m.ClientURL(), Crash: func() {
			check(t, m.Kill())
			check(t, m.Start(t.Context()))
		}})
	}
	return a
}

// startAged is startCluster for a control plane on three members, with a past.
func startAged(t *testing.T, name string, opts controlplane.Options) *controlplane.Cluster {
	t.Helper()
	location := filepath.Join(opts.Dir, name+"-backups")
	opts.Members = storeMembers
	opts.StoreArgs = append(continuousBackup(location), opts.StoreArgs...)
	cluster := startCluster(t, name, opts)
	harness.Age(t, aging(t, cluster, location))
	return cluster
}
