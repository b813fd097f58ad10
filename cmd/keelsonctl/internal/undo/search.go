// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"k8s.io/apimachinery/pkg/types"

	"keelson.io/keelson/cmd/keelsonctl/internal/history"
	"keelson.io/keelson/cmd/keelsonctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object/manifest"
)

// item is a deleted object.
type item struct {
	*life
	deletion
	// began is the revision at which the deletion began: its own, or that of its namespace, definition or owner.
	began int64
	// wanted is the version from before. known is the same one, or an older one if the content of that is lost.
	wanted, known *version
	asked         bool // by its name, or by --include
	// swept says that it went with its namespace, its definition or its owner, and needed that another object needs it.
	swept, needed bool
	// passing says that it was created after --since, and ended that it came to its end after the wanted version.
	passing, ended bool
	// rolling says that it is a workload in the middle of a rollout.
	rolling bool
	// chosen and judged say that a step has begun for the object. Owners can form a cycle.
	chosen, judged bool
	verdict
}

// existsAgain says that another object has taken the name.
func (i *item) existsAgain() bool { return i.end != nil && i.end != i.last() }

// search is one look at what the pool has. It is repeated after each backup.
type search struct {
	*pool
	since versions.Moment // of --since
	// apply says that the objects will be created.
	apply bool

	items   map[string]*item // by key
	gaps    []*answer        // that the history does not cover
	nothing []history.Reference
	unsure  map[string]*item // by key: deleted objects that may be dependents, but whose owners can't be read
	notes   []string
}

// find finds the objects that references name, and all that belong to them. Without references, it finds all.
func (s *search) find(ctx context.Context, references []history.Reference) error {
	s.items, s.gaps, s.nothing, s.notes = map[string]*item{}, nil, nil, nil
	s.unsure = map[string]*item{}
	if len(references) == 0 {
		if _, err := s.addNamespace(ctx, s.Namespace, s.since, nil); err != nil {
			return err
		}
	}
	var next []*item
	for _, r := range references {
		found, err := s.named(ctx, r)
		if err != nil {
			return err
		}
		if len(found) == 0 {
			s.nothing = append(s.nothing, r)
		}
		next = append(next, found...)
	}
	for len(next) > 0 {
		owners, err := s.addContents(ctx, next)
		if err != nil {
			return err
		}
		if next, err = s.addDependents(ctx, owners); errors.Is(err, rpctypes.ErrPermissionDenied) {
			s.notes = append(s.notes, fmt.Sprintf("dependents are not looked for: %v", err))
		} else if err != nil {
			return err
		}
		next = slices.DeleteFunc(next, func(i *item) bool { return !i.is(namespaces, definitions) })
	}
	s.noteUnsure()
	if err := s.addNeeded(ctx); err != nil {
		return err
	}
	s.choose()
	return nil
}

// named adds the objects that a reference names.
func (s *search) named(ctx context.Context, r history.Reference) ([]*item, error) {
	since := s.since
	if since == (versions.Moment{}) && s.From.Snapshot != "" && !s.From.HasLog && r.Name == "" {
		since = versions.Newest
	}
	found, a, err := s.add(ctx, s.Selection(r), since, nil)
	if err != nil {
		return nil, err
	}
	for _, i := range found {
		i.asked = i.asked || r.Name != ""
	}
	// An object may have been deleted before the history began.
	if len(found) == 0 && r.Name != "" && !a.covered() && since == (versions.Moment{}) && s.From.Snapshot == "" {
		s.gaps = append(s.gaps, a)
	}
	if len(found) > 0 || r.Resource != manifest.Namespaces.Resource || r.Name == "" || s.apply && since == (versions.Moment{}) {
		return found, nil
	}
	return s.addNamespace(ctx, r.Name, since, nil) // it was not deleted, but objects in it may be
}

// add adds the selected objects that were deleted after a moment, and that wanted accepts unless it is nil.
func (s *search) add(ctx context.Context, sel versions.Selection, since versions.Moment, wanted func(*item) bool) ([]*item, *answer, error) {
	a, err := s.deleted(ctx, sel, since)
	if err != nil {
		return nil, nil, err
	}
	if since != (versions.Moment{}) && !a.covered() && !a.filled.precedes(since) {
		s.gaps = append(s.gaps, a)
	}
	var found []*item
	for _, l := range a.lives {
		all := l.deletions()
		if len(all) == 0 {
			continue
		}
		d := all[len(all)-1]
		i := cmp.Or(s.items[l.key], &item{life: l, deletion: d, began: d.began()})
		if (d.end == nil || d.end.revision > a.Since) && (wanted == nil || wanted(i)) {
			s.items[l.key], found = i, append(found, i)
			i.passing = i.passing || since == s.since && i.createdAt() > max(a.Since, 1) && since != versions.Moment{}
		}
	}
	return found, a, nil
}

