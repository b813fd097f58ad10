// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"keelson.io/keelson/test/e2e/controlplane"
	"keelson.io/keelson/test/harness"
)

// TestUndoPlan has the parts of a plan that need kube-apiserver: the dry run, conversions, and the advice.
func TestUndoPlan(t *testing.T) {
	if env.store != controlplane.StoreKeelson {
		t.Skip("etcd has no history beyond compactions")
	}
	opts := env.options
	opts.CompactionEvery = time.Hour
	opts.Nodes = 1
	opts.StoreArgs = []string{harness.KeepNoSecrets}
	cluster := startAged(t, "plan", opts)
	ctl := build(t, env.builder.Keelsonctl)
	store := cluster.Store()
	flags := append([]string{"--endpoints", store.Members()[0].ClientURL()}, store.ToolFlags()...)
	t.Run("all", func(t *testing.T) {
		for name, test := range map[string]func(operator){
			"order": planOrder, "policy": planWithPolicy, "dead webhook": planWithDeadWebhook, "null": planWithNull, "until": planUntil,
			"conversion": planWithConversion, "lost volume": planWithLostVolume, "inputs": planInputsFirst, "replicas": planReplicas,
			"access": planWithAccess, "status": planWithStatus, "input below a webhook": planInputBelowWebhook,
			"rename": planRename, "failed swap": planFailedSwap, "resize": planResize, "sidecar": planWithSidecar,
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				test(operator{t, cluster, ctl, flags})
			})
		}
	})
	// Alone, because all new Pods get the default class.
	t.Run("priority", func(t *testing.T) { planWithoutPriorityClass(operator{t, cluster, ctl, flags}) })
	// Alone, because it looks at the deletions of the whole cluster.
	t.Run("reach", func(t *testing.T) { planBeyondNamespace(operator{t, cluster, ctl, flags}) })
	// Alone, because it compacts, and undeletes in the whole cluster.
	t.Run("finalizer", func(t *testing.T) { planWithFinalizer(operator{t, cluster, ctl, flags}) })
}

// follow runs a line of advice in a directory, as a person would paste it.
func (o operator) follow(dir, line string) {
	o.Helper()
	const script = `cd "$0" && k=$1 && c=$2 && kubectl() { "$k" "$@"; } && keelsonctl() { "$c" "$@"; } && `
	o.must("", "sh", "-c", script+line, dir, env.options.Kubernetes.Kubectl, o.ctl)
}

func planOrder(o operator) {
	o.kubectl("create ns order")
	o.kubectl("create cm a -n order --from-literal=a=good")
	o.kubectl("create role z -n order --verb=get --resource=pods")
	then := o.now()
	o.kubectl(`patch cm a -n order -p {"data":{"a":"bad"}}`)
	o.kubectl("delete role z -n order")
	o.kubectl("create sa new -n order")
	const plan = "order serviceaccounts/new pruned - order roles.rbac.authorization.k8s.io/z created " +
		"it gives access back: get pods order configmaps/a reverted data.a"
	for _, flag := range []string{"", " --dry-run", " --apply"} {
		o.keelsonctl("revert -n order --prune --include roles --to "+then+flag, 0, plan)
	}
}

// planWithPolicy has a policy that refuses a step. It stops nothing if the plan deletes it first.
func planWithPolicy(o operator) {
	o.kubectl("create ns policy")
	o.kubectl("create cm frozen -n policy --from-literal=a=good")
	o.kubectl("create deployment web -n policy --image=web:1 --replicas=0")
	o.kubectl("create sa gone -n policy")
	then := o.now()
	o.kubectl(`patch cm frozen -n policy -p {"data":{"a":"bad"}}`)
	o.kubectl("set image deploy/web -n policy web=web:2")
	o.kubectl("delete sa gone -n policy")
	o.create("policy", `{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy, metadata: {name: freeze}, spec: {validations: [{expression: "false"}],
  matchConstraints: {resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [configmaps], resourceNames: [frozen]}]}}}
---
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding, metadata: {name: freeze}, spec: {policyName: freeze, validationActions: [Deny]}}`)
	o.awaitRefusal("label cm/frozen -n policy a=b")
	o.keelsonctl("revert -n policy --apply --to "+then, 1, "configmaps/frozen failed", "nothing is written, because 1 step can't be done")
	o.has("deploy,sa -n policy", "{..image},{.items[?(@.metadata.name=='gone')].kind}", "web:2,")
	o.keelsonctl("revert cm/frozen deploy/web validatingadmissionpolicybinding/freeze -n policy --prune --apply --to "+then, 0,
		"configmaps/frozen reverted", "deployments.apps/web reverted", "/freeze pruned")
}

