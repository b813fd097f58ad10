// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"keelson.io/keelson/test/e2e/controlplane"
	"keelson.io/keelson/test/kmstest"
)

// TestUndoUnderKMS restores Secrets that kube-apiserver has encrypted with a KMS v2 plugin. Each step builds on the one
// before it.
func TestUndoUnderKMS(t *testing.T) {
	needKeelson(t)
	plugin := kmstest.New(t)
	opts := env.options
	opts.CompactionEvery = time.Hour
	opts.Nodes = 1
	opts.EncryptionFile = plugin.Config("secrets")
	o := operator{T: t, cluster: startCluster(t, "kms", opts), ctl: build(t, env.builder.Keelsonctl)}
	o.flags = append([]string{"--encryption-config", opts.EncryptionFile}, o.cluster.Store().MemberFlags()...)

	undeleteUnderKMS(o, plugin)

	o.kubectl("create secret generic old -n shop --from-literal=password=old")
	o.kubectl("create secret generic changed -n shop --from-literal=password=old")
	beforeRotation := o.now()
	o.kubectl("delete secret old -n shop")
	// kube-apiserver would notice the new key only within a minute.
	check(t, o.cluster.Stop(t.Context()))
	plugin.Rotate("key-2")
	o.cluster = startCluster(t, "kms", opts)

	undoAfterRotation(o, plugin, beforeRotation)
	undoWithoutPlugin(o, plugin)
	undoWithLostKey(o, plugin, beforeRotation)
}

// wantDecrypts checks how often a command asks the plugin. kube-apiserver has all data keys in its cache.
func wantDecrypts(o operator, plugin *kmstest.Plugin, want int64, line string, parts ...string) {
	o.Helper()
	before := plugin.Decrypts.Load()
	o.keelsonctl(line, 0, parts...)
	if got := plugin.Decrypts.Load() - before; got != want {
		o.Errorf("keelsonctl %s has asked the plugin %d times, want %d", line, got, want)
	}
}

func undeleteUnderKMS(o operator, plugin *kmstest.Plugin) {
	o.kubectl("create ns shop")
	var manifests strings.Builder
	for i := range 100 {
		fmt.Fprintf(&manifests, "---\n{apiVersion: v1, kind: Secret, metadata: {name: s%d}, stringData: {password: old}}\n", i)
	}
	o.create("shop", manifests.String())
	o.kubectl("create configmap settings -n shop")
	then := o.now()
	o.kubectl("delete secrets,configmaps --all -n shop --wait=false")
	o.compact()

	withoutConfig := operator{o.T, o.cluster, o.ctl, o.cluster.Store().MemberFlags()}
	withoutConfig.keelsonctl("undelete -n shop --apply --since "+then, 1, `the KMS "vault"`, "Pass --encryption-config", "nothing is written")
	wantDecrypts(o, plugin, 0, "get configmaps -n shop")
	wantDecrypts(o, plugin, 1, "undelete -n shop --apply --since "+then)
	o.has("secret/s0 secret/s99 -n shop", "{..data.password}", "b2xk b2xk")
}

func undoAfterRotation(o operator, plugin *kmstest.Plugin, beforeRotation string) {
	o.kubectl("create secret generic new -n shop --from-literal=password=new")
	o.kubectl(`patch secret/changed -n shop -p {"stringData":{"password":"new"}}`)
	withoutConfig := operator{o.T, o.cluster, o.ctl, o.cluster.Store().MemberFlags()}
	withoutConfig.keelsonctl("check", 0, `secrets 2 encrypted by the KMS "vault" with the key "key-2"`)
	o.kubectl("delete secret new -n shop")

	wantDecrypts(o, plugin, 2, "undelete secret/old secret/new -n shop --apply")
	o.has("secret/old secret/new -n shop", "{..data.password}", "b2xk bmV3")
	wantDecrypts(o, plugin, 2, "revert secret/changed -n shop --apply --to "+beforeRotation)
	o.has("secret/changed -n shop", "{.data.password}", "b2xk")
}

func undoWithoutPlugin(o operator, plugin *kmstest.Plugin) {
	o.kubectl("create configmap other -n shop")
	then := o.now()
	o.kubectl(`patch secret/changed -n shop -p {"stringData":{"password":"newer"}}`)
	o.kubectl("delete secret/new configmap/other -n shop")
	plugin.Stop()

	cause := fmt.Sprintf(`the KMS plugin "vault" at %q can't decrypt with the key "key-2", because its socket does not exist`, plugin.Socket())
	for line, code := range map[string]int{
		"undelete secret/new -n shop --apply":                1,
		"undelete secret/new -n shop --reveal":               1,
		"undelete -n shop --apply --since " + then:           1,
		"revert -n shop --apply --to " + then:                1,
		"revert secret/changed -n shop --apply --to " + then: 1,
		"get secret/changed -n shop -o yaml":                 1,
		"diff secret/changed -n shop --from " + then:         2,
		"get secret/changed -n shop":                         0,
		"history secret/changed -n shop":                     0,
		"changes -n shop --since " + then:                    0,
		"check":                                              0,
	} {
		o.keelsonctl(line, code, cause)
	}
	const query = "SELECT count(object(value, key)) FROM live"
	if out := o.must("", o.ctl, append([]string{"sql", query}, o.flags...)...); strings.Count(out, cause) != 1 {
		o.Errorf("sql does not warn once:\n%s", out)
	}
	o.has("configmap/other -n shop --ignore-not-found", "{.kind}", "")

	past, err := controlplane.ServePast(o.Context(), o.ctl, o.TempDir(), o.flags...)
	check(o.T, err)
	defer func() { check(o.T, past.Stop(context.Background())) }()
	get := func() (string, int) {
		return o.run("", env.options.Kubernetes.Kubectl, "get", "secret/changed", "-n", "shop", "--kubeconfig", past.Kubeconfig)
	}
	if out, code := get(); code == 0 || !strings.Contains(out, cause) {
		o.Errorf("serve answers with exit code %d:\n%s", code, out)
	}
	plugin.Start()
	eventually(o.T, "an answer of serve", func() error {
		if out, code := get(); code != 0 {
			return fmt.Errorf("exit code %d: %s", code, out)
		}
		return nil
	})
}

func undoWithLostKey(o operator, plugin *kmstest.Plugin, beforeRotation string) {
	plugin.Lose("key-1")
	then := o.now()
	o.kubectl("delete secret/s0 secret/old -n shop") // old was restored under the new key
	cause := `can't decrypt with the key "key-1", because the request failed with "no such key: key-1"`
	o.keelsonctl("revert secret/changed -n shop --apply --to "+beforeRotation, 1, cause)
	o.keelsonctl("undelete -n shop --apply --since "+then, 1, cause, "nothing is written")
	o.keelsonctl("undelete -n shop --apply --partial --since "+then, 1, cause)
	o.has("secret/s0 secret/old -n shop --ignore-not-found", "{..metadata.name}", "old")
	o.keelsonctl("undelete secret/new -n shop --apply", 0)
}
