// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package quota

import (
	"strings"
	"sync"

	"keelson.io/keelson/registry"
)

// Ledger counts the bytes of each consumer and below each limit. It is safe for concurrent use.
//
// An account exists only while the store's index has one of its keys. So the index, which the quota bounds, bounds the
// ledger, and no consumer goes uncounted because there are many (invariant 7).
type Ledger struct {
	limits []*limitAccount // never changes

	mu        sync.Mutex
	resources map[string]*resource // by the beginning of their keys
	folders   map[string]*folder   // likewise
	foreign   account              // keys that registry.Parse does not know
	// loads counts the versions that were read from disk. While it changes, the accounts are incomplete.
	loads int64
}

// account has the figures of some keys.
type account struct {
	objects, live, history int64
	// base is the lowest size since the store became full.
	base int64
}

func (a *account) size() int64 { return a.live + a.history }

// growth returns the bytes that the keys have taken since the store became full.
func (a *account) growth() int64 { return a.size() - a.base }

func (a *account) add(c *registry.Change) {
	a.objects += min(c.NewSize, 1) - min(c.OldSize, 1)
	a.live += c.NewSize - c.OldSize
	a.history += c.History
	if c.Op == registry.OpLoad { // a snapshot from the leader is no growth
		a.base = a.size()
	}
	a.base = min(a.base, a.size())
}

// resource has the accounts of one resource of one control plane.
type resource struct {
	account
	keys string       // what they begin with
	name registry.Key // without namespace and name
	// namespaces is nil unless each namespace of the resource is a consumer.
	namespaces map[string]*account
	// known says that the keys are Kubernetes', so that their text may be shown. Another program's may look the same.
	known bool
}

// folder has the keys of a resource that differ only in the object's name.
type folder struct {
	account
	keys, namespace string
	resource        *resource
	limits          []*limitAccount // that cover the keys
}

// defaultPrefix is kube-apiserver's default of --etcd-prefix.
const defaultPrefix = "/registry"

// NewLedger returns an empty Ledger. Give its Observe to the store before the store is opened.
func NewLedger(limits []Limit) *Ledger {
	l := &Ledger{resources: map[string]*resource{}, folders: map[string]*folder{}}
	for _, one := range limits {
		l.limits = append(l.limits, &limitAccount{Limit: one})
	}
	return l
}

// Observe counts a change of the store. It allocates only for the first key of a folder.
func (l *Ledger) Observe(c registry.Change) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch c.Op {
	case registry.OpReset:
		l.reset()
		return
	case registry.OpLoad:
		l.loads++
	}
	bytes := c.NewSize - c.OldSize + c.History
	f := l.folderOf(c.Key)
	if f == nil {
		l.foreign.add(&c)
		for _, limit := range l.limits {
			if limit.covers(c.Key, &registry.Key{}) {
				limit.used.Add(bytes)
			}
		}
		return
	}
	for _, limit := range f.limits {
		limit.used.Add(bytes)
	}
	r := f.resource
	if c.Op == registry.OpPut && !c.Foreign {
		r.known = true
	}
	f.add(&c)
	if f.size() == 0 {
		delete(l.folders, f.keys)
		delete(r.namespaces, f.namespace)
	}
	r.add(&c)
	if r.size() == 0 {
		delete(l.resources, r.keys)
	}
}

func (l *Ledger) reset() {
	l.resources = map[string]*resource{}
	l.folders = map[string]*folder{}
	l.foreign = account{}
	l.loads++
	for _, limit := range l.limits {
		limit.used.Store(0)
	}
}

// folderOf returns the folder of an object's key, which it opens if need be, or nil for a foreign key.
func (l *Ledger) folderOf(key string) *folder {
	// Most puts need no parsing. A key's last segment is just a name, unless it is empty or one of the ranges.
	keys := key[:strings.LastIndexByte(key, '/')+1]
	if f := l.folders[keys]; f != nil && keys != key && !strings.HasSuffix(keys, "ranges/") {
		return f
	}
	k, ok := registry.Parse(key)
	if !ok {
		return nil
	}
	if f := l.folders[key[:len(key)-len(k.Name)]]; f != nil {
		return f
	}
	return l.open(strings.Clone(key))
}

// open opens the folder of an object's key, and its resource if that is new. Their texts are parts of key.
func (l *Ledger) open(key string) *folder {
	k, _ := registry.Parse(key)
	r := l.resources[keysOf(key, &k)]
	if r == nil {
		r = &resource{
			keys: keysOf(key, &k), name: registry.Key{Prefix: k.Prefix, Group: k.Group, Resource: k.Resource},
			known: k.Prefix == defaultPrefix,
		}
		if byNamespace(&k) {
			r.namespaces = map[string]*account{}
		}
		l.resources[r.keys] = r
	}
	f := &folder{keys: key[:len(key)-len(k.Name)], namespace: k.Namespace, resource: r}
	for _, limit := range l.limits {
		if limit.covers(key, &k) {
			f.limits = append(f.limits, limit)
		}
	}
	l.folders[f.keys] = f
	if r.namespaces != nil {
		r.namespaces[f.namespace] = &f.account
	}
	return f
}

// keysOf returns the beginning that all keys of an object's resource share: "/registry/pods/".
func keysOf(key string, k *registry.Key) string {
	end := len(key) - len(k.Name)
	if k.Namespace != "" {
		end -= len(k.Namespace) + 1
	}
	return key[:end]
}

// mark lets the growth of all accounts begin now. The caller holds mu.
func (l *Ledger) mark() {
	for _, r := range l.resources {
		r.base = r.size()
		for _, a := range r.namespaces {
			a.base = a.size()
		}
	}
}

// hasCluster reports whether a kube-apiserver has used the store. Each one creates some Namespaces.
func (l *Ledger) hasCluster() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.resources {
		if r.name.Group == "" && r.name.Resource == "namespaces" {
			return true
		}
	}
	return false
}
