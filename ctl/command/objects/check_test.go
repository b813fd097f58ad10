// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
)

// TestUnreadable covers that the error for an encrypted object names what helps.
func TestUnreadable(t *testing.T) {
	for value, help := range map[string]string{
		"k8s:enc:aescbc:v1:key1:x": "Pass --encryption-config with an EncryptionConfiguration file that contains this key",
		"k8s:enc:kms:v1:vault:x":   "Only kube-apiserver can decrypt it",
		"k8s:enc:kms:v2:vault:x":   "Pass --encryption-config with an EncryptionConfiguration file that contains this KMS provider",
	} {
		v := versions.Version{Key: "/registry/secrets/a/sealed", Value: []byte(value)}
		if _, err := (&history.Reader{}).Decode(v); err == nil || !strings.Contains(err.Error(), help) {
			t.Errorf("%s: %v, want %q", value, err, help)
		}
	}
}

func TestCheckFindings(t *testing.T) {
	const definition = `{"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": "crontabs.example.com"},
		"spec": {"group": "example.com", "scope": "Namespaced", "names": {"plural": "crontabs", "kind": "CronTab"},
			"versions": [{"name": "v1", "storage": true}, {"name": "v1beta1"}, {"name": "v1alpha1"}]},
		"status": {"storedVersions": ["v1alpha1", "v1beta1", "v1"]}}`
	object := func(version, uid, owner string) string {
		return fmt.Sprintf(`{"apiVersion": "%s", "kind": "X", "metadata": {"uid": "%s", "ownerReferences": [%s]}}`, version, uid, owner)
	}
	owner := func(kind, uid string) string {
		return fmt.Sprintf(`{"apiVersion": "v1", "kind": "%s", "uid": "%s"}`, kind, uid)
	}
	i := newInspection(300)
	for n, o := range []struct{ key, value string }{
		{"/registry/apiextensions.k8s.io/customresourcedefinitions/crontabs.example.com", definition},
		{"/registry/example.com/crontabs/a/new", object("example.com/v1", "1", "")},
		{"/registry/example.com/crontabs/a/old", object("example.com/v1beta1", "2", owner("Pod", "3"))},
		{"/registry/pods/a/owner", object("v1", "3", "")},
		{"/registry/pods/a/orphan", object("v1", "4", owner("Pod", "9")+","+owner("Pod", "8"))},
		{"/registry/pods/a/unknown", object("v1", "5", owner("Secret", "7"))}, // the owner's UID is encrypted
		{"/registry/secrets/a/sealed", "k8s:enc:aescbc:v1:key1:x"},
		{"/registry/secrets/a/remote", "k8s:enc:kms:v2:vault:\x12\x02k1"},
		{"/registry/secrets/a/open", object("v1", "6", "")},
		{"/registry/horizontalpodautoscalers/a/old", object("autoscaling/v1", "10", "")},
		{"/registry/horizontalpodautoscalers/a/new", object("autoscaling/v2", "11", "")},
		{"/registry/configmaps/a/text", "text"},
		// An object that can't be read may be in any of the stored versions.
		{"/registry/apiextensions.k8s.io/customresourcedefinitions/vaults.example.com", strings.ReplaceAll(definition, "crontabs", "vaults")},
		{"/registry/example.com/vaults/a/sealed", "k8s:enc:aescbc:v1:key1:x"},
		{"/registry/apiextensions.k8s.io/customresourcedefinitions/wrecks.example.com", strings.ReplaceAll(definition, "crontabs", "wrecks")},
		{"/registry/example.com/wrecks/a/text", "text"},
	} {
		if k, ok := registry.Parse(o.key); ok {
			i.add(t.Context(), versions.Version{Key: o.key, Object: k, Revision: int64(n + 1), Value: []byte(o.value)})
		}
	}
	i.compare()
	var got []string
	for f := range maps.Values(i.findings) {
		got = append(got, fmt.Sprint(f.Resource, ": ", f.Finding, ": ", f.Objects, " ", f.Example))
	}
	slices.Sort(got)
	want := []string{
		"configmaps: unreadable: 1 /registry/configmaps/a/text",
		"crontabs.example.com: in the old version example.com/v1beta1: 1 /registry/example.com/crontabs/a/old",
		"crontabs.example.com: no object in the stored version v1alpha1: 1 crontabs.example.com",
		"customresourcedefinitions.apiextensions.k8s.io: large: 3 /registry/apiextensions.k8s.io/customresourcedefinitions/crontabs.example.com",
		"horizontalpodautoscalers.autoscaling: in the old version autoscaling/v1: 1 /registry/horizontalpodautoscalers/a/old",
		"pods: without their owner: 1 /registry/pods/a/orphan",
		`secrets: encrypted by aescbc with the key "key1": 1 /registry/secrets/a/sealed`,
		`secrets: encrypted by the KMS "vault" with the key "k1": 1 /registry/secrets/a/remote`,
		"secrets: not encrypted: 1 /registry/secrets/a/open",
		`vaults.example.com: encrypted by aescbc with the key "key1": 1 /registry/example.com/vaults/a/sealed`,
		"wrecks.example.com: unreadable: 1 /registry/example.com/wrecks/a/text",
	}
	if !slices.Equal(got, want) {
		t.Errorf("%q\nwant\n%q", got, want)
	}
}
