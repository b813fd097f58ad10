// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
)

// These parts of TestUndoPlan and TestUndoByDefault answer a plan that has stopped, with the commands that it prints.

// commandAfter returns the command below a line of an output.
func (o operator) commandAfter(out, heading string) string {
	o.Helper()
	_, rest, found := strings.Cut(out, heading+"\n    ")
	if !found {
		o.Fatalf("no command follows %q:\n%s", heading, out)
	}
	command, _, _ := strings.Cut(rest, "\n")
	return command
}

const (
	leaveRevoked  = "To leave the access revoked, run:"
	giveBack      = "To give the access back, run:"
	withoutStatus = "without their status, run:"
	withStatus    = "first stop their operators, and then run:"
)

func planWithAccess(o operator) {
	o.kubectl("create ns revoked")
	o.kubectl("create cm app -n revoked --from-literal=a=good")
	o.kubectl("create rolebinding guest -n revoked --clusterrole=admin --user=guest")
	revert := "revert -n revoked --apply --to " + o.now()
	o.kubectl(`patch cm app -n revoked -p {"data":{"a":"bad"}}`)
	o.kubectl("delete rolebinding guest -n revoked")
	wantState := func(want string) {
		o.Helper()
		o.has("cm,rolebindings -n revoked --field-selector metadata.name!=kube-root-ca.crt", "{..data.a}{..subjects[*].name}", want)
	}

	o.keelsonctl(revert+" --partial -o json", 1, `"question": "access"`, "nothing is written")
	out := o.keelsonctl(revert, 1, "the ClusterRole admin for User guest", "nothing is written")
	wantState("bad")
	o.follow(o.TempDir(), o.commandAfter(out, leaveRevoked))
	wantState("good")
	o.follow(o.TempDir(), o.commandAfter(out, giveBack))
	wantState("goodguest")
}

