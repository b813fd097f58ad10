// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"bytes"
	"context"
	"net/http"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"keelson.io/keelson/ctl/service"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/etcdapi/objectspb"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object/manifest"
)

// A query passes two checks. narrow refuses what the user has named and may not read, and keeps the member from
// searching the whole cluster for the user of one namespace. sendIfOpen then checks each version by its own key, so
// that no mistake in the first check can leak an object.

// answer sends the versions of the request, and sets its result.
func (v *view) answer(ctx context.Context) (err error) {
	if err := v.readNamespaces(ctx); err != nil {
		return err
	}
	if !v.request.PendingSince.IsZero() {
		v.result.Pending, err = v.hiddenPending(ctx)
		return err
	}
	if v.request.Query == nil {
		v.result.Access, err = v.access(ctx)
		return err
	}
	q := *v.request.Query
	if v.request.Owners != nil {
		return v.tellRelatives(ctx, q.Selection)
	}
	closed, err := v.narrow(ctx, &q)
	if err != nil {
		return err
	}
	v.result.Period, err = v.sendVersions(ctx, q)
	v.result.Period.Closed = closed
	v.result.Period.NamespaceCreated = v.namespaces[q.Namespace].created
	v.result.Period.MaskID = objectspb.MaskID
	return err
}

// access says what the user gets.
func (v *view) access(ctx context.Context) (access service.Access, _ error) {
	own := v.request.Namespace
	for _, r := range v.request.Received {
		if err := v.need(ctx, area{r.Group, r.Plural, own}); err != nil {
			return access, err
		}
	}
	listsAll, err := v.isOpen(ctx, area{"*", "*", ""})
	if err != nil {
		return access, err
	}
	seesNamespace, err := v.isOpen(ctx, area{resource: manifest.Namespaces.Plural, namespace: own})
	if err != nil {
		return access, err
	}
	access = service.Access{
		Prefix: v.prefix, Newest: v.source.newest, HasKeys: !v.keys.IsEmpty(),
		IsConfined: !listsAll || v.namespaces != nil, HidesNamespace: !seesNamespace,
	}
	if !access.IsConfined { // the command may then read in any namespace
		own = ""
	}
	err = v.need(ctx, area{resource: secrets.Plural, namespace: own})
	if apierrors.IsForbidden(err) {
		access.ClosedSecrets = err.Error()
		return access, nil
	}
	return access, err
}

var errOtherPrefix = refusal(http.StatusForbidden, "the history service reads no other key prefix than that of its own cluster. Remove --prefix")

// narrow makes a query ask for little more than the user may read. It returns the closed resources of the Keys.
func (v *view) narrow(ctx context.Context, q *versions.Query) (closed []registry.Resource, err error) {
	isOutside := func(key string) bool { return !strings.HasPrefix(key, v.prefix+"/") }
	switch {
	case q.Prefix != v.prefix, q.AnyPrefix, slices.ContainsFunc(q.Keys, isOutside):
		return nil, errOtherPrefix
	case q.Namespace != "" && q.Namespace != v.request.Namespace:
		return nil, refusal(http.StatusBadRequest, "the query is for another namespace than the request. Send the same namespace in both")
	case q.HasFewKeys():
		return v.narrowKeys(ctx, q)
	case q.Resource != nil:
		named := registry.Key{Group: q.Resource.Group, Resource: q.Resource.Plural, Namespace: q.Namespace, Name: q.Name}
		return nil, v.needOrFact(ctx, q, named)
	}
	if err := v.needPast(ctx, q.Namespace); err != nil {
		return nil, err
	}
	if len(q.Group) == 0 && q.Namespace != "" {
		if q.Group, err = v.resourcesOf(ctx, q); err != nil {
			return nil, err
		}
		selectNothingIf(q, len(q.Group) == 0)
	}
	return nil, v.narrowGroup(ctx, q)
}

// selectNothingIf leaves a query its period. An empty list of keys or resources would select all.
func selectNothingIf(q *versions.Query, isEmpty bool) {
	if isEmpty {
		q.Selection = versions.Selection{Prefix: q.Prefix, Namespace: q.Namespace, Keys: []string{q.Prefix + "/"}}
	}
}

