// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"strings"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"keelson.io/keelson/metrics"
)

// Op is the kind of operation that caused a Change.
type Op uint8

const (
	// OpPut is a put, whether it creates the key or not.
	OpPut Op = iota
	// OpDelete is a key's deletion, by a request or with its lease.
	OpDelete
	// OpCompact is the removal of old revisions.
	OpCompact
	// OpLoad is a version that the store read from disk, at the start or after an OpReset.
	OpLoad
	// OpReset makes all earlier changes void. It has no key.
	OpReset
)

// Change is a change to the revisions that the store holds of one key.
type Change struct {
	// Key is not referenced after Observe returns.
	Key string
	// OldSize and NewSize are the bytes of the key's newest encoded KeyValue before and after the change. 0: the key
	// does not exist. A compaction does not change the size.
	OldSize, NewSize int64
	// History is the change in the total bytes of the key's older encoded KeyValues. It is negative for a compaction.
	History int64
	Op      Op
	// Foreign says that the value of an OpPut is no object of Kubernetes: see IsObject.
	Foreign bool
}

// DefaultMaxResources is the bound that the server gives to NewAccountant. A cluster with very many
// CustomResourceDefinitions has some hundreds of resources.
const DefaultMaxResources = 2000

// The operations that an Accountant counts. opNames has their values of the label op.
const (
	opCreate = iota
	opUpdate
	opDelete
	countedOps
)

var opNames = [countedOps]string{"create", "update", "delete"}

// Accountant counts objects, bytes and writes by resource, and exports them as a prometheus.Collector. Only one
// goroutine may call Observe. Collect may run at the same time in any goroutine; the figures of one scrape can then be
// of slightly different moments.
//
// Metrics need no user, and another program's key can look like an object's. So a name from a key becomes a label only
// if it is a built-in resource, if the store has its CustomResourceDefinition, or if an object was put under it. Until
// then its figures are a part of "other".
//
// A resource that is not built in loses its figures at a compaction after which the store has neither its
// CustomResourceDefinition nor a version of its objects.
type Accountant struct {
	maxResources int
	byName       map[groupResource]*account // used by Observe only
	defined      map[groupResource]bool     // resources whose definition exists; used by Observe only
	accounts     atomic.Pointer[[]*account] // read by Collect; Observe replaces the slice to change it
	other        *account                   // for keys of no Kubernetes object
	overflow     *account                   // for resources beyond maxResources; shown as a part of other
	// checkAll says that any resource may be gone: a definition was deleted, or the store was replaced.
	checkAll bool
}

type groupResource struct{ group, resource string }

// account has the figures of one resource. One goroutine writes them, others read them.
type account struct {
	groupResource
	known        atomic.Bool // the resource is one of Kubernetes, and its name may be shown
	objects      atomic.Int64
	liveBytes    atomic.Int64
	historyBytes atomic.Int64
	writes       [countedOps]atomic.Int64
}

func (acc *account) empty() bool { return acc.objects.Load() == 0 && acc.historyBytes.Load() == 0 }

// NewAccountant returns an Accountant with separate figures for up to maxResources resources, at least one.
func NewAccountant(maxResources int) *Accountant {
	a := &Accountant{
		maxResources: max(maxResources, 1),
		byName:       make(map[groupResource]*account),
		defined:      make(map[groupResource]bool),
		other:        &account{groupResource: groupResource{"", metrics.OtherLabel}},
		overflow:     &account{},
	}
	a.other.known.Store(true)
	a.byName[a.other.groupResource] = a.other
	a.accounts.Store(&[]*account{a.other, a.overflow})
	return a
}

// Observe counts a change. It allocates only for the first change of a resource.
func (a *Accountant) Observe(c Change) {
	if c.Op == OpReset {
		a.reset()
		return
	}
	acc := a.accountOf(c)
	switch {
	case c.OldSize == 0 && c.NewSize != 0:
		acc.objects.Add(1)
	case c.OldSize != 0 && c.NewSize == 0:
		acc.objects.Add(-1)
	}
	if c.NewSize != c.OldSize {
		acc.liveBytes.Add(c.NewSize - c.OldSize)
	}
	if c.History != 0 {
		acc.historyBytes.Add(c.History)
	}
	if c.Op == OpCompact && (a.checkAll || a.gone(acc)) {
		a.dropGone()
	}
	if !acc.known.Load() {
		acc = a.other // a counter must not fall when the resource becomes known
	}
	switch c.Op {
	case OpPut:
		if c.OldSize == 0 {
			acc.writes[opCreate].Add(1)
		} else {
			acc.writes[opUpdate].Add(1)
		}
	case OpDelete:
		acc.writes[opDelete].Add(1)
	}
}

// gone says whether the store has nothing left of a resource that is not built in.
func (a *Accountant) gone(acc *account) bool {
	if !acc.empty() || acc == a.other || acc == a.overflow {
		return false
	}
	return !builtinNames[acc.groupResource] && !a.defined[acc.groupResource]
}

// dropGone removes the accounts of the resources that are gone.
func (a *Accountant) dropGone() {
	var kept []*account
	for _, acc := range *a.accounts.Load() {
		if a.gone(acc) {
			delete(a.byName, acc.groupResource)
		} else {
			kept = append(kept, acc)
		}
	}
	a.accounts.Store(&kept)
	a.checkAll = false
}

