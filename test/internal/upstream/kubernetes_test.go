// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"testing"

	"keelson.io/keelson/test/harness"
)

func TestAPIExtensions(t *testing.T) {
	kubernetes(t, "k8s.io/apiextensions-apiserver/test/integration")
}

func TestKubernetesEtcd(t *testing.T) {
	kubernetes(t, "k8s.io/kubernetes/test/integration/etcd")
}

func TestKubernetesAPIServer(t *testing.T) {
	kubernetes(t, "k8s.io/kubernetes/test/integration/apiserver")
}

func TestKubernetesGarbageCollector(t *testing.T) {
	kubernetes(t, "k8s.io/kubernetes/test/integration/garbagecollector")
}

// kubernetes runs a suite whose tests share one server. A few of them start the etcd of the PATH as well.
func kubernetes(t *testing.T, path string) {
	suite{module: "test/e2e/kubernetes/1.37", path: path}.isolated(t, func(r *run) {
		// kube-apiserver advertises the address of the default route. This one ends within the namespace.
		command(t, "", "ip", "route", "add", "default", "via", "10.213.0.1")
		s := harness.Start(t, r.server, harness.Options{})
		t.Setenv("KUBE_INTEGRATION_ETCD_URL", s.URL())
		expectWrite(t, r.server, s.URL())
		r.execute()
	})
}
