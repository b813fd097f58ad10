// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime/debug"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/cmd/keelsonctl/internal/history"
	"keelson.io/keelson/cmd/keelsonctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object/manifest"
)

// pool collects versions of objects from the source and from backups.
type pool struct {
	*history.Reader
	spool *history.Spool
	lives map[string]*life // by key
	asked map[question]*answer
	// newest is the source's last revision, once something was read.
	newest int64
	// onlyLogged says that only the deletions in a stored log count, and not the objects at its end.
	onlyLogged bool
}

// question is a versions.Query that can be a key.
type question struct {
	resource        registry.Resource
	namespace, name string
	since           versions.Moment
}

// answer has the objects that were deleted after a moment, or whose deletion has begun.
type answer struct {
	versions.Selection
	versions.Period
	since versions.Moment
	lives map[string]*life
	// tried is how many backups were asked for what the history lacks, and filled the oldest one that was added.
	tried  int
	filled *backup
}

// covered says whether every write of the period is known by name. The first revision has no write.
func (a *answer) covered() bool { return max(a.Since, 1) >= a.Named }

func newPool(r *history.Reader) *pool {
	return &pool{Reader: r, spool: r.NewSpool(), lives: map[string]*life{}, asked: map[question]*answer{}}
}

// manyLives is the size from which a pool is most of the heap, which should then not double between two collections.
const manyLives = 30_000

// add adds a version with its value.
func (p *pool) add(v versions.Version, from *backup) (*life, error) {
	l := p.lives[v.Key]
	if l == nil {
		l = newLife(v.Key, v.Object)
		if p.lives[v.Key] = l; len(p.lives) == manyLives && os.Getenv("GOGC") == "" {
			debug.SetGCPercent(30)
		}
	}
	if i, known := l.index(v.Revision); known && !l.versions[i].withheld {
		return l, nil
	}
	added := &version{revision: v.Revision, seconds: v.Time.Unix(), backup: from, created: v.Created, deleted: v.Deleted, withheld: v.Withheld}
	if !v.Deleted && !v.Withheld {
		var err error
		if added.value, err = p.spool.Put(v.Value); err != nil {
			return nil, err
		}
		if o, err := manifest.Metadata(v.Value); err == nil { // decode reports the error
			added.uid, added.marked = o.UID, isMarked(o)
			for _, owner := range o.OwnerReferences {
				added.owners = append(added.owners, owner.UID)
			}
		}
	}
	l.add(added)
	return l, nil
}

// decode returns the object of a version.
func (p *pool) decode(l *life, v *version) (*unstructured.Unstructured, error) {
	value, err := p.spool.Get(v.value)
	if err != nil {
		return nil, err
	}
	return p.Decode(versions.Version{Key: l.key, Object: l.object, Revision: v.revision, Value: value})
}

// deleted returns the selected objects that were deleted after a moment, or whose deletion has begun. It reads twice,
// because most versions are of objects that still exist.
func (p *pool) deleted(ctx context.Context, s versions.Selection, since versions.Moment) (*answer, error) {
	id := question{*s.Resource, s.Namespace, s.Name, since}
	if a := p.asked[id]; a != nil {
		return a, nil
	}
	a, keys := &answer{Selection: s, since: since, lives: map[string]*life{}}, map[string]bool{}
	snapshot := p.From.Snapshot != "" && !p.onlyLogged // which does not tell what exists now
	q := versions.Query{Selection: s, Since: since, Changed: !snapshot && s.Name == "", Withheld: true}
	var err error
	a.Period, err = p.Source.Read(ctx, q, func(v versions.Version) error {
		if v.Deleted || snapshot || v.Next == 0 && isTerminating(v.Value) {
			keys[v.Key] = true
		}
		return nil
	})
	p.WarnOfGap(a.Period)
	if err == nil && a.covered() && !a.Exact() {
		err = history.Inexact(a.Period)
	}
	if p.newest = a.Until; err == nil && len(keys) > 0 {
		var again versions.Period
		again, err = p.Source.Read(ctx, q, func(v versions.Version) (err error) {
			if keys[v.Key] {
				var l *life
				if l, err = p.add(v, nil); err == nil {
					a.lives[l.key] = l // v.Key is another copy
				}
			}
			return err
		})
		if err == nil && again.Oldest > max(a.Since, a.Oldest) {
			err = versions.ErrDeleted
		}
	}
	for _, l := range a.lives {
		if err == nil && snapshot && !l.last().deleted {
			l.add(&version{revision: a.Until + 1, deleted: true, assumed: true})
		}
	}
	p.asked[id] = a
	return a, err
}

func isTerminating(value []byte) bool {
	o, err := manifest.Metadata(value)
	return err == nil && o.DeletionTimestamp != nil
}

// selects says whether a selection has an object.
func selects(s versions.Selection, k registry.Key) bool {
	return s.Resource.Group == k.Group && s.Resource.Plural == k.Resource &&
		(s.Namespace == "" || s.Namespace == k.Namespace) && (s.Name == "" || s.Name == k.Name)
}

// current returns an object as the source has it at its end, or nil.
func (p *pool) current(ctx context.Context, r registry.Resource, namespace, name string) (o *unstructured.Unstructured, err error) {
	s := versions.Selection{Prefix: p.Prefix, Resource: &r, Name: name}
	if r.Namespaced {
		s.Namespace = namespace
	}
	var failed error
	_, err = p.Source.Read(ctx, versions.Query{Selection: s, Since: versions.Newest}, func(v versions.Version) error {
		o, failed = p.Decode(v)
		return nil
	})
	if err == nil && failed != nil {
		err = fmt.Errorf("%w: %w", errUnreadable, failed)
	}
	return o, err
}

var errUnreadable = errors.New("an object can't be read")
