// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"keelson.io/keelson/cmd/keelsonctl/internal/source"
	"keelson.io/keelson/cmd/keelsonctl/versions"
	"keelson.io/keelson/internal/nature"
	"keelson.io/keelson/internal/undo"
	"keelson.io/keelson/registry/object/manifest"
)

// One mistake often deletes more than the user has asked for: "kubectl delete -f" empties a namespace before it deletes
// it, and a release has objects of cluster scope. The store does not know who deleted an object, so nearness in time
// counts. That is enough for a hint, and not for a write.

const (
	// nearRelated is the distance in time for objects of the same namespace or release.
	nearRelated = time.Minute
	// near is the distance for other deployed objects.
	near = 5 * time.Second
	// helmRelease and helmNamespace are the annotations that name a release.
	helmRelease   = "meta.helm.sh/release-name"
	helmNamespace = "meta.helm.sh/release-namespace"
)

// incident is the last deletion of the objects that a command gives back.
type incident struct {
	first, last time.Time
	began       int64
	// groups has the namespaces that come back, and the releases.
	groups map[string]bool
}

func releaseOf(o metav1.Object) string {
	if labels := o.GetLabels(); labels["owner"] == "helm" { // the record of a release
		return o.GetNamespace() + "/" + labels["name"]
	}
	if annotations := o.GetAnnotations(); annotations[helmRelease] != "" {
		return annotations[helmNamespace] + "/" + annotations[helmRelease]
	}
	return ""
}

// incidentOf returns nil if no object has a deletion with a known time.
func incidentOf(steps []*undo.Step) *incident {
	var newest *undo.Step
	groups := map[string]bool{}
	for _, s := range steps {
		if !s.IsOpen() || s.End == nil || s.End.Assumed || s.End.Seconds <= 0 {
			continue
		}
		if newest == nil || s.End.Revision > newest.End.Revision {
			newest = s
		}
		if s.Is(undo.Namespaces) {
			groups[s.Object.Name] = true
		}
		if o, err := s.Old(); err == nil { // the step reports the error
			groups[releaseOf(o)] = true
		}
	}
	if newest == nil {
		return nil
	}
	delete(groups, "")
	return &incident{time.Unix(newest.First.Seconds, 0), time.Unix(newest.End.Seconds+1, 0), newest.First.Revision, groups}
}

// has says whether an object, which may be nil if it can't be read, was probably deleted by the same mistake.
func (n *incident) has(deletion versions.Version, o *metav1.PartialObjectMetadata) bool {
	k := deletion.Object
	if o == nil {
		return n.groups[k.Namespace] && nature.OfResource(k.Group, k.Resource) == nature.Declared
	}
	what := nature.Of(k.Group, k.Resource, o)
	isProgramsSecret := what == nature.Unproven && k.Group == "" && k.Resource == undo.Secrets
	comesBack := what == nature.Declared || isProgramsSecret
	if !comesBack || o.Annotations["helm.sh/hook"] != "" {
		return false
	}
	if n.groups[k.Namespace] || n.groups[releaseOf(o)] {
		return true
	}
	isNear := deletion.Time.After(n.first.Add(-near)) && deletion.Time.Before(n.last.Add(near))
	return isNear && nature.IsDeployed(o)
}

// hintOnOthers returns a line that names what was deleted together with the objects of some steps, and is not among
// them. It is empty if there is nothing, or if the history can't be asked: the command goes on without the hint.
func (p *planInput) hintOnOthers(ctx context.Context, steps []*undo.Step) string {
	if p.scope.IsWide() && p.scope.Namespace == "" {
		return ""
	}
	n := incidentOf(steps)
	if n == nil {
		return ""
	}
	q := versions.Query{
		Selection: versions.Selection{Prefix: p.Prefix}, Changed: true, Withheld: true,
		Since: versions.Moment{Time: n.first.Add(-nearRelated)}, Until: versions.Moment{Time: n.last.Add(nearRelated)},
	}
	if _, err := source.PeriodAt(ctx, p.Source, q, q.Until); err != nil { // a file may end before that time
		q.Until = versions.Moment{}
	}
	deletions := map[string]versions.Version{}
	newest := map[string]int64{} // a compacted deletion does not know the next write of its key
	_, err := p.Source.Read(ctx, q, func(v versions.Version) error {
		if v.Revision < newest[v.Key] {
			return nil
		}
		newest[v.Key] = v.Revision
		delete(deletions, v.Key)
		isStillDeleted := v.Deleted && v.Next == 0
		if isStillDeleted && !v.Earlier && nature.OfResource(v.Object.Group, v.Object.Resource) != nature.Record {
			deletions[v.Key] = v
		}
		return nil
	})
	for _, s := range steps {
		delete(deletions, s.Key)
	}
	maps.DeleteFunc(deletions, func(key string, v versions.Version) bool { return p.scope.Excludes(undo.NewKeyHistory(key, v.Object)) })
	if err != nil || len(deletions) == 0 {
		return ""
	}
	objects := map[string]*metav1.PartialObjectMetadata{}
	_, err = p.Source.Read(ctx, q, func(v versions.Version) error {
		if v.Next != 0 && v.Next == deletions[v.Key].Revision {
			objects[v.Key], _ = manifest.Metadata(v.Value) // has knows nil
		}
		return nil
	})
	maps.DeleteFunc(deletions, func(key string, v versions.Version) bool { return !n.has(v, objects[key]) })
	if err != nil || len(deletions) == 0 {
		return ""
	}
	return n.describe(deletions)
}

func (n *incident) describe(deletions map[string]versions.Version) string {
	var names []string
	since := n.began
	for _, key := range slices.Sorted(maps.Keys(deletions)) {
		v := deletions[key]
		names = append(names, undo.NewKeyHistory(key, v.Object).Where())
		since = min(since, v.Revision)
	}
	return fmt.Sprintf("\"keelsonctl undelete --since rev:%d --apply\" also brings back what was deleted at about the same time, and is left out here: %s",
		max(since-1, 1), undo.Few(names))
}
