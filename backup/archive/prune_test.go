// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/jonboulle/clockwork"
)

// keepOne are options that keep a cluster's newest snapshot, a year from now.
func keepOne(cluster ID, dry bool) PruneOptions {
	return PruneOptions{ClusterID: cluster, Policy: Policy{Last: 1}, Clock: clockwork.NewFakeClockAt(time.Now().AddDate(1, 0, 0)), DryRun: dry}
}

// rewrite stores a manifest for the snapshot called name.
func rewrite(t *testing.T, place Place, name string, m *Manifest) {
	t.Helper()
	text, err := json.Marshal(m)
	must(t, err)
	putObject(t, place, name+manifestSuffix, text)
}

func filesOf(t *testing.T, place Place) (names []string) {
	t.Helper()
	entries, err := os.ReadDir(place.String())
	must(t, err)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

// TestPruneOnlyWhatManifestsName keeps two of four snapshots, and changes the files of the third. They stay and are
// reported, and do not count: only the oldest snapshot goes. The dry run says the same.
func TestPruneOnlyWhatManifestsName(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.fill()
	file := f.file(FormatEtcd)
	_, _, data := f.stored(FormatEtcd)
	replace := func(suffix string, content []byte) func(Place, *Manifest) {
		return func(place Place, m *Manifest) {
			must(t, place.Remove(t.Context(), m.dataName()))
			putObject(t, place, m.Name+suffix, content)
		}
	}
	edit := func(change func(m *Manifest)) func(Place, *Manifest) {
		return func(place Place, m *Manifest) {
			changed := *m
			change(&changed)
			rewrite(t, place, m.Name, &changed)
		}
	}
	for name, change := range map[string]func(Place, *Manifest){
		"gzip":                   replace(".db.gz", gzipped(t, data)),
		"zstd":                   replace(".db.zst", zstded(t, data)),
		"encrypted":              replace(".db.gpg", []byte("secret")),
		"gzip under its name":    replace(".db", gzipped(t, data)),
		"no data":                func(place Place, m *Manifest) { must(t, place.Remove(t.Context(), m.dataName())) },
		"no manifest":            func(place Place, m *Manifest) { must(t, place.Remove(t.Context(), m.Name+manifestSuffix)) },
		"a damaged manifest":     func(place Place, m *Manifest) { putObject(t, place, m.Name+manifestSuffix, []byte("{")) },
		"a foreign manifest":     func(place Place, m *Manifest) { putObject(t, place, m.Name+manifestSuffix, []byte(`{"a":1}`)) },
		"a newer manifest":       edit(func(m *Manifest) { m.Version++ }),
		"a name outside":         edit(func(m *Manifest) { m.Name = "../outside" }),
		"another cluster's":      edit(func(m *Manifest) { m.ClusterID++ }),
		"one of the other forms": edit(func(m *Manifest) { m.Format = FormatNative }),
	} {
		place := openDir(t)
		var all []*Manifest
		for i := range time.Duration(4) {
			m, err := Append(t.Context(), place, file, origin(time.Now().Add(i*time.Hour)), 0)
			must(t, err)
			all = append(all, m)
		}
		change(place, all[2])
		outside := filepath.Join(place.String(), "..", "outside.db")
		must(t, os.WriteFile(outside, data, 0o600))
		copies := []string{all[0].dataName() + ".1", all[0].Name + ".db.zst", "notes.txt"}
		for _, object := range copies {
			putObject(t, place, object, data)
		}
		before := filesOf(t, place)
		o := keepOne(all[0].ClusterID, true)
		o.Policy.Last = 2
		planned, plannedLeft, planErr := Prune(t.Context(), place, o)
		if diff := cmp.Diff(before, filesOf(t, place)); diff != "" {
			t.Errorf("%s: the dry run changes files: %s", name, diff)
		}
		o.DryRun = false
		removed, left, err := Prune(t.Context(), place, o)
		if err := errors.Join(planErr, err); err != nil || len(removed) != 1 || !slices.Equal(planned, removed) || !slices.Equal(plannedLeft, left) {
			t.Errorf("%s: the dry run lists %v and %v, the run %v and %v: %v", name, planned, plannedLeft, removed, left, err)
		}
		want := slices.DeleteFunc(before, func(file string) bool { return file == all[0].dataName() || file == all[0].Name+manifestSuffix })
		if diff := cmp.Diff(want, filesOf(t, place)); diff != "" || len(readFile(t, outside)) == 0 {
			t.Errorf("%s: %s", name, diff)
		}
		others, err := Others(t.Context(), place)
		for _, file := range append(copies, all[2].Name) {
			if report := strings.Join(append(others, left...), "\n"); err != nil || !strings.Contains(report, file) || strings.Contains(report, all[1].Name) {
				t.Errorf("%s: the report about %s is\n%s\n%v", name, file, report, err)
			}
		}
	}
}

// TestDryRunChecks checks that a dry run refuses as the run does, if the newest snapshot is damaged.
func TestDryRunChecks(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	place, _, _ := f.stored(FormatEtcd)
	m, err := Append(t.Context(), place, f.file(FormatEtcd), origin(time.Now().Add(time.Hour)), 0)
	must(t, err)
	putObject(t, place, m.dataName(), make([]byte, m.Size))
	for _, dry := range []bool{true, false} {
		if removed, _, err := Prune(t.Context(), place, keepOne(m.ClusterID, dry)); !errors.Is(err, ErrDamaged) || len(removed) > 0 {
			t.Errorf("%v are removed: %v", removed, err)
		}
	}
}
