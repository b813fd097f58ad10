// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package revert

import (
	"cmp"
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry/object/manifest"
	"keelson.io/keelson/undo"
	"keelson.io/keelson/undo/nature"
)

// This file reads the deletions that have begun and not ended.

// askForPending adds those of some objects that the cluster is still deleting. Their steps report any other error.
func (p *planInput) askForPending(ctx context.Context, cluster *applier, histories []*undo.KeyHistory) error {
	var group errgroup.Group
	group.SetLimit(inFlight)
	values := make([][]byte, len(histories))
	for i, h := range histories {
		known := slices.IndexFunc(h.Versions, func(v *undo.Version) bool { return !v.Kind().Empty() })
		if known < 0 {
			continue
		}
		group.Go(func() (err error) {
			live, _ := cluster.Find(ctx, h.Versions[known].Kind(), h.Object.Namespace, h.Object.Name)
			if live != nil && live.GetDeletionTimestamp() != nil {
				values[i], err = live.MarshalJSON()
			}
			return cmp.Or(err, ctx.Err())
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	for i, h := range histories {
		if values[i] == nil {
			continue
		}
		now := versions.Version{Key: h.Key, Object: h.Object, Revision: h.Last().Revision + 1, Value: values[i]}
		if _, err := p.addTo(p.objects.Related, now, nil); err != nil {
			return err
		}
	}
	return nil
}

// readPending reads the pending deletions that matter: those since an incident, which may be nil, and those that hold
// up a namespace or a CRD. It also reads what their objects own.
func (p *planInput) readPending(ctx context.Context, incident *undo.Version) error {
	if incident != nil {
		if err := p.readPendingSince(ctx, incident); err != nil {
			return err
		}
	}
	for _, h := range p.objects.Histories {
		var err error
		switch {
		case !h.IsPending():
		case h.Is(undo.Namespaces):
			err = p.readAllIn(ctx, h.Object.Name, isPending)
		case h.Is(undo.CRDs):
			_, err = p.readRelated(ctx, p.Source, versions.Query{Selection: p.objectsOfCRD(h.Object.Name), Since: versions.Newest}, isPending)
		}
		if err != nil {
			return err
		}
	}
	return p.readDependents(ctx)
}

func (p *planInput) readPendingSince(ctx context.Context, incident *undo.Version) error {
	since := versions.Moment{Revision: max(incident.Revision-1, 1)}
	if incident.Seconds > 0 {
		since = versions.Moment{Time: time.Unix(incident.Seconds, 0).Add(-undo.Nearby)}
	}
	selections, err := p.InNamespace(ctx, "", versions.Newest)
	if err != nil {
		return err
	}
	for _, s := range selections {
		isContainer := slices.Contains([]string{undo.Namespaces, undo.CRDs}, cli.ResourceName(s.Resource.Group, s.Resource.Plural))
		if !isContainer && nature.OfResource(s.Resource.Group, s.Resource.Plural) != nature.Custom {
			continue
		}
		if _, err := p.readRelated(ctx, p.ownSource(), versions.Query{Selection: s, Since: since, Changed: true}, isPending); err != nil {
			return err
		}
	}
	return nil
}

// readAllIn reads the present objects of a namespace, or of all, that keep accepts.
func (p *planInput) readAllIn(ctx context.Context, namespace string, keep func(versions.Version) bool) error {
	selections, err := p.InNamespace(ctx, namespace, versions.Newest)
	if err != nil {
		return err
	}
	for _, s := range history.WithoutEventsAndLeases(selections) {
		if _, err := p.readRelated(ctx, p.Source, versions.Query{Selection: s, Since: versions.Newest}, keep); err != nil {
			return err
		}
	}
	return nil
}

// ownSource is the source without the backups that revert has joined to it.
func (p *planInput) ownSource() versions.Source {
	if joined, ok := p.Source.(*extendedSource); ok {
		return joined.Source
	}
	return p.Source
}

func (p *planInput) readDependents(ctx context.Context) error {
	owners := map[types.UID]bool{}
	namespaces := map[string]bool{}
	for _, histories := range []map[string]*undo.KeyHistory{p.objects.Histories, p.objects.Related} {
		for _, h := range histories {
			if p.objects.WaitsForProgram(h) {
				owners[h.Last().UID()] = true
				namespaces[h.Object.Namespace] = true
			}
		}
	}
	if namespaces[""] {
		namespaces = map[string]bool{"": true}
	}
	isOwned := func(v versions.Version) bool {
		o, err := manifest.Metadata(v.Value)
		return err == nil && slices.ContainsFunc(o.OwnerReferences, func(ref metav1.OwnerReference) bool { return owners[ref.UID] })
	}
	for namespace := range namespaces {
		if err := p.readAllIn(ctx, namespace, isOwned); err != nil {
			return err
		}
	}
	return nil
}
