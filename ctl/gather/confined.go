// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package gather

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/undo"
)

// The history service confines most users to one namespace, and to the types that they may list there. This file keeps
// the reads of such a user inside that namespace.

// ConfinedTo returns the namespace of a confined user, and "" for other users.
func (p *Input) ConfinedTo() string {
	if p.Scope.IsConfined {
		return p.Namespace
	}
	return ""
}

// within returns the namespace of a search. For a confined user, their own namespace takes the place of the cluster.
func (p *Input) within(namespace string) string { return cmp.Or(namespace, p.ConfinedTo()) }

// facts selects CRDs, namespaces or PVs that the plan only checks.
func (p *Input) facts(resource string) versions.Selection {
	s := p.builtin(resource, "")
	s.Facts = true
	return s
}

// selectionOfArea selects one of undo.Present.Areas.
func (p *Input) selectionOfArea(area undo.Area) versions.Selection {
	if area.Resource == undo.PVs {
		return p.facts(undo.PVs)
	}
	plural, group, _ := strings.Cut(area.Resource, ".")
	if group != undo.RBACGroup { // the other areas are of resources with namespaces
		area.Namespace = p.within(area.Namespace)
	}
	return p.selectionOf(registry.Key{Group: group, Resource: plural, Namespace: area.Namespace})
}

// readHidden reads what the history service tells in place of closed objects, and notes what can't be checked.
func (p *Input) readHidden(ctx context.Context, needs undo.Present) (err error) {
	if len(needs.Owners) > 0 {
		among := versions.Selection{Prefix: p.Prefix, Namespace: p.Scope.Namespace}
		if !p.Scope.IsConfined {
			among = p.builtin(undo.Secrets, "")
		}
		relatives, err := p.From.HistoryService.Relatives(ctx, among, needs.Owners)
		if err != nil {
			return fmt.Errorf("can't check whether the objects have owned others that you may not read: %w", err)
		}
		p.Objects.Hidden = relatives.Hidden
		p.Objects.PossiblyHidden = relatives.Possible
		p.Objects.LivingOwners = relatives.Living
	}
	if !p.Scope.IsConfined {
		return nil
	}
	if needs.Incident != nil {
		since := time.Unix(max(needs.Incident.Seconds, 0), 0).Add(-undo.Nearby)
		if p.Objects.HiddenPending, err = p.From.HistoryService.HiddenPending(ctx, since); err != nil {
			return fmt.Errorf("can't check whether objects that you may not read are still being deleted: %w", err)
		}
		p.remark("The check for pending deletions only covers your namespace.")
	}
	if needs.Areas[undo.Area{Resource: undo.Services}] && !p.Scope.Commands.Applies {
		p.remark("Only --apply shows whether another namespace has taken the old address of a Service.")
	}
	if needs.Volumes {
		_, err = p.readRelated(ctx, p.Source, versions.Query{Selection: p.facts(undo.PVs), Since: versions.Newest})
	}
	return err
}

// Lives implements apply.Finder.
func (s *Finder) Lives(owner types.UID) bool {
	return slices.Contains(s.Objects.LivingOwners, owner)
}
