// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
)

// TestKeep checks the policies on snapshots that were made every six hours for five weeks, until 2026-12-18T18:00, a
// Friday.
func TestKeep(t *testing.T) {
	last := time.Date(2026, 12, 18, 18, 0, 0, 0, time.UTC)
	var all []Snapshot
	for age := 5 * 7 * 24 * time.Hour; age >= 0; age -= 6 * time.Hour {
		all = append(all, Snapshot{Time: last.Add(-age)})
	}
	for _, test := range []struct {
		policy string
		want   []string
	}{
		{"1", []string{"18T18"}},
		{"3", []string{"18T06", "18T12", "18T18"}},
		{"2h", []string{"18T12", "18T18"}},
		{"3d", []string{"16T18", "17T18", "18T18"}},
		{"3w", []string{"06T18", "13T18", "18T18"}}, // the last of two Sundays, and the newest
		{"2,2d,2w", []string{"13T18", "17T18", "18T12", "18T18"}},
	} {
		p, err := ParsePolicy(test.policy)
		if err != nil {
			t.Fatal(err)
		}
		var kept []string
		for i, keep := range p.keep(all) {
			if keep {
				kept = append(kept, all[i].Time.Format("02T15"))
			}
		}
		if fmt.Sprint(kept) != fmt.Sprint(test.want) {
			t.Errorf("%s keeps %v, want %v", test.policy, kept, test.want)
		}
	}
	everything, err := ParsePolicy("all")
	if err != nil {
		t.Fatal(err)
	}
	for i, keep := range everything.keep(all) {
		if !keep {
			t.Errorf("all removes the snapshot of %v", all[i].Time)
		}
	}
	for _, text := range []string{"", "all,3h", "0", "-1", "h", "3m", "3h,4h", "3hd", "99999999999999999999"} {
		if p, err := ParsePolicy(text); err == nil {
			t.Errorf("%q is %+v", text, p)
		}
	}
}

// TestPrune checks that snapshots of other clusters stay, that nothing is removed while the newest snapshot is
// damaged, and that of what a crash has left only the unfinished file is removed.
func TestPrune(t *testing.T) {
	f := newFixture(t)
	file, place := f.file(FormatEtcd), openDir(t)
	now := time.Now()
	foreign := origin(now)
	foreign.ClusterID++
	var newest *Manifest
	for _, o := range []Origin{foreign, origin(now.Add(-time.Hour)), origin(now)} {
		m, err := Append(t.Context(), place, file, o, 0)
		if err != nil {
			t.Fatal(err)
		}
		newest = m
	}
	dir := place.String()
	for _, name := range []string{newName(origin(now)) + ".db", unfinished + "1"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	count := func() int {
		entries, err := os.ReadDir(dir)
		if err != nil {
			t.Fatal(err)
		}
		return len(entries)
	}
	o := PruneOptions{ClusterID: newest.ClusterID, Policy: Policy{Last: 1}, Clock: clockwork.NewRealClock()}
	data := filepath.Join(dir, newest.dataName())
	whole, err := os.ReadFile(data)
	if err := errors.Join(err, os.WriteFile(data, whole[1:], 0o600)); err != nil {
		t.Fatal(err)
	}
	if removed, _, err := Prune(t.Context(), place, o); !errors.Is(err, ErrDamaged) || len(removed) > 0 || count() != 8 {
		t.Errorf("beside a damaged snapshot %v were removed, %d files are left: %v", removed, count(), err)
	}
	if err := os.WriteFile(data, whole, 0o600); err != nil {
		t.Fatal(err)
	}
	if removed, _, err := Prune(t.Context(), place, o); err != nil || len(removed) != 1 || count() != 6 {
		t.Errorf("%v were removed, %d files are left: %v", removed, count(), err)
	}
	o.Clock = clockwork.NewFakeClockAt(now.Add(2 * leftoverAge))
	if _, _, err := Prune(t.Context(), place, o); err != nil || count() != 6 {
		t.Errorf("%d files are left: %v", count(), err)
	}
	place.backend.(*folder).clock = clockwork.NewFakeClockAt(now.Add(2 * unfinishedAge))
	if _, err := Append(t.Context(), place, file, origin(now), 0); err != nil || count() != 7 {
		t.Errorf("%d files are left, an unfinished one among them: %v", count(), err)
	}
}

// TestPruneOtherStore checks that the snapshots of a store stay if the newest one is of an emptier store with the same
// cluster id.
func TestPruneOtherStore(t *testing.T) {
	full, empty, place := newFixture(t), newFixture(t), openDir(t)
	full.fill()
	now := time.Now()
	if _, err := Append(t.Context(), place, full.file(FormatEtcd), origin(now.Add(-time.Hour)), 0); err != nil {
		t.Fatal(err)
	}
	newest, err := saveUnchecked(t.Context(), place, empty.file(FormatEtcd), origin(now))
	if err != nil {
		t.Fatal(err)
	}
	removed, _, err := Prune(t.Context(), place, PruneOptions{
		ClusterID: newest.ClusterID, Policy: Policy{Last: 1}, Verified: newest.Name, Clock: clockwork.NewRealClock(),
	})
	if all, _ := List(t.Context(), place); err == nil || len(all) != 2 {
		t.Errorf("%v were removed, and %v are left: %v", removed, all, err)
	}
}

// TestNamesSort covers snapshots of the same second: the newest has the last name, in a list and for a policy.
func TestNamesSort(t *testing.T) {
	taken := time.Date(2026, 12, 18, 15, 51, 50, 0, time.UTC)
	before := ""
	for ms := range 1000 {
		name := newName(Origin{Time: taken.Add(time.Duration(ms) * time.Millisecond), ClusterID: 1})
		if got, _, ok := parseName(name); !ok || !got.Equal(taken) || name <= before {
			t.Fatalf("%s comes after %s", name, before)
		}
		before = name
	}
}
