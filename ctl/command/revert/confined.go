// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package revert

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/kube"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/undo"
)

// The history service confines most users to one namespace, and to the types that they may list there. This file keeps
// the reads of such a user inside that namespace, and finds the steps that need an administrator before the first
// write.

var errNeedsNamespace = errors.New("through the history service, only a user who may read the whole cluster can undo in all " +
	"namespaces. Pass your namespace with -n")

// confinedTo returns the namespace of a confined user, and "" for other users.
func (p *planInput) confinedTo() string {
	if p.scope.IsConfined {
		return p.Namespace
	}
	return ""
}

// within returns the namespace of a search. For a confined user, their own namespace takes the place of the cluster.
func (p *planInput) within(namespace string) string { return cmp.Or(namespace, p.confinedTo()) }

// facts selects CRDs, namespaces or PVs that the plan only checks.
func (p *planInput) facts(resource string) versions.Selection {
	s := p.builtin(resource, "")
	s.Facts = true
	return s
}

// selectionOfArea selects one of undo.Present.Areas.
func (p *planInput) selectionOfArea(area undo.Area) versions.Selection {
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
func (p *planInput) readHidden(ctx context.Context, needs undo.Present) (err error) {
	if len(needs.Owners) > 0 {
		among := versions.Selection{Prefix: p.Prefix, Namespace: p.scope.Namespace}
		if !p.scope.IsConfined {
			among = p.builtin(undo.Secrets, "")
		}
		relatives, err := p.From.HistoryService.Relatives(ctx, among, needs.Owners)
		if err != nil {
			return fmt.Errorf("can't check whether the objects have owned others that you may not read: %w", err)
		}
		p.objects.Hidden = relatives.Hidden
		p.objects.PossiblyHidden = relatives.Possible
		p.objects.LivingOwners = relatives.Living
	}
	if !p.scope.IsConfined {
		return nil
	}
	if needs.Incident != nil {
		since := time.Unix(max(needs.Incident.Seconds, 0), 0).Add(-undo.Nearby)
		if p.objects.HiddenPending, err = p.From.HistoryService.HiddenPending(ctx, since); err != nil {
			return fmt.Errorf("can't check whether objects that you may not read are still being deleted: %w", err)
		}
		p.notes = append(p.notes, "The check for pending deletions only covers your namespace.")
	}
	if needs.Areas[undo.Area{Resource: undo.Services}] && !p.scope.Commands.Applies {
		p.notes = append(p.notes, "Only --apply shows whether another namespace has taken the old address of a Service.")
	}
	if needs.Volumes {
		_, err = p.readRelated(ctx, p.Source, versions.Query{Selection: p.facts(undo.PVs), Since: versions.Newest})
	}
	return err
}

// lives implements finder.
func (a *applier) lives(owner types.UID) bool { return slices.Contains(a.objects.LivingOwners, owner) }

// lives implements finder.
func (s *storeFinder) lives(owner types.UID) bool {
	return slices.Contains(s.objects.LivingOwners, owner)
}

// findFacts returns a PV or a CRD, or nil. If a confined user may not get it, the facts of the plan take its place.
func (a *applier) findFacts(ctx context.Context, kind schema.GroupVersionKind, name string) (*unstructured.Unstructured, error) {
	o, err := a.Find(ctx, kind, "", name)
	if !a.scope.IsConfined || !apierrors.IsForbidden(err) {
		return o, err
	}
	for _, h := range a.objects.Related {
		if h.Object.Name == name && h.Is(resourceOfFacts[kind]) && !h.Last().Deleted {
			return a.objects.Load(h, h.Last())
		}
	}
	return nil, nil
}

var resourceOfFacts = map[schema.GroupVersionKind]string{undo.PVKind: undo.PVs, undo.CRDKind: undo.CRDs}

// isRefusedByRBAC tells a missing right from a refusal by admission control, which has the same code.
func isRefusedByRBAC(err error) bool {
	return apierrors.IsForbidden(err) && strings.Contains(strings.ToLower(err.Error()), `is forbidden: user "`)
}

// checkRights is the dry run of a plan that only creates, and otherwise needs none. It finds the steps that need an
// administrator. RBAC treats most objects of a resource alike, so the others are only tried after a refusal.
func (a *applier) checkRights(ctx context.Context, plan *undo.Plan) {
	var samples, others []*undo.Step
	hasSample := map[string]bool{}
	for _, s := range plan.Open() {
		isOrdinary := needsOnlyCreate(s)
		if isOrdinary && hasSample[s.Resource()] {
			others = append(others, s)
			continue
		}
		samples = append(samples, s)
		hasSample[s.Resource()] = hasSample[s.Resource()] || isOrdinary
	}
	ignoreOtherErrors := func(*dryRunStep, error) error { return nil }
	a.dryRun(ctx, plan, samples, ignoreOtherErrors)
	if len(plan.ForAdministrator()) > 0 {
		a.dryRun(ctx, plan, others, ignoreOtherErrors)
	}
}

// needsOnlyCreate says that a step needs no right to another object, to a status, or to what a role grants.
func needsOnlyCreate(s *undo.Step) bool {
	reachesOthers := s.Base.HasOwners() || len(s.InnerOwners) > 0 || s.Is(undo.PVCs)
	writesStatus := s.RestoresStatus || s.Rolling
	return s.Last().Deleted && !reachesOthers && !writesStatus && s.Object.Group != undo.RBACGroup
}

// checkStatusRight returns an error if RBAC would refuse the status of an object that a dry run has not created.
func (c *creator) checkStatusRight(ctx context.Context, s *undo.Step, r kube.Resource, old *unstructured.Unstructured) error {
	writesStatus := (s.RestoresStatus && r.Status) || (s.Rolling && s.Is(undo.StatefulSets) && hasPartition(old))
	if !c.scope.IsConfined || !writesStatus || s.Result != undo.Created {
		return nil
	}
	if err := c.PatchStatus(ctx, r, old, map[string]any{}, undo.Undeleter); isRefusedByRBAC(err) {
		return err
	}
	return nil
}

// checkSecrets ends a revert that would make a working workload need a Secret which is gone, and which the plan would
// have restored if Secrets were open. It says whether the step goes on.
func (a *applier) checkSecrets(ctx context.Context, s *undo.Step) bool {
	if !a.objects.SecretsAreClosed || !a.scope.IsWide() || !a.scope.Needs("", undo.Secrets) {
		return true
	}
	for _, name := range s.RegainedSecrets() {
		secret, err := a.Find(ctx, schema.GroupVersionKind{Version: "v1", Kind: "Secret"}, s.Object.Namespace, name)
		switch {
		case err != nil:
			s.Note(fmt.Sprintf("it needs the Secret %s, which can't be looked up", name))
		case secret == nil:
			s.NeedAdministrator(fmt.Sprintf("it would need the Secret %s, which no longer exists", name))
		}
	}
	return s.IsOpen()
}

// tellAdministrator prints the command for somebody with more rights. It only previews, because their plan may be
// wider.
func (c *command) tellAdministrator(w *work) {
	if !w.scope.IsConfined { // an administrator, to whom only Secrets are closed
		say(c.Err, "Secrets are closed to you: %s. You can also run this command as root on a node that runs keelson, "+
			"with --encryption-config if Secrets are encrypted:", c.From.Access.ClosedSecrets)
		say(c.Err, "    %s", c.portableCommand("keelsonctl", w))
		return
	}
	kept := []string{cli.HistoryServerFlag, cli.HistoryCAFlag}
	service := cli.Repeat(c.flags, func(name string) bool { return slices.Contains(kept, name) })
	command := slices.Concat([]string{c.portableCommand(c.Program(), w)}, service)
	say(c.Err, "Ask an administrator to preview this command, and then to run it with --apply in place of --dry-run:")
	say(c.Err, "    %s", strings.Join(command, " "))
}
