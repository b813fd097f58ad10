// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"fmt"
	"os"
	"runtime/debug"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/cmd/keelsonctl/internal/history"
	"keelson.io/keelson/cmd/keelsonctl/versions"
	"keelson.io/keelson/internal/undo"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object/manifest"
)

// contents has the values of versions. Only a few are in memory.
type contents struct {
	*history.Spool
	values []history.Spooled
	// secrets has the versions of Secrets that the member has given with their content.
	secrets map[written]*undo.Version
}

// written is a write to a key.
type written struct {
	key      string
	revision int64
}

func newContents(r *history.Reader) *contents {
	return &contents{Spool: r.NewSpool(), secrets: map[written]*undo.Version{}}
}

// pool collects the objects for one plan, from the source and from backups.
type pool struct {
	*history.Reader
	contents *contents
	objects  undo.Objects

	scope      undo.Scope
	references []history.Reference // the arguments
	// since is the point in time, and until the end of the incident. Each may be zero.
	since, until versions.Moment

	asked map[question]*answer
	// gaps are the answers that the history does not cover, and short the resources of which it keeps too little.
	gaps  []*answer
	short []string
	// newest is the source's last revision, once something was read.
	newest int64
	// forgetsSecrets says that the members keep old Secrets for a shorter time than other objects.
	forgetsSecrets bool
	notes          []string
}

func newPool(r *history.Reader, kept *contents) *pool {
	p := &pool{Reader: r, contents: kept, asked: map[question]*answer{}}
	p.objects = undo.Objects{Lives: map[string]*undo.Life{}, Around: map[string]*undo.Life{}, Load: p.load}
	return p
}

// manyLives is the size from which a pool is most of the heap, which should then not double between two collections.
const manyLives = 30_000

// add adds a version to the lives of the past. from is nil if it is the source's.
func (p *pool) add(v versions.Version, from *undo.Backup) (*undo.Life, error) {
	return p.addTo(p.objects.Lives, v, from)
}

func (p *pool) addTo(lives map[string]*undo.Life, v versions.Version, from *undo.Backup) (*undo.Life, error) {
	l := lives[v.Key]
	if l == nil {
		l = undo.NewLife(v.Key, v.Object)
		lives[v.Key] = l
		if len(lives) == manyLives && os.Getenv("GOGC") == "" {
			debug.SetGCPercent(30)
		}
	}
	if known := l.Version(v.Revision); known != nil && !known.Withheld {
		return l, nil
	}
	if earlier := p.contents.secrets[written{l.Key, v.Revision}]; earlier != nil {
		l.Add(earlier)
		return l, nil
	}
	added, err := p.versionOf(v)
	if err != nil {
		return nil, err
	}
	added.Backup = from
	if l.Is(undo.Secrets) && from == nil && v.Value != nil {
		p.contents.secrets[written{l.Key, v.Revision}] = added
	}
	l.Add(added)
	return l, nil
}

// versionOf keeps the value of a version, and returns what a plan needs of it.
func (p *pool) versionOf(v versions.Version) (*undo.Version, error) {
	made := &undo.Version{Revision: v.Revision, Seconds: v.Time.Unix(), Created: v.Created, Deleted: v.Deleted, Withheld: v.Withheld}
	if v.Deleted || v.Withheld {
		return made, nil
	}
	value, err := p.contents.Put(v.Value)
	if err != nil {
		return nil, err
	}
	made.Content = len(p.contents.values)
	p.contents.values = append(p.contents.values, value)
	if o, err := manifest.Metadata(v.Value); err == nil { // load reports the error
		made.Describe(v.Object, o)
	}
	return made, nil
}

// load is that of undo.Objects.
func (p *pool) load(l *undo.Life, v *undo.Version) (*unstructured.Unstructured, error) {
	if v.Withheld || v.Deleted {
		return nil, fmt.Errorf("%s has no content at revision %d", l.Key, v.Revision)
	}
	value, err := p.contents.Get(p.contents.values[v.Content])
	if err != nil {
		return nil, err
	}
	return p.Decode(versions.Version{Key: l.Key, Object: l.Object, Revision: v.Revision, Value: value})
}

// selects says whether a selection has an object.
func selects(s versions.Selection, k registry.Key) bool {
	isOfResource := s.Resource.Group == k.Group && s.Resource.Plural == k.Resource
	isInNamespace := s.Namespace == "" || s.Namespace == k.Namespace
	hasName := s.Name == "" || s.Name == k.Name
	return isOfResource && isInNamespace && hasName
}

// selectionOf selects one object.
func (p *pool) selectionOf(k registry.Key) versions.Selection {
	r := &registry.Resource{Group: k.Group, Plural: k.Resource, Namespaced: k.Namespace != ""}
	return versions.Selection{Prefix: p.Prefix, Resource: r, Namespace: k.Namespace, Name: k.Name}
}

// builtin selects all objects of a built-in resource in a namespace, or in all.
func (p *pool) builtin(resource, namespace string) versions.Selection {
	t, _ := manifest.Find(resource)
	return versions.Selection{Prefix: p.Prefix, Resource: &t.Resource, Namespace: namespace}
}

// definedBy selects all objects of a CRD.
func (p *pool) definedBy(crd string) versions.Selection {
	plural, group, _ := strings.Cut(crd, ".")
	return versions.Selection{Prefix: p.Prefix, Resource: &registry.Resource{Group: group, Plural: plural}}
}
