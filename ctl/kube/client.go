// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"strings"
	"sync"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
)

// Client may be used by several goroutines.
type Client struct {
	// Server is the URL of kube-apiserver.
	Server  string
	rest    rest.Interface
	objects dynamic.Interface
	dryRun  []string
	*discovery
}

// discovery is what the server has said about its resources.
type discovery struct {
	mu     sync.Mutex
	groups map[string]group // by name
}

// ForDryRun returns a client whose writes the server only checks.
func (c *Client) ForDryRun() *Client {
	dry := *c
	dry.dryRun = []string{metav1.DryRunAll}
	return &dry
}

// DryRun says whether the server only checks the writes.
func (c *Client) DryRun() bool { return c.dryRun != nil }

func (c *Client) in(r Resource, namespace string) dynamic.ResourceInterface {
	if !r.Namespaced {
		namespace = ""
	}
	return c.objects.Resource(r.GroupVersionResource).Namespace(namespace)
}

// Get returns an object, or nil if it does not exist.
func (c *Client) Get(ctx context.Context, r Resource, namespace, name string) (*unstructured.Unstructured, error) {
	o, err := c.in(r, namespace).Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	return o, err
}

// List returns the objects of a namespace.
func (c *Client) List(ctx context.Context, r Resource, namespace string) ([]unstructured.Unstructured, error) {
	list, err := c.in(r, namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	return list.Items, nil
}

// Find is Get by the kind. An object of a kind that is not served does not exist.
func (c *Client) Find(ctx context.Context, kind schema.GroupVersionKind, namespace, name string) (*unstructured.Unstructured, error) {
	r, err := c.Resource(ctx, kind)
	if errors.Is(err, ErrNotServed) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return c.Get(ctx, r, namespace, name)
}

// Create creates an object in the version of r. If that is not the object's own, a field that this version lacks is an
// error, because the server would drop it.
func (c *Client) Create(ctx context.Context, r Resource, o *unstructured.Unstructured, manager string) (*unstructured.Unstructured, error) {
	options := metav1.CreateOptions{DryRun: c.dryRun, FieldManager: manager}
	if version := r.GroupVersion().String(); o.GetAPIVersion() != version || r.Strict {
		o = o.DeepCopy()
		options.FieldValidation = metav1.FieldValidationStrict
		o.SetAPIVersion(version)
	}
	return c.in(r, o.GetNamespace()).Create(ctx, o, options)
}

// Patch sends a JSON merge patch, to which it adds the resource version of o as the precondition. Another version than
// the object's own is treated as in Create.
func (c *Client) Patch(ctx context.Context, r Resource, o *unstructured.Unstructured, patch map[string]any, manager string) (*unstructured.Unstructured, error) {
	if err := unstructured.SetNestedField(patch, o.GetResourceVersion(), "metadata", "resourceVersion"); err != nil {
		return nil, err
	}
	data, err := json.Marshal(patch)
	if err != nil {
		return nil, err
	}
	options := metav1.PatchOptions{DryRun: c.dryRun, FieldManager: manager}
	if o.GetAPIVersion() != r.GroupVersion().String() || r.Strict {
		options.FieldValidation = metav1.FieldValidationStrict
	}
	return c.in(r, o.GetNamespace()).Patch(ctx, o.GetName(), types.MergePatchType, data, options)
}

// Update replaces an object, if it still has the resource version of o. Another version than the object's own is
// treated as in Create.
func (c *Client) Update(ctx context.Context, r Resource, o *unstructured.Unstructured, manager string) (*unstructured.Unstructured, error) {
	options := metav1.UpdateOptions{DryRun: c.dryRun, FieldManager: manager}
	if version := r.GroupVersion().String(); o.GetAPIVersion() != version || r.Strict {
		o = o.DeepCopy()
		options.FieldValidation = metav1.FieldValidationStrict
		o.SetAPIVersion(version)
	}
	return c.in(r, o.GetNamespace()).Update(ctx, o, options)
}

// PatchStatus sets fields of an object's status.
func (c *Client) PatchStatus(ctx context.Context, r Resource, o *unstructured.Unstructured, status map[string]any, manager string) error {
	data, err := json.Marshal(map[string]any{"status": status})
	if err != nil {
		return err
	}
	options := metav1.PatchOptions{DryRun: c.dryRun, FieldManager: manager}
	_, err = c.in(r, o.GetNamespace()).Patch(ctx, o.GetName(), types.MergePatchType, data, options, "status")
	return err
}

// UpdateStatus replaces the status of an object, if it still has the resource version of o.
func (c *Client) UpdateStatus(ctx context.Context, r Resource, o *unstructured.Unstructured, manager string) (*unstructured.Unstructured, error) {
	return c.in(r, o.GetNamespace()).UpdateStatus(ctx, o, metav1.UpdateOptions{DryRun: c.dryRun, FieldManager: manager})
}

// Resize gives a Pod the resources that it has in o, if the Pod still has the resource version of o.
func (c *Client) Resize(ctx context.Context, r Resource, o *unstructured.Unstructured, manager string) (*unstructured.Unstructured, error) {
	return c.in(r, o.GetNamespace()).Update(ctx, o, metav1.UpdateOptions{DryRun: c.dryRun, FieldManager: manager}, "resize")
}

// Delete deletes an object, unless another one has taken its name.
func (c *Client) Delete(ctx context.Context, r Resource, o *unstructured.Unstructured) error {
	return c.delete(ctx, r, o, &metav1.Preconditions{UID: new(o.GetUID())})
}

// DeleteUnchanged deletes an object, if it still has the resource version of o.
func (c *Client) DeleteUnchanged(ctx context.Context, r Resource, o *unstructured.Unstructured) error {
	return c.delete(ctx, r, o, &metav1.Preconditions{UID: new(o.GetUID()), ResourceVersion: new(o.GetResourceVersion())})
}

func (c *Client) delete(ctx context.Context, r Resource, o *unstructured.Unstructured, conditions *metav1.Preconditions) error {
	return c.in(r, o.GetNamespace()).Delete(ctx, o.GetName(), metav1.DeleteOptions{
		DryRun: c.dryRun, Preconditions: conditions, PropagationPolicy: new(metav1.DeletePropagationBackground),
	})
}

// IsTransient says whether an error may end by itself: a server or a webhook is down or busy.
func IsTransient(err error) bool {
	if status, ok := errors.AsType[*apierrors.StatusError](err); ok {
		return status.ErrStatus.Code >= 500 || apierrors.IsTooManyRequests(err)
	}
	_, network := errors.AsType[net.Error](err)
	return network
}

// IsUnknownField says whether a strict write was refused.
func IsUnknownField(err error) bool {
	return err != nil && strings.Contains(err.Error(), "strict decoding error")
}

// warnings passes each warning of the server once.
type warnings struct {
	mu   sync.Mutex
	seen map[string]bool
	warn func(string)
}

// HandleWarningHeader implements rest.WarningHandler.
func (w *warnings) HandleWarningHeader(_ int, _, text string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.seen == nil {
		w.seen = map[string]bool{}
	}
	if !w.seen[text] {
		w.seen[text] = true
		w.warn("kube-apiserver: " + text)
	}
}