// planWithStatus has three reasons to stop: a status, a revoked binding and an immutable ConfigMap.
func planWithStatus(o operator) {
	o.kubectl("create ns ledger")
	o.create("ledger", `{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: ledgers.example.com}, spec: {group: example.com,
  scope: Namespaced, names: {kind: Ledger, plural: ledgers}, versions: [{name: v1, served: true, storage: true, subresources: {status: {}},
  schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}`)
	awaitCRD(o.T, o.cluster, "ledgers.example.com")
	const ledger = "{apiVersion: example.com/v1, kind: Ledger, metadata: {name: db}, spec: {size: 1}}"
	o.create("ledger", strings.Join([]string{
		ledger, workload("Deployment", "operator", "replicas: 0", ""), "{apiVersion: v1, kind: ConfigMap, metadata: {name: sealed}}",
		"{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, " + strings.Replace(pvcSpec, "{", "{volumeName: ledger, ", 1) + "}",
	}, "\n---\n"))
	o.kubectl("create rolebinding guest -n ledger --clusterrole=admin --user=guest")
	o.kubectl(`patch ledger/db -n ledger --type=merge -p {"spec":{"size":2}}`)
	o.kubectl(`patch ledger/db -n ledger --subresource=status --type=merge --field-manager=operator -p {"status":{"loaded":true,"observedGeneration":2}}`)
	then := o.now()
	saved := filepath.Join(o.TempDir(), "saved")
	o.keelsonctl("snapshot save "+saved, 0)
	o.keelsonctl("undelete ledger/db -n ledger --snapshot "+saved+"/latest", 1, "the existing PVCs can't be read", "nothing is printed")
	o.kubectl("delete ledger/db deploy/operator rolebinding/guest -n ledger")
	o.kubectl(`patch cm sealed -n ledger -p {"data":{"a":"b"},"immutable":true}`)
	broken := o.now()
	wantStatus := func(want string) {
		o.Helper()
		o.has("ledger/db -n ledger", "{.status}", want)
		o.kubectl("delete ledger/db -n ledger")
	}
	const restored = `{"loaded":true,"observedGeneration":1}`

	out := o.keelsonctl("undelete ledger/db -n ledger", 1, "the data of the PVC ledger/data", "nothing is printed")
	o.follow(o.TempDir(), o.commandAfter(out, withoutStatus)+" | grep 'kind: Ledger'")
	o.follow(o.TempDir(), o.commandAfter(out, withStatus))
	o.keelsonctl("undelete ledger/db -n ledger --dry-run", 1, "--apply would write nothing")
	o.keelsonctl("undelete ledger/db -n ledger --apply --partial", 1, "nothing is written")
	out = o.keelsonctl("revert -n ledger --apply --to "+then, 1, "1 step can't be done", "gives back access", "without a status")
	o.has("ledgers,deploy,rolebindings -n ledger", "{.items}", "[]")

	o.follow(o.TempDir(), o.commandAfter(out, withStatus))
	o.wantWrittenInOrder(broken, "ledger", "ledgers.example.com/db", "deployments.apps/operator")
	o.has("rolebindings -n ledger", "{.items}", "[]")
	o.has("ledger/db -n ledger --show-managed-fields", "{..managedFields[?(@.subresource=='status')].manager}", "operator")
	wantStatus(restored)
	o.follow(o.TempDir(), o.commandAfter(out, withoutStatus))
	wantStatus("")

	// A command was interrupted before the status. The second time, the operator has seen the object meanwhile.
	again := "undelete ledger/db -n ledger --apply --restore-status ledgers --since " + then
	interrupt := func() {
		o.must("# YAML\n"+strings.Replace(ledger, "1}", "2}", 1), env.options.Kubernetes.Kubectl,
			"create", "-n", "ledger", "--field-manager=keelsonctl-undelete", "-f", "-")
	}
	interrupt()
	o.keelsonctl(again, 0, "with its old status")
	wantStatus(restored)
	interrupt()
	o.kubectl(`patch ledger/db -n ledger --subresource=status --type=merge --field-manager=operator -p {"status":{"loading":true}}`)
	o.keelsonctl(again, 1, "operator has written it before it had its status")
	wantStatus(restored)

	// The CRD rejects the old status, so the operator must not start.
	interrupt()
	o.kubectl("delete deploy/operator -n ledger")
	o.kubectl(`patch crd/ledgers.example.com --type=json -p ` +
		`[{"op":"add","path":"/spec/versions/0/schema/openAPIV3Schema/properties","value":{"status":{"type":"object","required":["other"],"properties":{"other":{"type":"string"}}}}}]`)
	eventually(o.T, "the new schema", func() error {
		args := strings.Fields(`patch ledger/db -n ledger --subresource=status --type=merge --dry-run=server -p {"status":{}}`)
		if out, code := o.run("", env.options.Kubernetes.Kubectl, args...); code == 0 {
			return fmt.Errorf("it allows the write: %s", out)
		}
		return nil
	})
	o.keelsonctl(again+" deploy/operator --partial", 1, "its status could not be written", "deployments.apps/operator left out")
}

func undoWithoutOwnedSecret(o operator) {
	o.kubectl("create ns signer")
	o.kubectl("create deployment api -n signer --image=i --replicas=0")
	o.create("signer", "{apiVersion: v1, kind: Secret, metadata: {name: key, "+o.plainOwner("apps/v1", "Deployment", "api", "signer")+"}}")
	o.kubectl("delete deploy/api -n signer")
	o.kubectl("wait secret/key -n signer --for=delete --timeout=120s")
	withoutKey := operator{o.T, o.cluster, o.ctl, o.cluster.Store().MemberFlags()}
	const undelete = "undelete deploy/api -n signer --apply"
	withoutKey.keelsonctl(undelete, 1, "nothing is written", "pass --exclude secrets/key")
	withoutKey.keelsonctl(undelete+" --exclude secrets/key", 0, "deployments.apps/api created")
}
