// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"keelson.io/keelson/cmd/keelsonctl/internal/cli"
	"keelson.io/keelson/cmd/keelsonctl/internal/history"
	"keelson.io/keelson/cmd/keelsonctl/versions"
	"keelson.io/keelson/internal/undo"
)

// This file reads the past: what the arguments cover, and then what the planner asks for. It decides nothing.

// readChanges reads all versions that the arguments of revert have had since the point in time.
func (p *pool) readChanges(ctx context.Context, args []string, since point) error {
	selections, err := p.Selections(ctx, args, p.since)
	if err != nil {
		return err
	}
	if len(args) == 0 {
		selections = history.Lasting(selections)
	}
	for _, s := range selections {
		a := &answer{Selection: s, since: p.since, lives: map[string]*undo.Life{}}
		q := versions.Query{Selection: s, Since: p.since, Changed: s.Name == "", Withheld: true}
		a.Period, err = p.Read(ctx, q, func(v versions.Version) error { return p.addToAnswer(a, v) })
		if err != nil {
			return err
		}
		if p.scope.Manager != "" && a.GapUntil != 0 {
			return fmt.Errorf("name a later moment, or use --to: neither the history nor the backups have all writes between the revisions %d and %d",
				a.GapAfter, a.GapUntil)
		}
		if err := p.finishAnswer(ctx, a); err != nil {
			return err
		}
	}
	if p.short, err = p.CheckHistory(ctx, p.since); err != nil {
		return fmt.Errorf("--%s %s: %w", since.flag, since.text, err)
	}
	// These objects would look new.
	maps.DeleteFunc(p.objects.Lives, func(_ string, l *undo.Life) bool { return l.Is(p.short...) })
	lives := slices.Collect(maps.Values(p.objects.Lives))
	for _, r := range p.references {
		if r.Name != "" && !slices.ContainsFunc(lives, func(l *undo.Life) bool { return selects(p.Selection(r), l.Object) }) {
			return fmt.Errorf("%s does not exist%s, and did not at %s", r, p.Where(r), since.text)
		}
	}
	return nil
}

// readPast reads deletions from the history, and then from as many backups as it takes.
func (p *pool) readPast(ctx context.Context, backups *fallback) error {
	for {
		lacks, err := p.readDeletions(ctx)
		if err != nil {
			return err
		}
		if b, err := backups.next(ctx, lacks, p.gaps); b == nil || err != nil {
			return err
		}
		for _, a := range p.asked {
			a.setPeriod()
		}
	}
}

// readDeletions asks the history once. It returns what only a backup can have, and notes the gaps.
func (p *pool) readDeletions(ctx context.Context) ([]undo.Lack, error) {
	p.gaps = nil
	p.notes = nil
	if !p.scope.Reverts {
		if err := p.readArguments(ctx); err != nil {
			return nil, err
		}
	}
	// The deletion of a namespace or a CRD tells from when on the rest is of interest.
	needs := undo.PastNeeds(&p.objects, p.scope)
	if needs.Containers {
		if err := p.readNeeded(ctx, undo.Namespaces, undo.CRDs); err != nil {
			return nil, err
		}
		needs = undo.PastNeeds(&p.objects, p.scope)
	}
	for _, area := range needs.Contents {
		if err := p.readArea(ctx, area); err != nil {
			return nil, err
		}
	}
	if needs.Dependents != nil {
		if err := p.readArea(ctx, *needs.Dependents); errors.Is(err, rpctypes.ErrPermissionDenied) {
			p.notes = append(p.notes, fmt.Sprintf("dependents are not looked for: %v", err))
		} else if err != nil {
			return nil, err
		}
	}
	needs = undo.PastNeeds(&p.objects, p.scope)
	var needed []string
	if needs.Containers {
		needed = append(needed, undo.Namespaces, undo.CRDs)
	}
	if needs.Volumes && !p.scope.Manifests {
		needed = append(needed, undo.PVs)
	}
	return needs.Lacks, p.readNeeded(ctx, needed...)
}

