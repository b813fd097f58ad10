// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package culprit

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
	"unicode"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object"
	"keelson.io/keelson/sqlstore/mvcc"
	"keelson.io/keelson/sqlstore/wire"
)

const (
	// samples is the number of versions whose managers are read for a culprit.
	samples = 16
	// maxManagers bounds the managers of a culprit.
	maxManagers = 3
	// maxManagerBytes bounds the name of a manager, as kube-apiserver does.
	maxManagerBytes = 128
)

// survey is what the keys of a culprit tell.
type survey struct {
	at             time.Time
	bytes, history int64  // of all versions, and of the older ones
	first, last    string // keys
	objects        bool   // a value is an object of Kubernetes
	encrypted      bool
	managers       []string
	// rewritten is the object that has more than half of the bytes in its history, if there is one.
	rewritten string
}

// keys are those of a culprit. At most one field is set. With none, the keys are of other programs, and are not read.
type keys struct{ only, prefix, resource string }

// each calls fn for each of the keys, in order.
func (k keys) each(index *mvcc.View, fn func(*mvcc.Entry)) {
	switch {
	case k.only != "":
		index.Entries([]byte(k.only), nil, func(e *mvcc.Entry) bool { fn(e); return false })
	case k.prefix != "":
		index.Entries([]byte(k.prefix), []byte{0}, func(e *mvcc.Entry) bool {
			inside := strings.HasPrefix(e.Key, k.prefix)
			if inside {
				fn(e)
			}
			return inside
		})
	case k.resource != "":
		resource, group, _ := strings.Cut(k.resource, ".")
		index.Entries([]byte{0}, []byte{0}, func(e *mvcc.Entry) bool {
			if parsed, _ := registry.Parse(e.Key); parsed.Resource == resource && parsed.Group == group {
				fn(e)
			}
			return true
		})
	}
}

// sizes returns the bytes of a key's newest version, and of its older ones.
func sizes(e *mvcc.Entry) (live, history int64) {
	for i := range e.Len() - 1 {
		history += int64(e.Meta(i).Size)
	}
	return int64(e.Last().Size), history
}

// survey reads one version from each of equal parts of the bytes of some keys. A manager thus counts by the space that
// it has filled, whether with many objects or with one. Compacted versions are left out: the index has them until the
// compaction ends, but they can't be read.
func (f *Finder) survey(ctx context.Context, index *mvcc.View, all keys) *survey {
	s := &survey{at: f.opts.Clock.Now()}
	var most, readable int64
	var rewritten string
	all.each(index, func(e *mvcc.Entry) {
		live, history := sizes(e)
		s.bytes += live + history
		s.history += history
		for i := e.Obsolete(index.CompactRevision); i < e.Len(); i++ {
			readable += int64(e.Meta(i).Size)
		}
		if history > most {
			most = history
			rewritten = e.Key
		}
		s.first = cmp.Or(s.first, e.Key)
		s.last = e.Key
	})
	step := readable/samples + 1
	// Equal distances could meet only one of two managers that take turns. The seed is fixed, so that the names stay
	// while the keys do.
	random := rand.New(rand.NewPCG(1, 1))
	votes := map[string]int{}
	passed := int64(0)
	taken := int64(0)
	next := random.Int64N(step)
	all.each(index, func(e *mvcc.Entry) {
		for i := e.Obsolete(index.CompactRevision); i < e.Len(); i++ {
			count := 0
			for passed += int64(e.Meta(i).Size); next < passed; count++ {
				taken++
				next = taken*step + random.Int64N(step)
			}
			if count > 0 {
				for _, manager := range f.writersOf(ctx, index, e, i, s) {
					votes[manager] += count
				}
			}
		}
	})
	s.managers = slices.SortedFunc(maps.Keys(votes), func(a, b string) int {
		return cmp.Or(cmp.Compare(votes[b], votes[a]), cmp.Compare(a, b))
	})
	s.managers = s.managers[:min(len(s.managers), maxManagers)]
	if most > s.bytes/2 && f.isObject(ctx, index, rewritten) {
		s.rewritten = rewritten
	}
	return s
}

// writersOf returns the managers that may have written version i of a key, and notes in s what kind of value it has. If
// the version before is compacted, each manager of the object may have.
func (f *Finder) writersOf(ctx context.Context, index *mvcc.View, e *mvcc.Entry, i int, s *survey) (names []string) {
	value := f.value(ctx, index, e, i)
	if !registry.IsObject(value) {
		return nil
	}
	s.objects = true
	writers, err := object.Entries(value)
	s.encrypted = s.encrypted || errors.Is(err, object.ErrEncrypted)
	if len(writers) > 1 && i > e.Obsolete(index.CompactRevision) && !e.Meta(i-1).Tombstone() {
		if before, err := object.Entries(f.value(ctx, index, e, i-1)); err == nil {
			writers = object.Writers(before, writers, time.Time{})
		}
	}
	for _, w := range writers {
		if isPrintable(w.Manager, maxManagerBytes) && !slices.Contains(names, w.Manager) {
			names = append(names, w.Manager)
		}
	}
	return names
}

// value returns the value of version i of a key. It is nil if it can't be read, usually because of a compaction.
func (f *Finder) value(ctx context.Context, index *mvcc.View, e *mvcc.Entry, i int) []byte {
	r := &pb.RangeRequest{Key: []byte(e.Key), Revision: max(e.Meta(i).Revision, index.CompactRevision)}
	response, err := f.opts.Store.Range(ctx, r, nil)
	if err != nil || len(response.KVs) == 0 {
		return nil
	}
	kv, err := wire.ParseKeyValue(response.KVs[0])
	if err != nil {
		return nil
	}
	return kv.Value
}

// maxKeyBytes is more than the key of any object takes: a group, a resource, a namespace and a name.
const maxKeyBytes = 1024

// isObject says whether a key may be named: it has the form of an object's, and so has its newest value.
func (f *Finder) isObject(ctx context.Context, index *mvcc.View, key string) (is bool) {
	if _, ok := registry.Parse(key); !ok || !isPrintable(key, maxKeyBytes) {
		return false
	}
	index.Entries([]byte(key), nil, func(e *mvcc.Entry) bool {
		i := e.Len() - 1
		if e.Last().Tombstone() && i > 0 { // a loop may create and delete
			i--
		}
		is = registry.IsObject(f.value(ctx, index, e, i))
		return false
	})
	return is
}

// isPrintable says whether a client's text is short, and harmless on a terminal.
func isPrintable(text string, maxBytes int) bool {
	return text != "" && len(text) <= maxBytes &&
		!strings.ContainsFunc(text, func(r rune) bool { return r == unicode.ReplacementChar || !unicode.IsPrint(r) })
}
