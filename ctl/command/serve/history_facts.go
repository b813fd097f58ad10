// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object/manifest"
	"keelson.io/keelson/undo"
)

// The safety checks of an undo need a few fields of objects that the owner of a namespace may not list. This file
// copies those fields into a new object, so that a field which it does not name can't leave the service.

var (
	pvs  = registry.Resource{Plural: undo.PVs}
	pvcs = registry.Resource{Plural: undo.PVCs, Namespaced: true}
)

// The fields that are facts. Those of a CRD are mostly in API discovery, too.
var (
	commonFacts  = [][]string{{"apiVersion"}, {"kind"}, {"metadata", "name"}, {"metadata", "uid"}, {"metadata", "deletionTimestamp"}}
	crdFacts     = [][]string{{"spec", "group"}, {"spec", "names"}, {"spec", "scope"}, {"spec", "conversion", "strategy"}}
	versionFacts = [][]string{{"name"}, {"served"}, {"storage"}, {"subresources"}}
	volumeFacts  = [][]string{{"spec", "persistentVolumeReclaimPolicy"}}
	claimFacts   = [][]string{{"namespace"}, {"name"}, {"uid"}}
)

// mayBeFact says whether there can be facts about an object.
func (v *view) mayBeFact(k registry.Key) bool {
	isOwnNamespace := isOf(k, manifest.Namespaces.Resource) && k.Name == v.request.Namespace
	return isOwnNamespace || isOf(k, manifest.Definitions.Resource) || isOf(k, pvs)
}

// isFact says whether the user gets facts about a version.
func (v *view) isFact(version versions.Version, claims claims) bool {
	if !isOf(version.Object, pvs) {
		return v.mayBeFact(version.Object)
	}
	return claims[version.Object.Name] != nil && !endsBefore(version, v.namespaces[v.request.Namespace].created)
}

// claims has the names of the user's PVCs, by the PV to which they have been bound.
type claims map[string][]string

// readClaims returns the claims if a query needs them. Only the status counts, because a user can name any PV in a PVC.
func (v *view) readClaims(ctx context.Context, s versions.Selection) (claims, error) {
	own := v.request.Namespace
	if !s.Facts || !s.Has(pvs.Group, pvs.Plural) || own == "" {
		return nil, nil
	}
	isOpen, err := v.isOpen(ctx, area{resource: pvcs.Plural, namespace: own})
	if !isOpen {
		return nil, err
	}
	found := claims{}
	q := versions.Query{Selection: versions.Selection{Prefix: v.prefix, Resource: &pvcs, Namespace: own}}
	_, err = v.source.Read(ctx, q, func(version versions.Version) error {
		// The plan reports a PVC that can't be read.
		pvc, _ := manifest.Decode(v.keys.Decrypt(ctx, version.Key, version.Value))
		volume := undo.Text(pvc, "spec", "volumeName")
		if undo.WasBound(pvc) && !v.isOfEarlierNamespace(version) && !slices.Contains(found[volume], version.Object.Name) {
			found[volume] = append(found[volume], version.Object.Name)
		}
		return nil
	})
	return found, err
}

// factsOf returns a version that has only facts. If the object can't be read, the version is Withheld.
func (v *view) factsOf(version versions.Version, claims claims) versions.Version {
	if version.Value == nil {
		return version
	}
	o, err := manifest.Decode(version.Value)
	version.Value = nil
	if err == nil {
		version.Value, err = v.copyFacts(version.Object, o.Object, claims).MarshalJSON()
	}
	version.Withheld = err != nil
	version.StoredSize = len(version.Value)
	return version
}

func (v *view) copyFacts(k registry.Key, o map[string]any, claims claims) *unstructured.Unstructured {
	facts := copyOf(o, commonFacts)
	switch {
	case isOf(k, manifest.Definitions.Resource):
		facts = copyOf(o, slices.Concat(commonFacts, crdFacts))
		all, _, _ := unstructured.NestedFieldNoCopy(o, "spec", "versions")
		elements, _ := all.([]any)
		var kept []any
		for _, element := range elements {
			version, _ := element.(map[string]any)
			kept = append(kept, copyOf(version, versionFacts))
		}
		_ = unstructured.SetNestedSlice(facts, kept, "spec", "versions") // spec is a map
	case isOf(k, pvs):
		facts = copyOf(o, slices.Concat(commonFacts, volumeFacts))
		if claim, _, _ := unstructured.NestedMap(o, "spec", "claimRef"); claim != nil {
			claim = v.factsOfClaim(claim, claims[k.Name])
			_ = unstructured.SetNestedMap(facts, claim, "spec", "claimRef") // spec is a map
		}
	}
	return &unstructured.Unstructured{Object: facts}
}

// factsOfClaim returns the claimRef of a PV. Of another PVC than the user's own, it only says that there is one.
func (v *view) factsOfClaim(claim map[string]any, own []string) map[string]any {
	name, _ := claim["name"].(string)
	if claim["namespace"] == v.request.Namespace && slices.Contains(own, name) {
		return copyOf(claim, claimFacts)
	}
	return map[string]any{"namespace": undo.HiddenName, "name": undo.HiddenName}
}

// copyOf returns a new object with some fields of another one.
func copyOf(o map[string]any, fields [][]string) map[string]any {
	copied := map[string]any{}
	for _, field := range fields {
		if value, has, _ := unstructured.NestedFieldNoCopy(o, field...); has {
			_ = unstructured.SetNestedField(copied, value, field...) // no field is inside another one
		}
	}
	return copied
}
