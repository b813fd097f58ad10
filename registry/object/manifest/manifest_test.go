// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/json"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/yaml"

	"keelson.io/keelson/registry"
)

func parse(t *testing.T, text string) *unstructured.Unstructured {
	t.Helper()
	o := &unstructured.Unstructured{}
	data, err := yaml.YAMLToJSON([]byte(text))
	if err == nil {
		err = json.Unmarshal(data, &o.Object)
	}
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func TestFind(t *testing.T) {
	for _, r := range registry.Resources() {
		if found, ok := Find(r.Plural + "." + r.Group); !ok || found.Resource != r {
			t.Errorf("%+v is found as %+v", r, found)
		}
	}
	stable := map[string]bool{} // by the name of the resource
	for kind := range scheme.Scheme.AllKnownTypes() {
		plural, singular := meta.UnsafeGuessKindToResource(kind)
		if want, ok := Find(plural.Resource + "." + plural.Group); ok {
			if found, _ := Find(singular.Resource + "." + singular.Group); found.Resource != want.Resource {
				t.Errorf("%s is found as %+v", singular.Resource, found)
			}
			stable[want.Plural] = stable[want.Plural] || !strings.Contains(kind.Version, "alpha") && !strings.Contains(kind.Version, "beta")
		}
	}
	for plural, stable := range stable {
		if found, _ := Find(plural); found.Unstable() == stable {
			t.Errorf("%s: has a stable version: %v", plural, stable)
		}
	}
	for name, want := range map[string]string{
		"deploy": "deployments", "Deployment": "deployments", "deployments.v1.apps": "deployments", "svc": "services", "ep": "endpoints",
		"no": "nodes", "ns": "namespaces", "crd": "customresourcedefinitions", "apiservice": "apiservices", "networkpolicy": "networkpolicies",
		"deployments.batch": "", "": "",
	} {
		if found, _ := Find(name); found.Plural != want {
			t.Errorf("%q is %q, want %q", name, found.Plural, want)
		}
	}
}

func TestChanges(t *testing.T) {
	before := parse(t, `
metadata: {name: a, labels: {example.com/tier: web}}
spec: {replicas: 1, containers: [{name: web, image: a}, {name: log, image: l}], args: [x, y], gone: 1}
status: {conditions: [{type: Ready, status: "False"}]}`)
	after := parse(t, `
metadata: {name: a, labels: {example.com/tier: db}}
spec: {replicas: 1, containers: [{name: log, image: l}, {name: web, image: b}, {name: new}], args: [x, z], more: {a: 1}}
status: {conditions: [{type: Ready, status: "True"}]}`)
	want := []string{
		"metadata.labels[example.com/tier]", "spec.args[1]", "spec.containers[new]", "spec.containers[web].image", "spec.gone", "spec.more",
		"status.conditions[Ready].status",
	}
	if got := Changes(before, after); !slices.Equal(got, want) {
		t.Errorf("%q\nwant\n%q", got, want)
	}
}

func TestOwner(t *testing.T) {
	o := parse(t, `
metadata:
  managedFields:
  - {manager: kubectl, fieldsV1: {"f:spec": {"f:replicas": {}, "f:paused": {}}}}
  - {manager: controller, fieldsV1: {"f:status": {"f:conditions": {'k:{"type":"Ready"}': {"f:count": {}}}}}}
  - {manager: controller, fieldsV1: {"f:metadata": {"f:labels": {"f:a": {}}}}}`)
	const count, replicas, paused, label = "status.conditions[Ready].count", "spec.replicas", "spec.paused", "metadata.labels[a]"
	all := []string{"kubectl", "controller", "other"}
	for _, test := range []struct {
		managers, changed []string
		want              string
	}{
		{all, []string{replicas}, "kubectl"},
		{all, []string{count}, "controller"},
		{all, []string{count, replicas}, ""},
		{all, []string{count, replicas, paused}, "kubectl"},
		{all, []string{count, replicas, label}, "controller"},
		{[]string{"controller"}, []string{replicas, count, paused}, "controller"},
		{all, []string{"spec.gone"}, ""},
		{all, nil, ""},
	} {
		if owner := Owner(o, test.managers, test.changed); owner != test.want {
			t.Errorf("%v of %v: %q, want %q", test.changed, test.managers, owner, test.want)
		}
	}
}

func TestRecreate(t *testing.T) {
	for _, test := range []struct {
		name, object, want string
		reason             Reason
	}{
		{"record fields", `
apiVersion: apps/v1
kind: Deployment
metadata: {name: a, uid: u, resourceVersion: "7", generation: 2, creationTimestamp: x, deletionTimestamp: y, finalizers: [foregroundDeletion, mine]}
spec: {replicas: 1}
status: {replicas: 1}`, "{apiVersion: apps/v1, kind: Deployment, metadata: {name: a, finalizers: [mine]}, spec: {replicas: 1}}", ""},
		{"volume of a controller", `
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: a, annotations: {pv.kubernetes.io/bound-by-controller: "yes", mine: b}}
spec: {volumeName: v}`, "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: a, annotations: {mine: b}}, spec: {}}", ""},
		{"volume of the user", "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: a}, spec: {volumeName: v}}",
			"{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: a}, spec: {volumeName: v}}", ""},
		{"token", "{apiVersion: v1, kind: Secret, metadata: {name: a}, type: kubernetes.io/service-account-token, data: {token: t}}",
			"{apiVersion: v1, kind: Secret, metadata: {name: a}, type: kubernetes.io/service-account-token}", ""},
		{"pod of a ReplicaSet", "{apiVersion: v1, kind: Pod, metadata: {ownerReferences: [{kind: ReplicaSet, controller: true}]}}", "", Controlled},
		{"pod that has ended", "{apiVersion: v1, kind: Pod, status: {phase: Succeeded}}", "", Finished},
		{"pod that its deletion has ended", "{apiVersion: v1, kind: Pod, metadata: {deletionGracePeriodSeconds: 30}, status: {phase: Failed}}",
			"{apiVersion: v1, kind: Pod, metadata: {}}", ""},
		{"Job that has ended", `{apiVersion: batch/v1, kind: Job, status: {conditions: [{type: Complete, status: "True"}]}}`, "", Finished},
		{"Job that has failed", `{apiVersion: batch/v1, kind: Job, status: {conditions: [{type: Failed, status: "True"}]}}`, "", Finished},
		{"run of a pipeline that has ended", `{apiVersion: tekton.dev/v1, kind: PipelineRun, status: {completionTime: "2026-12-19T12:00:00Z"}}`, "", Finished},
		{"signed request", "{apiVersion: cert-manager.io/v1, kind: CertificateRequest, status: {certificate: YQ==}}", "", Finished},
		{"failed order", `{apiVersion: acme.cert-manager.io/v1, kind: Order, status: {failureTime: "2026-12-19T12:00:00Z"}}`, "", Finished},
		{"order of a shop", "{apiVersion: example.com/v1, kind: Order, status: {certificate: gift}}", "{apiVersion: example.com/v1, kind: Order}", ""},
		{"open request", "{apiVersion: cert-manager.io/v1, kind: CertificateRequest, status: {}}", "{apiVersion: cert-manager.io/v1, kind: CertificateRequest}", ""},
		{"restore that has ended", `{apiVersion: velero.io/v1, kind: Restore, status: {completionTimestamp: "2026-12-19T12:00:00Z"}}`, "", Finished},
		{"restore that has failed", "{apiVersion: pxc.percona.com/v1, kind: PerconaXtraDBClusterRestore, status: {state: Failed}}", "", Finished},
		{"restore whose kind has another end", "{apiVersion: stash.appscode.com/v1beta1, kind: RestoreSession, status: {phase: Succeeded}}", "", Finished},
		{"settings of restores", "{apiVersion: gkebackup.cnrm.cloud.google.com/v1alpha1, kind: GKEBackupRestorePlan, status: {observedGeneration: 1}}",
			"{apiVersion: gkebackup.cnrm.cloud.google.com/v1alpha1, kind: GKEBackupRestorePlan}", ""},
		{"backup of K8ssandra", `{apiVersion: medusa.k8ssandra.io/v1alpha1, kind: MedusaBackupJob, status: {finishTime: "2026-12-19T12:00:00Z"}}`, "", Finished},
		{"restore that has not begun", "{apiVersion: pxc.percona.com/v1, kind: PerconaXtraDBClusterRestore, status: {}}",
			"{apiVersion: pxc.percona.com/v1, kind: PerconaXtraDBClusterRestore}", ""},
		{"backup that has ended", `{apiVersion: pxc.percona.com/v1, kind: PerconaXtraDBClusterBackup, status: {completed: "2026-12-19T12:00:00Z"}}`, "", Finished},
		{"Spark application that has ended", "{apiVersion: sparkoperator.k8s.io/v1beta2, kind: SparkApplication, status: {applicationState: {state: COMPLETED}}}", "", Finished},
		{"Spark application that starts again", `
apiVersion: sparkoperator.k8s.io/v1beta2
kind: SparkApplication
status: {terminationTime: "2026-12-19T12:00:00Z", applicationState: {state: PENDING_RERUN}}`, "{apiVersion: sparkoperator.k8s.io/v1beta2, kind: SparkApplication}", ""},
		{"snapshot of a volume", `{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshot, status: {creationTime: "2026-12-19T12:00:00Z"}}`, "", Taken},
		{"content of a snapshot", "{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshotContent, spec: {source: {volumeHandle: v}}, status: {creationTime: 1766145600000000000}}", "", Taken},
		{"content of a snapshot that existed", `
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotContent
spec: {source: {snapshotHandle: s}}
status: {creationTime: 1766145600000000000}`, "{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshotContent, spec: {source: {snapshotHandle: s}}}", ""},
		{"snapshot that was not taken yet", "{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshot, status: {readyToUse: false}}",
			"{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshot}", ""},
		{"workflow that runs", `{apiVersion: argoproj.io/v1alpha1, kind: Workflow, status: {phase: Running, finishedAt: null}}`,
			"{apiVersion: argoproj.io/v1alpha1, kind: Workflow}", ""},
		{"class that is stored in the beta version", "{apiVersion: storage.k8s.io/v1beta1, kind: VolumeAttributesClass, metadata: {managedFields: [{apiVersion: storage.k8s.io/v1}]}}",
			"{apiVersion: storage.k8s.io/v1, kind: VolumeAttributesClass, metadata: {}}", ""},
		{"class of a cluster without the stable version", "{apiVersion: storage.k8s.io/v1beta1, kind: VolumeAttributesClass, metadata: {managedFields: [{apiVersion: storage.k8s.io/v1beta1}]}}",
			"{apiVersion: storage.k8s.io/v1beta1, kind: VolumeAttributesClass, metadata: {}}", ""},
		{"volume", "{apiVersion: v1, kind: PersistentVolume, spec: {claimRef: {namespace: a, name: b, uid: u, resourceVersion: \"7\"}}}",
			"{apiVersion: v1, kind: PersistentVolume, spec: {claimRef: {namespace: a, name: b}}}", ""},
		{"claim of a StatefulSet", "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {ownerReferences: [{kind: StatefulSet, controller: true}]}}",
			"{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {}}", ""},
		{"claim of a pod", "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {ownerReferences: [{apiVersion: v1, kind: Pod, controller: true}]}}", "", Controlled},
		{"backup of CloudNativePG", `{apiVersion: postgresql.cnpg.io/v1, kind: Backup, status: {stoppedAt: "2026-12-19T12:00:00Z"}}`, "", Finished},
		{"backup without a time", "{apiVersion: longhorn.io/v1beta2, kind: Backup, status: {state: Completed}}", "", Finished},
		{"job with conditions", `{apiVersion: jobset.x-k8s.io/v1, kind: TrainJob, status: {conditions: [{type: Complete, status: "True"}]}}`, "", Finished},
		{"operator that is installed", "{apiVersion: operators.coreos.com/v1alpha1, kind: ClusterServiceVersion, status: {phase: Succeeded}}",
			"{apiVersion: operators.coreos.com/v1alpha1, kind: ClusterServiceVersion}", ""},
		{"schedule whose last run has ended", `{apiVersion: example.com/v1, kind: ScheduledBackup, status: {lastCompletionTime: "2026-12-19T12:00:00Z"}}`,
			"{apiVersion: example.com/v1, kind: ScheduledBackup}", ""},
		{"class without managed fields", "{apiVersion: resource.k8s.io/v1beta2, kind: DeviceClass}", "{apiVersion: resource.k8s.io/v1, kind: DeviceClass}", ""},
		{"changed default ServiceAccount", "{apiVersion: v1, kind: ServiceAccount, metadata: {name: default}, imagePullSecrets: [{name: a}]}",
			"{apiVersion: v1, kind: ServiceAccount, metadata: {name: default}, imagePullSecrets: [{name: a}]}", ""},
		{"pod with a default class", `{apiVersion: v1, kind: Pod, metadata: {managedFields: [{fieldsV1: {"f:spec": {}}}]}, spec: {priorityClassName: a, preemptionPolicy: Never}}`,
			`{apiVersion: v1, kind: Pod, metadata: {}, spec: {}}`, ""},
		{"pod with a chosen class", `{apiVersion: v1, kind: Pod, metadata: {managedFields: [{fieldsV1: {"f:spec": {"f:priorityClassName": {}}}}]}, spec: {priorityClassName: a, preemptionPolicy: Never}}`,
			`{apiVersion: v1, kind: Pod, metadata: {}, spec: {priorityClassName: a}}`, ""},
		{"pod without managed fields", `{apiVersion: v1, kind: Pod, metadata: {}, spec: {priorityClassName: a}}`,
			`{apiVersion: v1, kind: Pod, metadata: {}, spec: {priorityClassName: a}}`, ""},
		{"pod that its author has pinned", `{apiVersion: v1, kind: Pod, metadata: {managedFields: [{fieldsV1: {"f:spec": {"f:nodeName": {}}}}]}, spec: {nodeName: a, priority: 0}}`,
			"{apiVersion: v1, kind: Pod, metadata: {}, spec: {nodeName: a}}", ""},
		{"pod with merged keys", `{apiVersion: v1, kind: Pod, spec: {nodeName: a, topologySpreadConstraints: [{matchLabelKeys: [a], mismatchLabelKeys: [b],
  labelSelector: {matchExpressions: [{key: b, operator: Exists}, {key: a, operator: In, values: [x]}, {key: b, operator: NotIn, values: [x]}]}}]}}`,
			`{apiVersion: v1, kind: Pod, spec: {topologySpreadConstraints: [{matchLabelKeys: [a], mismatchLabelKeys: [b],
  labelSelector: {matchExpressions: [{key: b, operator: Exists}]}}]}}`, ""},
		{"Event", "{apiVersion: v1, kind: Event}", "", Transient},
		{"Lease", "{apiVersion: coordination.k8s.io/v1, kind: Lease}", "", Transient},
		{"default ServiceAccount", "{apiVersion: v1, kind: ServiceAccount, metadata: {name: default}}", "", Controlled},
		{"object of the controller manager", "{apiVersion: v1, kind: ConfigMap, metadata: {managedFields: [{manager: kube-controller-manager}]}}", "", Controlled},
	} {
		o := parse(t, test.object)
		reason := LeftOut(o)
		if reason != test.reason {
			t.Errorf("%s: %q, want %q", test.name, reason, test.reason)
			continue
		}
		if reason != "" {
			continue
		}
		Renew(o)
		got, err := yaml.Marshal(o.Object)
		if want, _ := yaml.Marshal(parse(t, test.want).Object); err != nil || string(got) != string(want) {
			t.Errorf("%s: %v\n%s\nwant\n%s", test.name, err, got, want)
		}
	}
}

func TestServed(t *testing.T) {
	for spec, want := range map[string]string{
		"versions: [{name: v1beta1, served: false}, {name: v1, served: true, storage: true}]":                                  "example.com/v1",
		"versions: [{name: v1beta1, served: true}, {name: v1, served: true, storage: true}]":                                   "example.com/v1",
		"versions: [{name: v1, served: true}, {name: v2, served: false, storage: true}], conversion: {strategy: None}":         "example.com/v1",
		"versions: [{name: v1beta1, served: false}, {name: v1, served: true, storage: true}], conversion: {strategy: Webhook}": "",
	} {
		if got := Served(parse(t, "{kind: CustomResourceDefinition, spec: {group: example.com, "+spec+"}}")); got != want {
			t.Errorf("%s: %q, want %q", spec, got, want)
		}
	}
}

func TestOrder(t *testing.T) {
	for _, pair := range [][2]string{{"namespaces", "serviceaccounts"}, {"serviceaccounts", "secrets"}, {"secrets", "pods"}, {"pods", "limitranges"}} {
		if Order("", pair[0]) >= Order("", pair[1]) {
			t.Errorf("%s are not created before %s, which need them", pair[0], pair[1])
		}
	}
}

func TestMask(t *testing.T) {
	before := parse(t, `{apiVersion: v1, kind: Secret, data: {same: aHVudGVyMg==, other: aHVudGVyMg==, old: aHVudGVyMg==},
		metadata: {annotations: {kubectl.kubernetes.io/last-applied-configuration: hunter2, kapp.k14s.io/original: hunter2}}}`)
	after := parse(t, `{apiVersion: v1, kind: Secret, data: {same: aHVudGVyMg==, other: aHVudGVyMw==},
		metadata: {annotations: {kubectl.kubernetes.io/last-applied-configuration: hunter2, kapp.k14s.io/original: hunter23}}}`)
	Mask(before, after)
	if changes := Changes(before, after); !slices.Equal(changes, []string{"data.old", "data.other", "metadata.annotations[kapp.k14s.io/original]"}) {
		t.Errorf("the masked versions differ in %q", changes)
	}
	Mask(after, nil)
	for _, o := range []*unstructured.Unstructured{before, after} {
		if text, err := yaml.Marshal(o.Object); err != nil || strings.Contains(string(text), "aHVu") || strings.Contains(string(text), "hunter2") {
			t.Errorf("%v\n%s", err, text)
		}
	}
	other := parse(t, "{apiVersion: v1, kind: ConfigMap, data: {a: b}}")
	if Mask(other, nil); other.Object["data"].(map[string]any)["a"] != "b" {
		t.Errorf("%v", other)
	}
}
