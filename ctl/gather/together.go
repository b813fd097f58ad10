// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package gather

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object/manifest"
	"keelson.io/keelson/undo"
	"keelson.io/keelson/undo/nature"
)

// One mistake often deletes more than the user has asked for: "kubectl delete -f" empties a namespace before it deletes
// it, and a release has objects of cluster scope. The store does not know who deleted an object, so nearness in time
// counts. That is enough for a hint, and not for a write.

const (
	// nearRelated is the distance in time for objects of the same namespace or release.
	nearRelated = time.Minute
	// near is the distance for other deployed objects.
	near = 5 * time.Second
)

// incident is the last deletion of the objects that a command gives back.
type incident struct {
	first, last time.Time
	// The revisions of the last deleted object, and that of --until, or 0.
	created, began, ended, until int64
	// namespaces has those of all objects.
	namespaces map[string]bool
	// groups has the namespaces that come back, and the releases.
	groups map[string]bool
}

func releaseOf(o metav1.Object) string {
	if namespace, name := nature.HelmRelease(o); name != "" {
		return namespace + "/" + name
	}
	return ""
}

// incidentOf returns nil if no object has a deletion with a known time.
func incidentOf(steps []*undo.Step) *incident {
	var newest *undo.Step
	groups := map[string]bool{}
	namespaces := map[string]bool{}
	for _, s := range steps {
		if s.End == nil || s.End.Assumed || s.End.Seconds <= 0 {
			continue
		}
		if newest == nil || s.End.Revision > newest.End.Revision {
			newest = s
		}
		namespaces[namespaceOf(s.KeyHistory)] = true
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
	return &incident{
		first: time.Unix(newest.First.Seconds, 0), last: time.Unix(newest.End.Seconds+1, 0),
		created: newest.Base.Created, began: newest.First.Revision, ended: newest.End.Revision, until: newest.Until,
		namespaces: namespaces, groups: groups,
	}
}

// namespaceOf returns the value of -n that covers an object.
func namespaceOf(h *undo.KeyHistory) string {
	if h.Is(undo.Namespaces) {
		return h.Object.Name
	}
	return h.Object.Namespace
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

// HintOnOthers returns a line about the objects that were deleted together with the planned ones, and have no step. It
// is empty if there are no such objects, or if the history can't be read: the command goes on without the hint.
func (p *Input) HintOnOthers(ctx context.Context, steps, planned []*undo.Step) string {
	if p.Scope.IsWide() && p.Scope.Namespace == "" {
		return ""
	}
	n := incidentOf(planned)
	if n == nil {
		return ""
	}
	q := versions.Query{
		Selection: versions.Selection{Prefix: p.Prefix, Namespace: p.ConfinedTo(), Except: Records()}, Changed: true, Withheld: true,
		Since: versions.Moment{Time: n.first.Add(-nearRelated)}, Until: versions.Moment{Time: n.last.Add(nearRelated)},
	}
	if p.From.Kind != source.Service { // which always reaches the present
		if _, err := source.PeriodAt(ctx, p.Source, q, q.Until); err != nil { // a file may end before that time
			q.Until = versions.Moment{}
		}
	}
	deletions, err := p.deletionsNear(ctx, q, n)
	isPlanned := map[string]bool{}
	for _, s := range steps {
		isPlanned[s.Key] = true
	}
	leftOut := func() map[string]versions.Version {
		others := maps.Clone(deletions)
		maps.DeleteFunc(others, func(key string, _ versions.Version) bool { return isPlanned[key] })
		return others
	}
	if err != nil || len(leftOut()) == 0 {
		return ""
	}
	if err := p.dropIrrelevant(ctx, q, deletions); err != nil || len(leftOut()) == 0 {
		return ""
	}
	others, err := p.readOthers(ctx, q, deletions)
	if err != nil {
		return ""
	}
	return n.describe(&p.Scope, leftOut(), slices.DeleteFunc(others, func(o *other) bool {
		lacksLabels := p.Scope.Labels != nil && o.last != nil && !p.Scope.Labels.Matches(labels.Set(o.last.Labels))
		isAfterUntil := n.until != 0 && o.began > n.until
		isYounger := o.created >= n.began
		return o.isSkipped || lacksLabels || isAfterUntil || isYounger || !n.has(o.Version, o.last)
	}))
}

// Records returns the resources that record the world, such as Events and Leases. They have most writes of a cluster.
func Records() []registry.Resource {
	return slices.DeleteFunc(registry.Builtins(), func(r registry.Resource) bool { return nature.OfResource(r.Group, r.Plural) != nature.Record })
}

// other is a deletion near the incident.
type other struct {
	versions.Version
	last           *metav1.PartialObjectMetadata // nil if it can't be read
	created, began int64
	// isSkipped says that no wide command brings it back, as for a Job that has ended.
	isSkipped bool
}

// deletionsNear returns the last deletion of each key in the period of a query. A hint never names an object that was
// deleted before the incident's last object was created.
func (p *Input) deletionsNear(ctx context.Context, q versions.Query, n *incident) (map[string]versions.Version, error) {
	deletions := map[string]versions.Version{}
	q.Detail = versions.NoValue
	q.OnlyDeletions = true
	_, err := p.Source.Read(ctx, q, func(v versions.Version) error {
		isLater := v.Revision > max(n.created, deletions[v.Key].Revision)
		if v.Deleted && isLater && !v.Earlier && !p.Scope.Excludes(undo.NewKeyHistory(v.Key, v.Object)) {
			deletions[v.Key] = v
		}
		return nil
	})
	maps.DeleteFunc(deletions, func(_ string, v versions.Version) bool { return v.Next != 0 })
	return deletions, err
}

// dropIrrelevant removes the deletions of objects that had a controller, because a busy cluster deletes Pods all the
// time. It also removes those of objects that exist again, which a compacted deletion does not tell.
func (p *Input) dropIrrelevant(ctx context.Context, q versions.Query, deletions map[string]versions.Version) error {
	q.Keys = slices.Sorted(maps.Keys(deletions))
	q.Detail = versions.Links
	_, err := p.Source.Read(ctx, q, func(v versions.Version) error {
		deletion := deletions[v.Key].Revision
		o, err := manifest.Metadata(v.Value)
		wasControlled := err == nil && v.Next == deletion && metav1.GetControllerOfNoCopy(o) != nil
		if wasControlled || v.Revision > deletion {
			delete(deletions, v.Key)
		}
		return nil
	})
	return err
}

// readOthers reads the last version of each deleted object, and the revision at which Kubernetes or Helm marked it.
func (p *Input) readOthers(ctx context.Context, q versions.Query, deletions map[string]versions.Version) ([]*other, error) {
	others := map[string]*other{}
	for key, v := range deletions {
		others[key] = &other{Version: v, began: v.Revision}
	}
	marks := map[written]int64{} // by the creation of the object
	q.Keys = slices.Sorted(maps.Keys(deletions))
	q.Masked = true
	_, err := p.Source.Read(ctx, q, func(v versions.Version) error {
		o := others[v.Key]
		if o == nil || v.Deleted {
			return nil
		}
		object, err := manifest.Metadata(v.Value)
		if v.Next == o.Revision {
			o.last = object
			o.created = v.CreateRevision
			whole, _ := manifest.Decode(v.Value) // the plan names one that can't be read
			o.isSkipped = whole != nil && manifest.LeftOut(whole) != ""
		}
		if creation := (written{v.Key, v.CreateRevision}); err == nil && undo.IsMarked(object) && !v.Earlier {
			marks[creation] = min(cmp.Or(marks[creation], v.Revision), v.Revision)
		}
		return nil
	})
	for key, o := range others {
		o.began = cmp.Or(marks[written{key, o.created}], o.began)
	}
	return slices.Collect(maps.Values(others)), err
}

// describe returns the hint: a wider undelete, and the objects that it adds. An undelete skips objects that were
// created after --since, so the period never begins before the creation of an object in it.
func (n *incident) describe(typed *undo.Scope, leftOut map[string]versions.Version, others []*other) string {
	slices.SortFunc(others, func(a, b *other) int { return cmp.Compare(b.began, a.began) })
	var names []string
	for _, o := range others {
		if o.began <= n.created {
			break
		}
		h := undo.NewKeyHistory(o.Key, o.Object)
		if leftOut[o.Key].Deleted {
			names = append(names, h.Where())
		}
		n.namespaces[namespaceOf(h)] = true
		n.created = max(n.created, o.created)
		n.began = min(n.began, o.began)
		n.ended = max(n.ended, o.Revision)
	}
	if len(names) == 0 {
		return ""
	}
	slices.Sort(names)
	wider := undo.Scope{Labels: typed.Labels}
	if all := slices.Collect(maps.Keys(n.namespaces)); len(all) == 1 {
		wider.Namespace = all[0]
	}
	return fmt.Sprintf(`Other objects were deleted at about the same time. To preview restoring them too, run "%s". Left out here: %s`,
		typed.Commands.Preview(wider, n.began-1, min(cmp.Or(n.until, n.ended), n.ended)), undo.Few(names))
}
