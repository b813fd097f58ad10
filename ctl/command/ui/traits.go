// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"context"
	"slices"

	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object/manifest"
	"keelson.io/keelson/undo/nature"
)

// traits are what a write is to an undo.
type traits struct {
	nature      nature.Nature // of the object
	finished    bool          // the object has run, as a Job, and would run again
	routine     bool          // it is written all the time, and would hide the others
	terminating bool          // the deletion of the object has begun
	kept        bool          // the source has the content of the Secret from before the write
}

// observer is a source that notes what the versions tell about their writes. The values are gone afterwards.
type observer struct {
	versions.Source
	objects map[registry.Key]newest
	writes  map[objectAt]seen
}

// newest is what the newest readable version says about an object. A deletion ends each Pod and each Job, so the
// versions that it writes count only if there is no other.
type newest struct {
	revision int64
	nature   nature.Nature
	finished bool
}

// objectAt is a write. The key has no prefix.
type objectAt struct {
	registry.Key
	revision int64
}

// seen is what the versions before and after a write say.
type seen struct {
	read, terminating, kept bool
}

func newObserver(source versions.Source) *observer {
	return &observer{Source: source, objects: map[registry.Key]newest{}, writes: map[objectAt]seen{}}
}

// Read is that of the source.
func (o *observer) Read(ctx context.Context, q versions.Query, fn func(versions.Version) error) (versions.Period, error) {
	return o.Source.Read(ctx, q, func(v versions.Version) error {
		o.note(v)
		return fn(v)
	})
}

func (o *observer) note(v versions.Version) {
	key := v.Object
	key.Prefix = ""
	if v.Deleted || v.Withheld || history.IsRoutine(key) {
		return
	}
	if next := (objectAt{key, v.Next}); v.Next != 0 && key.Resource == secrets {
		s := o.writes[next]
		s.kept = true
		o.writes[next] = s
	}
	here := objectAt{key, v.Revision}
	s := o.writes[here]
	if s.read { // reads overlap
		return
	}
	object, err := manifest.Metadata(v.Value)
	if err != nil { // the resource decides then
		return
	}
	s.read = true
	s.terminating = object.DeletionTimestamp != nil
	o.writes[here] = s
	n := nature.Of(key.Group, key.Resource, object)
	switch earlier, known := o.objects[key]; {
	case !s.terminating && v.Revision > earlier.revision:
		o.objects[key] = newest{revision: v.Revision, nature: n, finished: n == nature.Declared && hasFinished(v)}
	case !known:
		o.objects[key] = newest{nature: n}
	}
}

// hasFinished says whether an object has run to its end. That takes the whole object, so other types are not decoded.
func hasFinished(v versions.Version) bool {
	k := v.Object
	if k.Resource != "jobs" && k.Resource != "pods" && nature.OfResource(k.Group, k.Resource) != nature.Custom {
		return false
	}
	object, err := manifest.DecodeContent(v.Value)
	if err != nil {
		return false
	}
	reason := manifest.LeftOut(object)
	return reason == manifest.Finished || reason == manifest.Taken
}

// traitsOf returns the traits of a write.
func (o *observer) traitsOf(key registry.Key, revision int64) traits {
	object, readable := o.objects[key]
	if !readable {
		object.nature = nature.OfResource(key.Group, key.Resource)
	}
	if object.nature == nature.Custom {
		object.nature = nature.Unproven
	}
	s := o.writes[objectAt{key, revision}]
	return traits{nature: object.nature, finished: object.finished, routine: history.IsRoutine(key), terminating: s.terminating, kept: s.kept}
}

// onlyBy says whether all managers that may have written pass a test.
func onlyBy(e *history.Edit, passes func(manager string) bool) bool {
	return !slices.ContainsFunc(e.Managers(), func(manager string) bool { return !passes(manager) })
}
