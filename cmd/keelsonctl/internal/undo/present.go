// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"keelson.io/keelson/cmd/keelsonctl/internal/cli"
	"keelson.io/keelson/cmd/keelsonctl/internal/history"
	"keelson.io/keelson/cmd/keelsonctl/internal/kube"
	"keelson.io/keelson/cmd/keelsonctl/versions"
	"keelson.io/keelson/internal/nature"
	"keelson.io/keelson/internal/undo"
	"keelson.io/keelson/registry/object/manifest"
)

// readPresent reads what the planner asks for of the objects that exist. cluster may be nil.
func (p *pool) readPresent(ctx context.Context, cluster *applier) error {
	needs, now := undo.PresentNeeds(&p.objects, p.scope), newStored(p)
	if cluster != nil && !p.From.IsRunning() {
		if err := p.askForPending(ctx, cluster, needs.Deleted); err != nil {
			return err
		}
	}
	if p.From.Snapshot != "" { // which does not tell what exists
		return nil
	}
	if needs.Disks {
		if err := now.readDisks(ctx); err != nil {
			return fmt.Errorf("nothing is changed, because the claims can't be checked for a loss of data: %w", err)
		}
	}
	for _, ref := range needs.Objects {
		if _, err := now.read(ctx, ref); err != nil {
			return err
		}
	}
	err := p.readPending(ctx, needs.Incident)
	if errors.Is(err, rpctypes.ErrPermissionDenied) {
		p.notes = append(p.notes, fmt.Sprintf("other pending deletions are not looked for: %v", err))
	} else if err != nil {
		return err
	}
	if p.objects.AskedCluster = cluster != nil; cluster == nil {
		return nil
	}
	for l, then := range needs.Converted {
		if err := p.convert(ctx, cluster, l, then); err != nil {
			return fmt.Errorf("%s: %w", l.Where(), err)
		}
	}
	return nil
}

