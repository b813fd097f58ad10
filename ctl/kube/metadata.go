// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"encoding/json"
	"path"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"
)

// These requests make kube-apiserver send only the metadata of objects, so that no content of a Secret is read.

// GetMetadata returns the metadata of an object, or nil if it does not exist.
func (c *Client) GetMetadata(ctx context.Context, r Resource, namespace, name string) (*unstructured.Unstructured, error) {
	o := &unstructured.Unstructured{}
	err := readMetadata(ctx, c.requestFor(r, namespace).Name(name), "PartialObjectMetadata", o)
	if apierrors.IsNotFound(err) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return o, nil
}

// ListMetadata returns the metadata of the objects that have some labels.
func (c *Client) ListMetadata(ctx context.Context, r Resource, namespace, selector string) ([]unstructured.Unstructured, error) {
	list := &unstructured.UnstructuredList{}
	err := readMetadata(ctx, c.requestFor(r, namespace).Param("labelSelector", selector), "PartialObjectMetadataList", list)
	return list.Items, err
}

func (c *Client) requestFor(r Resource, namespace string) *rest.Request {
	root := path.Join("/apis", r.Group, r.Version)
	if r.Group == "" {
		root = path.Join("/api", r.Version)
	}
	return c.rest.Get().AbsPath(root).NamespaceIfScoped(namespace, r.Namespaced).Resource(r.Resource)
}

func readMetadata(ctx context.Context, request *rest.Request, kind string, into json.Unmarshaler) error {
	result := request.SetHeader("Accept", "application/json;g=meta.k8s.io;v=v1;as="+kind).Do(ctx)
	if err := result.Error(); err != nil {
		return err
	}
	data, _ := result.Raw() // the error was seen
	return into.UnmarshalJSON(data)
}