// planWithDeadWebhook has a refusal that a creation might have fixed, and has not.
func planWithDeadWebhook(o operator) {
	o.kubectl("create ns deaf")
	o.kubectl("create cm checked -n deaf --from-literal=a=good")
	o.kubectl("create deployment web -n deaf --image=web:1 --replicas=0")
	o.kubectl("create sa gone -n deaf")
	then := o.now()
	o.kubectl(`patch cm checked -n deaf -p {"data":{"a":"bad"},"metadata":{"labels":{"deaf":"yes"}}}`)
	o.kubectl("set image deploy/web -n deaf web=web:2")
	o.kubectl("delete sa gone -n deaf")
	o.create("deaf", `{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {name: deaf}, webhooks: [{name: deaf.example.com,
  sideEffects: None, admissionReviewVersions: [v1], clientConfig: {service: {namespace: deaf, name: none}}, objectSelector: {matchLabels: {deaf: "yes"}},
  rules: [{apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [configmaps]}]}]}`)
	o.awaitRefusal("label cm/checked -n deaf a=b")
	o.keelsonctl("revert -n deaf --apply --wait 1s --to "+then, 1, "serviceaccounts/gone created", "deployments.apps/web left out not reverted",
		"configmaps/checked failed", "Fix or revert the server of this webhook first", "With --partial, these steps run anyway")
	o.has("deploy/web -n deaf", "{..image}", "web:2")
	o.keelsonctl("revert -n deaf --apply --wait 1s --partial --to "+then, 1, "deployments.apps/web reverted")
}

func planWithNull(o operator) {
	const values = `{"limits":null,"list":[{"a":null}],"replicas":1}`
	o.kubectl("create ns nulls")
	o.create("nulls", crdManifest("Chart"))
	awaitCRD(o.T, o.cluster, "charts.undo.example.com")
	o.create("nulls", "{apiVersion: undo.example.com/v1, kind: Chart, metadata: {name: web}, values: "+values+"}")
	then := o.now()
	o.kubectl(`patch chart/web -n nulls --type=json -p [{"op":"replace","path":"/values","value":{"replicas":2}}]`)
	o.keelsonctl("revert -n nulls --apply --to "+then, 0)
	o.has("chart/web -n nulls", "{.values}", values)
}

// planUntil names its period by times.
func planUntil(o operator) {
	next := func() string {
		at := time.Now().Truncate(time.Second).Add(time.Second)
		eventually(o.T, "the next second", func() error {
			if time.Now().Before(at.Add(time.Millisecond)) {
				return errors.New("it has not begun")
			}
			return nil
		})
		return at.Format(time.RFC3339)
	}
	o.kubectl("create ns period")
	for _, name := range []string{"once", "twice", "later", "other"} {
		o.kubectl("create cm " + name + " -n period --from-literal=a=good")
	}
	o.kubectl("label cm once twice later -n period app=web")
	then := next()
	o.kubectl(`patch cm once twice other -n period -p {"data":{"a":"bad"}}`)
	until := next()
	o.kubectl(`patch cm twice later -n period -p {"data":{"a":"new"}}`)
	command := "revert -n period -l app=web --apply --to " + then + " --until " + until
	o.keelsonctl(command, 1, "configmaps/twice left out conflict: data.a changed again after --until")
	o.has("cm once twice later other -n period", "{.items[*].data.a}", "good new new bad")
	o.keelsonctl(command+" --force --exclude cm/twcie", 1, "--exclude configmaps/twcie matches no existing or deleted object")
	o.keelsonctl(command+" --force --exclude cm/twice", 0, "nothing to revert")
	o.keelsonctl(command+" --force --exclude cm/kube-root-ca.crt,ns/kube-system", 0)
	o.has("cm once twice later other -n period", "{.items[*].data.a}", "good good new bad")
	o.keelsonctl("revert -n period --to "+until+" --until "+then, 1, "--until is before the point in time")
}

