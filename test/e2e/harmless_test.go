// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"fmt"
	"strings"
	"testing"

	"keelson.io/keelson/test/e2e/controlplane"
)

// TestUndoDoesNoHarm has the cases that the oracle does not draw, and the words of the reports.
func TestUndoDoesNoHarm(t *testing.T) {
	if env.store != controlplane.StoreKeelson {
		t.Skip("etcd has no history beyond compactions")
	}
	opts := env.options
	opts.Nodes = 1
	cluster := startAged(t, "harmless", opts)
	ctl := build(t, env.builder.Keelsonctl)
	store := cluster.Store()
	flags := append([]string{"--endpoints", store.Members()[0].ClientURL()}, store.ToolFlags()...)
	t.Run("all", func(t *testing.T) {
		for name, test := range map[string]func(operator){
			"scale down": revertScaleDown, "operator": revertOperator, "held claim": revertHeldPVC, "canary": undeleteCanary,
			"stuck rollout": undeleteStuckRollout, "admission": undeleteAdmitted, "node ports": revertNodePorts, "kept fields": revertKeptFields,
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				test(operator{t, cluster, ctl, flags})
			})
		}
	})
	t.Run("dead API", func(t *testing.T) { undeleteDeadAPI(operator{t, cluster, ctl, flags}) }) // alone: it holds all
}

// namespace creates one in which Pods can be created.
func (o operator) namespace(name string) {
	o.kubectl("create ns " + name)
	o.kubectl("wait sa/default --for=create --timeout=120s -n " + name)
}

// workload is a manifest. spec has further fields, and pod those of its Pods.
func workload(kind, name, spec, pod string) string {
	return fmt.Sprintf(`{apiVersion: apps/v1, kind: %s, metadata: {name: %s}, spec: {selector: {matchLabels: {app: %[2]s}},
  template: {metadata: {labels: {app: %[2]s}}, spec: {containers: [{name: c, image: "i:1"}], %[4]s}}, %[3]s}}`, kind, name, spec, pod)
}

const pvcSpec = "spec: {storageClassName: none, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}"

func revertScaleDown(o operator) {
	o.namespace("scale")
	o.create("scale", workload("StatefulSet", "db", `replicas: 1, podManagementPolicy: Parallel, persistentVolumeClaimRetentionPolicy: {whenScaled: Delete},
  volumeClaimTemplates: [{metadata: {name: data}, `+pvcSpec+`}]`, ""))
	then := o.now()
	o.kubectl("scale sts/db -n scale --replicas=2")
	o.kubectl("wait pvc/data-db-1 -n scale --for=create --timeout=120s")
	o.keelsonctl("revert -n scale --apply --to "+then, 1, "statefulsets.apps/db left out this step could delete the data of the PVC scale/data-db-1")
	o.has("sts/db -n scale", "{.spec.replicas}", "2")
	o.keelsonctl("revert sts -n scale --apply --include pvc/data-db-1 --to "+then, 0)
	o.has("sts/db -n scale", "{.spec.replicas}", "1")
}

// revertOperator has custom resources with PVCs, an operator's record, and a new owner of an older object.
func revertOperator(o operator) {
	o.kubectl("create ns depot")
	o.create("depot", crdManifest("Silo"))
	awaitCRD(o.T, o.cluster, "silos.undo.example.com")
	silo := func(name string) string {
		return "{apiVersion: undo.example.com/v1, kind: Silo, metadata: {name: " + name + "}, spec: {size: 1}}"
	}
	pvc := func(name string) {
		o.create("depot", "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: "+name+", "+o.owner("undo.example.com/v1", "Silo", name, "depot")+"}, "+pvcSpec+"}")
	}
	o.create("depot", silo("grown")+"\n---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: older}}")
	o.must("# YAML\n"+silo("record"), env.options.Kubernetes.Kubectl, "create", "-n", "depot", "--field-manager=operator", "-f", "-")
	then := o.now()
	o.kubectl(`patch silo grown record -n depot --type=merge -p {"spec":{"size":2}}`)
	o.create("depot", silo("new")+"\n---\n"+silo("adopter"))
	pvc("grown")
	pvc("new")
	o.must("", env.options.Kubernetes.Kubectl, "patch", "cm/older", "-n", "depot", "--type=merge", "-p",
		"metadata: {"+o.owner("undo.example.com/v1", "Silo", "adopter", "depot")+"}")

	o.keelsonctl("revert -n depot --prune --apply --to "+then, 1, "the PVC depot/grown", "the PVC depot/new", "it has adopted the older configmaps/older",
		"1 silos.undo.example.com (to include them, pass --include silos.undo.example.com")
	o.has("silos -n depot", "{.items[*].spec.size}", "1 2 1 2")
	o.keelsonctl("revert -n depot --prune --apply --include silos,pvc/grown,pvc/new,cm/older --to "+then, 0)
	o.has("silos -n depot", "{.items[*].metadata.name},{.items[*].spec.size}", "grown record,1 1")
	o.has("cm/older -n depot", "{.metadata.ownerReferences}", "")
}

