// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
)

// These parts of TestUndoPlan have the mistakes that an undo can only put right by more than one write for each object.

// planRename has a renamed Service that holds the node port of the old one.
func planRename(o operator) {
	o.kubectl("create ns rename")
	o.kubectl("create service nodeport old -n rename --tcp=80")
	port := o.kubectl("get svc/old -n rename -o jsonpath={.spec.ports[0].nodePort}")
	then := o.now()
	o.kubectl("delete svc/old -n rename")
	o.kubectl("create service nodeport new -n rename --tcp=80 --node-port=" + port)
	o.keelsonctl("revert -n rename --prune --dry-run --to "+then, 0, "takes the place of services/new")
	o.keelsonctl("revert -n rename --prune --apply --to "+then, 0, "it has taken the place of services/new")
	o.has("svc -n rename", "{..metadata.name},{..nodePort}", "old,"+port)
}

// planFailedSwap has an old Service that a policy refuses even after the new one has made room.
func planFailedSwap(o operator) {
	o.kubectl("create ns unswapped")
	o.kubectl("create service nodeport refused -n unswapped --tcp=80")
	port := o.kubectl("get svc/refused -n unswapped -o jsonpath={.spec.ports[0].nodePort}")
	then := o.now()
	o.kubectl("delete svc/refused -n unswapped")
	o.kubectl("create service nodeport new -n unswapped --tcp=80 --node-port=" + port)
	o.create("unswapped", `{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy, metadata: {name: names}, spec: {
  validations: [{expression: "object.metadata.name != 'refused'"}],
  matchConstraints: {resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [services]}]}}}
---
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding, metadata: {name: names}, spec: {policyName: names, validationActions: [Deny]}}`)
	o.awaitRefusal("create service clusterip refused -n unswapped --tcp=80")
	o.keelsonctl("revert -n unswapped --prune --apply --wait 1s --to "+then, 1, "services/refused failed", "it was deleted and put back")
	o.has("svc -n unswapped", "{..metadata.name},{..nodePort}", "new,"+port)
}

// awaitRefusal waits until a new webhook or policy refuses the dry run of a command line of kubectl.
func (o operator) awaitRefusal(line string) {
	o.Helper()
	eventually(o.T, "admission", func() error {
		if out, code := o.run("", env.options.Kubernetes.Kubectl, strings.Fields(line+" --dry-run=server")...); code == 0 {
			return fmt.Errorf("it allows the write: %s", out)
		}
		return nil
	})
}

func planResize(o operator) {
	o.namespace("resized")
	o.create("resized", `{apiVersion: v1, kind: Pod, metadata: {name: db}, spec: {schedulerName: none,
  containers: [{name: c, image: "i:1", resources: {limits: {cpu: 2}}}]}}`)
	then := o.now()
	o.kubectl(`patch pod/db -n resized --subresource=resize -p {"spec":{"containers":[{"name":"c","resources":{"requests":{"cpu":"1"},"limits":{"cpu":"1"}}}]}}`)
	o.kubectl("set image pod/db -n resized c=i:2")
	const state = "{..image},{.spec..limits.cpu}"
	o.keelsonctl("revert -n resized --dry-run --to "+then, 0, "pods/db reverted")
	o.has("pod/db -n resized", state, "i:2,1")
	o.keelsonctl("revert -n resized --apply --to "+then, 0, "pods/db reverted")
	o.has("pod/db -n resized", state, "i:1,2")
}

// injectProxy is a webhook that adds a container to each Pod, without looking whether the Pod has that container.
func injectProxy(w http.ResponseWriter, r *http.Request) {
	var review struct{ Request struct{ UID string } }
	if err := json.NewDecoder(r.Body).Decode(&review); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	patch := []byte(`[{"op":"add","path":"/spec/containers/-","value":{"name":"proxy","image":"proxy"}}]`)
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]any{ // kube-apiserver reports a lost answer
		"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview",
		"response": map[string]any{"uid": review.Request.UID, "allowed": true, "patchType": "JSONPatch", "patch": patch},
	})
}

func planWithSidecar(o operator) {
	server := httptest.NewTLSServer(http.HandlerFunc(injectProxy))
	defer server.Close()
	o.namespace("mesh")
	o.create("mesh", fmt.Sprintf(`{apiVersion: admissionregistration.k8s.io/v1, kind: MutatingWebhookConfiguration, metadata: {name: mesh},
  webhooks: [{name: mesh.example.com, sideEffects: None, admissionReviewVersions: [v1], clientConfig: {url: %q, caBundle: %q},
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: mesh}},
    rules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}]}]}`, server.URL, bundleOf(server)))
	o.awaitRefusal("run proxy -n mesh --image=i") // its own container has the name of the injected one
	o.kubectl("run db -n mesh --image=i")
	o.kubectl("delete pod/db -n mesh --timeout=120s")
	o.keelsonctl("undelete pod/db -n mesh --apply", 0, "left to admission control: proxy")
	o.has("pod/db -n mesh", "{.spec.containers[*].name}", "db proxy")
}

// bundleOf returns the caBundle of a webhook's server.
func bundleOf(server *httptest.Server) string {
	return base64.StdEncoding.EncodeToString(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
}

// planBeyondNamespace has a deletion in another team's namespace.
func planBeyondNamespace(o operator) {
	o.kubectl("create ns theirs")
	o.kubectl("create cm ours -n default")
	o.kubectl("create cm theirs -n theirs")
	then := o.now()
	o.kubectl("delete cm ours -n default")
	o.kubectl("delete cm theirs -n theirs")
	out := o.keelsonctl("undelete --apply --since "+then, 1, "nothing is written", "configmaps/theirs -n theirs")
	o.has("cm/ours -n default --ignore-not-found", "{.metadata.name}", "")
	o.follow(o.TempDir(), o.commandAfter(out, "To restore only what was deleted in that namespace, run:"))
	o.has("cm/ours -n default", "{.metadata.name}", "ours")
	o.has("cm/theirs -n theirs --ignore-not-found", "{.metadata.name}", "")
	o.keelsonctl("undelete -n default --apply --since "+then, 0)

	// What the plan leaves out does not reach anywhere.
	then = o.now()
	o.keelsonctl("undelete -n default --apply --since "+then, 1)
	o.kubectl("create secret generic passing -n theirs")
	o.kubectl("delete secret passing -n theirs")
	o.kubectl("delete cm ours -n default")
	o.keelsonctl("undelete --apply --since "+then, 0, "configmaps/ours created")
}
