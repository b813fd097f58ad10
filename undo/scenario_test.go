// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object/manifest"
)

// A scenario is the history of a cluster, with a write on each line and one second between them:
//
//	put OBJECT [WORD...] [YAML]   creates an object or changes it. YAML has the fields that change.
//	mark OBJECT                   begins its deletion
//	del OBJECT...                 removes objects
//	forget OBJECT                 loses the content of its older versions, as a compaction does for Secrets
//	wait DURATION                 lets time pass
//	chosen                        the next write names an incident that is undone
//	point, until                  the point in time and the end of the incident are here
//
// An OBJECT is TYPE/NAME, in the namespace shop unless it ends in @NAMESPACE. A WORD is by=MANAGER for the writer,
// applied=MANAGER for one that uses server-side apply, scaled=MANAGER for one that writes the scale, owner=OBJECT for a
// controller, or finalizer=NAME. Without a writer, kubectl has created the object. "by=" records no manager.
type scenario struct {
	histories   map[string]*KeyHistory
	values      [][]byte
	now         map[string]*unstructured.Unstructured
	revision    int64
	then, until int64
	waited      time.Duration
	// writers has the manager of each revision, and chosen the revisions that follow the word "chosen".
	writers map[int64]string
	chosen  []int64
}

// scenarioTypes has the resource, the API version and the kind of each TYPE.
var scenarioTypes = map[string][3]string{
	"ns": {Namespaces, "v1", "Namespace"}, "node": {"nodes", "v1", "Node"}, "pv": {PVs, "v1", "PersistentVolume"},
	"crd":     {CRDs, "apiextensions.k8s.io/v1", "CustomResourceDefinition"},
	"binding": {"clusterrolebindings." + RBACGroup, RBACGroup + "/v1", "ClusterRoleBinding"},
	"cm":      {ConfigMaps, "v1", "ConfigMap"}, "secret": {Secrets, "v1", "Secret"}, "pod": {Pods, "v1", "Pod"},
	"pvc": {PVCs, "v1", "PersistentVolumeClaim"}, "deploy": {"deployments.apps", "apps/v1", "Deployment"},
	"rs": {"replicasets.apps", "apps/v1", "ReplicaSet"}, "sts": {StatefulSets, "apps/v1", "StatefulSet"},
	"job": {"jobs.batch", "batch/v1", "Job"}, "cronjob": {"cronjobs.batch", "batch/v1", "CronJob"},
	"sa": {"serviceaccounts", "v1", "ServiceAccount"}, "svc": {Services, "v1", "Service"},
	"hpa":  {autoscalers, "autoscaling/v2", "HorizontalPodAutoscaler"},
	"role": {roles, RBACGroup + "/v1", "Role"}, "clusterrole": {clusterRoles, RBACGroup + "/v1", "ClusterRole"},
	"rolebinding": {roleBindings, RBACGroup + "/v1", "RoleBinding"},
	"app":         {"applications.argoproj.io", "argoproj.io/v1alpha1", "Application"},
	"hr":          {HelmReleases, "helm.toolkit.fluxcd.io/v2", "HelmRelease"},
	"ks":          {Kustomizations, "kustomize.toolkit.fluxcd.io/v1", "Kustomization"},
	"ingress":     {ingresses, "networking.k8s.io/v1", "Ingress"}, "quota": {quotas, "v1", "ResourceQuota"},
	"request": {certificateRequests, "cert-manager.io/v1", "CertificateRequest"},
	"pool":    {"pools.example.com", "example.com/v1", "Pool"}, "server": {"servers.example.com", "example.com/v1", "Server"},
}

// reading returns the YAML of a workload whose Pods mount some objects. A "?" after an object makes it optional.
func reading(objects ...string) string {
	var volumes []string
	for _, object := range objects {
		object, isOptional := strings.CutSuffix(object, "?")
		short, name, _ := strings.Cut(object, "/")
		source := map[string]string{"secret": "secret: {secretName", "cm": "configMap: {name", "pvc": "persistentVolumeClaim: {claimName"}[short]
		volumes = append(volumes, fmt.Sprintf("{name: %s, %s: %[1]s%[3]s}}", name, source, map[bool]string{true: ", optional: true"}[isOptional]))
	}
	return " {spec: {template: {spec: {containers: [], volumes: [" + strings.Join(volumes, ", ") + "]}}}}"
}