// addNamespace adds what was deleted in a namespace after a moment, or in all if the name is empty.
func (s *search) addNamespace(ctx context.Context, name string, since versions.Moment, wanted func(*item) bool) (all []*item, err error) {
	selections, err := s.InNamespace(ctx, name, since)
	if err != nil {
		return nil, err
	}
	if selections, err = s.withForgotten(ctx, selections, name, since); err != nil {
		return nil, err
	}
	for _, sel := range history.Lasting(selections) {
		found, _, err := s.add(ctx, sel, since, wanted)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

// addContents adds the content of the namespaces and definitions among some objects. It returns the objects that may
// have further dependents.
func (s *search) addContents(ctx context.Context, some []*item) (owners []*item, err error) {
	for _, i := range some {
		// Without the mark, the period in which the whole cluster would have to be searched is not known.
		if !i.is(namespaces) || i.mark() != nil {
			owners = append(owners, i)
		}
		if !i.is(namespaces, definitions) {
			continue
		}
		content, err := s.addContent(ctx, i)
		if err != nil {
			return nil, err
		}
		if i.is(definitions) { // the dependents of a namespace's objects are in it
			owners = append(owners, content...)
		}
	}
	return owners, nil
}

// addContent adds what was deleted with a namespace or a definition. kube-apiserver marks both before it deletes their
// objects, so what was deleted before the mark stays deleted.
func (s *search) addContent(ctx context.Context, c *item) ([]*item, error) {
	since := s.since
	switch mark := c.mark(); {
	case since != versions.Moment{}:
	case mark != nil:
		since.Revision = max(mark.revision-1, 1)
	case c.end.assumed && s.From.Snapshot != "":
		since = versions.Newest
	case c.end.assumed || len(c.deletion.versions) > 0 && c.deletion.versions[0].backup != nil:
		since.Revision = c.deletion.versions[0].backup.Revision
		if b := c.deletion.versions[0].backup; b.Log != nil && !c.end.assumed {
			since.Revision = b.Log.Base.Revision
		}
	case len(c.deletion.versions) == 0: // the history began during the deletion
		since.Revision = 1
	}
	if all := c.deletions(); len(all) > 1 && s.since == (versions.Moment{}) && all[len(all)-2].mark() != nil {
		s.notes = append(s.notes, fmt.Sprintf("%s was also deleted earlier: with --since rev:%d, what was deleted then comes back, too",
			c.name(), all[len(all)-2].began()))
	}
	// What the namespace's successor has lost is not part of this deletion.
	during := func(i *item) bool {
		return s.since != versions.Moment{} || !c.existsAgain() || i.deletion.versions == nil || i.deletion.versions[0].revision < c.end.revision
	}
	if c.is(namespaces) {
		return s.addNamespace(ctx, c.object.Name, since, during)
	}
	plural, group, _ := strings.Cut(c.object.Name, ".")
	content, _, err := s.add(ctx, versions.Selection{Prefix: s.Prefix, Resource: &registry.Resource{Group: group, Plural: plural}}, since, during)
	return content, err
}

// addDependents adds what the garbage collector has deleted with some owners, and returns it.
func (s *search) addDependents(ctx context.Context, owners []*item) (all []*item, err error) {
	began, namespace, first := map[types.UID]int64{}, map[string]bool{}, int64(math.MaxInt64)
	latest := map[string]int64{} // deletion of an owner that may have a Secret, by namespace
	own := func(i *item) {
		if _, known := i.before(i.began); known != nil && known.uid != "" {
			began[known.uid], namespace[i.object.Namespace], first = i.began, true, min(first, i.began)
			if !i.is(namespaces, definitions, secrets, "pods") {
				latest[i.object.Namespace] = max(latest[i.object.Namespace], i.began)
			}
		}
	}
	for _, i := range owners {
		own(i)
	}
	if len(began) == 0 {
		return nil, nil
	}
	where := ""
	if len(namespace) == 1 {
		where = slices.Collect(maps.Keys(namespace))[0]
	}
	since, gaps := versions.Moment{Revision: min(max(first-1, 1), s.newest)}, len(s.gaps)
	for more := true; more; { // until no further generation is found
		more, s.gaps = false, s.gaps[:gaps]
		found, err := s.addNamespace(ctx, where, since, func(i *item) bool {
			for _, v := range i.deletion.versions {
				for _, owner := range v.owners {
					if at, ok := began[owner]; ok && s.items[i.key] == nil && (i.end == nil || i.end.revision >= at) {
						i.began, i.swept, more = min(i.began, at), true, true
						own(i)
						return true
					}
				}
			}
			if was := i.deletion.versions; len(was) > 0 && was[0].revision < max(latest[i.object.Namespace], latest[""]) &&
				!slices.ContainsFunc(was, func(v *version) bool { return v.uid != "" }) {
				s.unsure[i.key] = i
			}
			return false
		})
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

// noteUnsure names the objects that may be dependents.
func (s *search) noteUnsure() {
	const few = 10
	maps.DeleteFunc(s.unsure, func(key string, _ *item) bool { return s.items[key] != nil })
	for k, key := range slices.Sorted(maps.Keys(s.unsure)) {
		if k == few {
			s.notes = append(s.notes, fmt.Sprintf("and %d more such objects", len(s.unsure)-few))
			break
		}
		i := s.unsure[key]
		help := "give --encryption-config"
		if _, known := i.before(i.began); known == nil {
			help = "--fallback looks for it in backups"
		}
		s.notes = append(s.notes, fmt.Sprintf("%s was deleted, too, and may be a dependent, but its owners can't be read: %s", i.where(), help))
	}
}

// addNeeded adds what the objects need to exist: their namespaces, the definitions of custom resources, and the volumes
// of claims if their disks were retained.
func (s *search) addNeeded(ctx context.Context) error {
	needed := map[string]bool{}
	for _, i := range s.items {
		needed[namespaces+"/"+i.object.Namespace], needed[definitions+"/"+i.resource()] = true, true
		if _, known := i.before(i.began); s.apply && i.is(claims) && known != nil {
			if claim, err := s.decode(i.life, known); err == nil {
				needed[volumes+"/"+text(claim, "spec", "volumeName")], needed[volumes] = true, true
			}
		}
	}
	kinds := []manifest.Type{manifest.Namespaces, manifest.Definitions}
	if pv, _ := manifest.Find(volumes); needed[volumes] {
		kinds = append(kinds, pv)
	}
	since, gaps := s.since, len(s.gaps)
	if s.From.Snapshot != "" && !s.From.HasLog && since == (versions.Moment{}) {
		since = versions.Newest
	}
	for _, t := range kinds {
		_, _, err := s.add(ctx, s.Selection(history.Reference{Type: t}), since, func(i *item) bool {
			i.needed = needed[i.name()] && !i.existsAgain() && (!i.is(volumes) || s.isRetained(i))
			return i.needed
		})
		if err != nil {
			return err
		}
	}
	s.gaps = s.gaps[:gaps] // an object is deleted before its namespace and its definition
	return nil
}

func (s *search) isRetained(volume *item) bool {
	_, known := volume.before(math.MaxInt64)
	if known == nil {
		return false
	}
	o, err := s.decode(volume.life, known)
	return err == nil && isRetained(o)
}

// owners returns the objects that others name as their owners, by UID.
func (s *search) owners() map[types.UID]*item {
	named, owners := map[types.UID]bool{}, map[types.UID]*item{}
	for _, i := range s.items {
		for _, v := range i.life.versions {
			for _, uid := range v.owners {
				named[uid] = uid != ""
			}
		}
	}
	for _, i := range s.items {
		known := i.known
		if known == nil { // it is not chosen yet
			_, known = i.before(i.began)
		}
		if known != nil && named[known.uid] {
			owners[known.uid] = i
		}
	}
	return owners
}

// choose chooses the version of each object. The deletion of its namespace, definition or owner may have changed it: a
// Job fails when its Pods go.
func (s *search) choose() {
	byName, byUID := map[string]*item{}, s.owners()
	for _, i := range s.items {
		if i.is(namespaces, definitions) {
			byName[i.name()] = i
		}
	}
	var settle func(i *item)
	settle = func(i *item) {
		if i.chosen {
			return
		}
		i.chosen = true
		causes := []*item{byName[namespaces+"/"+i.object.Namespace], byName[definitions+"/"+i.resource()]}
		if _, known := i.before(i.began); known != nil {
			for _, owner := range known.owners {
				causes = append(causes, byUID[owner])
			}
		}
		for _, cause := range causes {
			// A cause of an earlier object with the name is none.
			if cause != nil && len(i.deletion.versions) > 0 && i.deletion.versions[0].revision < cause.began {
				settle(cause)
				i.swept = i.swept || cause.began <= i.began
				i.began = min(i.began, cause.began)
			}
		}
		i.wanted, i.known = i.before(i.began)
	}
	for _, i := range s.items {
		settle(i)
	}
}
