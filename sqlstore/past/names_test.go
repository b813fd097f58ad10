// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"strings"
	"testing"
	"time"
)

func TestRetentionTakesOrdinarySpellings(t *testing.T) {
	spellings := map[string][]string{
		"secrets": {
			" secrets=0", "secrets =0", "secrets= 0s", "Secrets=0", "secret=0", "SECRET=0", "secrets.v1=0", "secrets.v1.=0",
			"secrets=0,", "secrets=0\r\n", "secrets=0,secret=0",
		},
		"configmaps":                {"cm=0", "ConfigMap=0"},
		"events":                    {"events.events.k8s.io=0", "events.v1.events.k8s.io=0"},
		"deployments.apps":          {"deploy=0", "Deployment.apps=0", "deployments.v1.apps=0"},
		"secrets.vault.example.com": {"secrets=0", "secrets.vault.example.com=0", "secret.vault.example.com=0"},
		"sealedsecrets.bitnami.com": {"sealedsecrets=0", "SealedSecret=0", "SealedSecret.v1alpha1.bitnami.com=0"},
		"rules.example.com":         {"rules.example.com=0"},
		"crontabs.example.com":      {"crontabs=0"},
	}
	for _, r := range builtinResources() {
		full := strings.TrimSuffix(r.Plural+"."+r.Group, ".")
		for _, name := range append(r.Names(), r.Plural, full) {
			spellings[full] = append(spellings[full], name+"=0")
		}
	}
	for resource, items := range spellings {
		for _, item := range items {
			r, err := ParseRetention("72h, 5 GiB," + item)
			if err != nil || r.Of(resource) != 0 || r.Of("widgets.example.com") != 72*time.Hour || r.Bytes != 5<<30 {
				t.Errorf("%q: %+v, %v", item, r, err)
			}
		}
	}
}

func TestRetentionRefusesWhatMatchesNothing(t *testing.T) {
	for item, want := range map[string]string{
		"secrts=0": "write secrets,", "secerts=0": "write secrets,", "secretes=0": "write secrets,", "sekret=0": "write secrets,",
		"secrets.core=0": "write secrets,", "secrets.k8s.io=0": "write secrets,", "config-maps=0": "write configmaps,",
		"deployments.extensions=0": "write deployments.apps,", "deploymnts.apps=0": "write deployments.apps,",
		"roles.rbac=0": "write roles.rbac.authorization.k8s.io,", "leases.coordinaton.k8s.io=0": "write leases.coordination.k8s.io,",
		"widgets.example=0": "no custom resource can have",
		"*=0":               "not the name", "all=0": "not the name", "v1/secrets=0": "not the name", "shop/secrets=0": "not the name",
		"pods secrets=0": "not the name", `"secrets"=0`: "not the name", "ѕecrets=0": "not the name",
		"secrets=0,Secret=1h": "secrets has two ages", "30m": "second age", "secrets=0;pods=0": "not a resource with an age",
	} {
		if _, err := ParseRetention("72h,5GiB," + item); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", item, err, want)
		}
	}
	if _, err := ParseRetention("0,24h,1GiB"); err == nil {
		t.Error("a list keeps both nothing and a day")
	}
}

// FuzzRetention checks that each name in an accepted list stands for itself.
func FuzzRetention(f *testing.F) {
	f.Add(DefaultRetention)
	f.Add("1h, 1MB, Deploy.v1.apps = 3m, a.b.c=0,")
	f.Fuzz(func(t *testing.T, text string) {
		r, err := ParseRetention(text)
		for name, age := range r.Resources {
			if err == nil && (r.Of(name) != age || name != strings.ToLower(strings.TrimSpace(name))) {
				t.Errorf("%q: %q is kept for %v", text, name, r.Of(name))
			}
		}
	})
}
