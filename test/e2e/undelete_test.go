// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"keelson.io/keelson/test/e2e/controlplane"
	"keelson.io/keelson/test/harness"
)

// TestUndo undoes mistakes on a cluster that encrypts its Secrets.
func TestUndo(t *testing.T) {
	if env.store != controlplane.StoreKeelson {
		t.Skip("etcd has no history beyond compactions")
	}
	opts := env.options
	opts.CompactionEvery = time.Hour
	opts.Nodes = 1
	opts.StoreArgs = []string{harness.KeepNoSecrets}
	opts.EncryptionFile = filepath.Join(env.builder.RepoDir(), "test", "e2e", "testdata", "encryption.yaml")
	cluster := startAged(t, "undo", opts)
	o := operator{T: t, cluster: cluster, ctl: build(t, env.builder.Keelsonctl)}
	o.flags = append([]string{"--endpoints", cluster.Store().Members()[0].ClientURL()}, cluster.Store().ToolFlags()...)
	with := func(test func(operator)) func(*testing.T) {
		return func(t *testing.T) {
			test(operator{t, cluster, o.ctl, append([]string{"--encryption-config", opts.EncryptionFile}, o.flags...)})
		}
	}
	t.Run("thousand", with(revertThousand)) // alone, because it logs times
	t.Run("all", func(t *testing.T) {
		for name, test := range map[string]func(operator){
			"namespace": undeleteNamespace, "definition": undeleteCRD, "pods": undeletePods, "interrupted": undeleteInterrupted,
			"refusals": undoRefusals, "to": revertTo, "by": revertBy, "release": revertRelease, "long ago": undeleteLongAgo,
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				with(test)(t)
			})
		}
	})
}

// save takes a snapshot, and returns its backup location.
func (o operator) save() string {
	location := filepath.Join(o.TempDir(), "backups")
	o.must("", o.ctl, append([]string{"snapshot", "save", location}, o.flags[2:]...)...)
	return location
}

// owner returns a reference to the controller of an object.
func (o operator) owner(version, kind, name, namespace string) string {
	uid := o.kubectl(fmt.Sprintf("get %s %s -n %s -o jsonpath={.metadata.uid}", kind, name, namespace))
	return fmt.Sprintf("ownerReferences: [{apiVersion: %s, kind: %s, name: %s, uid: %s, controller: true}]", version, kind, name, uid)
}

// crdManifest returns the CRD of a kind whose status is no subresource.
func crdManifest(kind string) string {
	return fmt.Sprintf(`{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: %[2]ss.undo.example.com},
  spec: {group: undo.example.com, scope: Namespaced, names: {kind: %[1]s, plural: %[2]ss},
    versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}`,
		kind, strings.ToLower(kind))
}

