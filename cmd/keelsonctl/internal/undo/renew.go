// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"context"
	"errors"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"keelson.io/keelson/registry/object/manifest"
)

// finder tells what exists now: the cluster, or else the store.
type finder interface {
	// Find returns an object, or nil if it does not exist.
	Find(ctx context.Context, kind schema.GroupVersionKind, namespace, name string) (*unstructured.Unstructured, error)
}

// stored is the finder of a command that does not ask the cluster.
type stored struct {
	*pool
	types map[schema.GroupKind]*manifest.Type // nil: there is no such type
}

func newStored(p *pool) *stored { return &stored{p, map[schema.GroupKind]*manifest.Type{}} }

// Find implements finder. A snapshot does not tell what exists now, and neither does an object that can't be read.
func (s *stored) Find(ctx context.Context, kind schema.GroupVersionKind, namespace, name string) (*unstructured.Unstructured, error) {
	if s.From.Snapshot != "" {
		return nil, nil
	}
	t, known := s.types[kind.GroupKind()]
	if !known {
		if found, err := s.Resource(ctx, kind.GroupKind().String()); err == nil {
			t = &found
		}
		s.types[kind.GroupKind()] = t
	}
	if t == nil {
		return nil, ctx.Err()
	}
	o, err := s.current(ctx, t.Resource, namespace, name)
	if errors.Is(err, errUnreadable) {
		return nil, nil
	}
	return o, err
}

var claimKind = schema.GroupVersionKind{Version: "v1", Kind: "PersistentVolumeClaim"}

// renew returns a deleted object as it can be created, without references to owners. plainStatus says that its status
// is no subresource, and so ordinary data.
func renew(ctx context.Context, now finder, old *unstructured.Unstructured, plainStatus bool) (*unstructured.Unstructured, error) {
	o := old.DeepCopy()
	manifest.Renew(o)
	if status, ok := old.Object["status"]; ok && plainStatus {
		o.Object["status"] = status
	}
	// A claim that has lost its volume takes it again only if the volume names its UID.
	if uid := text(old, "spec", "claimRef", "uid"); uid != "" && old.GroupVersionKind() == volumeKind {
		claim, err := now.Find(ctx, claimKind, text(old, "spec", "claimRef", "namespace"), text(old, "spec", "claimRef", "name"))
		if err != nil {
			return nil, err
		}
		if text(claim, "metadata", "uid") == uid {
			return o, unstructured.SetNestedField(o.Object, uid, "spec", "claimRef", "uid")
		}
	}
	return o, nil
}

// livingOwners returns the references whose owners exist, with the UIDs that these have now. It notes the others.
func livingOwners(ctx context.Context, now finder, namespace string, refs []metav1.OwnerReference, v *verdict) (living []metav1.OwnerReference, err error) {
	for _, ref := range refs {
		owner, err := now.Find(ctx, kindOf(ref), namespace, ref.Name)
		if err != nil {
			return nil, fmt.Errorf("its owner %s %s: %w", ref.Kind, ref.Name, err)
		}
		if owner == nil || owner.GetDeletionTimestamp() != nil {
			v.note(fmt.Sprintf("without the reference to its owner %s %s, which is gone", ref.Kind, ref.Name))
			continue
		}
		ref.UID = owner.GetUID()
		living = append(living, ref)
	}
	return living, nil
}
