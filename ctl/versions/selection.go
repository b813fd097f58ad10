// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package versions

import (
	"context"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/registry"
	"keelson.io/keelson/sqlstore/past"
)

// Selection says which objects are asked for.
type Selection struct {
	// Prefix is kube-apiserver's --etcd-prefix, such as "/registry".
	Prefix string
	// Resource is the resource of the objects. Nil stands for the Group, or for all if there is no Group.
	Resource *registry.Resource
	// Group has several resources, which one read covers. The Period is that of the one whose history begins last.
	Group []registry.Resource
	// Except has the resources that a selection of all resources leaves out.
	Except []registry.Resource
	// Namespace and Name are empty for all.
	Namespace, Name string
	// Keys, unless it is nil, narrows the selection to some of its objects. The keys are in order.
	Keys []string
	// AnyPrefix selects all keys that begin with a slash, apart from those of Except. A key that is no object's has an
	// empty Version.Object.
	AnyPrefix bool
	// Facts says that the command only checks something with these objects, and neither shows nor writes them. The
	// history service then sends a few fields of the CRDs, the Namespace and the PVs that its user may not list.
	Facts bool
}

// Has says whether a selection names a resource, alone or in its Group.
func (s *Selection) Has(group, plural string) bool {
	is := func(r registry.Resource) bool { return r.Group == group && r.Plural == plural }
	if s.Resource != nil {
		return is(*s.Resource)
	}
	return slices.ContainsFunc(s.Group, is)
}

// maxKeyBytes bounds the Keys in one request, far below the size that a member accepts. If there are more, the member
// sends the whole selection, and the other objects are dropped here.
const maxKeyBytes = 256 << 10

// HasFewKeys says whether a member can be asked for just the Keys.
func (s *Selection) HasFewKeys() bool {
	keyBytes := 0
	for _, key := range s.Keys {
		keyBytes += len(key)
	}
	return len(s.Keys) > 0 && keyBytes <= maxKeyBytes
}

// ranges returns the ranges of keys that have all selected objects. They are past.Ordered.
func (s *Selection) ranges() (all []past.Range) {
	switch {
	case s.HasFewKeys():
		for _, key := range s.Keys {
			all = append(all, past.Range{Key: []byte(key)})
		}
		return all
	case s.Resource != nil:
		return []past.Range{s.rangeOf(*s.Resource)}
	case len(s.Group) > 0:
		for _, dir := range s.dirs(s.Group, s.Namespace) {
			all = append(all, rangeBelow(dir))
		}
		return all
	}
	return s.gaps()
}

// rangeOf returns the range of the selected objects of one resource.
func (s *Selection) rangeOf(r registry.Resource) past.Range {
	isOneObject := s.Name != "" && (s.Namespace != "" || !r.Namespaced)
	if isOneObject {
		return past.Range{Key: []byte(s.dir(r, s.Namespace) + s.Name)}
	}
	return rangeBelow(s.dir(r, s.Namespace))
}

// gaps returns the ranges around the resources of Except.
func (s *Selection) gaps() (all []past.Range) {
	from := s.Prefix + "/"
	if s.AnyPrefix {
		from = "/"
	}
	end := clientv3.GetPrefixRangeEnd(from)
	for _, dir := range s.dirs(s.Except, "") {
		if from < dir {
			all = append(all, past.Range{Key: []byte(from), End: []byte(dir)})
		}
		from = max(from, clientv3.GetPrefixRangeEnd(dir))
	}
	return append(all, past.Range{Key: []byte(from), End: []byte(end)})
}

// dir returns how the keys of a resource begin in a namespace, or in all.
func (s *Selection) dir(r registry.Resource, namespace string) string {
	return registry.Key{Prefix: s.Prefix, Group: r.Group, Resource: r.Plural, Namespace: namespace}.String()
}

// dirs is dir for several resources, in the order of the keys.
func (s *Selection) dirs(resources []registry.Resource, namespace string) (all []string) {
	for _, r := range resources {
		all = append(all, s.dir(r, namespace))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func rangeBelow(dir string) past.Range {
	return past.Range{Key: []byte(dir), End: []byte(clientv3.GetPrefixRangeEnd(dir))}
}

// firstKey returns a key that a user may read if they may read the selection.
func (s *Selection) firstKey() []byte { return s.ranges()[0].Key }

// ObjectOf returns the object of a key in the ranges, and whether it is selected.
func (s *Selection) ObjectOf(key string) (registry.Key, bool) {
	if s.AnyPrefix {
		k, _ := registry.Parse(key)
		return k, true
	}
	if _, isListed := slices.BinarySearch(s.Keys, key); s.Keys != nil && !isListed {
		return registry.Key{}, false
	}
	const known = "/registry" // Parse may be wrong about where another prefix ends
	k, ok := registry.Parse(known + strings.TrimPrefix(key, s.Prefix))
	if !ok || k.Prefix != known {
		return k, false
	}
	k.Prefix = s.Prefix
	isOfResource := s.Resource == nil || s.Has(k.Group, k.Resource)
	isInNamespace := s.Namespace == "" || k.Namespace == s.Namespace
	hasName := s.Name == "" || k.Name == s.Name
	return k, isOfResource && isInNamespace && hasName
}

// Apart returns those resources of a Group whose histories may begin later than those of the others: Secrets, crowded
// resources, and those that are kept for a shorter time. Errors: those of Read.
func Apart(ctx context.Context, source Source, s Selection) ([]registry.Resource, error) {
	p, err := source.Read(ctx, Query{Selection: s, Since: Newest, Changed: true}, func(Version) error { return nil })
	return p.Apart, err
}

// resourcesAt returns the resources of the Group that have some positions among the ranges.
func (s *Selection) resourcesAt(positions []int64) (found []registry.Resource) {
	if len(positions) == 0 || s.Keys != nil {
		return nil
	}
	dirs := s.dirs(s.Group, s.Namespace)
	for _, r := range s.Group {
		position, _ := slices.BinarySearch(dirs, s.dir(r, s.Namespace))
		if slices.Contains(positions, int64(position)) {
			found = append(found, r)
		}
	}
	return found
}
