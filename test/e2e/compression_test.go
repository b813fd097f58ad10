// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"bytes"
	"testing"

	"keelson.io/keelson/test/e2e/controlplane"
)

// compressesSince is the first minor version of Kubernetes with --storage-compression-config.
const compressesSince = 38

// TestCompression reads an object that kube-apiserver has compressed. Where it can, kube-apiserver compresses in all
// tests.
func TestCompression(t *testing.T) {
	if k := env.options.Kubernetes; k.Minor() < compressesSince || env.store != controlplane.StoreKeelson {
		t.Skipf("this needs keelson and Kubernetes 1.%d, not %s and %s", compressesSince, env.store, k.Version)
	}
	text := string(bytes.Repeat([]byte("ballast"), 1000))
	kubectl(t, "create", "configmap", "compressed", "--from-literal=text="+text)
	stored, err := storeClient(t).Get(t.Context(), "/registry/configmaps/default/compressed")
	check(t, err)
	if value := stored.Kvs[0].Value; !bytes.HasPrefix(value, []byte("\x00k8s")) || len(value) > len(text) {
		t.Fatalf("the value is not compressed: %.20q", value)
	}
	args := []string{"get", "cm/compressed", "-n", "default", "-o", "jsonpath={.data.text}", "--endpoints", env.cluster.Store().Members()[0].ClientURL()}
	if got := keelsonctl(t, build(t, env.builder.Keelsonctl), append(args, env.cluster.Store().ToolFlags()...)...); got != text {
		t.Errorf("keelsonctl has read %.40q", got)
	}
}