func undeleteNamespace(o operator) {
	o.kubectl("create -f testdata/volumes.yaml")
	o.helm("install shop testdata/shop -n shop --create-namespace")
	o.helm("upgrade shop testdata/shop -n shop --set release=2")
	o.create("shop", crdManifest("Crane"))
	awaitCRD(o.T, o.cluster, "cranes.undo.example.com")
	o.create("shop", "{apiVersion: undo.example.com/v1, kind: Crane, metadata: {name: tower}}")
	tower := o.owner("undo.example.com/v1", "Crane", "tower", "shop")
	o.create("shop", "{apiVersion: undo.example.com/v1, kind: Crane, metadata: {name: jib, "+tower+"}}")
	o.create("shop", "{apiVersion: v1, kind: Secret, metadata: {name: hook, "+o.owner("undo.example.com/v1", "Crane", "jib", "shop")+"}, stringData: {a: b}}")
	o.kubectl(`patch sa default -n shop -p {"imagePullSecrets":[{"name":"registry"}]}`)
	o.kubectl("rollout status sts/db -n shop --timeout=120s")
	o.has("pvc/data-db-0 -n shop", "{.spec.volumeName}", "first")
	address := o.kubectl("get svc/db -n shop -o jsonpath={.spec.clusterIP}:{.spec.ports[0].nodePort}")
	location := o.save()
	o.create("shop", "{apiVersion: v1, kind: Secret, metadata: {name: late}, stringData: {a: b}}")
	o.kubectl("delete secret late -n shop") // and stays deleted

	o.kubectl("delete ns shop --timeout=120s")
	o.kubectl("wait pv/first --for=jsonpath={.status.phase}=Released --timeout=120s")
	o.compact()
	o.keelsonctl("undelete ns/shop --dry-run", 1, "secrets/password failed the history has only its name", "pass the backup location with --fallback", "nothing was changed")
	o.has("pv/first", "{.status.phase}", "Released")
	o.written(o.keelsonctl("undelete ns/shop --apply --fallback "+location, 0, "controllers manage them", "1 pods", "with its old PV first"), "secrets/", 4)

	o.kubectl("wait pvc/data-db-0 -n shop --for=jsonpath={.status.phase}=Bound --timeout=120s")
	o.has("pvc/data-db-0 -n shop", "{.spec.volumeName}", "first")
	o.has("secret/password -n shop", "{.data.value}", "aHVudGVyMg==")
	o.has("svc/db -n shop", "{.spec.clusterIP}:{.spec.ports[0].nodePort}", address)
	o.has("sa/default -n shop", "{.imagePullSecrets[0].name}", "registry")
	o.has("cm/settings -n shop --show-managed-fields", "{.metadata.managedFields[*]['manager','operation']}", "helm Apply")
	for dependent, owner := range map[string]string{"crane/jib": "crane/tower", "secret/hook": "crane/jib"} {
		o.has(dependent+" -n shop", "{.metadata.ownerReferences[0].uid}", o.kubectl("get "+owner+" -n shop -o jsonpath={.metadata.uid}"))
	}
	o.written(o.keelsonctl("undelete ns/shop --apply --fallback "+location, 0, "namespaces/shop existed"), "", 0)
	o.helm("upgrade shop testdata/shop -n shop --set release=3")
	o.has("cm/settings -n shop", "{.data.release}", "3")
	o.helm("rollback shop 1 -n shop")
	o.has("cm/settings -n shop", "{.data.release}", "1")
	o.kubectl("rollout status sts/db -n shop --timeout=120s")

	since := o.now()
	o.helm("uninstall shop -n shop")
	o.keelsonctl("undelete secrets,cm,svc,sts -n shop --apply --since "+since, 0)
	o.helm("upgrade shop testdata/shop -n shop --set release=4")
}

// undeleteLongAgo has compactions, a restart and a change of leader between the deletion and the command.
func undeleteLongAgo(o operator) {
	o.keelsonctl("undelete ns/"+harness.DeletedNamespace+" --apply", 0)
	o.has("cm/settings -n "+harness.DeletedNamespace, "{.data.a}", "b")
}

func undeleteCRD(o operator) {
	o.create("default", crdManifest("Buoy"))
	awaitCRD(o.T, o.cluster, "buoys.undo.example.com")
	for _, namespace := range []string{"default", "kube-public"} {
		o.create(namespace, "{apiVersion: undo.example.com/v1, kind: Buoy, metadata: {name: red}, status: {id: b-17}}")
	}
	o.kubectl("delete crd buoys.undo.example.com")
	o.written(o.keelsonctl("undelete crd/buoys.undo.example.com --dry-run", 0, "not checked"), "", 3)
	o.written(o.keelsonctl("undelete crd/buoys.undo.example.com --apply", 0), "", 3)
	o.has("buoys -A", "{.items[*].status.id}", "b-17 b-17")

	// The garbage collector deletes the dependents of an owner.
	o.create("default", "{apiVersion: v1, kind: ConfigMap, metadata: {name: chain, "+o.owner("undo.example.com/v1", "Buoy", "red", "default")+"}, data: {a: b}}")
	o.kubectl("delete buoy red")
	o.kubectl("wait cm/chain --for=delete --timeout=120s")
	o.written(o.keelsonctl("undelete buoy/red --apply", 0), "", 2)
	o.has("cm/chain", "{.metadata.ownerReferences[0].uid}", o.kubectl("get buoy/red -o jsonpath={.metadata.uid}"))
}

