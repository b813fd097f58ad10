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
	name registry.Key // without namespace and name
	// namespaces is nil unless each namespace of the resource is a consumer.
	namespaces map[string]*account
	// known says that the keys are Kubernetes', so that their text may be shown. Another program's may look the same.
	known bool
}

// defaultPrefix is kube-apiserver's default of --etcd-prefix.
const defaultPrefix = "/registry"

// NewLedger returns an empty Ledger. Give its Observe to the store before the store is opened.
func NewLedger(limits []Limit) *Ledger {
	l := &Ledger{resources: map[string]*resource{}}
	for _, one := range limits {
		l.limits = append(l.limits, &limitAccount{Limit: one})
	}
	return l
}

// Observe counts a change of the store. It allocates only for the first key of a consumer.
func (l *Ledger) Observe(c registry.Change) {
	k, parsed := registry.Parse(c.Key)
	l.mu.Lock()
	defer l.mu.Unlock()
	switch c.Op {
	case registry.OpReset:
		l.reset()
		return
	case registry.OpLoad:
		l.loads++
	}
	for _, limit := range l.limits {
		if limit.covers(c.Key, &k) {
			limit.used.Add(c.NewSize - c.OldSize + c.History)
		}
	}
	if !parsed {
		l.foreign.add(&c)
		return
	}
	keys := keysOf(c.Key, &k)
	r := l.resources[keys]
	if r == nil {
		r = newResource(&k)
		l.resources[strings.Clone(keys)] = r
	}
	r.known = r.known || c.Op == registry.OpPut && !c.Foreign
	if r.namespaces != nil {
		r.addToNamespace(k.Namespace, &c)
	}
	if r.add(&c); r.size() == 0 {
		delete(l.resources, keys)
	}
}

func (l *Ledger) reset() {
	l.resources, l.foreign = map[string]*resource{}, account{}
	l.loads++
	for _, limit := range l.limits {
		limit.used.Store(0)
	}
}

// keysOf returns the beginning that all keys of an object's resource share: "/registry/pods/".
func keysOf(key string, k *registry.Key) string {
	end := len(key) - len(k.Name)
	if k.Namespace != "" {
		end -= len(k.Namespace) + 1
	}
	return key[:end]
}

func newResource(k *registry.Key) *resource {
	r := &resource{
		name:  registry.Key{Prefix: strings.Clone(k.Prefix), Group: strings.Clone(k.Group), Resource: strings.Clone(k.Resource)},
		known: k.Prefix == defaultPrefix,
	}
	if byNamespace(k) {
		r.namespaces = map[string]*account{}
	}
	return r
}

func (r *resource) addToNamespace(namespace string, c *registry.Change) {
	a := r.namespaces[namespace]
	if a == nil {
		a = &account{}
		r.namespaces[strings.Clone(namespace)] = a
	}
	if a.add(c); a.size() == 0 {
		delete(r.namespaces, namespace)
	}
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
