// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"keelson.io/keelson/test/harness"
)

// role is what the test knows about an object because it has written it.
type role int

const (
	// record describes the world, or has ended. It is the role of all that no seed has written, too.
	record role = iota
	// declared was deployed.
	declared
	// kept is an operator's record. It comes back only with its namespace, its CRD or its owner.
	kept
)

// Tools that deploy, by their field managers.
const (
	applier = "kustomize-controller"
	creator = "kubectl-create"
	helm    = "helm"
)

func (s *seed) in(resource, name string) key { return key{resource, s.name, name} }

// global names an object without a namespace.
func (s *seed) global(resource, name string) key { return key{resource, "", s.name + "-" + name} }

func (s *seed) as(manager string) *writer { return &writer{t: s.t, plane: s.plane, manager: manager} }

// manifest makes an object from its kind and the rest of its fields.
func manifest(version, kind string, k key, rest string, args ...any) object {
	o := parse("{"+rest+"}", args...)
	o.SetAPIVersion(version)
	o.SetKind(kind)
	o.SetNamespace(k.namespace)
	o.SetName(k.name)
	return o
}

// deploy writes a part of the bundle with the seed's tool.
func (s *seed) deploy(o object) object {
	s.t.Helper()
	if s.tool == helm {
		merge(o.Object, parse("{metadata: {annotations: {meta.helm.sh/release-name: %s, meta.helm.sh/release-namespace: %[1]s}}}", s.name).Object)
	}
	k := keyOf(o)
	s.bundle = append(s.bundle, k)
	s.manifests[k] = o
	s.roles[k] = declared
	if s.tool == applier {
		return s.as(s.tool).apply(o)
	}
	return s.as(s.tool).create(o)
}

// redeploy changes a part of the bundle with the seed's tool.
func (s *seed) redeploy(k key, patch string, args ...any) {
	s.t.Helper()
	if s.tool != applier {
		s.as(s.tool).patch(k, parse(patch, args...))
		return
	}
	merge(s.manifests[k].Object, parse(patch, args...).Object)
	s.as(s.tool).apply(s.manifests[k])
}

// installAndDeletePredecessor leaves other objects with the bundle's names in the history, as a rehearsal does.
func (s *seed) installAndDeletePredecessor() {
	ns := key{namespaces, "", s.name}
	person := s.as(creator)
	person.create(manifest("v1", "Namespace", ns, ""))
	person.create(manifest("v1", "ConfigMap", s.in(configMaps, "settings"), "data: {host: earlier}"))
	for _, k := range []key{s.in(secrets, "password"), s.in(secrets, "earlier"), s.certificate(), tlsSecret(s.name)} {
		person.create(manifest("v1", "Secret", k, "stringData: {value: earlier}"))
	}
	person.delete(ns)
	person.awaitGone(ns)
	s.count("bundle: an earlier namespace")
}

func (s *seed) install() {
	s.count("bundle: " + s.tool)
	if s.hasPredecessor {
		s.installAndDeletePredecessor()
	}
	s.deploy(parse("{apiVersion: v1, kind: Namespace, metadata: {name: %s, labels: {team: blue}}}", s.name))
	s.deploy(newCRD("Widget", s.name+".example.com", widgetSchema))
	if s.tool == helm {
		record := manifest("v1", "Secret", s.record(), "type: helm.sh/release.v1")
		record.SetLabels(map[string]string{"owner": "helm", "name": s.name, "status": "deployed"})
		s.deploy(record)
	}
	s.installRights()
	s.deploy(manifest("v1", "ConfigMap", s.in(configMaps, "settings"), "data: {host: db, port: '5432', mode: safe}"))
	s.deploy(manifest("v1", "ConfigMap", s.in(configMaps, "extra"), "data: {a: b}"))
	s.deploy(manifest("v1", "Secret", s.in(secrets, "password"), "data: {value: Zmlyc3Q=}"))
	s.deploy(manifest("v1", "Service", s.in(services, "web"), "spec: {type: NodePort, selector: {app: web}, ports: [%s, %s]}", http80, https443))
	s.installPod()
	s.installWorkloads()
	s.installDatabase()
	s.installWidgets()
	s.installRecords()
	s.installOperator()
	s.installReport()
	s.installNamesakes()
	if s.incident.install != nil {
		s.incident.install(s)
	}
	if s.owner != nil {
		s.installOwner()
	}
}

// record names the record of the bundle's release, if Helm deploys it.
func (s *seed) record() key { return s.in(secrets, "sh.helm.release.v1."+s.name+".v1") }

