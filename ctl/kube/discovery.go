// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// Resource is a resource in a version that the server has.
type Resource struct {
	schema.GroupVersionResource
	Namespaced bool
	// Status says that the status is a subresource, and so no part of a new object.
	Status bool
	// Strict makes the server refuse a write with a field that it would drop.
	Strict bool
}

// ErrNotServed says that the server has a kind in no version.
var ErrNotServed = errors.New("kube-apiserver does not serve this kind")

// group has the resources of an API group by kind, from the preferred version on.
type group map[string][]Resource

// Resource returns the resource of a kind: in this version if the server has it, and else in the preferred one.
func (c *Client) Resource(ctx context.Context, kind schema.GroupVersionKind) (Resource, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	g, known := c.groups[kind.Group]
	if !known {
		var err error
		if g, err = c.discover(ctx, kind.Group); err != nil {
			return Resource{}, fmt.Errorf("can't list the API resources of kube-apiserver at %s: %w", c.Server, err)
		}
		c.groups[kind.Group] = g
	}
	all := g[kind.Kind]
	if len(all) == 0 {
		return Resource{}, fmt.Errorf("%w: %s", ErrNotServed, kind.GroupKind())
	}
	return all[max(slices.IndexFunc(all, func(r Resource) bool { return r.Version == kind.Version }), 0)], nil
}

// Forget makes Resource ask the server again for a group, in which a CRD is new.
func (c *Client) Forget(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.groups, name)
}

func (c *Client) discover(ctx context.Context, name string) (group, error) {
	root := "/api"
	versions := metav1.APIGroup{Versions: []metav1.GroupVersionForDiscovery{{Version: "v1"}}}
	if name != "" {
		root = "/apis/" + name
		versions = metav1.APIGroup{}
		if err := c.ask(ctx, root, &versions); err != nil {
			return nil, err
		}
	}
	g := group{}
	for _, v := range versions.Versions { // in the order of preference
		var list metav1.APIResourceList
		if err := c.ask(ctx, root+"/"+v.Version, &list); err != nil {
			return nil, err
		}
		for _, r := range list.APIResources {
			if !strings.Contains(r.Name, "/") {
				g[r.Kind] = append(g[r.Kind], Resource{
					GroupVersionResource: schema.GroupVersionResource{Group: name, Version: v.Version, Resource: r.Name},
					Namespaced:           r.Namespaced,
					Status:               slices.ContainsFunc(list.APIResources, func(s metav1.APIResource) bool { return s.Name == r.Name+"/status" }),
				})
			}
		}
	}
	return g, nil
}

// ask reads a document of the server. One that does not exist leaves answer as it is.
func (c *Client) ask(ctx context.Context, path string, answer any) error {
	result := c.rest.Get().AbsPath(path).Do(ctx)
	if err := result.Error(); apierrors.IsNotFound(err) {
		return nil
	} else if err != nil {
		return err
	}
	data, _ := result.Raw() // the error was seen
	return json.Unmarshal(data, answer)
}
