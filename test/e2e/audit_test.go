// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"keelson.io/keelson/test/harness"
	"keelson.io/keelson/test/internal/guide"
)

// auditPolicy logs each request at each stage, with the least that the manual asks for.
const auditPolicy = `{"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "rules": [{"level": "Metadata"}]}`

// TestWhoDeleted deletes objects in each way that the manual names, and asks the audit log with its jq command.
func TestWhoDeleted(t *testing.T) {
	if _, err := exec.LookPath("jq"); err != nil {
		t.Skip("the manual's command needs jq")
	}
	dir := t.TempDir()
	policy := filepath.Join(dir, "policy.json")
	harness.WriteFile(t, policy, []byte(auditPolicy))
	opts := env.options
	opts.APIServerArgs = []string{"--audit-policy-file=" + policy, "--audit-log-path=" + filepath.Join(dir, "audit.log")}
	o := operator{T: t, cluster: startCluster(t, "audit", opts)}
	deleteInAllWays(o)

	const controllers = "system:serviceaccount:kube-system:"
	command := guide.Read(t, "docs/objects.md").Files(t, "Who deleted an object")[0]
	for _, c := range []struct {
		namespace, resource, name string
		want                      []string
	}{
		{"shop", "configmaps", "app", []string{"alice"}},
		{"shop", "configmaps", "kept", nil},
		{"shop", "configmaps", "tried", []string{"dry"}},
		{"shop", "configmaps", "dependent", []string{controllers + "generic-garbage-collector"}},
		{"shop", "secrets", "any", []string{"bob"}},
		{"shop", "pods", "web", []string{"carol"}},
		{"attic", "configmaps", "app", []string{controllers + "namespace-controller"}},
		{"attic", "namespaces", "attic", []string{"dave"}},
		{"shop", "gadgets", "one", nil},
		{"shop", "customresourcedefinitions", "gadgets.example.com", []string{"erin"}},
	} {
		asked := strings.NewReplacer("ns shop", "ns "+c.namespace, "resource configmaps", "resource "+c.resource,
			"name app", "name "+c.name).Replace(command)
		// kube-apiserver logs a request after it has answered.
		eventually(t, fmt.Sprint(c), func() error {
			out, code := o.run("", "env", "-C", dir, "sh", "-c", asked)
			if code != 0 || !slices.Equal(usersIn(out), c.want) {
				return fmt.Errorf("exit code %d:\n%s", code, out)
			}
			return nil
		})
	}
}

// gadgets is a CRD without a schema.
const gadgets = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: gadgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: gadgets, kind: Gadget}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
`

// deleteInAllWays gives each way of deletion a user of its own.
func deleteInAllWays(o operator) {
	for _, namespace := range []string{"shop", "attic"} {
		o.kubectl("create namespace " + namespace)
		o.kubectl("create configmap app -n " + namespace)
	}
	o.kubectl("create configmap kept -n shop")
	o.kubectl("create configmap tried -n shop")
	o.kubectl("create secret generic any -n shop")
	owner := o.kubectl("get configmap app -n shop -o jsonpath={.metadata.uid}")
	o.create("shop", "{apiVersion: v1, kind: ConfigMap, metadata: {name: dependent, "+
		"ownerReferences: [{apiVersion: v1, kind: ConfigMap, name: app, uid: "+owner+"}]}}")
	o.kubectl("wait --for=create serviceaccount/default -n shop --timeout=120s")
	o.create("shop", "{apiVersion: v1, kind: Pod, metadata: {name: web}, "+
		"spec: {schedulerName: none, containers: [{name: web, image: web}]}}")
	o.create("shop", gadgets)
	awaitCRD(o.T, o.cluster, "gadgets.example.com")
	o.create("shop", "{apiVersion: example.com/v1, kind: Gadget, metadata: {name: one}}")

	kubectl := env.options.Kubernetes.Kubectl
	if out, code := o.run("", kubectl, "delete", "configmap", "kept", "-n", "shop", "--as=stranger"); code == 0 {
		o.Fatalf("a user without a role has deleted an object: %s", out)
	}
	const admin = "--as-group=system:masters"
	o.kubectl("delete configmap tried -n shop --dry-run=server --as=dry " + admin)
	o.kubectl("delete configmap app -n shop --as=alice " + admin)
	o.kubectl("delete --raw /api/v1/namespaces/shop/secrets --as=bob " + admin)
	o.must(`{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "web"}}`,
		kubectl, "create", "--raw", "/api/v1/namespaces/shop/pods/web/eviction", "-f", "-", "--as=carol", admin)
	o.kubectl("delete namespace attic --timeout=120s --as=dave " + admin)
	o.kubectl("delete crd gadgets.example.com --timeout=120s --as=erin " + admin)
}

// usersIn returns in whose name the lines of the command were requested. Controllers repeat their requests, so a user
// counts once.
func usersIn(out string) (users []string) {
	for line := range strings.Lines(out) {
		columns := strings.Split(line, "\t")
		switch {
		case len(columns) != 4:
			users = append(users, line)
		case columns[2] != "":
			users = append(users, columns[2])
		default:
			users = append(users, columns[1])
		}
	}
	return slices.Compact(users)
}
