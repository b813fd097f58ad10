// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

// described returns the manifest of a snapshot of the store, as it is read from a place.
func (f *fixture) described(format Format) *Manifest {
	f.Helper()
	m := new(Manifest)
	must(f, m.survey(f.Context(), f.file(format)))
	text, err := json.Marshal(m)
	m = new(Manifest)
	must(f, errors.Join(err, json.Unmarshal(text, m)))
	return m
}

// TestOneStoreIsNeverTwo writes, deletes and compacts at random. No snapshot may be taken for one of another store, or
// the backups would stop.
func TestOneStoreIsNeverTwo(t *testing.T) {
	t.Parallel()
	for seed, keys := range []int{2, 10, 60, 200} {
		f := newFixture(t)
		rng := rand.New(rand.NewPCG(uint64(seed), 7))
		var earlier []*Manifest
		compacted := int64(0)
		for range 20 {
			for range rng.IntN(40) {
				switch key := fmt.Sprint("key", rng.IntN(keys)); rng.IntN(20) {
				case 0:
					f.remove(key, key+"9")
				case 1, 2, 3:
					f.remove(key, "")
				default:
					f.put(key, fmt.Sprint(rng.IntN(3)))
				}
			}
			if at := f.store.Revision() - rng.Int64N(30); at > compacted && rng.IntN(2) == 0 {
				f.compact(at)
				compacted = at
			}
			m := f.described([]Format{FormatEtcd, FormatNative}[rng.IntN(2)])
			earlier = append(earlier, m)
			for _, e := range earlier {
				if m.descent(e) == disproved {
					t.Fatalf("seed %d: revision %d, %+v does not continue revision %d, %+v", seed, m.Revision, m.Lineage, e.Revision, e.Lineage)
				}
			}
		}
	}
}

// objects writes n objects.
func (f *fixture) objects(n int, value string) {
	for i := range n {
		f.put(fmt.Sprint("/registry/configmaps/a/", i), value)
	}
}

// busy writes one key until the store has a revision.
func (f *fixture) busy(revision int64) {
	for f.store.Revision() < revision {
		f.put("/registry/leases/a/busy", fmt.Sprint(f.index))
	}
}

// TestStoreThatBeganAnew has a place with a good snapshot, and another store. Append refuses it. If it is stored all
// the same, nothing is pruned for it.
func TestStoreThatBeganAnew(t *testing.T) {
	t.Parallel()
	good := newFixture(t)
	good.objects(40, "old")
	file := good.file(FormatEtcd)
	for name, test := range map[string]struct {
		write    func(f *fixture)
		cluster  ID // is added to the id
		appended bool
	}{
		"empty":                         {write: func(*fixture) {}},
		"empty, with another id":        {write: func(*fixture) {}, cluster: 1},
		"behind":                        {write: func(f *fixture) { f.objects(2, "old") }},
		"caught up":                     {write: func(f *fixture) { f.busy(100) }},
		"caught up and compacted":       {write: func(f *fixture) { f.busy(100); f.compact(100) }},
		"caught up and empty":           {write: func(f *fixture) { f.busy(100); f.remove("/", "0") }},
		"the same keys":                 {write: func(f *fixture) { f.objects(50, "new") }},
		"the same first writes":         {write: func(f *fixture) { f.objects(20, "old"); f.busy(100) }},
		"one same write, and compacted": {write: func(f *fixture) { f.objects(1, "old"); f.objects(50, "new"); f.compact(50) }},
		"another cluster":               {write: func(f *fixture) { f.busy(100); f.compact(100) }, cluster: 1, appended: true},
		"a twin with another id":        {write: func(f *fixture) { f.objects(50, "old") }, cluster: 1, appended: true},
		"everything was deleted":        {write: func(f *fixture) { f.objects(40, "old"); f.remove("/", "0") }, appended: true},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			place := openDir(t)
			now := time.Now()
			first, err := Append(t.Context(), place, file, origin(now.Add(-time.Hour)), 0)
			must(t, err)
			test.write(f)
			o := origin(now)
			o.ClusterID += test.cluster
			_, err = Append(t.Context(), place, f.file(FormatNative), o, 0)
			if !test.appended {
				if all, _ := List(t.Context(), place); !errors.Is(err, ErrOtherStore) || len(all) != 1 || all[0].Name != first.Name {
					t.Fatalf("Append: %v; the list is %+v", err, all)
				}
				_, err = saveUnchecked(t.Context(), place, f.file(FormatNative), o)
			}
			must(t, err)
			for _, dry := range []bool{true, false} {
				removed, _, err := Prune(t.Context(), place, keepOne(o.ClusterID, dry))
				if len(removed) > 0 || errors.Is(err, ErrOtherStore) != (test.cluster == 0) {
					t.Errorf("%v were pruned: %v", removed, err)
				}
			}
		})
	}
}

// TestRestoredStore checks that a store goes on in its place after the restore of an older snapshot, under a new id as
// with keelsonctl, or under the old one as with etcdutl.
func TestRestoredStore(t *testing.T) {
	t.Parallel()
	old, restored := newFixture(t), newFixture(t)
	old.objects(40, "old")
	old.objects(3, "lost")
	old.compact(old.store.Revision())
	restored.objects(40, "old")
	restored.busy(100)
	restored.compact(100)
	for _, other := range []ID{0, 1} {
		place := openDir(t)
		now := time.Now()
		_, err := Append(t.Context(), place, old.file(FormatEtcd), origin(now.Add(-time.Hour)), 0)
		must(t, err)
		o := origin(now)
		o.ClusterID += other
		if _, err := Append(t.Context(), place, restored.file(FormatEtcd), o, 0); err != nil {
			t.Errorf("the cluster %s: %v", o.ClusterID, err)
		}
	}
}

// TestManifestWithoutLineage checks that a store goes on after a snapshot whose manifest has no lineage.
func TestManifestWithoutLineage(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.fill()
	place, first, _ := f.stored(FormatEtcd)
	first.Lineage = nil
	rewrite(t, place, first.Name, first)
	if _, _, err := verified(t, place, first.Name, OpenOptions{}); err != nil {
		t.Error(err)
	}
	now := time.Now().Add(time.Second)
	if _, err := Append(t.Context(), place, newFixture(t).file(FormatEtcd), origin(now), 0); !errors.Is(err, ErrOtherStore) {
		t.Errorf("an empty store: %v", err)
	}
	f.put("more", "")
	if _, err := Append(t.Context(), place, f.file(FormatEtcd), origin(now), 0); err != nil {
		t.Errorf("the same store: %v", err)
	}
}

// unlisted is a place whose key may not list it.
type unlisted struct{ Backend }

func (unlisted) Select(context.Context, Query) ([]Object, error) { return nil, ErrRefused }

// TestWithoutTheRightToList stores and reads a snapshot with such a key.
func TestWithoutTheRightToList(t *testing.T) {
	t.Parallel()
	dir := openDir(t)
	place := dir.With(unlisted{dir})
	m, err := Append(t.Context(), place, newFixture(t).file(FormatEtcd), origin(time.Now()), 0)
	must(t, err)
	if _, _, err := verified(t, place, m.Name, OpenOptions{}); err != nil {
		t.Error(err)
	}
}
