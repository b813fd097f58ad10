// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"regexp"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/json"
	"k8s.io/client-go/dynamic"
	"sigs.k8s.io/yaml"
)

type object = *unstructured.Unstructured

const sharedGroup = "shared.example.com"

// Resources, as keelsonctl's reports name them.
const (
	namespaces   = "namespaces"
	configMaps   = "configmaps"
	secrets      = "secrets"
	services     = "services"
	pods         = "pods"
	pvcs         = "persistentvolumeclaims"
	volumes      = "persistentvolumes"
	nodes        = "nodes"
	deployments  = "deployments.apps"
	replicaSets  = "replicasets.apps"
	statefulSets = "statefulsets.apps"
	revisions    = "controllerrevisions.apps"
	jobs         = "jobs.batch"
	leases       = "leases.coordination.k8s.io"
	limitRanges  = "limitranges"
	quotas       = "resourcequotas"
	roleBindings = "rolebindings.rbac.authorization.k8s.io"
	clusterRoles = "clusterroles.rbac.authorization.k8s.io"
	crds         = "customresourcedefinitions.apiextensions.k8s.io"
	csiNodes     = "csinodes.storage.k8s.io"
	attachments  = "volumeattachments.storage.k8s.io"
	databases    = "databases." + sharedGroup
	allocations  = "allocations." + sharedGroup
	releases     = "releases." + sharedGroup

	customSecrets = "secrets." + sharedGroup
	customLeases  = "leases." + sharedGroup
)

func gvr(resource string) schema.GroupVersionResource {
	return schema.ParseGroupResource(resource).WithVersion("v1")
}

// key names an object.
type key struct{ resource, namespace, name string }

func keyOf(o object) key {
	plural, _ := meta.UnsafeGuessKindToResource(o.GroupVersionKind())
	return key{plural.GroupResource().String(), o.GetNamespace(), o.GetName()}
}

func (k key) String() string { return path.Join(k.resource, k.namespace, k.name) }

var seedName = regexp.MustCompile(`\bs\d+\b`)

// seed returns the name of the seed that the object belongs to, such as s17, or "".
func (k key) seed() string { return seedName.FindString(k.namespace + "/" + k.name) }

// parse reads an object or a patch that the test has written down. It panics if that is no YAML.
func parse(format string, args ...any) object {
	data, err := yaml.YAMLToJSONStrict(fmt.Appendf(nil, format, args...))
	o := new(unstructured.Unstructured)
	if err == nil {
		err = json.Unmarshal(data, &o.Object)
	}
	if err != nil {
		panic(fmt.Sprint(format, ": ", err))
	}
	return o
}

// merge applies a JSON merge patch.
func merge(target, patch map[string]any) {
	for name, value := range patch {
		inner, isMap := value.(map[string]any)
		old, wasMap := target[name].(map[string]any)
		switch {
		case value == nil:
			delete(target, name)
		case isMap && wasMap:
			merge(old, inner)
		default:
			target[name] = value
		}
	}
}

// field returns the value at a path with dots, or the zero value.
func field[T any](o object, at string) T {
	var value any
	if o != nil {
		value, _, _ = unstructured.NestedFieldNoCopy(o.Object, strings.Split(at, ".")...)
	}
	typed, _ := value.(T)
	return typed
}

const anyFields = "{type: object, x-kubernetes-preserve-unknown-fields: true}"

func newCRD(kind, group, spec string) object {
	return parse(`{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: %[1]ss.%[2]s},
		spec: {group: %[2]s, scope: Namespaced, names: {kind: %[3]s, plural: %[1]ss}, versions: [{name: v1, served: true,
		storage: true, schema: {openAPIV3Schema: {type: object, properties: {spec: %[4]s}}}}]}}`,
		strings.ToLower(kind), group, kind, spec)
}

// newCRDWithStatus allows any spec and any status, which is a subresource.
func newCRDWithStatus(kind, group string) object {
	crd := newCRD(kind, group, anyFields)
	version := item(field[[]any](crd, "spec.versions")[0])
	merge(version.Object, parse("{subresources: {status: {}}, schema: {openAPIV3Schema: {properties: {status: %s}}}}", anyFields).Object)
	return crd
}

// writer is one field manager.
type writer struct {
	t       *testing.T
	plane   *plane
	manager string
}

func (w *writer) resource(k key) dynamic.ResourceInterface {
	return w.plane.client.Resource(gvr(k.resource)).Namespace(k.namespace)
}

// create repeats the request, because CRDs and admission need a moment to see a write.
func (w *writer) create(o object) (made object) {
	w.t.Helper()
	await(w.t, "the creation of "+keyOf(o).String(), func() (err error) {
		made, err = w.resource(keyOf(o)).Create(w.t.Context(), o, metav1.CreateOptions{FieldManager: w.manager})
		return err
	})
	return made
}

func (w *writer) apply(o object) (made object) {
	w.t.Helper()
	await(w.t, "the apply of "+keyOf(o).String(), func() (err error) {
		made, err = w.resource(keyOf(o)).Apply(w.t.Context(), o.GetName(), o, metav1.ApplyOptions{FieldManager: w.manager, Force: true})
		return err
	})
	return made
}

func (w *writer) patch(k key, patch object, subresource ...string) {
	w.t.Helper()
	must(w.t, w.tryPatch(w.t.Context(), k, patch, subresource...))
}

// tryPatch is patch for a program, which retries in its next pass.
func (w *writer) tryPatch(ctx context.Context, k key, patch object, subresource ...string) error {
	data, err := json.Marshal(patch.Object)
	if err == nil {
		_, err = w.resource(k).Patch(ctx, k.name, types.MergePatchType, data, metav1.PatchOptions{FieldManager: w.manager}, subresource...)
	}
	return err
}

// tryCreate leaves an object alone that exists.
func (w *writer) tryCreate(ctx context.Context, o object) error {
	_, err := w.resource(keyOf(o)).Create(ctx, o, metav1.CreateOptions{FieldManager: w.manager})
	if apierrors.IsAlreadyExists(err) {
		return nil
	}
	return err
}

func (w *writer) tryDelete(ctx context.Context, k key) error {
	return unlessMissing(w.resource(k).Delete(ctx, k.name, metav1.DeleteOptions{}))
}

func (w *writer) delete(keys ...key) {
	w.t.Helper()
	for _, k := range keys {
		err := w.resource(k).Delete(w.t.Context(), k.name, metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationBackground)})
		if !apierrors.IsNotFound(err) {
			must(w.t, err)
		}
	}
}

// awaitObject waits until an object exists and is as wanted.
func (w *writer) awaitObject(k key, wanted func(object) bool) {
	w.t.Helper()
	await(w.t, k.String(), func() error {
		o, err := w.resource(k).Get(w.t.Context(), k.name, metav1.GetOptions{})
		if err == nil && !wanted(o) {
			err = fmt.Errorf("it is %v", o.Object)
		}
		return err
	})
}

func (w *writer) awaitGone(keys ...key) {
	w.t.Helper()
	for _, k := range keys {
		await(w.t, "the end of "+k.String(), func() error {
			_, err := w.resource(k).Get(w.t.Context(), k.name, metav1.GetOptions{})
			if apierrors.IsNotFound(err) {
				return nil
			}
			return cmp.Or(err, errors.New("it exists"))
		})
	}
}
