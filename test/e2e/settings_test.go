// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"keelson.io/keelson/test/e2e/controlplane"
	"keelson.io/keelson/test/harness"
)

// TestUndeleteOnANode gives a namespace back without a flag for the certificates, the backups or the cluster. Only
// the backups have its Secret.
func TestUndeleteOnANode(t *testing.T) {
	if env.store != controlplane.StoreKeelson {
		t.Skip("etcd has no history beyond compactions")
	}
	opts := env.options
	opts.CompactionEvery = time.Hour
	opts.StoreArgs = []string{harness.KeepNoSecrets}
	cluster := startAged(t, "node", opts)
	o := operator{T: t, cluster: cluster, ctl: build(t, env.builder.Keelsonctl)}
	kubeconfig, err := os.ReadFile(cluster.Kubeconfig())
	check(t, err)
	identity := filepath.Join(t.TempDir(), "key.txt") // members don't have it
	harness.WriteFile(t, identity, []byte(testIdentity))
	member := cluster.Store().Members()[0]
	for i, kind := range harness.SettingsFiles {
		etc := t.TempDir()
		name := "shop-" + string(kind)
		kind.Write(t, etc, member.Flags())
		admin := filepath.Join(etc, []string{"rancher/k3s/k3s.yaml", "rancher/rke2/rke2.yaml", "kubernetes/admin.conf"}[i])
		check(t, os.MkdirAll(filepath.Dir(admin), 0o700))
		harness.WriteFile(t, admin, kubeconfig)

		o.kubectl("create ns " + name)
		o.kubectl("create secret generic password --from-literal=value=hunter2 -n " + name)
		o.kubectl("delete ns --timeout=120s " + name)
		o.compact()
		// The environment variable keeps the command from asking the default address, where another server may run.
		out := o.must("", "env", "-u", "KUBECONFIG", "ETCDCTL_ENDPOINTS="+member.ClientURL(), harness.WithEtc(t, etc, o.ctl),
			"undelete", "ns/"+name, "--apply", "--identity", identity)
		if strings.Count(out, "using the settings in /etc/") != 1 || !strings.Contains(out, "/etc"+strings.TrimPrefix(admin, etc)) {
			t.Errorf("%s: the command does not say which files it takes:\n%s", kind, out)
		}
		o.has("secret/password -n "+name, "{.data.value}", "aHVudGVyMg==")
	}
}
