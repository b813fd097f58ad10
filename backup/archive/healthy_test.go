// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"encoding/binary"
	"errors"
	"testing"
	"time"

	"go.etcd.io/bbolt"
)

// TestSavesOfOneSecond has two nodes that save at the same minute. The one that began first ends last.
func TestSavesOfOneSecond(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	place := openDir(t)
	f.objects(3, "old")
	slow := f.file(FormatEtcd)
	first := origin(time.Now())
	second := origin(time.Now())
	f.put("more", "")
	second.Time = first.Time.Add(300 * time.Millisecond)
	want, err := Append(t.Context(), place, f.file(FormatEtcd), second, 0)
	must(t, err)
	_, err = Append(t.Context(), place, slow, first, 0)
	must(t, err)
	if all, err := List(t.Context(), place); err != nil || len(all) != 2 || all[1].Name != want.Name {
		t.Errorf("the list is %+v: %v", all, err)
	}
	if _, err := Append(t.Context(), place, slow, second, 0); !errors.Is(err, ErrOtherStore) {
		t.Errorf("a store that has gone back: %v", err)
	}
}

// bumped returns an etcd file of the store after a restore with a bump, which leaves the index of the log low.
func (f *fixture) bumped() string {
	f.Helper()
	path := f.file(FormatEtcd)
	db, err := bbolt.Open(path, 0o600, nil)
	must(f, err)
	err = db.Update(func(tx *bbolt.Tx) error {
		revision := append(binary.BigEndian.AppendUint64(nil, 1_000_000_000), "_\x00\x00\x00\x00\x00\x00\x00\x00"...)
		return tx.Bucket([]byte("meta")).Put([]byte("scheduledCompactRev"), revision)
	})
	must(f, errors.Join(err, db.Close()))
	return path
}

// TestRestoreAfterAllWasRewritten restores the snapshot from before an incident under the old cluster id. Snapshots and
// pruning go on, and the last snapshot of the incident stays.
func TestRestoreAfterAllWasRewritten(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	place := openDir(t)
	now := time.Now()
	f.objects(40, "good")
	before := f.file(FormatEtcd)
	restored := f.bumped()
	f.objects(40, "bad")
	f.compact(f.store.Revision())
	var names []string
	for i, file := range []string{before, f.file(FormatEtcd), restored, restored} {
		m, err := Append(t.Context(), place, file, origin(now.Add(time.Duration(i)*time.Hour)), 0)
		must(t, err)
		names = append(names, m.Name)
	}
	removed, left, err := Prune(t.Context(), place, keepOne(origin(now).ClusterID, false))
	if err != nil || len(removed) != 2 || removed[0].Name != names[0] || removed[1].Name != names[2] || len(left) != 1 {
		t.Errorf("%v were pruned, and %q left: %v", removed, left, err)
	}
	_, err = saveUnchecked(t.Context(), place, newFixture(t).bumped(), origin(now.Add(5*time.Hour)))
	must(t, err)
	if removed, _, err := Prune(t.Context(), place, keepOne(origin(now).ClusterID, false)); !errors.Is(err, ErrOtherStore) {
		t.Errorf("%v were pruned for an empty store: %v", removed, err)
	}
}