// revertHeldPVC has a deleted PVC that only the Pod of a changed Deployment holds.
func revertHeldPVC(o operator) {
	o.namespace("held")
	o.create("held", `{apiVersion: v1, kind: PersistentVolume, metadata: {name: doomed}, spec: {storageClassName: none, claimRef: {namespace: held, name: data},
  capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], hostPath: {path: /doomed}, persistentVolumeReclaimPolicy: Delete}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, `+pvcSpec+"}\n---\n"+
		workload("Deployment", "db", "replicas: 0", "volumes: [{name: d, persistentVolumeClaim: {claimName: data}}]"))
	o.kubectl("wait pvc/data -n held --for=jsonpath={.status.phase}=Bound --timeout=120s")
	then := o.now()
	o.kubectl("scale deploy/db -n held --replicas=1")
	o.kubectl("rollout status deploy/db -n held --timeout=120s")
	o.kubectl("delete pvc/data -n held --wait=false")
	for _, command := range []string{"undelete pvc/data -n held --apply --wait 1s", "revert -n held --apply --wait 1s --to " + then} {
		if out := o.keelsonctl(command, 1); !strings.HasPrefix(out, "first save the disk by running: kubectl patch pv doomed ") {
			o.Errorf("%s does not begin with the rescue:\n%s", command, out)
		}
	}
	o.has("deploy/db -n held", "{.spec.replicas}", "1")
	o.kubectl(`patch pv doomed -p {"spec":{"persistentVolumeReclaimPolicy":"Retain"}}`)
	o.keelsonctl("revert pv --include pv --apply --to "+then, 1, "this step could delete the data of the PV doomed")
	o.keelsonctl("revert deploy -n held --apply --exclude pvc/data --to "+then, 0)
	o.kubectl("wait pvc/data -n held --for=delete --timeout=120s")
	o.keelsonctl("undelete pvc/data -n held --apply", 0, "with its old PV doomed")
}

func undeleteCanary(o operator) {
	const images = "{.items[*].spec.containers[0].image}"
	o.namespace("canary")
	o.create("canary", workload("StatefulSet", "db", "replicas: 2, updateStrategy: {rollingUpdate: {partition: 1}}", ""))
	o.kubectl("wait sts/db -n canary --for=jsonpath={.status.readyReplicas}=2 --timeout=120s")
	o.kubectl("set image sts/db -n canary c=i:2")
	o.kubectl("rollout status sts/db -n canary --timeout=120s")
	o.has("pods -n canary", images, "i:1 i:2")
	o.kubectl("delete ns canary --timeout=120s")
	o.keelsonctl("undelete ns/canary --apply", 0, "with its unfinished rollout")
	o.has("pods -n canary", images, "i:1 i:2")
	o.kubectl("delete pod db-0 -n canary --force --wait=false") // kubectl might wait for the end of the new Pod
	o.kubectl("wait pod/db-0 -n canary --for=create --timeout=120s")
	o.has("pods -n canary", images, "i:1 i:2")
}

// undeleteStuckRollout has a Deployment of which only the old Pods can run.
func undeleteStuckRollout(o operator) {
	o.namespace("stuck")
	o.create("stuck", workload("Deployment", "web", "replicas: 1", ""))
	o.kubectl("rollout status deploy/web -n stuck --timeout=120s")
	o.kubectl(`patch deploy/web -n stuck -p {"spec":{"template":{"spec":{"schedulerName":"none"}}}}`)
	o.kubectl("wait deploy/web -n stuck --for=jsonpath={.status.replicas}=2 --timeout=120s")
	o.kubectl("delete deploy/web -n stuck --cascade=foreground --timeout=120s")
	o.written(o.keelsonctl("undelete deploy/web -n stuck --apply", 0), "replicasets.apps/", 2)
	o.kubectl("wait deploy/web -n stuck --for=jsonpath={.status.availableReplicas}=1 --timeout=120s")
}

