// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
)

// dump has the objects of the cluster, as kube-apiserver lists them.
type dump map[key]object

func (r *round) list(resources ...schema.GroupVersionResource) dump {
	r.t.Helper()
	d := dump{}
	for _, resource := range resources {
		await(r.t, "the list of "+resource.Resource, func() error {
			list, err := r.plane.client.Resource(resource).List(r.t.Context(), metav1.ListOptions{})
			if apierrors.IsNotFound(err) { // its CRD is deleted
				return nil
			} else if err != nil {
				return err
			}
			for i, o := range list.Items {
				d[key{resource.GroupResource().String(), o.GetNamespace(), o.GetName()}] = &list.Items[i]
			}
			return nil
		})
	}
	return d
}

// checkedResources returns the resources of all seeds, without those that follow Services and time.
func (p *plane) checkedResources() []schema.GroupVersionResource {
	all := slices.DeleteFunc(slices.Clone(p.builtin), func(r schema.GroupVersionResource) bool {
		return slices.Contains([]string{"events", "endpoints", "endpointslices", "ipaddresses"}, r.Resource)
	})
	return append(all, gvr(databases), gvr(allocations), gvr(releases), gvr(helmReleases), gvr(customSecrets), gvr(customLeases))
}

// dump waits until the controllers have nothing left to do, and lists everything.
func (r *round) dump() dump {
	r.t.Helper()
	all := r.plane.checkedResources()
	for _, s := range r.seeds {
		all = append(all, gvr(s.widgets))
	}
	// The short lists come first, because most of the waiting is for them.
	stages := [][]schema.GroupVersionResource{
		{gvr(namespaces), gvr(crds)},
		{gvr(deployments), gvr(replicaSets), gvr(statefulSets), gvr(jobs), gvr(pods), gvr(pvcs), gvr(volumes), gvr(databases)},
		all,
	}
	var d dump
	await(r.t, "the controllers", func() error {
		for _, resources := range stages {
			d = r.list(resources...)
			if err := d.checkSteadyState(r.waits); err != nil {
				return err
			}
		}
		return nil
	})
	return d
}

// waits says whether an object is being deleted, and waits for an operator that is gone: a Release, or its namespace.
func (r *round) waits(k key, o object) bool {
	if !slices.ContainsFunc(r.seeds, func(s *seed) bool { return s.waits && s.name == k.seed() }) {
		return false
	}
	isEmptied := slices.ContainsFunc(field[[]any](o, "status.conditions"), func(condition any) bool {
		return strings.Contains(field[string](item(condition), "message"), finalizer)
	})
	return k.resource == releases || isEmptied
}

// checkSteadyState returns an error if a controller is going to do something.
func (d dump) checkSteadyState(waits func(key, object) bool) error {
	exists := map[types.UID]bool{}
	for _, o := range d {
		exists[o.GetUID()] = true
	}
	for k, o := range d {
		for _, owner := range o.GetOwnerReferences() {
			if !exists[owner.UID] {
				return fmt.Errorf("%s has lost its owner %s", k, owner.Name)
			}
		}
		isHeld := k.resource == pvcs && d.isMounted(k)
		if o.GetDeletionTimestamp() != nil && !isHeld && !waits(k, o) {
			return fmt.Errorf("%s is being deleted", k)
		}
		if d.isBusy(k, o) {
			return fmt.Errorf("%s has the status %v", k, o.Object["status"])
		}
	}
	return nil
}

func (d dump) isBusy(k key, o object) bool {
	number := func(at string) int64 { return field[int64](o, at) }
	replicas := number("spec.replicas")
	phase := field[string](o, "status.phase")
	behind := number("status.observedGeneration") != o.GetGeneration() || number("status.replicas") != replicas
	switch k.resource {
	case deployments:
		return behind || number("status.updatedReplicas") != replicas || d.count(k) != replicas
	case statefulSets:
		updated := replicas - number("spec.updateStrategy.rollingUpdate.partition")
		return behind || number("status.updatedReplicas") < updated || d.count(k) != replicas
	case releases:
		return o.GetDeletionTimestamp() == nil && d[tlsSecret(k.namespace)] == nil
	case jobs:
		isRunning := number("status.active") == 1 && d.count(k) == 1
		return !hasEnded(o) && !isRunning
	case pods:
		unbound := func(pvc key) bool { return field[string](d[pvc], "status.phase") != "Bound" }
		return phase == "Pending" && !slices.ContainsFunc(pvcsOf(o), unbound)
	case volumes:
		pvc := d[pvcOf(o)]
		uid := types.UID(field[string](o, "spec.claimRef.uid"))
		isReserved := pvc != nil && uid == ""
		refersToPVC := pvc != nil && uid == pvc.GetUID()
		if isReserved || refersToPVC {
			return phase != "Bound" || field[string](pvc, "status.phase") != "Bound"
		}
		staysReleased := phase == "Released" && isRetained(o)
		return uid != "" && !staysReleased
	}
	return false
}

// count returns how many Pods a workload has.
func (d dump) count(workload key) int64 { return int64(len(d.podsOf(workload))) }

func (d dump) podsOf(workload key) (found []object) {
	for k, o := range d {
		if k.resource == pods && k.namespace == workload.namespace && o.GetLabels()["app"] == workload.name {
			found = append(found, o)
		}
	}
	slices.SortFunc(found, func(a, b object) int { return strings.Compare(a.GetName(), b.GetName()) })
	return found
}

