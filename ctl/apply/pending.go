// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package apply

import (
	"cmp"
	"context"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"keelson.io/keelson/ctl/kube"
	"keelson.io/keelson/undo"
)

// This file waits for the deletions that have begun.

// AwaitEnd waits until an object is gone, or until a deadline.
func (a *Applier) AwaitEnd(ctx context.Context, o *unstructured.Unstructured, deadline time.Time) error {
	for time.Now().Before(deadline) {
		live, err := a.Find(ctx, o.GroupVersionKind(), o.GetNamespace(), o.GetName())
		if err == nil && undo.Text(live, "metadata", "uid") != string(o.GetUID()) {
			return nil
		}
		// A conversion webhook may have gone with the mistake. The store tells then, after the wait.
		if err != nil && kube.IsTransient(err) {
			err = nil
		}
		if err = cmp.Or(err, pause(ctx, 250*time.Millisecond)); err != nil {
			return err
		}
	}
	return nil
}

// NeverEnds says whether an APIService still holds a namespace. The namespace goes on naming one that was removed.
func (a *Applier) NeverEnds(ctx context.Context, namespace *unstructured.Unstructured) bool {
	return slices.ContainsFunc(undo.UnavailableAPIServices(namespace), func(name string) bool {
		service, _ := a.Find(ctx, schema.GroupVersionKind{Group: "apiregistration.k8s.io", Version: "v1", Kind: "APIService"}, "", name)
		return service != nil // after an error, the command just waits
	})
}
