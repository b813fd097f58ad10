// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package gather

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/undo"
)

// A command reads the built-in resources and those of CRDs, below one prefix. An aggregated API server may keep other
// objects of the same namespace in the store, as OpenShift's do. This file reads the keys between those resources.

// fewElsewhere ends the search: the other keys may be those of whole clusters.
const fewElsewhere = 5

var errEnough = errors.New("enough keys were found")

// WarningOfElsewhere returns a line if the namespaces that a command covers have lost objects where it has not looked.
func (p *Input) WarningOfElsewhere(ctx context.Context, steps []*undo.Step) string {
	namespaces, since := p.wholeNamespaces(steps)
	if len(namespaces) == 0 || p.Scope.IsConfined { // such a user was told that the command covers only some types
		return ""
	}
	q := versions.Query{Since: since, Until: p.Until, Changed: since != versions.Newest, Withheld: true, Detail: versions.NoValue}
	q.OnlyDeletions = q.Changed && !p.Scope.Reverts
	found := map[string]bool{}
	err := p.readElsewhere(ctx, q, func(v versions.Version) error {
		isInside := namespaces[path.Base(path.Dir(v.Key))] || (namespaces[""] && v.Object.Namespace != "")
		isHit := !v.Earlier && (v.Deleted || p.Scope.Reverts)
		isWanted := !history.IsEventOrLease(v.Object.Group, v.Object.Resource) && !p.Scope.Excludes(undo.NewKeyHistory(v.Key, v.Object))
		if isInside && isWanted && (isHit || !q.Changed) {
			found[v.Key] = true
		}
		if len(found) == fewElsewhere {
			return errEnough
		}
		return nil
	})
	switch {
	case len(found) > 0:
		return fmt.Sprintf("warning: this command does not cover objects under another key prefix or of an aggregated API, such as %s. "+
			"If they belong to this cluster, redeploy them, or see docs/objects.md#what-is-not-as-it-was",
			strings.Join(slices.Sorted(maps.Keys(found)), ", "))
	case err != nil:
		return fmt.Sprint("warning: can't search for objects under other key prefixes: ", err)
	}
	return ""
}

// wholeNamespaces returns the namespaces of which a command should cover all objects, and from when on. The empty name
// stands for all. In a snapshot, the newest objects count as deleted.
func (p *Input) wholeNamespaces(steps []*undo.Step) (namespaces map[string]bool, since versions.Moment) {
	namespaces = map[string]bool{}
	if p.Scope.IsWide() {
		namespaces[p.Scope.Namespace] = true
	}
	for _, t := range p.Scope.Targets {
		if t.Resource == undo.Namespaces && t.Name != "" && p.Scope.HasPoint && !p.Scope.Reverts {
			namespaces[t.Name] = true
		}
	}
	var first *undo.Version
	for _, s := range steps {
		if !s.Is(undo.Namespaces) || s.Action != undo.Create || !p.Scope.Has("", undo.Target{Resource: undo.Namespaces, Name: s.Object.Name}) {
			continue
		}
		namespaces[s.Object.Name] = true
		if first == nil || s.First.Revision < first.Revision {
			first = s.First
		}
	}
	switch {
	case p.From.IsBackup() && !p.From.HasWALArchive:
		return namespaces, versions.Newest
	case p.Scope.HasPoint || first == nil:
		return namespaces, p.Since
	case first.Revision > p.newest:
		return namespaces, versions.Newest
	case first.Seconds > 0:
		return namespaces, versions.Moment{Time: time.Unix(first.Seconds, 0).Add(-undo.Nearby)}
	}
	return namespaces, versions.Moment{Revision: max(first.Revision-1, 1)}
}

// readElsewhere reads the keys that are of no known resource, as far as the user may.
func (p *Input) readElsewhere(ctx context.Context, q versions.Query, fn func(versions.Version) error) error {
	known, err := p.Resources(ctx, q.Since)
	if err != nil {
		return err
	}
	for _, res := range p.results { // only a backup may know their CRDs
		known = append(known, res.Group...)
		if res.Resource != nil {
			known = append(known, *res.Resource)
		}
	}
	q.Selection = versions.Selection{Prefix: p.Prefix, Except: known, AnyPrefix: true}
	period, err := p.ownSource().Read(ctx, q, fn)
	if errors.Is(err, rpctypes.ErrPermissionDenied) { // a tenant may read only its own prefix
		q.AnyPrefix = false
		period, err = p.ownSource().Read(ctx, q, fn)
	}
	if errors.Is(err, rpctypes.ErrPermissionDenied) {
		return nil
	}
	isKnown := slices.ContainsFunc(known, func(r registry.Resource) bool { return cli.ResourceName(r.Group, r.Plural) == period.Crowded })
	if !isKnown { // the search can't find what that resource has lost
		p.WarnOfCrowded(period)
	}
	return err
}
