// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"
)

// TestUndoByDefault undoes common mistakes on a member that has no flag for it and no backups. kube-apiserver encrypts
// the Secrets.
func TestUndoByDefault(t *testing.T) {
	needKeelson(t)
	opts := env.options
	opts.CompactionEvery = time.Hour
	opts.Nodes = 1
	opts.EncryptionFile = filepath.Join(env.builder.RepoDir(), "test", "e2e", "testdata", "encryption.yaml")
	cluster := startCluster(t, "default", opts)
	ctl := build(t, env.builder.Keelsonctl)
	flags := append([]string{"--encryption-config", opts.EncryptionFile}, cluster.Store().MemberFlags()...)
	for name, test := range map[string]func(operator){
		"release": undoRelease, "file": undoFile, "held PVC": undoHeldPVC, "stuck Pod": undoStuckPod, "Node": undoNode,
		"inside Helm": undoInsideHelm, "hint": undoByHint, "differences": undoWithDifferences, "inner owner": undoInnerOwner,
		"old rescue": undoBesideOldRescue, "owned Secret": undoWithoutOwnedSecret,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(operator{t, cluster, ctl, flags})
		})
	}
}

// undoLater runs a command after two compactions.
func (o operator) undoLater(line string) string {
	o.Helper()
	o.compact()
	o.compact()
	return o.keelsonctl(line+" --apply", 0)
}

// followAll runs the commands that an output has on lines of their own.
func (o operator) followAll(out string) {
	o.Helper()
	for line := range strings.Lines(out) {
		if args, ok := strings.CutPrefix(line, "    keelsonctl "); ok {
			o.keelsonctl(args, 0)
		} else if strings.HasPrefix(line, "    kubectl ") {
			o.follow(o.TempDir(), line)
		}
	}
}

func undoRelease(o operator) {
	const chart = " shop testdata/shop -n shop --set class=none"
	o.helm("install" + chart + " --create-namespace")
	o.helm("upgrade" + chart + ",release=2")
	state := func() string {
		return o.helm("history shop -n shop") + o.helm("get manifest shop -n shop") + o.kubectl("get secret/password cm/settings -n shop -o jsonpath={..data}")
	}
	want := state()
	wantOldState := func(mistake string) {
		if got := state(); got != want {
			o.Errorf("after the undo of %s:\n%s\nwant\n%s", mistake, got, want)
		}
	}
	o.kubectl("delete ns shop --timeout=120s")
	o.undoLater("undelete ns/shop")
	wantOldState("the deletion")

	then := o.now()
	o.helm("uninstall shop -n shop")
	if out := o.undoLater("undelete -n shop --since " + then); strings.Contains(out, "namespaces/shop") {
		o.Errorf("the namespace is back, and is still offered:\n%s", out)
	}
	wantOldState("the uninstall")

	o.kubectl("wait pod/db-0 -n shop --for=create --timeout=120s")
	then = o.now()
	o.helm("upgrade" + chart + ",release=3")
	o.followAll(o.undoLater("revert -n shop --to " + then))
	wantOldState("the upgrade")
	o.helm("upgrade" + chart + ",release=4")
}

func undoFile(o operator) {
	file := filepath.Join(o.TempDir(), "app.yaml")
	check(o.T, os.WriteFile(file, []byte(`---
{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {password: old}}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: app}}`), 0o600))
	o.kubectl("create ns app")
	o.kubectl("apply -n app -f " + file)
	then := o.now()
	o.kubectl("delete -n app -f " + file)
	withoutKey := operator{o.T, o.cluster, o.ctl, o.cluster.Store().MemberFlags()}
	withoutKey.keelsonctl("undelete -n app --apply --since "+then, 1, "--encryption-config", "nothing is written")
	o.has("sa/app -n app --ignore-not-found", "{.kind}", "")
	o.undoLater("undelete -n app --since " + then)
	o.has("sa/app secret/db -n app", "{..data.password}", "b2xk")

	then = o.now()
	o.kubectl(`patch secret/db -n app -p {"stringData":{"password":"new"}}`)
	o.undoLater("revert -n app --to " + then)
	o.has("secret/db -n app", "{.data.password}", "b2xk")
}

