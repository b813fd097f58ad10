// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"strconv"
)

// document is an object of JSON. Its members are encoded in the order of their names, as kube-apiserver does it.
type document = map[string]any

// customKinds are the types of three operators.
var customKinds = []struct {
	group, kind, plural string
	content             func(rng *rand.Rand, name string) (spec, status document)
}{
	{"delivery.example.com", "Application", "applications", application},
	{"pki.example.com", "Certificate", "certificates", certificate},
	{"network.example.com", "Route", "routes", route},
}

// customResources makes the objects of customKinds, in JSON. They are encoded in advance, because that takes
// longer than a write. They have one version only.
func customResources(_ context.Context, count int) (maker, error) {
	keys := make([][]byte, count)
	values := make([][]byte, count)
	for n := range count {
		rng := rand.New(rand.NewPCG(uint64(n), 1))
		k := customKinds[n%len(customKinds)]
		namespace := fmt.Sprintf("team-%02d", rng.IntN(podNamespaces))
		name := someName(rng) + "-" + strconv.Itoa(n)
		spec, status := k.content(rng, name)
		status["conditions"] = several(rng, 3, func() any { return condition(rng) })
		object := document{
			"apiVersion": k.group + "/v1", "kind": k.kind, "spec": spec,
			"metadata": document{"name": name, "namespace": namespace, "labels": document{
				"app.kubernetes.io/name": someName(rng), "app.kubernetes.io/version": someVersion(rng),
			}},
		}
		err := admit(rng, object, status)
		if err == nil {
			values[n], err = json.Marshal(object)
		}
		if err != nil {
			return nil, err
		}
		keys[n] = fmt.Appendf(nil, "/registry/%s/%s/%s/%s", k.group, k.plural, namespace, name)
	}
	return func(_ []byte, n, _ int) ([]byte, []byte, error) { return keys[n], values[n], nil }, nil
}

// admit adds what kubectl, kube-apiserver and the operator add to a manifest. Half of the objects come from
// "kubectl apply", which keeps a copy in an annotation.
func admit(rng *rand.Rand, object, status document) error {
	applied, err := json.Marshal(object)
	if err != nil {
		return err
	}
	metadata, _ := object["metadata"].(document)
	if rng.IntN(2) == 0 {
		metadata["annotations"] = document{"kubectl.kubernetes.io/last-applied-configuration": string(applied) + "\n"}
	}
	manager := func(name string, owned document) document {
		return document{
			"manager": name, "operation": "Update", "apiVersion": object["apiVersion"], "time": someTime(rng),
			"fieldsType": "FieldsV1", "fieldsV1": fieldsOf(owned),
		}
	}
	maps.Copy(metadata, document{
		"creationTimestamp": someTime(rng), "generation": 1 + rng.IntN(40),
		"uid": fmt.Sprintf("%s-%s-%s-%s-%s", digits(rng, 8), digits(rng, 4), digits(rng, 4), digits(rng, 4), digits(rng, 12)),
		"managedFields": []any{
			manager("kubectl", document{"spec": object["spec"], "metadata": document{"labels": metadata["labels"]}}),
			manager("operator", document{"status": status}),
		},
	})
	object["status"] = status
	return nil
}

// fieldsOf returns the names in a value, in the form of managedFields.
func fieldsOf(value any) document {
	fields := document{}
	if members, ok := value.(document); ok {
		fields["."] = document{}
		for name, member := range members {
			fields["f:"+name] = fieldsOf(member)
		}
	}
	return fields
}

func application(rng *rand.Rand, name string) (spec, status document) {
	source := document{"repoURL": "https://git.example.com/" + someName(rng) + ".git", "path": "deploy/" + name, "targetRevision": someVersion(rng)}
	spec = document{
		"project": someName(rng), "source": source,
		"parameters": several(rng, 10, func() any { return document{"name": someName(rng), "value": digits(rng, 4+rng.IntN(20))} }),
		"syncPolicy": document{"automated": document{"prune": rng.IntN(2) == 0, "selfHeal": true}, "retryLimit": rng.IntN(10)},
	}
	return spec, document{
		"history": several(rng, 10, func() any {
			return document{"deployedAt": someTime(rng), "revision": digits(rng, 40), "source": source}
		}),
		"resources": several(rng, 16, func() any {
			return document{
				"kind": oneOf(rng, "Deployment", "Service", "ConfigMap", "ServiceAccount", "Ingress"), "version": "v1", "name": someName(rng),
				"status": oneOf(rng, "Synced", "OutOfSync"), "health": document{"status": oneOf(rng, "Healthy", "Progressing", "Degraded")},
			}
		}),
	}
}

func certificate(rng *rand.Rand, name string) (spec, status document) {
	spec = document{
		"secretName": name + "-tls", "duration": oneOf(rng, "720h0m0s", "2160h0m0s"),
		"dnsNames":   several(rng, 6, func() any { return someName(rng) + ".example.com" }),
		"issuerRef":  document{"group": "pki.example.com", "kind": "ClusterIssuer", "name": oneOf(rng, "public", "internal")},
		"privateKey": document{"algorithm": oneOf(rng, "RSA", "ECDSA"), "rotationPolicy": "Always"},
	}
	return spec, document{"notBefore": someTime(rng), "notAfter": someTime(rng), "renewalTime": someTime(rng), "fingerprint": digits(rng, 64)}
}

func route(rng *rand.Rand, name string) (spec, status document) {
	gateway := document{"kind": "Gateway", "name": someName(rng), "namespace": "ingress"}
	backend := func() any {
		return document{"kind": "Service", "name": someName(rng), "port": 8000 + rng.IntN(1000), "weight": rng.IntN(100)}
	}
	spec = document{
		"hostnames": []string{name + ".example.com"}, "parentRefs": []any{gateway},
		"rules": several(rng, 8, func() any {
			path := document{"type": oneOf(rng, "PathPrefix", "Exact"), "value": "/" + someName(rng)}
			return document{"matches": []any{document{"path": path}}, "backendRefs": several(rng, 3, backend)}
		}),
	}
	return spec, document{"parentRef": gateway, "controllerName": "network.example.com/gateway-controller"}
}

func condition(rng *rand.Rand) document {
	return document{
		"type": oneOf(rng, "Ready", "Accepted", "Reconciling"), "status": oneOf(rng, "True", "False"),
		"reason": oneOf(rng, "Succeeded", "Progressing", "DependencyNotReady"), "message": "Applied revision " + digits(rng, 40),
		"lastTransitionTime": someTime(rng), "observedGeneration": 1 + rng.IntN(40),
	}
}

// several returns between one and most items.
func several(rng *rand.Rand, most int, item func() any) []any {
	items := make([]any, 1+rng.IntN(most))
	for i := range items {
		items[i] = item()
	}
	return items
}

func oneOf(rng *rand.Rand, words ...string) string { return words[rng.IntN(len(words))] }

func someName(rng *rand.Rand) string {
	return oneOf(rng, "billing", "cart", "search", "login", "catalog", "mail", "reports", "shipping", "images", "ledger") + "-" +
		oneOf(rng, "api", "worker", "web", "cache", "proxy", "database") + "-" + digits(rng, 4)
}

func someVersion(rng *rand.Rand) string {
	return fmt.Sprintf("v%d.%d.%d", rng.IntN(4), rng.IntN(30), rng.IntN(10))
}