// needOrFact returns an error unless the user may read an object, or gets facts about it.
func (v *view) needOrFact(ctx context.Context, q *versions.Query, k registry.Key) error {
	if q.Facts && v.mayBeFact(k) {
		return nil
	}
	return v.need(ctx, v.areaOf(k))
}

// narrowKeys drops the keys of closed resources, unless the query is for just such a resource.
func (v *view) narrowKeys(ctx context.Context, q *versions.Query) (closed []registry.Resource, _ error) {
	var open []string
	for _, key := range q.Keys {
		k, isSelected := q.ObjectOf(key)
		if !isSelected {
			continue
		}
		r := registry.Resource{Group: k.Group, Plural: k.Resource}
		switch err := v.needOrFact(ctx, q, k); {
		case err == nil:
			open = append(open, key)
		case !apierrors.IsForbidden(err) || q.Resource != nil:
			return nil, err
		case !slices.Contains(closed, r):
			closed = append(closed, r)
		}
	}
	q.Keys = open
	selectNothingIf(q, len(open) == 0)
	return closed, nil
}

// resourcesOf returns the resources that a query for all objects of a namespace covers.
func (v *view) resourcesOf(ctx context.Context, q *versions.Query) ([]registry.Resource, error) {
	all, err := v.source.reader(v.prefix).Resources(ctx, q.Since)
	return slices.DeleteFunc(all, func(r registry.Resource) bool { return !r.Namespaced || slices.Contains(q.Except, r) }), err
}

// narrowGroup drops the closed resources whose histories begin later than the others, because those would stop the
// user's command. To ask kube-apiserver about all resources would take hundreds of requests, and most have no object.
func (v *view) narrowGroup(ctx context.Context, q *versions.Query) error {
	if len(q.Group) == 0 {
		return nil
	}
	apart, err := versions.Apart(ctx, v.source, versions.Selection{Prefix: q.Prefix, Group: q.Group, Namespace: q.Namespace})
	if err != nil {
		return err
	}
	for _, r := range apart {
		isOpen, err := v.isOpen(ctx, area{r.Group, r.Plural, q.Namespace})
		if err != nil {
			return err
		}
		if !isOpen {
			q.Group = slices.DeleteFunc(q.Group, func(other registry.Resource) bool { return other == r })
		}
	}
	selectNothingIf(q, len(q.Group) == 0)
	return nil
}

// sendVersions sends what the user may read of the answer to a query.
func (v *view) sendVersions(ctx context.Context, q versions.Query) (versions.Period, error) {
	claims, err := v.readClaims(ctx, q.Selection)
	if err != nil {
		return versions.Period{}, err
	}
	// The member can't mask an encrypted Secret, and its masks could not be compared with those that are made here.
	unmasked := q
	unmasked.Masked = false
	return v.source.Read(ctx, unmasked, func(version versions.Version) error { return v.sendIfOpen(ctx, &q, version, claims) })
}

// sendIfOpen sends a version, facts about it, or nothing.
func (v *view) sendIfOpen(ctx context.Context, q *versions.Query, version versions.Version, claims claims) error {
	if v.isOfEarlierNamespace(version) {
		return nil
	}
	isOpen, err := v.isOpen(ctx, v.areaOf(version.Object))
	isFact := q.Facts && v.isFact(version, claims)
	if err != nil || (!isOpen && !isFact) {
		return err
	}
	whole := v.keys.Decrypt(ctx, version.Key, version.Value)
	version.Value = whole
	switch {
	case !isOpen:
		version = v.factsOf(version, claims)
	case !version.IsPartial():
		wanted := objectspb.VersionsRequest{Detail: q.Detail, MaskSecrets: q.Masked}
		version.Value = wanted.Reduced([]byte(version.Key), whole)
		if version.Value != nil && !bytes.Equal(version.Value, whole) {
			version.StoredSize = len(whole)
		}
	}
	return v.send(version)
}
