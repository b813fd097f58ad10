// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package gather

import (
	"context"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/kube"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object/manifest"
	"keelson.io/keelson/undo"
	"keelson.io/keelson/undo/nature"
)

// This file reads the deletions that have begun and not ended.

// askForPending adds those of some objects that the cluster is still deleting. Their steps report any other error.
func (p *Input) askForPending(ctx context.Context, cluster *kube.Client, histories []*undo.KeyHistory) error {
	pending := make([]*unstructured.Unstructured, len(histories))
	err := inParallel(ctx, len(histories), func(i int) {
		h := histories[i]
		known := slices.IndexFunc(h.Versions, func(v *undo.Version) bool { return !v.Kind().Empty() })
		if known < 0 {
			return
		}
		live, _ := cluster.Find(ctx, h.Versions[known].Kind(), h.Object.Namespace, h.Object.Name)
		if live != nil && live.GetDeletionTimestamp() != nil {
			pending[i] = live
		}
	})
	for i, h := range histories {
		if pending[i] != nil && err == nil {
			err = p.addLive(h.ID(), pending[i], false)
		}
	}
	return err
}

// readPending reads the pending deletions that matter: those since the incident, and those that hold up a namespace or
// a CRD. It also reads what their objects own, and who may finish them.
func (p *Input) readPending(ctx context.Context, needs undo.Present) error {
	if needs.Incident != nil {
		if err := p.readPendingSince(ctx, needs.Incident); err != nil {
			return err
		}
	}
	if needs.Incident != nil && !p.Scope.IsConfined { // who only sees deletions in the namespace of the plan
		if err := p.readAreas(ctx, p.Objects.RightsAreas()); err != nil {
			return err
		}
	}
	for _, h := range p.Objects.Histories {
		var err error
		switch {
		case !h.IsPending():
		case h.Is(undo.Namespaces):
			err = p.readPendingInNamespace(ctx, h.Object.Name)
		case h.Is(undo.CRDs) && !p.Scope.IsConfined: // whose plan can't restore the CRD anyway
			err = p.readPendingOf(ctx, p.objectsOfCRD(h.Object.Name), versions.Newest)
		}
		if err != nil {
			return err
		}
	}
	return p.readDependents(ctx, needs.Rivals)
}

// readPendingOf reads those of the selected objects whose deletions have been pending since a point in time, or all
// that are pending if that is the newest revision.
func (p *Input) readPendingOf(ctx context.Context, s versions.Selection, since versions.Moment) error {
	q := versions.Query{Selection: s, Since: since, Changed: since != versions.Newest, OnlyPending: true}
	return p.readChosen(ctx, q, func(l *links) bool { return l.isPending })
}

func (p *Input) readPendingInNamespace(ctx context.Context, namespace string) error {
	s, err := p.allIn(ctx, namespace)
	if err != nil {
		return err
	}
	return p.readPendingOf(ctx, s, versions.Newest)
}

// readPendingSince reads the custom resources, namespaces and CRDs whose deletions have begun since an incident.
func (p *Input) readPendingSince(ctx context.Context, incident *undo.Version) error {
	since := versions.Moment{Revision: max(incident.Revision-1, 1)}
	if incident.Seconds > 0 {
		since = versions.Moment{Time: time.Unix(incident.Seconds, 0).Add(-undo.Nearby)}
	}
	resources, err := p.Resources(ctx, versions.Newest)
	if err != nil {
		return err
	}
	s := versions.Selection{Prefix: p.Prefix, Namespace: p.ConfinedTo(), Group: slices.DeleteFunc(resources, func(r registry.Resource) bool {
		isContainer := r == manifest.Namespaces.Resource || r == manifest.Definitions.Resource
		return !isContainer && nature.OfResource(r.Group, r.Plural) != nature.Custom
	})}
	return p.readPendingOf(ctx, s, since)
}

// allIn selects the present objects of a namespace, or of all, apart from Events and Leases.
func (p *Input) allIn(ctx context.Context, namespace string) (versions.Selection, error) {
	resources, err := p.Resources(ctx, versions.Newest)
	resources = slices.DeleteFunc(resources, func(r registry.Resource) bool {
		return history.IsEventOrLease(r.Group, r.Plural) || (namespace != "" && !r.Namespaced)
	})
	return versions.Selection{Prefix: p.Prefix, Group: resources, Namespace: namespace}, err
}

// ownSource is the source without the backups that revert has joined to it.
func (p *Input) ownSource() versions.Source {
	if joined, ok := p.Source.(*extendedSource); ok {
		return joined.Source
	}
	return p.Source
}

// readDependents reads what some objects own, and what the objects own that wait for a program.
func (p *Input) readDependents(ctx context.Context, others []*undo.KeyHistory) error {
	owners := map[types.UID]bool{}
	namespaces := map[string]bool{}
	for _, h := range others {
		owners[h.Last().UID()] = true
		namespaces[h.Object.Namespace] = true
	}
	for _, histories := range []map[string]*undo.KeyHistory{p.Objects.Histories, p.Objects.Related} {
		for _, h := range histories {
			if p.Objects.WaitsForProgram(h) {
				owners[h.Last().UID()] = true
				namespaces[h.Object.Namespace] = true
			}
		}
	}
	if namespaces[""] {
		namespaces = map[string]bool{"": true}
	}
	isOwned := func(l *links) bool {
		return slices.ContainsFunc(l.owners, func(uid types.UID) bool { return owners[uid] })
	}
	for namespace := range namespaces {
		s, err := p.allIn(ctx, p.within(namespace))
		if err != nil {
			return err
		}
		if err := p.readChosen(ctx, versions.Query{Selection: s, Since: versions.Newest}, isOwned); err != nil {
			return err
		}
	}
	return nil
}

// inFlight bounds the requests to kube-apiserver.
const inFlight = 16
