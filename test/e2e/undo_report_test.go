// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// These parts of TestUndoByDefault check what a report says, and run the commands in it.

// applyPreview runs the command that an output has in quotes: as it is printed, and then with --apply.
func (o operator) applyPreview(out string) {
	o.Helper()
	found := regexp.MustCompile(`"(keelsonctl [^"]* --until [^"]*)--dry-run([^"]*)"`).FindStringSubmatch(out)
	if found == nil {
		o.Fatalf("no preview is printed:\n%s", out)
	}
	for _, mode := range []string{"--dry-run", "--apply"} {
		o.follow(o.TempDir(), found[1]+mode+found[2])
	}
}

func undoInsideHelm(o operator) {
	const chart = " inn testdata/inn -n inn --set release="
	wantFirstRelease := func() {
		o.Helper()
		o.has("secrets -n inn -l owner=helm", "{..labels.status}", "deployed")
		o.has("cm/one cm/two -n inn", "{..data.release}", "1 1")
	}
	before := func(revision string) string {
		n, err := strconv.Atoi(revision)
		check(o.T, err)
		return fmt.Sprint(" rev:", n-1)
	}
	o.helm("install" + chart + "1 --create-namespace")
	// Helm copies this label to each later record, so the release looks as if it had been installed years ago.
	o.kubectl("label secret/sh.helm.release.v1.inn.v1 -n inn --overwrite --field-manager helm modifiedAt=1600000000")
	o.helm("upgrade" + chart + "2")
	point := before(o.kubectl("get cm/one -n inn -o jsonpath={.metadata.resourceVersion}"))
	out := o.keelsonctl("revert -n inn --prune --apply --to"+point, 1, "as pending-upgrade at rev:", "nothing is written")
	o.has("cm/one -n inn", "{.data.release}", "2")
	o.applyPreview(out)
	wantFirstRelease()

	o.helm("uninstall inn -n inn")
	point = before(regexp.MustCompile(`(\d+) +delete`).FindStringSubmatch(o.keelsonctl("history cm/one -n inn", 0))[1])
	o.keelsonctl("undelete -n inn --reveal --since"+point, 1, "as uninstalling at rev:", "nothing is printed")
	o.applyPreview(o.keelsonctl("undelete -n inn --apply --since"+point, 1, "as uninstalling at rev:", "nothing is written"))
	wantFirstRelease()

	o.helm("uninstall inn -n inn")
	o.applyPreview(o.keelsonctl("undelete cm/one -n inn --dry-run", 0, "is a part of the Helm release inn"))
	wantFirstRelease()
	o.helm("upgrade" + chart + "3")
}

// undoByHint deletes objects as "kubectl delete -f" does if the namespace is last in the file.
func undoByHint(o operator) {
	o.kubectl("create ns hint")
	for _, name := range []string{"one", "two", "unwanted"} {
		o.kubectl("create cm -n hint --save-config " + name)
	}
	o.kubectl("delete cm/two cm/unwanted ns/hint -n hint --timeout=120s")
	out := o.keelsonctl("undelete ns/hint --exclude cm/unwanted --apply", 0, "just before their namespace, and are not restored: configmaps/two.")
	o.kubectl("create rolebinding revoked -n hint --clusterrole=admin --user=contractor")
	o.kubectl("delete rolebinding revoked -n hint")
	o.applyPreview(out)
	o.has("cm/one cm/two cm/unwanted rolebinding/revoked -n hint --ignore-not-found", "{..metadata.name}", "one two")
}

func undoWithDifferences(o operator) {
	o.namespace("plain")
	o.kubectl("create deployment web -n plain --image=web:1")
	o.kubectl("expose deployment web -n plain --port=80")
	o.kubectl("create cm settings -n plain")
	o.kubectl("rollout status deploy/web -n plain --timeout=120s")
	o.kubectl("delete ns plain --timeout=120s")
	for _, flag := range []string{"", "--dry-run", "--apply"} {
		if out := o.keelsonctl("undelete ns/plain "+flag, 0); strings.Contains(out, "warning") {
			o.Errorf("a plain namespace gets a warning:\n%s", out)
		}
	}

	o.kubectl("delete sa/default -n plain --wait=false")
	o.kubectl("wait sa/default -n plain --for=create --timeout=120s")
	o.keelsonctl("undelete sa/default -n plain --apply", 0, "the old tokens remain invalid for serviceaccounts/default")

	address := o.kubectl("get svc/web -n plain -o jsonpath={.spec.clusterIP}")
	const other = "cluster IP or node port is not restored for services/web -n plain"
	then := o.now()
	o.kubectl("delete svc/web -n plain")
	o.kubectl("create svc clusterip taker -n default --tcp=80 --clusterip=" + address)
	o.keelsonctl("undelete svc/web -n plain --dry-run", 0, other)
	o.kubectl("expose deployment web -n plain --port=80")
	o.keelsonctl("undelete svc/web -n plain --apply", 0, other)
	o.keelsonctl("revert svc/web -n plain --apply --to "+then, 0, other, address)
}

func undoInnerOwner(o operator) {
	o.namespace("inner")
	o.create("inner", `{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: brokers.example.com}, spec: {group: example.com,
  scope: Namespaced, names: {kind: Broker, plural: brokers}, versions: [{name: v1, served: true, storage: true, subresources: {status: {}},
  schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}`)
	awaitCRD(o.T, o.cluster, "brokers.example.com")
	o.create("inner", "{apiVersion: example.com/v1, kind: Broker, metadata: {name: mq, annotations: {meta.helm.sh/release-name: mq}}}")
	o.kubectl(`patch broker/mq -n inner --subresource=status --type=merge -p {"status":{"loaded":true}}`)
	uid := func() string { return o.kubectl("get broker/mq -n inner -o jsonpath={.metadata.uid}") }
	old := uid()
	o.create("inner", `{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: mq}, spec: {replicas: 0, selector: {matchLabels: {app: mq}},
  template: {metadata: {labels: {app: mq}}, spec: {containers: [{name: c, image: i}]}},
  volumeClaimTemplates: [{metadata: {name: data, ownerReferences: [{apiVersion: example.com/v1, kind: Broker, name: mq, uid: `+old+`}]},
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]}}`)
	then := o.now()
	o.kubectl("delete broker/mq sts/mq -n inner")
	for _, flag := range []string{"", " --dry-run", " --apply"} {
		out := o.keelsonctl("undelete -n inner --since "+then+flag, 0, "the status is not restored for brokers.example.com/mq -n inner. ")
		if strings.Contains(out, old) {
			o.Errorf("a manifest has the old UID:\n%s", out)
		}
	}
	o.has("sts/mq -n inner", "{.spec.volumeClaimTemplates..uid}", uid())
	o.keelsonctl("revert sts/mq -n inner --apply --to "+then, 0)

	o.kubectl("delete broker/mq sts/mq -n inner")
	o.keelsonctl("undelete sts/mq -n inner --apply", 0, "without the reference to its owner Broker mq")
	o.has("sts/mq -n inner", "{.spec.volumeClaimTemplates..uid}", "")
}
