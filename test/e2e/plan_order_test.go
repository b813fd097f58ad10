// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"fmt"
	"slices"
	"strings"
)

// These parts of TestUndoPlan check what is written, and in which order.

// wantWrittenInOrder checks that the first write of an undo to each object comes after that to the object before it.
func (o operator) wantWrittenInOrder(since, namespace string, objects ...string) {
	o.Helper()
	lines := strings.Split(o.keelsonctl("changes -n "+namespace+" --since "+since, 0), "\n")
	previous := -1
	for _, object := range objects {
		first := slices.IndexFunc(lines, func(line string) bool {
			return strings.Contains(line, "keelsonctl-") && slices.Contains(strings.Fields(line), object)
		})
		if first <= previous {
			o.Errorf("%s is not written, or too early:\n%s", object, strings.Join(lines, "\n"))
		}
		previous = first
	}
}

func reader(name string) string {
	return workload("Deployment", name, "replicas: 0", "volumes: [{name: s, secret: {secretName: "+name+"}}]")
}

// planInputsFirst has each pair of a changed or deleted Secret and a changed or deleted Deployment. One Secret has also
// lost the reference to its deleted owner.
func planInputsFirst(o operator) {
	o.kubectl("create ns inputs")
	names := []string{"pp", "pd", "dp", "dd"} // patched or deleted: the Secret, and the Deployment
	for _, name := range names {
		o.create("inputs", reader(name))
		o.create("inputs", fmt.Sprintf("{apiVersion: v1, kind: Secret, metadata: {name: %s}, stringData: {a: good}}", name))
	}
	o.must("", env.options.Kubernetes.Kubectl, "patch", "secret/pd", "-n", "inputs", "--type=merge", "-p",
		"metadata: {"+o.plainOwner("apps/v1", "Deployment", "pd", "inputs")+"}")
	then := o.now()
	o.kubectl(`patch secret pp pd -n inputs --type=merge -p {"stringData":{"a":"bad"},"metadata":{"ownerReferences":null}}`)
	o.kubectl("set image deploy/pp deploy/dp -n inputs c=i:2")
	o.kubectl("delete secret/dp secret/dd deploy/pd deploy/dd -n inputs")
	broken := o.now()
	o.keelsonctl("revert -n inputs --apply --to "+then, 0)
	for _, name := range names {
		o.wantWrittenInOrder(broken, "inputs", "secrets/"+name, "deployments.apps/"+name)
	}
	o.has("secret/pd -n inputs", "{.metadata.ownerReferences[0].uid}", o.kubectl("get deploy/pd -n inputs -o jsonpath={.metadata.uid}"))
}

// planInputBelowWebhook has a Secret that can only be reverted after a policy. The deleted Deployment waits for it.
func planInputBelowWebhook(o operator) {
	o.kubectl("create ns guarded")
	o.create("guarded", reader("guarded")+`
---
{apiVersion: v1, kind: Secret, metadata: {name: guarded}, stringData: {a: good}}
---
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy, metadata: {name: guard}, spec: {validations: [{expression: "true"}],
  matchConstraints: {resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [secrets], resourceNames: [guarded]}]}}}
---
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding, metadata: {name: guard}, spec: {policyName: guard, validationActions: [Deny]}}`)
	then := o.now()
	o.kubectl(`patch secret/guarded -n guarded -p {"stringData":{"a":"bad"}}`)
	o.kubectl("delete deploy/guarded -n guarded")
	o.kubectl(`patch validatingadmissionpolicy/guard --type=merge -p {"spec":{"validations":[{"expression":"false"}]}}`)
	eventually(o.T, "the policy", func() error {
		if out, code := o.run("", env.options.Kubernetes.Kubectl, "label", "secret/guarded", "-n", "guarded", "a=b", "--dry-run=server"); code == 0 {
			return fmt.Errorf("it allows the write: %s", out)
		}
		return nil
	})
	broken := o.now()
	o.keelsonctl("revert secret/guarded deploy/guarded validatingadmissionpolicy/guard -n guarded --apply --to "+then, 0)
	o.wantWrittenInOrder(broken, "guarded", "secrets/guarded", "deployments.apps/guarded")
}

// planReplicas has Deployments that were applied without replicas, so that their scale has no manager.
func planReplicas(o operator) {
	o.kubectl("create ns scaled")
	apply := func(name, replicas string) {
		o.must("# YAML\n"+workload("Deployment", name, replicas, "schedulerName: none"), env.options.Kubernetes.Kubectl,
			"apply", "--server-side", "-n", "scaled", "-f", "-")
	}
	apply("auto", "")
	apply("dropped", "replicas: 2")
	apply("manual", "")
	o.kubectl("autoscale deploy/auto -n scaled --max=5")
	then := o.now()
	apply("dropped", "")
	o.kubectl("scale deploy/auto deploy/manual -n scaled --replicas=3")
	const listed = "spec.replicas is not reverted to 1, because the HorizontalPodAutoscaler auto scales it"
	for _, flags := range []string{"", "--until " + o.now(), "-o json --until " + o.now(), "--apply"} {
		o.keelsonctl("revert deploy -n scaled --to "+then+" "+flags, 0, listed)
	}
	o.has("deploy -n scaled", "{.items[*].spec.replicas}", "3 2 1")
}

func planWithoutPriorityClass(o operator) {
	o.namespace("priority")
	o.kubectl("create priorityclass usual --value=5 --global-default --preemption-policy=Never")
	eventually(o.T, "the default class", func() error {
		if out := o.kubectl("run pod -n priority --image=i --dry-run=server -o jsonpath={.spec.priority}"); out != "5" {
			return fmt.Errorf("a new Pod has the priority %s", out)
		}
		return nil
	})
	o.kubectl("run pod -n priority --image=i")
	o.kubectl("delete pod/pod priorityclass/usual -n priority --grace-period=1")
	o.keelsonctl("undelete pod/pod -n priority --apply", 0)
}
