// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package gather

import (
	"context"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/labels"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/undo"
	"keelson.io/keelson/undo/nature"
)

// Filters are the flags that narrow or widen a scope, as the user has typed them.
type Filters struct {
	Selector                     string
	Include, Exclude             []string
	RestoreStatus, WithoutStatus []string
}

// narrow adds to a scope what the arguments and the shared flags say.
func (o *Filters) narrow(ctx context.Context, r *history.Reader, references []history.Reference, scope *undo.Scope) (err error) {
	scope.Namespace = r.Namespace
	scope.Reveal = r.Reveal
	for _, ref := range references {
		scope.Targets = append(scope.Targets, TargetOf(ref))
	}
	if scope.Include, err = targetsOf(ctx, r, o.Include); err != nil {
		return fmt.Errorf("can't use --include: %w", err)
	}
	if scope.Exclude, err = targetsOf(ctx, r, o.Exclude); err != nil {
		return fmt.Errorf("can't use --exclude: %w", err)
	}
	if scope.RestoreStatus, err = customTargetsOf(ctx, r, o.RestoreStatus); err != nil {
		return fmt.Errorf("can't use --restore-status: %w", err)
	}
	if scope.WithoutStatus, err = customTargetsOf(ctx, r, o.WithoutStatus); err != nil {
		return fmt.Errorf("can't use --without-status: %w", err)
	}
	selector, err := labels.Parse(o.Selector)
	if err != nil {
		return fmt.Errorf("invalid --selector: %w", err)
	}
	if !selector.Empty() {
		scope.Labels = selector
	}
	return nil
}

func targetsOf(ctx context.Context, r *history.Reader, values []string) (all []undo.Target, err error) {
	for _, value := range values {
		references, err := r.References(ctx, []string{strings.TrimSpace(value)})
		if err != nil {
			return nil, err
		}
		for _, ref := range references {
			all = append(all, TargetOf(ref))
		}
	}
	return all, nil
}

func customTargetsOf(ctx context.Context, r *history.Reader, values []string) ([]undo.Target, error) {
	all, err := targetsOf(ctx, r, values)
	for _, t := range all {
		if plural, group, _ := strings.Cut(t.Resource, "."); nature.OfResource(group, plural) != nature.Custom {
			return nil, fmt.Errorf("%s is built into Kubernetes. Pass only custom resources", t.Resource)
		}
	}
	return all, err
}

// TargetOf returns an argument as a scope has it.
func TargetOf(ref history.Reference) undo.Target {
	return undo.Target{Resource: cli.ResourceName(ref.Group, ref.Plural), Name: ref.Name}
}

// checkExcluded refuses a name of --exclude that no object has. A misspelt one would let the real object be written.
func (p *Input) checkExcluded(ctx context.Context) error {
	unread := map[undo.Target]bool{}
	for _, t := range p.Scope.Exclude {
		isClosed := t.Resource == undo.Secrets && p.Objects.SecretsAreClosed
		unread[t] = t.Name != "" && !isClosed
	}
	for _, h := range p.Objects.Histories {
		delete(unread, undo.Target{Resource: h.Resource(), Name: h.Object.Name})
	}
	for _, t := range p.Scope.Exclude {
		if !unread[t] {
			continue
		}
		references, err := p.References(ctx, []string{t.String()})
		if err != nil {
			return err
		}
		found := false
		s := versions.Selection{Prefix: p.Prefix, Resource: &references[0].Resource, Name: t.Name, Facts: true}
		if s.Resource.Namespaced {
			s.Namespace = p.ConfinedTo()
		}
		q := versions.Query{Selection: s, Since: p.Since, Withheld: true, Detail: versions.NoValue}
		_, err = p.Source.Read(ctx, q, func(versions.Version) error {
			found = true
			return nil
		})
		if err != nil {
			return fmt.Errorf("can't look up the object that --exclude %s refers to: %w", t, err)
		}
		if !found {
			return fmt.Errorf("--exclude %s matches no existing or deleted object in any namespace. Check the name", t)
		}
	}
	return nil
}