// convertGates is a conversion webhook. A Gate has spec.host in v1beta1, and spec.hostname in v1.
func convertGates(w http.ResponseWriter, r *http.Request) {
	var review struct {
		Request struct {
			UID, DesiredAPIVersion string
			Objects                []map[string]any
		}
	}
	if err := json.NewDecoder(r.Body).Decode(&review); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	field := map[string]string{"undo.example.com/v1beta1": "host", "undo.example.com/v1": "hostname"}
	for _, gate := range review.Request.Objects {
		spec, _ := gate["spec"].(map[string]any)
		gate["spec"] = map[string]any{field[review.Request.DesiredAPIVersion]: spec[field[fmt.Sprint(gate["apiVersion"])]]}
		gate["apiVersion"] = review.Request.DesiredAPIVersion
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]any{ // kube-apiserver reports a lost answer
		"apiVersion": "apiextensions.k8s.io/v1", "kind": "ConversionReview",
		"response": map[string]any{"uid": review.Request.UID, "convertedObjects": review.Request.Objects, "result": map[string]any{"status": "Success"}},
	})
}

func planWithConversion(o operator) {
	server := httptest.NewTLSServer(http.HandlerFunc(convertGates))
	defer server.Close()
	const schema = "served: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}"
	o.kubectl("create ns gates")
	o.create("gates", fmt.Sprintf(`{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: gates.undo.example.com},
  spec: {group: undo.example.com, scope: Namespaced, names: {kind: Gate, plural: gates},
    conversion: {strategy: Webhook, webhook: {conversionReviewVersions: [v1], clientConfig: {url: %q, caBundle: %q}}},
    versions: [{name: v1beta1, storage: true, %s}, {name: v1, storage: false, %[3]s}]}}`, server.URL, bundleOf(server), schema))
	defer o.kubectl("delete crd/gates.undo.example.com")
	awaitCRD(o.T, o.cluster, "gates.undo.example.com")
	o.create("gates", "{apiVersion: undo.example.com/v1, kind: Gate, metadata: {name: a}, spec: {hostname: good}}")
	then := o.now()
	o.kubectl(`patch crd/gates.undo.example.com --type=json -p [{"op":"replace","path":"/spec/versions/0/storage","value":false},` +
		`{"op":"replace","path":"/spec/versions/1/storage","value":true}]`)
	eventually(o.T, "the new storage version", func() error {
		o.kubectl(fmt.Sprintf(`patch gates.v1.undo.example.com/a -n gates --type=merge -p {"spec":{"hostname":"bad-%d"}}`, time.Now().UnixNano()))
		if out := o.keelsonctl("get gates/a -n gates -o jsonpath={.apiVersion}", 0); out != "undo.example.com/v1" {
			return fmt.Errorf("it is stored as %s", out)
		}
		return nil
	})
	o.keelsonctl("revert -n gates --to "+then, 0, "only kube-apiserver can convert the object", "Pass --dry-run or --apply")
	o.keelsonctl("revert -n gates --apply --to "+then, 0, "gates.undo.example.com/a reverted spec.host")
	o.has("gates.v1.undo.example.com/a -n gates", "{.spec}", `{"hostname":"good"}`)
	o.keelsonctl("revert -n gates --apply --to "+then, 0, "nothing to revert")
}