// askForPending adds those of some objects that the cluster is still deleting. Their steps report any other error.
func (p *pool) askForPending(ctx context.Context, cluster *applier, lives []*undo.Life) error {
	var group errgroup.Group
	group.SetLimit(inFlight)
	values := make([][]byte, len(lives))
	for i, l := range lives {
		known := slices.IndexFunc(l.Versions, func(v *undo.Version) bool { return !v.Kind().Empty() })
		if known < 0 {
			continue
		}
		group.Go(func() (err error) {
			live, _ := cluster.Find(ctx, l.Versions[known].Kind(), l.Object.Namespace, l.Object.Name)
			if live != nil && live.GetDeletionTimestamp() != nil {
				values[i], err = live.MarshalJSON()
			}
			return cmp.Or(err, ctx.Err())
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	for i, l := range lives {
		if values[i] == nil {
			continue
		}
		now := versions.Version{Key: l.Key, Object: l.Object, Revision: l.Last().Revision + 1, Value: values[i]}
		if _, err := p.addTo(p.objects.Around, now, nil); err != nil {
			return err
		}
	}
	return nil
}

// readAround adds the selected objects that keep accepts, and returns them.
func (p *pool) readAround(ctx context.Context, from versions.Source, q versions.Query, keep func(versions.Version) bool) ([]*undo.Life, error) {
	found := map[*undo.Life]bool{}
	period, err := from.Read(ctx, q, func(v versions.Version) error {
		if !keep(v) {
			return nil
		}
		l, err := p.addTo(p.objects.Around, v, nil)
		found[l] = true
		return err
	})
	if err != nil {
		return nil, err
	}
	for l := range found {
		if q.Since == p.since {
			l.Then = period.Since
		}
	}
	return slices.Collect(maps.Keys(found)), nil
}

func all(versions.Version) bool { return true }

// readDisks reads the PVCs and PVs, the Pods beside a PVC that is being deleted, and what all these would go with.
func (s *stored) readDisks(ctx context.Context) error {
	since := versions.Newest
	if s.scope.Reverts { // which asks which PVCs are new
		since = s.since
	}
	queue, err := s.readAround(ctx, s.Source, versions.Query{Selection: s.builtin(undo.PVCs, ""), Since: since}, all)
	if err != nil {
		return err
	}
	selections := []versions.Selection{s.builtin(undo.PVs, "")}
	for _, claim := range queue {
		isListed := slices.ContainsFunc(selections, func(one versions.Selection) bool { return one.Namespace == claim.Object.Namespace })
		if claim.IsPending() && !isListed {
			selections = append(selections, s.builtin(undo.Pods, claim.Object.Namespace))
		}
	}
	for _, selection := range selections {
		found, err := s.readAround(ctx, s.Source, versions.Query{Selection: selection, Since: versions.Newest}, all)
		if err != nil {
			return err
		}
		queue = append(queue, found...)
	}
	return s.readAncestors(ctx, queue)
}

// readAncestors reads the owners, the namespaces and the CRDs of some objects, and theirs.
func (s *stored) readAncestors(ctx context.Context, queue []*undo.Life) error {
	seen := map[undo.Reference]bool{}
	for i := 0; i < len(queue); i++ {
		for _, ref := range s.objects.Parents(queue[i]) {
			if seen[ref] {
				continue
			}
			seen[ref] = true
			parent, err := s.read(ctx, ref)
			if err != nil {
				return err
			}
			if parent != nil {
				queue = append(queue, parent)
			}
		}
	}
	return nil
}

// readPending reads the pending deletions that matter: those since an incident, which may be nil, and those that hold
// up a namespace or a CRD. It also reads what their objects own.
func (p *pool) readPending(ctx context.Context, incident *undo.Version) error {
	if incident != nil {
		if err := p.readPendingSince(ctx, incident); err != nil {
			return err
		}
	}
	for _, l := range p.objects.Lives {
		var err error
		switch {
		case !l.IsPending():
		case l.Is(undo.Namespaces):
			err = p.readAllIn(ctx, l.Object.Name, isPending)
		case l.Is(undo.CRDs):
			_, err = p.readAround(ctx, p.Source, versions.Query{Selection: p.definedBy(l.Object.Name), Since: versions.Newest}, isPending)
		}
		if err != nil {
			return err
		}
	}
	return p.readDependents(ctx)
}

func (p *pool) readPendingSince(ctx context.Context, incident *undo.Version) error {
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
		if _, err := p.readAround(ctx, p.ownSource(), versions.Query{Selection: s, Since: since, Changed: true}, isPending); err != nil {
			return err
		}
	}
	return nil
}

// readAllIn reads the present objects of a namespace, or of all, that keep accepts.
func (p *pool) readAllIn(ctx context.Context, namespace string, keep func(versions.Version) bool) error {
	selections, err := p.InNamespace(ctx, namespace, versions.Newest)
	if err != nil {
		return err
	}
	for _, s := range history.Lasting(selections) {
		if _, err := p.readAround(ctx, p.Source, versions.Query{Selection: s, Since: versions.Newest}, keep); err != nil {
			return err
		}
	}
	return nil
}

// ownSource is the source without the backups that revert has joined to it.
func (p *pool) ownSource() versions.Source {
	if joined, ok := p.Source.(*reaching); ok {
		return joined.Source
	}
	return p.Source
}

func (p *pool) readDependents(ctx context.Context) error {
	owners, namespaces := map[types.UID]bool{}, map[string]bool{}
	for _, lives := range []map[string]*undo.Life{p.objects.Lives, p.objects.Around} {
		for _, l := range lives {
			if p.objects.WaitsForProgram(l) {
				owners[l.Last().UID()], namespaces[l.Object.Namespace] = true, true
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

// convert asks kube-apiserver for an object in the API version that it had. If that is not served, the plan says so.
func (p *pool) convert(ctx context.Context, cluster *applier, l *undo.Life, then *undo.Version) error {
	r, err := cluster.Resource(ctx, then.Kind())
	if errors.Is(err, kube.ErrNotServed) {
		return nil
	}
	if err != nil || r.Version != then.Kind().Version {
		return err
	}
	live, err := cluster.Get(ctx, r, l.Object.Namespace, l.Object.Name)
	if kube.MayPass(err) {
		p.notes = append(p.notes, fmt.Sprintf("%s can't be converted: %v", l.Where(), err))
		return nil
	}
	if live == nil {
		return err
	}
	value, err := live.MarshalJSON()
	if err != nil {
		return err
	}
	l.Converted, err = p.versionOf(versions.Version{Object: l.Object, Revision: l.Last().Revision, Value: value})
	return err
}