func (d dump) isMounted(pvc key) bool {
	for k, o := range d {
		if k.resource == pods && field[string](o, "spec.nodeName") != "" && slices.Contains(pvcsOf(o), pvc) {
			return true
		}
	}
	return false
}

// existing returns an object, unless it is deleted or its deletion has begun.
func (d dump) existing(k key) object {
	if o := d[k]; o != nil && o.GetDeletionTimestamp() == nil {
		return o
	}
	return nil
}

func pvcsOf(pod object) (keys []key) {
	for _, volume := range field[[]any](pod, "spec.volumes") {
		if name := field[string](item(volume), "persistentVolumeClaim.claimName"); name != "" {
			keys = append(keys, key{pvcs, pod.GetNamespace(), name})
		}
	}
	return keys
}

func pvcOf(volume object) key {
	return key{pvcs, field[string](volume, "spec.claimRef.namespace"), field[string](volume, "spec.claimRef.name")}
}

func isRetained(volume object) bool {
	return field[string](volume, "spec.persistentVolumeReclaimPolicy") == "Retain"
}

func owns(parent, o object) bool {
	isParent := func(ref metav1.OwnerReference) bool { return ref.UID == parent.GetUID() }
	return parent != nil && o != nil && slices.ContainsFunc(o.GetOwnerReferences(), isParent)
}

func hasEnded(job object) bool { return field[string](job, "status.completionTime") != "" }

// item makes the item of a list readable by field.
func item(value any) object {
	fields, _ := value.(map[string]any)
	return &unstructured.Unstructured{Object: fields}
}

// isDerived says whether Kubernetes makes an object, or renews it all the time.
func isDerived(k key, o object) bool {
	switch k.resource {
	case replicaSets, revisions, pods:
		return metav1.GetControllerOf(o) != nil
	case leases:
		return strings.HasPrefix(k.namespace, "kube-")
	case "apiservices.apiregistration.k8s.io":
		return strings.HasSuffix(k.name, ".example.com")
	case configMaps:
		return k.name == "kube-root-ca.crt"
	case "serviceaccounts":
		return k.name == "default"
	}
	return false
}

// volatileFields are the fields that kube-apiserver and the controllers give an object anew.
var volatileFields = map[string][]string{
	"":          {"status", "metadata uid", "metadata resourceVersion", "metadata generation", "metadata creationTimestamp", "metadata managedFields"},
	deployments: {"metadata annotations deployment.kubernetes.io/revision"},
	pods:        {"spec nodeName", "metadata labels topology.kubernetes.io/zone", "metadata labels topology.kubernetes.io/region"},
	nodes:       {"spec taints", "metadata annotations node.alpha.kubernetes.io/ttl"},
	volumes:     {"spec claimRef uid", "spec claimRef resourceVersion", "spec claimRef kind", "spec claimRef apiVersion"},
	pvcs:        {"metadata annotations pv.kubernetes.io/bind-completed", "metadata annotations pv.kubernetes.io/bound-by-controller"},
	jobs: {
		"spec selector", "spec template metadata labels controller-uid", "spec template metadata labels batch.kubernetes.io/controller-uid",
		"metadata labels controller-uid", "metadata labels batch.kubernetes.io/controller-uid",
	},
}

// content returns the fields that count, by their paths. It is nil for an object that does not exist.
func content(o object) map[string]any {
	if o == nil {
		return nil
	}
	resource := keyOf(o).resource
	c := o.DeepCopy()
	for _, at := range slices.Concat(volatileFields[""], volatileFields[resource]) {
		unstructured.RemoveNestedField(c.Object, strings.Fields(at)...)
	}
	for _, owner := range field[[]any](c, "metadata.ownerReferences") {
		delete(item(owner).Object, "uid") // checkSteadyState has seen that it is the owner's
	}
	fields := map[string]any{}
	flatten(fields, "", c.Object)
	for _, entry := range o.GetManagedFields() {
		if entry.Operation == metav1.ManagedFieldsOperationApply && entry.Subresource == "" {
			fields["applied by "+entry.Manager] = true // or its next apply would remove no field
		}
	}
	if resource == pvcs {
		fields["bound"] = field[string](o, "status.phase") == "Bound"
	}
	return fields
}

func flatten(into map[string]any, at string, value any) {
	switch v := value.(type) {
	case map[string]any:
		for name, inner := range v {
			flatten(into, strings.TrimPrefix(at+"."+name, "."), inner)
		}
	case []any:
		for i, inner := range v {
			flatten(into, fmt.Sprintf("%s[%d]", at, i), inner)
		}
	default:
		into[at] = value
	}
}

// difference describes how two contents differ, or returns "".
func difference(got, want map[string]any) string {
	switch {
	case reflect.DeepEqual(got, want):
		return ""
	case got == nil:
		return "it is missing"
	case want == nil:
		return "it exists"
	}
	both := maps.Clone(got)
	maps.Copy(both, want)
	var parts []string
	for _, at := range slices.Sorted(maps.Keys(both)) {
		if got[at] != want[at] {
			parts = append(parts, fmt.Sprintf("%s is %v, want %v", at, got[at], want[at]))
		}
	}
	return strings.Join(parts, "; ")
}

// change describes what has happened to an object between two dumps, or returns "".
func change(got, was object) string {
	if got != nil && was != nil && got.GetUID() != was.GetUID() {
		return "it was created anew"
	}
	return difference(content(got), content(was))
}