func planWithLostVolume(o operator) {
	o.kubectl("create ns emptied")
	o.create("emptied", `{apiVersion: v1, kind: PersistentVolume, metadata: {name: emptied}, spec: {storageClassName: emptied,
  capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], hostPath: {path: /emptied}, persistentVolumeReclaimPolicy: Delete}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, spec: {storageClassName: emptied, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}`)
	o.kubectl("wait pvc/data -n emptied --for=jsonpath={.status.phase}=Bound --timeout=120s")
	o.kubectl("delete pvc data -n emptied")
	o.kubectl(`patch pv emptied -p {"metadata":{"finalizers":null}}`)
	o.kubectl("delete pv emptied")
	o.keelsonctl("undelete pvc/data -n emptied --apply -o json", 1, `"result": "created"`, "its PV emptied no longer exists", `"fields": [ "spec.volumeName" ]`)
}

// planWithFinalizer does all that the command advises, with a compaction in between.
func planWithFinalizer(o operator) {
	o.kubectl("create ns gitops")
	o.kubectl("create deployment operator -n gitops --image=i --replicas=0")
	o.kubectl("create secret generic token -n gitops --from-literal=a=b")
	o.create("gitops", "{apiVersion: v1, kind: ConfigMap, metadata: {name: shop, finalizers: [example.com/cleanup]}}")
	o.create("gitops", "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: orders, "+o.plainOwner("v1", "ConfigMap", "shop", "gitops")+"}, "+pvcSpec+"}")
	pvc := o.kubectl("get pvc/orders -n gitops -o jsonpath={.metadata.uid}")
	then := o.now()
	older := filepath.Join(o.TempDir(), "older")
	o.must("", o.ctl, append([]string{"snapshot", "save", older}, o.flags...)...)
	o.kubectl("delete deploy/operator secret/token -n gitops")
	o.kubectl("delete cm/shop -n gitops --wait=false")

	o.keelsonctl("undelete deploy -n gitops --since "+then, 1, "nothing is printed")
	lines := strings.Split(o.keelsonctl("undelete deploy,secret -n gitops --apply --wait 1s --since "+then, 1, "may start its controller", "nothing is written"), "\n")
	o.has("deploy,secret -n gitops", "{.items}", "[]")
	save, isFirst := strings.CutPrefix(lines[0], "first save the Secrets by running: ")
	if !isFirst {
		o.Fatalf("the first line is %q", lines[0])
	}
	dir := o.TempDir()
	o.follow(dir, save)
	if out := o.keelsonctl("undelete secret/token -n gitops --apply --context none", 1); !strings.HasPrefix(out, lines[0]) {
		o.Errorf("without a cluster, the advice is not first:\n%s", out)
	}
	o.keelsonctl("undelete cm/shop -n gitops --apply --wait 1s --snapshot "+older+"/latest", 1, "waits for the finalizer example.com/cleanup", "nothing is written")
	for _, line := range lines {
		if strings.HasPrefix(line, "    kubectl ") {
			o.follow(dir, line)
		}
	}
	o.kubectl("wait cm/shop -n gitops --for=delete --timeout=120s")
	o.compact()
	o.keelsonctl("undelete -A --apply --since "+then, 1, "pass the backup location with --fallback", "nothing is written, because the old content of secrets/token")
	o.written(o.keelsonctl("undelete -A --apply --since "+then+" --fallback "+filepath.Join(dir, "keelson-rescue"), 0), "", 3)
	o.has("secret/token -n gitops", "{.data.a}", "Yg==")
	o.has("pvc/orders -n gitops", "{.metadata.uid}{.metadata.deletionTimestamp}", pvc)
	o.keelsonctl("revert pvc -n gitops --apply --to "+then, 0)
	o.has("pvc/orders -n gitops", "{.metadata.ownerReferences[0].uid}", o.kubectl("get cm/shop -n gitops -o jsonpath={.metadata.uid}"))
}