// undoHeldPVC deletes one PVC of a StatefulSet that would delete the other one when it is scaled down. The second time,
// the Pod is deleted, too, and gets an empty volume.
func undoHeldPVC(o operator) {
	o.namespace("held")
	for _, name := range []string{"a", "b", "c"} {
		o.create("held", `{apiVersion: v1, kind: PersistentVolume, metadata: {name: held-`+name+`}, spec: {storageClassName: held,
  capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], hostPath: {path: /held}, persistentVolumeReclaimPolicy: Delete}}`)
	}
	// The scheduler sometimes parks a Pod for minutes if its PVC is bound during an attempt.
	node := o.kubectl("get nodes --field-selector metadata.name!=spare -o jsonpath={.items[0].metadata.name}")
	o.create("held", `{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: db}, spec: {replicas: 2, selector: {matchLabels: {app: db}},
  persistentVolumeClaimRetentionPolicy: {whenScaled: Delete},
  template: {metadata: {labels: {app: db}}, spec: {nodeName: `+node+`, containers: [{name: c, image: i}]}},
  volumeClaimTemplates: [{metadata: {name: data}, spec: {storageClassName: held, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]}}`)
	volumes := func() string {
		o.kubectl("rollout status sts/db -n held --timeout=120s")
		o.kubectl("wait pvc --all -n held --for=jsonpath={.status.phase}=Bound --timeout=120s")
		return o.kubectl("get pvc -n held -o jsonpath={..volumeName}{..deletionTimestamp}")
	}
	want := volumes()
	deleteAndFollow := func(flags string) {
		o.kubectl("delete pvc/data-db-0 -n held --wait=false")
		o.followAll(o.keelsonctl("undelete pvc/data-db-0 -n held --apply --wait 1s "+flags, 1, "Scale statefulset/db -n held to 0 first"))
		if got := volumes(); got != want {
			o.Fatalf("the volumes are %s, want %s", got, want)
		}
	}
	deleteAndFollow("")

	o.kubectl("delete pvc/data-db-0 -n held --wait=false")
	o.kubectl("delete pod/db-0 -n held --force --wait=false") // kubectl might wait for the end of the new Pod
	o.kubectl("wait pod/db-0 -n held --for=create --timeout=120s")
	if got := volumes(); got == want {
		o.Fatal("the new Pod has the old volume")
	}
	out := o.keelsonctl("undelete pvc/data-db-0 -n held --apply", 1, "#a-pvc-has-a-new-volume")
	deleteAndFollow(regexp.MustCompile(`--since rev:\d+`).FindString(out))
}

func undoStuckPod(o operator) {
	o.namespace("stuck")
	o.create("stuck", `{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: db}, spec: {selector: {matchLabels: {app: db}},
  template: {metadata: {labels: {app: db}}, spec: {containers: [{name: c, image: i}]}}}}`)
	o.kubectl("rollout status sts/db -n stuck --timeout=120s")
	revert := "revert -n stuck --apply --to " + o.now()
	o.kubectl(`patch sts/db -n stuck -p {"spec":{"template":{"spec":{"schedulerName":"none"}}}}`)
	o.kubectl("wait sts/db -n stuck --for=jsonpath={.status.observedGeneration}=2 --timeout=120s")
	o.kubectl("wait sts/db -n stuck --for=jsonpath={.status.updatedReplicas}=1 --timeout=120s")
	o.keelsonctl(revert, 1, "statefulsets.apps/db reverted", "kubectl delete pod db-0 -n stuck")
	o.followAll(o.keelsonctl(revert, 1, "kubectl delete pod db-0 -n stuck"))
	o.keelsonctl(revert, 0)
	o.kubectl("rollout status sts/db -n stuck --timeout=120s")
}

// undoNode also has a user whom RBAC refuses.
func undoNode(o operator) {
	o.create("default", "{apiVersion: v1, kind: Node, metadata: {name: spare}}")
	o.kubectl(`patch node/spare -p {"spec":{"taints":[{"key":"gpu","effect":"NoSchedule"}]}}`)
	o.kubectl("delete node/spare")
	config, err := clientcmd.LoadFromFile(o.cluster.Kubeconfig())
	check(o.T, err)
	for _, user := range config.AuthInfos {
		user.Impersonate = "locked-out"
	}
	locked := filepath.Join(o.TempDir(), "kubeconfig")
	check(o.T, clientcmd.WriteToFile(*config, locked))
	o.keelsonctl("undelete node/spare --apply --kubeconfig "+locked, 1, "super-admin.conf")
	o.keelsonctl("undelete node/spare --apply --other-cluster --kubeconfig "+locked, 1, "super-admin.conf")
	o.undoLater("undelete node/spare")
	o.has("node/spare", "{.spec.taints[0].key}", "gpu")
}