var scenarioBegins = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func keyOf(object string) registry.Key {
	object, namespace, _ := strings.Cut(object, "@")
	short, name, _ := strings.Cut(object, "/")
	plural, group, _ := strings.Cut(scenarioTypes[short][0], ".")
	k := registry.Key{Prefix: "/registry", Group: group, Resource: plural, Namespace: cmp.Or(namespace, "shop"), Name: name}
	if slices.Contains([]string{"ns", "node", "pv", "crd", "binding", "clusterrole"}, short) {
		k.Namespace = ""
	}
	return k
}

func objectsOf(lines ...string) *Objects { return play(lines).objects() }

func play(lines []string) *scenario {
	s := &scenario{histories: map[string]*KeyHistory{}, now: map[string]*unstructured.Unstructured{}, revision: 1, writers: map[int64]string{}}
	for _, line := range lines {
		line, fields, hasFields := strings.Cut(line, " {")
		words := strings.Fields(line)
		switch words[0] {
		case "point":
			s.then = s.revision
		case "until":
			s.until = s.revision
		case "chosen":
			s.chosen = append(s.chosen, s.revision+1)
		case "wait":
			s.waited += must(time.ParseDuration(words[1]))
		case "put":
			if hasFields {
				fields = "{" + fields
			}
			s.put(words[1], words[2:], fields)
		case "mark":
			s.now[words[1]].SetDeletionTimestamp(&metav1.Time{Time: s.time()})
			s.write(words[1])
		case "del":
			for _, object := range words[1:] {
				delete(s.now, object)
				s.write(object)
			}
		case "forget":
			h := s.histories[keyOf(words[1]).String()]
			for i, v := range h.Versions[:len(h.Versions)-1] {
				h.Versions[i] = &Version{Revision: v.Revision, Created: v.Created, Deleted: v.Deleted, Withheld: !v.Deleted}
			}
		default:
			panic(line)
		}
	}
	return s
}

func (s *scenario) objects() *Objects {
	for _, h := range s.histories {
		h.Then = s.then
		h.Until = s.until
	}
	return &Objects{Histories: s.histories, Load: func(_ *KeyHistory, v *Version) (*unstructured.Unstructured, error) {
		return manifest.Decode(s.values[v.Content])
	}, UnknownFields: func(v *Version) string { return manifest.UnknownFields(s.values[v.Content]) }}
}

func (s *scenario) time() time.Time {
	return scenarioBegins.Add(time.Duration(s.revision)*time.Second + s.waited)
}

func (s *scenario) put(object string, words []string, fields string) {
	short, _, _ := strings.Cut(object, "/")
	o := s.now[object]
	if o == nil {
		o = &unstructured.Unstructured{Object: map[string]any{"apiVersion": scenarioTypes[short][1], "kind": scenarioTypes[short][2]}}
		o.SetNamespace(keyOf(object).Namespace)
		o.SetName(keyOf(object).Name)
		o.SetUID(types.UID(fmt.Sprint("uid-", s.revision)))
		s.now[object] = o
	}
	writer := metav1.ManagedFieldsEntry{Manager: "kubectl-create", Operation: metav1.ManagedFieldsOperationUpdate, FieldsV1: &metav1.FieldsV1{}}
	for _, word := range words {
		switch name, value, _ := strings.Cut(word, "="); name {
		case "by":
			writer.Manager = value
		case "applied":
			writer.Manager = value
			writer.Operation = metav1.ManagedFieldsOperationApply
		case "scaled":
			writer.Manager = value
			writer.Subresource = "scale"
		case "owner":
			o.SetOwnerReferences([]metav1.OwnerReference{*metav1.NewControllerRef(s.now[value], s.now[value].GroupVersionKind())})
		case "finalizer":
			o.SetFinalizers([]string{value})
		}
	}
	var changed map[string]any
	if err := yaml.Unmarshal([]byte(fields), &changed); err != nil {
		panic(err)
	}
	merge(o.Object, changed)
	takeFields(o, writer, changed)
	s.write(object)
	s.writers[s.revision] = writer.Manager
}

func merge(target, changed map[string]any) {
	for name, value := range changed {
		inner, isMap := value.(map[string]any)
		if old, wasMap := target[name].(map[string]any); isMap && wasMap {
			merge(old, inner)
		} else if value == nil {
			delete(target, name)
		} else {
			target[name] = value
		}
	}
}

