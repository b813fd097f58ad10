// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

// This file has rule 4: what worked before the undo works after it.

// working returns what works of a seed's bundle, each as the object and a sentence about it.
func (s *seed) working(d dump) map[key]string {
	all := map[key]string{}
	if api := s.in(deployments, "api"); d[api] != nil {
		name := field[string](item(field[[]any](d[api], "spec.template.spec.volumes")[0]), "secret.secretName")
		if d.existing(s.in(secrets, name)) != nil {
			all[api] = "had the Secret that its Pods need"
		}
	}
	if field[string](d.existing(s.certificate()), "data.cert") == s.issued() {
		all[s.certificate()] = "had the certificate that clients trust"
	}
	if tls := tlsSecret(s.name); field[map[string]any](d.existing(tls), "data")["tls.key"] == s.issued() {
		all[tls] = "had the renewed key"
	}
	if field[string](d.existing(s.sealingKey()), "data.key") == s.issued() {
		all[s.sealingKey()] = "had the key that opens what was sealed last"
	}
	for k, o := range d {
		if k.resource == pvcs && k.seed() == s.name && d.existing(k) != nil && field[string](o, "status.phase") == "Bound" {
			all[k] = "was bound to " + field[string](o, "spec.volumeName")
		}
	}
	return all
}

func (t *comparison) checkWorking() {
	for _, s := range t.seeds {
		after := s.working(t.post)
		for k, what := range s.working(t.pre) {
			if after[k] != what {
				t.addViolation(k, "before the undo it %s", what)
			}
		}
	}
}