// undeletePods does not wait for the end of the deletion.
func undeletePods(o operator) {
	o.kubectl("create ns yard")
	o.kubectl("wait sa/default -n yard --for=create --timeout=120s")
	node := o.kubectl("get nodes -o jsonpath={.items[0].metadata.name}")
	o.create("yard", `{apiVersion: v1, kind: Pod, metadata: {name: pinned}, spec: {nodeName: `+node+`, containers: [{name: c, image: i}]}}
---
{apiVersion: v1, kind: Pod, metadata: {name: spread, labels: {tenant: t}}, spec: {containers: [{name: c, image: i}], schedulerName: none,
  affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: zone, labelSelector: {}, matchLabelKeys: [tenant]}]}}}}
---
{apiVersion: batch/v1, kind: Job, metadata: {name: import}, spec: {backoffLimit: 0, template: {spec: {restartPolicy: Never, containers: [{name: c, image: i}]}}}}
---
{apiVersion: v1, kind: ResourceQuota, metadata: {name: few}, spec: {hard: {services: 5}}}`)
	o.kubectl("wait job/import -n yard --for=jsonpath={.status.active}=1 --timeout=120s")
	o.kubectl("delete ns yard --wait=false")
	o.written(o.keelsonctl("undelete ns/yard --apply", 0, "is still being deleted", "jobs.batch/import created", "1 pods"), "pods/", 2)
	o.has("pod/pinned -n yard --show-managed-fields", "{.spec.nodeName}{.metadata.managedFields[0].manager}", node+"kubectl-create")

	// Another Service takes the address.
	o.kubectl("create service clusterip a -n default --tcp=80")
	address := o.kubectl("get svc/a -n default -o jsonpath={.spec.clusterIP}")
	o.kubectl("delete svc a -n default")
	o.kubectl("create service clusterip b -n default --tcp=80 --clusterip=" + address)
	o.keelsonctl("undelete svc/a --apply", 1, "it has new addresses", "stored a different value for spec.clusterIP")
}

// undeleteInterrupted kills the command among its writes.
func undeleteInterrupted(o operator) {
	const objects = 200
	o.kubectl("create ns dock")
	var manifests strings.Builder
	for i := range objects {
		fmt.Fprintf(&manifests, "---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: c%d, labels: {a: b}}}\n", i)
	}
	o.create("dock", manifests.String())
	o.kubectl("delete --raw /api/v1/namespaces/dock/configmaps?labelSelector=a")
	configMaps := o.cluster.Client().CoreV1().ConfigMaps("dock")
	watch, err := configMaps.Watch(o.Context(), metav1.ListOptions{LabelSelector: "a"})
	check(o.T, err)
	defer watch.Stop()
	cmd := exec.CommandContext(o.Context(), o.ctl, append([]string{"undelete", "cm", "-n", "dock", "--apply"}, o.flags...)...)
	cmd.Env = append(os.Environ(), "KUBECONFIG="+o.cluster.Kubeconfig())
	check(o.T, cmd.Start())
	select {
	case <-watch.ResultChan():
	case <-time.After(stepTimeout):
		o.Error("nothing is created")
	}
	_ = cmd.Process.Kill() // it may have ended
	_ = cmd.Wait()
	o.keelsonctl("undelete cm -n dock --apply", 0)
	o.has("cm -n dock -l a --show-managed-fields", "{.items[*].metadata.managedFields[*].manager}", strings.TrimSpace(strings.Repeat("kubectl-create ", objects)))
}

func undoRefusals(o operator) {
	o.kubectl("create ns quay")
	o.create("quay", "{apiVersion: v1, kind: ConfigMap, metadata: {name: held, finalizers: [example.com/hold]}}\n---\n"+
		"{apiVersion: v1, kind: ConfigMap, metadata: {name: gone}}")
	o.kubectl("delete cm held gone -n quay --wait=false")
	o.keelsonctl("undelete cm/held -n quay --apply --wait 1s", 1, "is waiting for the finalizer example.com/hold")
	o.keelsonctl("undelete cm/never -n quay --apply", 1, "no deletion")
	o.keelsonctl("undelete cm/gone -n quay --apply --kubeconfig "+env.cluster.Kubeconfig(), 1, "does not run on this store")
	o.keelsonctl("undelete cm/gone -n quay --apply --context none", 1, `"none"`)
	o.keelsonctl("revert -n quay --by kubectl --since rev:1", 1, "changed by kube-controller-manager, kubectl-create")
}