// reset sets the objects and bytes to zero. The counts of writes stay.
func (a *Accountant) reset() {
	clear(a.defined)
	a.checkAll = true
	for _, acc := range *a.accounts.Load() {
		acc.objects.Store(0)
		acc.liveBytes.Store(0)
		acc.historyBytes.Store(0)
	}
}

// accountOf returns the account of a change, and notes which resources the change proves to exist.
func (a *Accountant) accountOf(c Change) *account {
	k, ok := Parse(c.Key)
	if !ok {
		return a.other
	}
	name := groupResource{k.Group, k.Resource}
	if name == crds {
		a.define(k.Name, c.NewSize != 0)
	}
	acc := a.account(name)
	if c.Op == OpPut && !c.Foreign && acc != a.overflow && !acc.known.Load() {
		acc.known.Store(true)
	}
	return acc
}

// define notes a change of a CustomResourceDefinition. It opens no account: an operator may install thousands of
// definitions without an object, and they would use up the bound.
func (a *Accountant) define(definition string, exists bool) {
	plural, group, _ := strings.Cut(definition, ".")
	name := groupResource{group, plural}
	if acc := a.byName[name]; acc != nil {
		acc.known.Store(true)
	}
	switch {
	case exists == a.defined[name]:
	case exists:
		a.defined[groupResource{strings.Clone(group), strings.Clone(plural)}] = true
	default:
		delete(a.defined, name)
		a.checkAll = true
	}
}

// account returns the account of a resource. Built-in resources get one beyond the bound too, so that the keys of other
// programs can't displace them.
func (a *Accountant) account(name groupResource) *account {
	if acc := a.byName[name]; acc != nil {
		return acc
	}
	if !isName(name.group) || !isName(name.resource) {
		return a.other
	}
	builtin := builtinNames[name]
	// While the overflow has keys, some may be of this resource. Their deletion would make a new account negative.
	full := len(a.byName) > a.maxResources || !a.overflow.empty()
	if full && !builtin {
		return a.overflow
	}
	acc := &account{groupResource: groupResource{strings.Clone(name.group), strings.Clone(name.resource)}}
	acc.known.Store(builtin || a.defined[name])
	a.byName[acc.groupResource] = acc
	old := *a.accounts.Load()
	grown := append(make([]*account, 0, len(old)+1), old...)
	grown = append(grown, acc)
	a.accounts.Store(&grown)
	return acc
}

// isName says whether Kubernetes allows a text as the name of a group or a resource: up to 253 lower-case letters,
// digits, dashes and dots.
func isName(text string) bool {
	for i := range len(text) {
		if c := text[i]; (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' && c != '.' {
			return false
		}
	}
	return len(text) <= 253
}

var (
	resourceLabels = []string{"group", "resource"}

	objectsDesc = prometheus.NewDesc("keelson_registry_objects",
		"Objects that exist, by resource.", resourceLabels, nil)
	liveBytesDesc = prometheus.NewDesc("keelson_registry_live_bytes",
		"Bytes of the newest revisions of the objects that exist, by resource.", resourceLabels, nil)
	historyBytesDesc = prometheus.NewDesc("keelson_registry_history_bytes",
		"Bytes of older revisions that are not compacted yet, by resource.", resourceLabels, nil)
	writesDesc = prometheus.NewDesc("keelson_registry_writes_total",
		"Writes applied since the start, by resource and operation.", append(resourceLabels[:2:2], "op"), nil)
)

// Describe sends the four descriptions.
func (a *Accountant) Describe(ch chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{objectsDesc, liveBytesDesc, historyBytesDesc, writesDesc} {
		ch <- desc
	}
}

// Collect sends the figures of all known resources of which something was counted, and those of "other".
func (a *Accountant) Collect(ch chan<- prometheus.Metric) {
	other := figures{}
	for _, acc := range *a.accounts.Load() {
		if acc == a.other || !acc.known.Load() {
			other.add(acc)
			continue
		}
		own := figures{}
		own.add(acc)
		own.send(ch, acc.groupResource)
	}
	other.send(ch, a.other.groupResource)
}

// figures are the sums of accounts.
type figures struct {
	objects, liveBytes, historyBytes int64
	writes                           [countedOps]int64
}

func (f *figures) add(acc *account) {
	f.objects += acc.objects.Load()
	f.liveBytes += acc.liveBytes.Load()
	f.historyBytes += acc.historyBytes.Load()
	for op := range f.writes {
		f.writes[op] += acc.writes[op].Load()
	}
}

func (f *figures) send(ch chan<- prometheus.Metric, of groupResource) {
	if *f == (figures{}) {
		return
	}
	for desc, value := range map[*prometheus.Desc]int64{
		objectsDesc: f.objects, liveBytesDesc: f.liveBytes, historyBytesDesc: f.historyBytes,
	} {
		ch <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(value), of.group, of.resource)
	}
	for op, writes := range f.writes {
		ch <- prometheus.MustNewConstMetric(writesDesc, prometheus.CounterValue, float64(writes), of.group, of.resource, opNames[op])
	}
}