// undeleteAdmitted has a LimitRange that is newer than a Pod.
func undeleteAdmitted(o operator) {
	o.namespace("limits")
	o.create("limits", `{apiVersion: v1, kind: Pod, metadata: {name: cache}, spec: {containers: [{name: c, image: i}]}}
---
{apiVersion: v1, kind: LimitRange, metadata: {name: small}, spec: {limits: [{type: Container, default: {memory: 128Mi}}]}}`)
	o.kubectl("delete ns limits --timeout=120s")
	o.keelsonctl("undelete ns/limits --apply", 0)
	o.has("pod/cache -n limits", "{.spec.containers[0].resources}", "{}")
	o.kubectl("delete pod cache -n limits")
	o.keelsonctl("undelete pod/cache -n limits --dry-run", 0, "admission control sets")
	o.keelsonctl("undelete pod/cache -n limits --apply", 0, "admission control sets", "spec.containers[c].resources")
}

// revertNodePorts puts two ports back, of which another Service has taken one.
func revertNodePorts(o operator) {
	o.kubectl("create ns ports")
	o.kubectl("create service nodeport in -n ports --tcp=80 --tcp=81 --tcp=82")
	ports := strings.Fields(o.kubectl("get svc/in -n ports -o jsonpath={.spec.ports[*].nodePort}"))
	then := o.now()
	o.kubectl(`patch svc/in -n ports --type=json -p [{"op":"remove","path":"/spec/ports/2"},{"op":"remove","path":"/spec/ports/1"}]`)
	o.kubectl("create service nodeport other -n ports --tcp=80 --node-port=" + ports[1])
	o.keelsonctl("revert svc/in -n ports --apply --to "+then, 1, "stored a different value for spec.ports[81,TCP].nodePort")
	o.has("svc/in -n ports", "{.spec.ports[2].nodePort}", ports[2])
	o.kubectl("delete svc/other -n ports")
	o.keelsonctl("revert svc/in -n ports --apply --to "+then, 0)
	o.has("svc/in -n ports", "{.spec.ports[*].nodePort}", strings.Join(ports, " "))
}

// revertKeptFields has replicas of an autoscaler and of a person, a finalizer, and a counter of kube-apiserver.
func revertKeptFields(o operator) {
	o.kubectl("create ns kept")
	o.create("kept", strings.Join([]string{
		workload("Deployment", "auto", "replicas: 1", ""), workload("Deployment", "manual", "replicas: 1", ""), workload("DaemonSet", "agent", "", ""),
	}, "\n---\n"))
	then := o.now()
	o.kubectl(`patch deploy/auto -n kept --subresource=scale --field-manager=autoscaler --type=merge -p {"spec":{"replicas":3}}`)
	o.kubectl(`patch deploy/auto -n kept --field-manager=operator --type=merge -p {"metadata":{"finalizers":["example.com/balancer"]}}`)
	o.kubectl("scale deploy/manual -n kept --replicas=3")
	o.kubectl("set image deploy/auto ds/agent -n kept c=i:2")
	o.kubectl("autoscale deploy/auto -n kept --min=3 --max=3")
	o.keelsonctl("revert -n kept --apply --to "+then, 0, "spec.replicas is not reverted to 1")
	o.has("deploy,ds -n kept", "{.items[*].spec.replicas},{..image},{..finalizers[*]}", "3 1,i:1 i:1 i:1,example.com/balancer")
}

func undeleteDeadAPI(o operator) {
	o.kubectl("create ns adapter")
	o.kubectl("create cm rules -n adapter --from-literal=a=b")
	o.create("adapter", `{apiVersion: apiregistration.k8s.io/v1, kind: APIService, metadata: {name: v1.dead.example.com}, spec: {group: dead.example.com,
  version: v1, groupPriorityMinimum: 100, versionPriority: 100, insecureSkipTLSVerify: true, service: {namespace: adapter, name: none}}}`)
	o.kubectl("delete ns adapter --wait=false")
	o.kubectl("wait ns/adapter --for=condition=NamespaceDeletionDiscoveryFailure --timeout=120s")
	advice := strings.Split(o.keelsonctl("undelete ns/adapter --apply -o json", 1, "kubectl delete apiservice/v1.dead.example.com"), `\"`)
	o.kubectl(strings.TrimPrefix(advice[1], "kubectl "))
	o.keelsonctl(strings.TrimPrefix(advice[3], "keelsonctl "), 0)
	o.has("cm/rules -n adapter", "{.data.a}", "b")
	o.has("apiservice/v1.dead.example.com", "{.spec.service.name}", "none")
}
