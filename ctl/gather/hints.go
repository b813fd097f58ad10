// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package gather

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object/manifest"
	"keelson.io/keelson/undo"
	"keelson.io/keelson/undo/nature"
)

// A named object may be only a part of what a mistake has deleted. The graph leads from the object to its deployer, and
// from a namespace to what it had contained. That is enough for a hint, and not for a write.

// Hints returns a line for each such part that the plan lacks. planned are the steps that were open. The command goes
// on without a hint for which the history can't be read.
func (p *Input) Hints(ctx context.Context, steps, planned []*undo.Step) (lines []string) {
	if p.From.IsBackup() || (p.Scope.IsWide() && p.Scope.Namespace == "") {
		return nil
	}
	isKnown := map[undo.ID]bool{}
	for _, s := range steps {
		isKnown[s.ID()] = true
	}
	for _, s := range planned {
		if s.Action != undo.Create || s.End == nil || s.End.Assumed {
			continue
		}
		if s.Is(undo.Namespaces) && s.Asked && !p.Scope.HasPoint {
			lines = append(lines, p.hintOnContents(ctx, s, planned, isKnown))
		}
		for _, deployer := range s.Base.Deployers() {
			if !isKnown[deployer] {
				isKnown[deployer] = true
				lines = append(lines, p.hintOnDeployer(ctx, s, deployer, isKnown))
			}
		}
	}
	return slices.DeleteFunc(lines, func(line string) bool { return line == "" })
}

// lastVersions returns the last version of each selected key, without its value.
func (p *Input) lastVersions(ctx context.Context, q versions.Query) (map[string]versions.Version, error) {
	last := map[string]versions.Version{}
	q.Detail = versions.NoValue
	q.Withheld = true
	_, err := p.ownSource().Read(ctx, q, func(v versions.Version) error {
		if v.Revision > last[v.Key].Revision {
			last[v.Key] = v
		}
		return nil
	})
	return last, err
}

// hintOnDeployer points to the deployer of a restored object, if that was deleted with the object or after it.
func (p *Input) hintOnDeployer(ctx context.Context, s *undo.Step, deployer undo.ID, isKnown map[undo.ID]bool) string {
	k := deployer.Key(p.Prefix)
	selection := versions.Selection{Prefix: p.Prefix, Resource: &registry.Resource{Group: k.Group, Plural: k.Resource, Namespaced: true}}
	isOwn := func(name string) bool { return name == deployer.Name }
	if deployer.Resource == undo.Releases {
		selection = p.builtin(undo.Secrets, "")
		isOwn = func(name string) bool { return strings.HasPrefix(name, undo.RecordPrefix(deployer.Name)) }
	}
	selection.Namespace = deployer.Namespace
	last, err := p.lastVersions(ctx, versions.Query{Selection: selection, Since: versions.Moment{Revision: max(s.First.Revision-1, 1)}})
	if err != nil {
		return ""
	}
	var whole undo.Scope
	var until int64
	for _, key := range slices.Sorted(maps.Keys(last)) {
		h := undo.NewKeyHistory(key, last[key].Object)
		if !isOwn(h.Object.Name) {
			continue
		}
		if !last[key].Deleted || isKnown[h.ID()] || p.Scope.Excludes(h) {
			return ""
		}
		whole.Targets = append(whole.Targets, undo.Target{Resource: h.Resource(), Name: h.Object.Name})
		whole.Namespace = h.Object.Namespace
		until = max(until, last[key].Revision)
	}
	if len(whole.Targets) == 0 {
		return ""
	}
	what := deployer.Resource + "/" + deployer.Name
	if deployer.Resource == undo.Releases {
		what = "the Helm release " + deployer.Name
	}
	return fmt.Sprintf(`%s is a part of %s, which was deleted too. To preview restoring all of it, run "%s"`,
		s.Name(), what, p.Scope.Commands.Preview(whole, 0, until))
}

// hintOnContents points to the objects that a namespace has lost just before its own deletion, as with
// "kubectl delete -f". An undelete skips objects that were created after --since, so the hint never goes back beyond
// the creation of a planned object.
func (p *Input) hintOnContents(ctx context.Context, namespace *undo.Step, planned []*undo.Step, isKnown map[undo.ID]bool) string {
	all, err := p.allIn(ctx, namespace.Object.Name)
	if err != nil || namespace.First.Seconds <= 0 {
		return ""
	}
	var created int64
	for _, s := range planned {
		created = max(created, s.Base.Created)
	}
	q := versions.Query{Selection: all, Changed: true, OnlyDeletions: true}
	q.Since.Time = time.Unix(namespace.First.Seconds, 0).Add(-undo.Nearby)
	q.Until.Revision = namespace.First.Revision
	deletions, err := p.lastVersions(ctx, q)
	maps.DeleteFunc(deletions, func(key string, v versions.Version) bool {
		h := undo.NewKeyHistory(key, v.Object)
		return !v.Deleted || v.Revision <= created || isKnown[h.ID()] || p.Scope.Excludes(h)
	})
	if err != nil || p.dropRoutine(ctx, q, deletions) != nil || len(deletions) == 0 {
		return ""
	}
	var names []string
	since := namespace.First.Revision
	for _, key := range slices.Sorted(maps.Keys(deletions)) {
		names = append(names, undo.NewKeyHistory(key, deletions[key].Object).Name())
		since = min(since, deletions[key].Revision-1)
	}
	wider := undo.Scope{Targets: []undo.Target{{Resource: undo.Namespaces, Name: namespace.Object.Name}}, Namespace: namespace.Object.Name}
	return fmt.Sprintf(`These objects were deleted just before their namespace, and are not restored: %s. To preview restoring them too, run "%s"`,
		undo.Few(names), p.Scope.Commands.Preview(wider, since, namespace.End.Revision))
}

// dropRoutine removes the deletions of objects that had an owner or had ended. A busy cluster deletes Pods and Jobs all
// the time.
func (p *Input) dropRoutine(ctx context.Context, q versions.Query, deletions map[string]versions.Version) error {
	if q.Keys = slices.Sorted(maps.Keys(deletions)); len(q.Keys) == 0 {
		return nil
	}
	q.Detail = versions.Whole
	q.Masked = true
	q.OnlyDeletions = false
	_, err := p.ownSource().Read(ctx, q, func(v versions.Version) error {
		o, err := manifest.Decode(v.Value) // a deletion has no value
		if err == nil && (len(o.GetOwnerReferences()) > 0 || manifest.LeftOut(o) != "") {
			delete(deletions, v.Key)
		}
		return nil
	})
	return err
}

// Records returns the resources that record the world, such as Events and Leases. They have most writes of a cluster.
func Records() []registry.Resource {
	return slices.DeleteFunc(registry.Builtins(), func(r registry.Resource) bool { return nature.OfResource(r.Group, r.Plural) != nature.Record })
}