const (
	widgetSchema = "{type: object, properties: {size: {type: integer}, checked: {type: boolean}, colour: {type: string}}}"
	http80       = "{name: http, port: 80, protocol: TCP}"
	https443     = "{name: https, port: 443, protocol: TCP}"
	rbac         = "rbac.authorization.k8s.io/v1"
	admission    = "admissionregistration.k8s.io/v1"
)

func (s *seed) installRights() {
	const rules = "rules: [{apiGroups: [''], resources: [pods], verbs: [get, list]}]"
	const binding = "roleRef: {apiGroup: rbac.authorization.k8s.io, kind: %s, name: %s}, subjects: [{kind: ServiceAccount, name: app, namespace: %s}]"
	reader := s.global("", "reader")
	// As many bundles do, this one has rights in another namespace.
	elsewhere := key{namespace: harness.LivingNamespace, name: s.name + "-guest"}
	s.deploy(manifest("v1", "ServiceAccount", s.in("", "app"), ""))
	s.deploy(manifest(rbac, "ClusterRole", reader, rules))
	s.deploy(manifest(rbac, "ClusterRoleBinding", reader, binding, "ClusterRole", reader.name, s.name))
	s.deploy(manifest(rbac, "Role", elsewhere, rules))
	s.deploy(manifest(rbac, "RoleBinding", elsewhere, binding, "Role", elsewhere.name, s.name))
	if s.oneIn(3) {
		policy := s.global("", "policy")
		s.deploy(manifest(admission, "ValidatingAdmissionPolicy", policy, `spec: {validations: [{expression: "!has(object.data) || size(object.data) < 9"}],
			matchConstraints: {resourceRules: [{apiGroups: [''], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [secrets]}]}}`))
		s.deploy(manifest(admission, "ValidatingAdmissionPolicyBinding", policy, `spec: {policyName: %s, validationActions: [Deny],
			matchResources: {namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: %s}}}}`, policy.name, s.name))
	}
}

// provision makes the volume of a PVC, with a file on it.
func (s *seed) provision(pvc, policy string) {
	s.t.Helper()
	s.provisionFor(s.in(pvcs, pvc), s.global(volumes, pvc), policy)
}

func (s *seed) provisionFor(pvc, k key, policy string) {
	s.t.Helper()
	dir := filepath.Join(s.plane.dir, "disks", k.name)
	must(s.t, os.MkdirAll(dir, 0o700))
	s.files[k] = filepath.Join(dir, "orders")
	must(s.t, os.WriteFile(s.files[k], []byte(k.name), 0o600))
	s.roles[pvc] = declared
	s.as("provisioner").create(manifest("v1", "PersistentVolume", k, `spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce],
		persistentVolumeReclaimPolicy: %s, hostPath: {path: %q}, claimRef: {namespace: %s, name: %s}}`, policy, dir, pvc.namespace, pvc.name))
}

const pvcSpec = "spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}"

// installPod makes a Pod without a controller. A LimitRange is younger, and would change it.
func (s *seed) installPod() {
	s.provision("files", s.policy)
	s.deploy(manifest("v1", "PersistentVolumeClaim", s.in(pvcs, "files"), pvcSpec))
	s.as("").awaitObject(s.in(pvcs, "files"), func(o object) bool { return field[string](o, "status.phase") == "Bound" })
	s.deploy(manifest("v1", "Pod", s.in(pods, "old"), `spec: {serviceAccountName: app, terminationGracePeriodSeconds: 1,
		containers: [{name: c, image: 'old:1'}], volumes: [{name: files, persistentVolumeClaim: {claimName: files}}]}`))
	if s.limited {
		s.deploy(manifest("v1", "LimitRange", s.in("", "limits"), "spec: {limits: [{type: Container, default: {cpu: 10m}}]}"))
	}
}

// template is that of a workload's Pods.
func template(name, restartPolicy string) string {
	return fmt.Sprintf(`template: {metadata: {labels: {app: %[1]s}}, spec: {serviceAccountName: app, restartPolicy: %[2]s,
		terminationGracePeriodSeconds: 1, containers: [{name: c, image: '%[1]s:1', env: [{name: MODE, value: safe}],
		envFrom: [{secretRef: {name: password}}, {configMapRef: {name: settings}}, {configMapRef: {name: extra}}]}]}}`, name, restartPolicy)
}

func (s *seed) deployment(name, more string) object {
	return manifest("apps/v1", "Deployment", s.in(deployments, name), "spec: {selector: {matchLabels: {app: %s}}, %s, %s}",
		name, template(name, "Always"), more)
}

