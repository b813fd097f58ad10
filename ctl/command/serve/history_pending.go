// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"context"
	"net/http"
	"slices"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry/object/manifest"
	"keelson.io/keelson/undo"
)

// hiddenPending returns the closed types in the user's namespace of which an object waits for a program's finalizer. An
// undo that brings the program back would finish that deletion, with all that the object stands for.
func (v *view) hiddenPending(ctx context.Context) (types []string, err error) {
	if v.request.Namespace == "" {
		return nil, refusal(http.StatusBadRequest, "the request for pending deletions has no namespace. Name one")
	}
	q := versions.Query{Selection: versions.Selection{Prefix: v.prefix, Namespace: v.request.Namespace}, Since: versions.Newest, OnlyPending: true}
	if q.Group, err = v.resourcesOf(ctx, &q); err != nil {
		return nil, err
	}
	_, err = v.source.Read(ctx, q, func(version versions.Version) error {
		k := version.Object
		o, _ := manifest.Metadata(v.keys.Decrypt(ctx, version.Key, version.Value)) // without a key, nothing is known
		if o == nil || !undo.IsLeftPending(k, o, v.request.PendingSince) {
			return nil
		}
		isOpen, err := v.isOpen(ctx, v.areaOf(k))
		if !isOpen {
			types = append(types, cli.ResourceName(k.Group, k.Resource))
		}
		return err
	})
	slices.Sort(types)
	return slices.Compact(types), err
}
