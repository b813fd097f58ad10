// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"reflect"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"
)

// This file has rule 5. A Pod keeps the environment with which it has started, so the final objects don't tell whether
// it is right. The store does: it has the objects at the revision of the Pod's creation.

// checkNewPods wants each new Pod to have found the Secrets and ConfigMaps that the undo has left.
func (t *comparison) checkNewPods() {
	for k, pod := range t.post {
		isNew := k.resource == pods && (t.pre[k] == nil || t.pre[k].GetUID() != pod.GetUID())
		if !isNew {
			continue
		}
		_, created := t.stored(k, 0)
		for _, input := range inputsOf(pod) {
			if created == 0 || t.post[input] == nil || change(t.post[input], t.pre[input]) == "" {
				continue
			}
			found, _ := t.stored(input, created)
			got, want := field[map[string]any](found, "data"), field[map[string]any](t.post[input], "data")
			switch {
			case !reflect.DeepEqual(got, want):
				t.addViolation(k, "it was created at revision %d, when %s had the data %v, and not yet %v", created, input, got, want)
			case t.pre[input] == nil:
				t.events = append(t.events, "undo: a new Pod finds a restored object")
			default:
				t.events = append(t.events, "undo: a new Pod finds a reverted object")
			}
		}
	}
}

// inputsOf returns the Secrets and ConfigMaps that a Pod reads.
func inputsOf(pod object) (all []key) {
	sources := field[[]any](pod, "spec.volumes")
	for _, container := range field[[]any](pod, "spec.containers") {
		sources = slices.Concat(sources, field[[]any](item(container), "envFrom"))
	}
	for _, source := range sources {
		for at, resource := range map[string]string{"secretRef.name": secrets, "secret.secretName": secrets, "configMapRef.name": configMaps} {
			if name := field[string](item(source), at); name != "" {
				all = append(all, key{resource, pod.GetNamespace(), name})
			}
		}
	}
	return all
}

// stored returns a built-in object as the store had it at a revision, or now for 0, and the revision of its creation.
// It returns nil and 0 if the object did not exist.
func (r *round) stored(k key, revision int64) (o object, created int64) {
	answer, err := r.plane.store.Get(r.t.Context(), "/registry/"+k.String(), clientv3.WithRev(revision))
	must(r.t, err)
	if len(answer.Kvs) == 0 {
		return nil, 0
	}
	typed, _, err := scheme.Codecs.UniversalDeserializer().Decode(answer.Kvs[0].Value, nil, nil)
	must(r.t, err)
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(typed)
	must(r.t, err)
	return &unstructured.Unstructured{Object: fields}, answer.Kvs[0].CreateRevision
}