// readArguments reads the deletions that the arguments of undelete cover.
func (p *pool) readArguments(ctx context.Context) error {
	if p.scope.IsWide() {
		return p.readNamespace(ctx, p.Namespace, p.since)
	}
	for _, r := range p.references {
		since := p.since
		if r.Name == "" {
			since = p.sinceForTypes()
		}
		a, err := p.readCounting(ctx, p.Selection(r), since)
		if err != nil {
			return err
		}
		// An object may have been deleted before the history began.
		mayBeOlder := r.Name != "" && !p.scope.HasPoint && p.From.Snapshot == ""
		if mayBeOlder && len(a.lives) == 0 && !a.covered() {
			p.gaps = append(p.gaps, a)
		}
	}
	return nil
}

// sinceForTypes leaves out the few old deletions that a snapshot happens to have.
func (p *pool) sinceForTypes() versions.Moment {
	if !p.scope.HasPoint && p.From.Snapshot != "" && !p.From.HasLog {
		return versions.Newest
	}
	return p.since
}

// readNeeded reads the deletions of resources that objects need. A gap is no loss here: an object is deleted before its
// namespace and its CRD.
func (p *pool) readNeeded(ctx context.Context, resources ...string) error {
	for _, resource := range resources {
		if _, err := p.deleted(ctx, p.builtin(resource, ""), p.sinceForTypes()); err != nil {
			return err
		}
	}
	return nil
}

func (p *pool) readArea(ctx context.Context, area undo.Area) error {
	since := p.since
	switch {
	case p.scope.HasPoint:
	case area.After >= p.newest:
		since = versions.Newest
	default:
		since.Revision = area.After
	}
	if area.Resource == "" {
		return p.readNamespace(ctx, area.Namespace, since)
	}
	_, err := p.readCounting(ctx, p.definedBy(area.Resource), since)
	return err
}

// readNamespace reads what was deleted in a namespace after a moment, or in all if the name is empty.
func (p *pool) readNamespace(ctx context.Context, name string, since versions.Moment) error {
	selections, err := p.InNamespace(ctx, name, since)
	if err != nil {
		return err
	}
	if selections, err = p.withForgotten(ctx, selections, name, since); err != nil {
		return err
	}
	for _, s := range history.Lasting(selections) {
		if _, err := p.readCounting(ctx, s, since); err != nil {
			return err
		}
	}
	return nil
}

// readCounting is deleted for a selection in which a gap of the history counts.
func (p *pool) readCounting(ctx context.Context, s versions.Selection, since versions.Moment) (*answer, error) {
	a, err := p.deleted(ctx, s, since)
	if err != nil {
		return nil, err
	}
	if since != (versions.Moment{}) && !a.covered() && !a.filled.precedes(since) {
		p.gaps = append(p.gaps, a)
	}
	return a, nil
}

// judgeGaps refuses a search that the history does not cover. If backups were asked, too, there is nothing more to try:
// what was found comes back, and the error is incomplete.
func (p *pool) judgeGaps() (incomplete, err error) {
	var widest *answer
	for _, a := range p.gaps {
		switch {
		case a.since == versions.Moment{}: // nothing says that the object has ever existed
		case a.Shorter && a.Name == "":
			p.short = append(p.short, cli.ResourceName(a.Resource.Group, a.Resource.Plural))
		case widest == nil || a.Named > widest.Named:
			widest = a
		}
	}
	slices.Sort(p.short)
	p.short = slices.Compact(p.short)
	switch {
	case widest == nil:
		return nil, nil
	case p.objects.AskedBackups:
		return fmt.Errorf("objects may be missing: the history begins at revision %d, and no backup is from before the deletion", widest.Named), nil
	}
	return nil, fmt.Errorf("objects would be missing: the history begins at revision %d, which is too late: "+
		"give --fallback with the place of the backups, or --since rev:%[1]d for the objects that it has", widest.Named)
}
