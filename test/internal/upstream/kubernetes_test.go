// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"os"
	"path/filepath"
	"testing"

	"keelson.io/keelson/test/harness"
)

func ofKubernetes(path string) suite { return suite{module: "test/e2e/kubernetes/1.37", path: path} }

func TestAPIExtensions(t *testing.T) {
	ofKubernetes("k8s.io/apiextensions-apiserver/test/integration").isolated(t, executeOnOneServer)
}

func TestKubernetesEtcd(t *testing.T) {
	ofKubernetes("k8s.io/kubernetes/test/integration/etcd").isolated(t, func(r *run) {
		// The suite reads files of the module k8s.io/api, by their path in a checkout of Kubernetes.
		api := command(t, inCheckout(t, r.suite.module), "go", "list", "-m", "-f", "{{.Dir}}", "k8s.io/api")
		checkout := t.TempDir()
		staging := filepath.Join(checkout, "staging/src/k8s.io")
		r.dir = filepath.Join(checkout, "test/integration/etcd")
		check(t, os.MkdirAll(r.dir, 0o700))
		check(t, os.MkdirAll(staging, 0o700))
		check(t, os.Symlink(api, filepath.Join(staging, "api")))
		executeOnOneServer(r)
	})
}

func TestKubernetesAPIServer(t *testing.T) {
	ofKubernetes("k8s.io/kubernetes/test/integration/apiserver").isolated(t, executeOnOneServer)
}

func TestKubernetesGarbageCollector(t *testing.T) {
	ofKubernetes("k8s.io/kubernetes/test/integration/garbagecollector").isolated(t, executeOnOneServer)
}

// executeOnOneServer runs a suite whose tests share a server. A few of them start the etcd of the PATH as well.
func executeOnOneServer(r *run) {
	// kube-apiserver advertises the address of the default route. This one ends within the namespace.
	command(r.t, "", "ip", "route", "add", "default", "via", "10.213.0.1")
	s := harness.Start(r.t, r.server, harness.Options{})
	r.t.Setenv("KUBE_INTEGRATION_ETCD_URL", s.URL())
	expectWrite(r.t, r.server, s.URL())
	r.execute()
}
