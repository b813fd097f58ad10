// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"keelson.io/keelson/cmd/keelsonctl/internal/cli"
	"keelson.io/keelson/cmd/keelsonctl/internal/history"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object/manifest"
)

// life has the known versions of a key, from the oldest.
type life struct {
	key      string
	object   registry.Key
	versions []*version
	// then is the revision of the moment that revert goes back to. A time is resolved for each resource.
	then int64
	// tried is how many backups were asked for its content.
	tried int
}

// newLife returns a life whose names share the memory of its key. A pool may have very many.
func newLife(key string, object registry.Key) *life {
	for _, part := range []*string{&object.Group, &object.Resource, &object.Namespace, &object.Name} {
		if at := strings.LastIndex(key, *part); at >= 0 {
			*part = key[at : at+len(*part)]
		}
	}
	return &life{key: key, object: object}
}

// version is what a search needs of a write. Its value is in the pool's spool.
type version struct {
	revision int64
	seconds  int64 // since 1970
	value    history.Spooled
	uid      types.UID
	owners   []types.UID
	backup   *backup // that the version is from, if it is
	created  bool
	deleted  bool
	withheld bool // the content is not known
	marked   bool // the deletion had begun
	// assumed is a deletion whose revision is not known: the object is in a backup or a snapshot, and not beyond it.
	assumed bool
}

// isMarked says whether the deletion of an object has begun. Helm has a mark of its own, in the record of a release. It
// refuses to upgrade a release that has it.
func isMarked(o metav1.Object) bool {
	labels := o.GetLabels()
	return o.GetDeletionTimestamp() != nil || labels["owner"] == "helm" && (labels["status"] == "uninstalling" || labels["status"] == "uninstalled")
}

// add adds a version, unless it is known with its content.
func (l *life) add(v *version) {
	i, known := l.index(v.revision)
	if !known {
		l.versions = slices.Insert(l.versions, i, v)
	} else if l.versions[i].withheld {
		l.versions[i] = v
	}
}

func (l *life) index(revision int64) (int, bool) {
	return slices.BinarySearchFunc(l.versions, revision, func(v *version, r int64) int { return cmp.Compare(v.revision, r) })
}

func (l *life) last() *version { return l.versions[len(l.versions)-1] }

// at returns the version that was current at a revision, or nil if the object did not exist.
func (l *life) at(revision int64) *version {
	if i, _ := l.index(revision + 1); i > 0 && !l.versions[i-1].deleted {
		return l.versions[i-1]
	}
	return nil
}

// present returns the versions since the last deletion.
func (l *life) present() []*version {
	first := len(l.versions)
	for first > 0 && !l.versions[first-1].deleted {
		first--
	}
	return l.versions[first:]
}

// deletion is the end of an object.
type deletion struct {
	// versions are those of this object, and not of an earlier one with its name.
	versions []*version
	// end is the removal from the store, nil while a finalizer holds the object.
	end *version
}

// deletions returns the key's deletions, from the oldest.
func (l *life) deletions() (all []deletion) {
	first := 0
	for i, v := range l.versions {
		if v.deleted {
			all, first = append(all, deletion{l.versions[first:i], v}), i+1
		}
	}
	if last := l.last(); last.marked {
		all = append(all, deletion{versions: l.versions[first:]})
	}
	return all
}

// mark returns the version with which the deletion began, or nil if none is known.
func (d deletion) mark() (mark *version) {
	for _, v := range slices.Backward(d.versions) {
		if v.marked {
			mark = v
		} else if !v.withheld {
			break
		}
	}
	return mark
}

// began returns the revision at which the deletion began.
func (d deletion) began() int64 { return cmp.Or(d.mark(), d.end).revision }

// before returns the last version before a revision, and the last one of which the content is known. If all are later,
// the first ones count. Both may be nil.
func (d deletion) before(revision int64) (wanted, known *version) {
	for _, v := range d.versions {
		if v.revision < revision || wanted == nil {
			wanted = v
		}
		if !v.withheld && (v.revision < revision || known == nil) {
			known = v
		}
	}
	return wanted, known
}

func (l *life) resource() string { return cli.ResourceName(l.object.Group, l.object.Resource) }

// name returns the object as an argument names it.
func (l *life) name() string { return l.resource() + "/" + l.object.Name }

func (l *life) is(resources ...string) bool { return slices.Contains(resources, l.resource()) }

// The resources with rules of their own.
const (
	namespaces  = "namespaces"
	definitions = "customresourcedefinitions.apiextensions.k8s.io"
	secrets     = "secrets"
	claims      = "persistentvolumeclaims"
	volumes     = "persistentvolumes"
)

// order is the place of the object among those that are created together.
func (l *life) order() int { return manifest.Order(l.object.Group, l.object.Resource) }
