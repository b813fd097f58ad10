// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package gather

import (
	"cmp"
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	"keelson.io/keelson/ctl/kube"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/undo"
)

// If the history service keeps the past of Secrets from the user, the plan gets their live metadata instead. These are
// read from kube-apiserver with the user's own rights, so the service reveals nothing more.

var secrets = kube.Resource{Version: "v1", Resource: undo.Secrets, Namespaced: true}

// readClosed adds the live metadata of some Secrets, and of the records of some releases.
func (p *Input) readClosed(ctx context.Context, r *Request, ids []undo.ID) (err error) {
	if len(ids) == 0 {
		return nil
	}
	cluster := r.Cluster
	if cluster == nil && r.Connect == nil {
		p.Objects.Unreadable[undo.Area{Resource: undo.Secrets}] = true
		p.WarnOfClosedSecrets()
		return nil
	}
	if cluster == nil {
		if cluster, err = r.Connect(); err != nil {
			return err
		}
	}
	found := make([][]unstructured.Unstructured, len(ids))
	errs := make([]error, len(ids))
	if err := inParallel(ctx, len(ids), func(i int) { found[i], errs[i] = liveMetadata(ctx, cluster, ids[i]) }); err != nil {
		return err
	}
	for i, id := range ids {
		if apierrors.IsForbidden(errs[i]) {
			p.Objects.Unreadable[undo.Area{Namespace: id.Namespace, Resource: undo.Secrets}] = true
			p.WarnOfClosedSecrets()
		} else if errs[i] != nil {
			return fmt.Errorf("can't check whether the Secrets that the objects need still exist: %w", errs[i])
		}
		for _, secret := range found[i] {
			secret.SetGroupVersionKind(secrets.GroupVersion().WithKind("Secret"))
			if err := p.addLive(undo.ID{Resource: undo.Secrets, Namespace: id.Namespace, Name: secret.GetName()}, &secret, true); err != nil {
				return err
			}
		}
	}
	return p.readPoint(ctx)
}

func liveMetadata(ctx context.Context, cluster *kube.Client, id undo.ID) ([]unstructured.Unstructured, error) {
	if id.Resource == undo.Releases {
		return cluster.ListMetadata(ctx, secrets, id.Namespace, labels.Set{"owner": "helm", "name": id.Name}.String())
	}
	secret, err := cluster.GetMetadata(ctx, secrets, id.Namespace, id.Name)
	if secret == nil {
		return nil, err
	}
	return []unstructured.Unstructured{*secret}, nil
}

// readPoint finds the revision and the time of the point in time.
func (p *Input) readPoint(ctx context.Context) error {
	if !p.Scope.HasPoint {
		return nil
	}
	q := versions.Query{Selection: p.facts(undo.Namespaces)}
	q.Name = p.ConfinedTo()
	period, err := source.PeriodAt(ctx, p.Source, q, p.Since)
	if err != nil {
		return err
	}
	p.Objects.Point = undo.Point{Revision: period.Since, Seconds: cmp.Or(p.Since.Time, period.Time).Unix()}
	if p.Until != (versions.Moment{}) {
		period, err = source.PeriodAt(ctx, p.Source, q, p.Until)
		p.Objects.Point.Until = period.Since
	}
	return err
}