// statefulSet has a PVC for each Pod. retention is Retain or Delete, for the PVCs of Pods that it no longer has.
func (s *seed) statefulSet(name string, replicas int, retention string) object {
	return manifest("apps/v1", "StatefulSet", s.in(statefulSets, name), `spec: {replicas: %d, podManagementPolicy: Parallel,
		persistentVolumeClaimRetentionPolicy: {whenDeleted: %s, whenScaled: %[2]s}, selector: {matchLabels: {app: %s}}, %s,
		volumeClaimTemplates: [{metadata: {name: data}, %s}]}`, replicas, retention, name, template(name, "Always"), pvcSpec)
}

func (s *seed) installWorkloads() {
	// With an autoscaler, many leave the replicas out.
	s.deploy(s.deployment("web", pick(s, "replicas: 1", "")))
	s.deploy(manifest("autoscaling/v1", "HorizontalPodAutoscaler", s.in("", "web"),
		"spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}, maxReplicas: 5}"))
	s.deploy(s.deployment("worker", "replicas: 0"))
	s.deploy(s.deployment("api", "replicas: 0"))
	s.deployLogin("login-1")
	s.deploy(manifest("batch/v1", "Job", s.in(jobs, "migrate"), "spec: {%s}", template("migrate", "Never")))
	s.provision("data-db-0", s.policy)
	s.provision("data-db-1", cmp.Or(s.secondPolicy, pick(s, "Retain", "Delete")))
	s.deploy(s.statefulSet("db", 2, s.pvcRetention))
	if s.canary {
		db := s.in(statefulSets, "db")
		s.as("").awaitObject(db, func(o object) bool { return field[int64](o, "status.readyReplicas") == 2 })
		s.redeploy(db, "{spec: {updateStrategy: {rollingUpdate: {partition: 1}}, %s}}", image("db:2"))
		s.count("bundle: partition")
	}
}

// deployLogin gives the Deployment api a new Secret, as kustomize does for each new content.
func (s *seed) deployLogin(name string) {
	s.deploy(manifest("v1", "Secret", s.in(secrets, name), "data: {value: bG9naW4=}"))
	s.redeploy(s.in(deployments, "api"), "{spec: {template: {spec: {volumes: [{name: login, secret: {secretName: %s}}]}}}}", name)
}

// image is the part of a patch that sets a workload's image, and removes its environment.
func image(name string) string {
	return fmt.Sprintf("template: {spec: {containers: [{name: c, image: %q}]}}", name)
}

// createAsOperator writes a record of the operator.
func (s *seed) createAsOperator(o object) {
	s.t.Helper()
	s.roles[keyOf(o)] = kept
	s.as("operator").create(o)
}

// installDatabase makes a custom resource, and what its operator would make for it.
func (s *seed) installDatabase() {
	owner := s.deploy(manifest(sharedGroup+"/v1", "Database", s.in(databases, "orders"), "spec: {size: 1}"))
	for _, o := range []object{
		manifest("v1", "Secret", s.in(secrets, "orders-login"), "data: {value: bG9naW4=}"),
		manifest(sharedGroup+"/v1", "Allocation", s.in(allocations, "orders-shard"), "spec: {address: 192.0.2.1}"),
	} {
		o.SetOwnerReferences([]metav1.OwnerReference{*metav1.NewControllerRef(owner, owner.GroupVersionKind())})
		s.createAsOperator(o)
	}
}

func (s *seed) widget(name, spec string) object {
	return manifest(s.name+".example.com/v1", "Widget", s.in(s.widgets, name), "spec: {%s}", spec)
}

// installWidgets makes custom resources and their webhook. The older widget has never met the webhook.
func (s *seed) installWidgets() {
	if s.olderWidget {
		s.deploy(s.widget("older", "size: 0"))
	}
	s.deploy(manifest(admission, "MutatingWebhookConfiguration", s.global("", "hook"), `webhooks: [{name: check.example.com,
		sideEffects: None, admissionReviewVersions: [v1], timeoutSeconds: 30, clientConfig: {url: %q, caBundle: %q},
		rules: [{apiGroups: [%s.example.com], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [widgets]}]}]`,
		s.plane.hook.url, s.plane.hook.ca, s.name))
	probe := s.widget("probe", "size: 0")
	await(s.t, "the webhook", func() error {
		options := metav1.ApplyOptions{FieldManager: applier, DryRun: []string{metav1.DryRunAll}}
		o, err := s.as("").resource(keyOf(probe)).Apply(s.t.Context(), "probe", probe, options)
		if err == nil && !field[bool](o, "spec.checked") {
			err = errors.New("kube-apiserver does not call it")
		}
		return err
	})
	s.deploy(s.widget("left", "size: 1, colour: red"))
	s.deploy(s.widget("right", "size: 2, colour: green"))
	s.createAsOperator(s.widget("spare", "size: 3"))
}
