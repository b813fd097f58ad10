// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"strings"
	"testing"
	"time"

	"keelson.io/keelson/registry"
)

func TestRetentionTakesOrdinarySpellings(t *testing.T) {
	spellings := map[string][]string{
		"secrets": {
			" secrets=0", "secrets =0", "secrets= 0s", "Secrets=0", "secret=0", "SECRET=0", "secrets.v1=0", "secrets.v1.=0",
			"secrets=0,", "secrets=0\r\n", "secrets=0,secret=0",
		},
		"configmaps":                      {"cm=0", "ConfigMap=0"},
		"events":                          {"events.events.k8s.io=0", "events.v1.events.k8s.io=0"},
		"deployments.apps":                {"deploy=0", "Deployment.apps=0", "deployments.v1.apps=0"},
		"secrets.vault.example.com":       {"secrets.vault.example.com=0", "secret.vault.example.com=0"},
		"sealedsecrets.bitnami.com":       {"sealedsecrets=0", "SealedSecret=0", "SealedSecret.v1alpha1.bitnami.com=0"},
		"roles.rbac.authorization.k8s.io": {"roles.rbac=0", "roles.rbac.authorization=0"},
		"prometheuses.example.com":        {"Prometheus=0", "prometheus.example.com=0"},
		"rules.example.com":               {"rules.example.com=0"},
		"crontabs.example.com":            {"crontabs=0"},
	}
	for _, r := range registry.Builtins() {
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

func TestTheNameOfABuiltinResourceMeansNoCustomOne(t *testing.T) {
	r, err := ParseRetention(DefaultRetention)
	for _, plural := range []string{"secrets", "leases", "events"} {
		if got := r.Of(plural + ".example.com"); err != nil || got != r.Age {
			t.Errorf("%s.example.com are kept for %v (%v)", plural, got, err)
		}
	}
}

func TestRetentionRefusesWhatMatchesNothing(t *testing.T) {
	for item, want := range map[string]string{
		"secrts=0": "Write secrets if", "all=0": "Write a single resource",
		"secrets=0,Secret=1h": "secrets has two ages", "30m": "second age", "secrets=0;pods=0": "not of the form RESOURCE=AGE",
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
		if err != nil {
			return
		}
		for name, age := range r.Resources {
			if r.Of(name) != age || name != strings.ToLower(strings.TrimSpace(name)) {
				t.Errorf("%q: %q is kept for %v", text, name, r.Of(name))
			}
		}
	})
}