// takeFields gives a manager the fields of the second level that it has written, as kube-apiserver would.
func takeFields(o *unstructured.Unstructured, writer metav1.ManagedFieldsEntry, changed map[string]any) {
	manager := writer.Manager
	entries := o.GetManagedFields()
	if manager != "" && !slices.ContainsFunc(entries, func(e metav1.ManagedFieldsEntry) bool { return e.Manager == manager }) {
		entries = append(entries, writer)
	}
	for _, e := range entries {
		owned := map[string]any{}
		_ = json.Unmarshal(must(json.Marshal(e.FieldsV1)), &owned) // it is empty at first
		if owned == nil {
			owned = map[string]any{}
		}
		for top, value := range changed {
			inner, _ := value.(map[string]any)
			for name := range inner {
				unstructured.RemoveNestedField(owned, "f:"+top, "f:"+name)
				if e.Manager == manager {
					must(0, unstructured.SetNestedField(owned, map[string]any{}, "f:"+top, "f:"+name))
				} else if left, _ := owned["f:"+top].(map[string]any); len(left) == 0 {
					delete(owned, "f:"+top)
				}
			}
		}
		must(0, json.Unmarshal(must(json.Marshal(owned)), e.FieldsV1))
	}
	o.SetManagedFields(entries)
}

// write adds the present state of an object as a version.
func (s *scenario) write(object string) {
	s.revision++
	k := keyOf(object)
	h := cmp.Or(s.histories[k.String()], NewKeyHistory(k.String(), k))
	s.histories[h.Key] = h
	v := &Version{Revision: s.revision, Seconds: s.time().Unix(), Deleted: s.now[object] == nil}
	if !v.Deleted {
		v.Created = s.revision
		if len(h.Versions) > 0 && !h.Last().Deleted {
			v.Created = h.Last().Created
		}
		v.Content = len(s.values)
		s.values = append(s.values, must(s.now[object].MarshalJSON()))
		v.Describe(k, must(manifest.Metadata(s.values[v.Content])))
	}
	h.Add(v)
}

// scopeOf reads a command line whose flags have their values after "=". The scenario says whether there is a point in
// time.
func scopeOf(line string, scenario []string) Scope {
	words := strings.Fields(line)
	scope := Scope{Reverts: words[0] == "revert", Manifests: words[0] == "print", HasPoint: slices.Contains(scenario, "point")}
	target := func(word string) Target {
		short, name, _ := strings.Cut(word, "/")
		return Target{scenarioTypes[short][0], name}
	}
	for _, word := range words[1:] {
		switch flag, value, _ := strings.Cut(word, "="); flag {
		case "-n":
			scope.Namespace = value
		case "-l":
			scope.Labels = must(labels.Parse(value))
		case "--include":
			scope.Include = append(scope.Include, target(value))
		case "--exclude":
			scope.Exclude = append(scope.Exclude, target(value))
		case "--restore-status":
			scope.RestoreStatus = append(scope.RestoreStatus, target(value))
		case "--without-status":
			scope.WithoutStatus = append(scope.WithoutStatus, target(value))
		case "--by":
			scope.Manager = value
		case "--prune":
			scope.Prunes = true
		case "--confined": // no flag of a command
			scope.IsConfined = true
		case "--pause":
			scope.Pauses = true
		case "--without-pause":
			scope.WithoutPause = true
		case "--swap-disks":
			scope.SwapsDisks = true
		case "--assume-stopped":
			scope.AssumesStopped = true
		case "--force":
			scope.Force = true
		default:
			scope.Targets = append(scope.Targets, target(word))
		}
	}
	return scope
}

// describe returns a step as "OUTCOME TYPE/NAME", then the data or the spec that it writes, then its reason, and the
// command that finishes it.
func describe(s *Step) string {
	outcome := string(s.Result)
	switch {
	case s.IsOpen():
		outcome = [...]string{"create", "revert", "prune"}[s.Action]
	case s.Group != "":
		outcome = "counted"
	}
	if s.Unmet {
		outcome += "!"
	}
	if s.Question != "" {
		outcome += "?"
	}
	var text string
	for short, t := range scenarioTypes {
		if t[0] == s.Resource() {
			text = outcome + " " + short + "/" + s.Object.Name
		}
	}
	if s.IsOpen() && s.Action != Prune {
		wanted := must(s.Wanted())
		for _, field := range []string{"data", "spec"} {
			if content, has := wanted.Object[field]; has {
				text += " " + strings.ReplaceAll(string(must(json.Marshal(content))), `"`, "")
			}
		}
	}
	text = strings.TrimSuffix(text+": "+s.Reason, ": ")
	return strings.TrimSuffix(text+" $ "+s.Afterwards, " $ ")
}
