// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"strings"
	"testing"

	"keelson.io/keelson/test/e2e/controlplane"
)

// TestUndoWithObstacles has owners, volumes and earlier runs in the way.
func TestUndoWithObstacles(t *testing.T) {
	if env.store != controlplane.StoreKeelson {
		t.Skip("etcd has no history beyond compactions")
	}
	cluster := startAged(t, "obstacles", env.options)
	ctl := build(t, env.builder.Keelsonctl)
	store := cluster.Store()
	flags := append([]string{"--endpoints", store.Members()[0].ClientURL()}, store.ToolFlags()...)
	for name, test := range map[string]func(operator){
		"tenant": undeleteTenant, "refused owner": undeleteRefusedOwner, "held volume": undeleteHeldVolume, "unfinished": revertUnfinished,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(operator{t, cluster, ctl, flags})
		})
	}
}

// plainOwner returns a reference to an owner that does not create its dependents again.
func (o operator) plainOwner(version, kind, name, namespace string) string {
	return strings.Replace(o.owner(version, kind, name, namespace), ", controller: true", "", 1)
}

// undeleteTenant has a namespace that an object of cluster scope owns.
func undeleteTenant(o operator) {
	o.kubectl("create clusterrole tenant --verb=get --resource=pods")
	o.create("default", "{apiVersion: v1, kind: Namespace, metadata: {name: tenant, "+o.plainOwner("rbac.authorization.k8s.io/v1", "ClusterRole", "tenant", "default")+"}}")
	o.kubectl("create cm settings -n tenant --from-literal=a=b")
	o.kubectl("delete clusterrole tenant")
	o.kubectl("wait ns/tenant --for=delete --timeout=120s")
	o.keelsonctl("undelete clusterrole/tenant --apply", 0)
	o.has("cm/settings -n tenant", "{.data.a}", "b")
	o.has("ns/tenant", "{.metadata.ownerReferences[0].uid}", o.kubectl("get clusterrole/tenant -o jsonpath={.metadata.uid}"))
}

// undeleteRefusedOwner repeats the command after a quota has refused an owner.
func undeleteRefusedOwner(o operator) {
	o.kubectl("create ns berth")
	o.kubectl("create service clusterip owner -n berth --tcp=80")
	o.create("berth", "{apiVersion: v1, kind: ConfigMap, metadata: {name: key, "+o.plainOwner("v1", "Service", "owner", "berth")+"}, data: {a: b}}")
	o.kubectl("delete svc owner -n berth")
	o.kubectl("wait cm/key -n berth --for=delete --timeout=120s")
	o.kubectl("create quota none -n berth --hard=services=0")
	o.keelsonctl("undelete svc/owner -n berth --apply", 1, "still missing that owner reference", "configmaps/key failed")
	o.kubectl("delete quota none -n berth")
	o.keelsonctl("undelete svc/owner -n berth --apply", 0, "configmaps/key created")
	o.has("cm/key -n berth", "{.metadata.ownerReferences[0].uid}", o.kubectl("get svc/owner -n berth -o jsonpath={.metadata.uid}"))

	// An operator has been faster, it differs from the deleted object.
	o.kubectl("create cm seed -n berth --from-literal=a=old")
	o.kubectl("delete cm seed -n berth")
	o.kubectl("create cm seed -n berth --from-literal=a=new")
	_, rest, _ := strings.Cut(o.keelsonctl("undelete cm/seed -n berth --apply", 1, "it differs from the deleted object"), `"keelsonctl `)
	advice, _, _ := strings.Cut(rest, `"`)
	o.follow(o.TempDir(), "keelsonctl "+strings.Replace(advice, "--dry-run", "--apply", 1))
	o.has("cm/seed -n berth", "{.data.a}", "old")
}

// undeleteHeldVolume has a PVC whose volume can't come back yet.
func undeleteHeldVolume(o operator) {
	o.kubectl("create ns hold")
	o.create("hold", `{apiVersion: v1, kind: PersistentVolume, metadata: {name: held, finalizers: [example.com/hold]}, spec: {storageClassName: held,
  capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], hostPath: {path: /held}, persistentVolumeReclaimPolicy: Retain}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, spec: {storageClassName: held, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}`)
	o.kubectl("wait pvc/data -n hold --for=jsonpath={.status.phase}=Bound --timeout=120s")
	o.kubectl("delete pvc data -n hold")
	o.kubectl("delete pv held --wait=false")
	o.keelsonctl("undelete pvc/data -n hold --apply --wait 1s", 1, "persistentvolumes/held waits for the finalizer example.com/hold", "nothing is written")
	o.has("pvc -n hold", "{.items}", "[]")
	o.keelsonctl("undelete pvc/data -n hold --apply --wait 1s --partial", 1, "it is waiting for its PV held")
	o.has("pvc/data -n hold", "{.spec.volumeName}", "held")
}

// revertUnfinished has a half-created object, one that is being deleted, and one that was replaced.
func revertUnfinished(o operator) {
	o.kubectl("create ns mooring")
	o.kubectl("create cm half -n mooring --from-literal=a=b")
	o.kubectl("create cm replaced -n mooring --from-literal=a=b")
	o.create("mooring", "{apiVersion: v1, kind: ConfigMap, metadata: {name: held, finalizers: [example.com/hold]}}")
	then := o.now()
	o.kubectl("delete cm half held replaced -n mooring --wait=false")
	o.kubectl("create cm half -n mooring --from-literal=a=b --field-manager=keelsonctl-undelete")
	o.kubectl("create cm replaced -n mooring --from-literal=a=c --field-manager=bad")
	o.keelsonctl("revert cm -n mooring --by bad --prune --apply --since "+then, 0, "it replaced an older object")
	o.keelsonctl("revert cm -n mooring --apply --wait 1s --partial --to "+then, 1, "configmaps/held failed the object is still being deleted")
	o.has("cm/half -n mooring --show-managed-fields", "{.metadata.managedFields[*].manager}", "kubectl-create")
	o.has("cm/replaced -n mooring", "{.data.a}", "b")
}
