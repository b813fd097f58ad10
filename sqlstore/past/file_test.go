// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// everything selects all versions, wherever the history begins.
var everything = Query{Key: []byte{0}, End: []byte{0}, Until: 1 << 40, Oldest: 1 << 40}

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) names() []string {
	f.t.Helper()
	names, err := Names(f.opts.Path)
	f.must(err)
	return names
}

// allBytes returns the content of all files of the history.
func (f *fixture) allBytes() (all []byte) {
	f.t.Helper()
	dir := os.DirFS(filepath.Dir(f.opts.Path))
	f.must(fs.WalkDir(dir, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		data, err := fs.ReadFile(dir, name)
		all = append(all, data...)
		return err
	}))
	return all
}

func TestSmallResourcesShareAFile(t *testing.T) {
	f := newFixture(t, "1h,1GiB,configmaps=10m")
	counts := map[string]int{"configmaps": 1, "pods": 100, "secrets": 1}
	for i := range 300 {
		counts[fmt.Sprintf("example.com/kind%ds", i)] = 1
	}
	revision := f.compactMany(0, counts)
	if names := f.names(); len(names) != 4 {
		t.Errorf("want a shared file and one each for ConfigMaps, Pods and Secrets, but found %q", names)
	}
	f.clock.Advance(time.Hour)
	f.compactMany(revision, nil)
	if names := f.names(); len(names) != 0 {
		t.Errorf("after all versions have expired, the files are %q", names)
	}
}

func TestNoFileVanishesDuringACopy(t *testing.T) {
	f := newFixture(t, "1h,1GiB")
	revision := f.compactMany(0, map[string]int{"pods": 1})
	f.clock.Advance(time.Hour)
	for _, want := range []int{1, 0} {
		f.Store.opts.BeingCopied = func() bool { return want == 1 }
		revision = f.compactMany(revision, nil)
		if names := f.names(); len(names) != want || f.count("pods") != 0 {
			t.Errorf("the files are %q, want %d", names, want)
		}
	}
}

// TestGiveWayBeforeTheRows deletes the history when blocks are in a file, and not yet in the catalogue.
func TestGiveWayBeforeTheRows(t *testing.T) {
	f := newFixture(t, DefaultRetention)
	f.compact("pods", 0, 10)
	run := f.Begin(100)
	run.Add(t.Context(), "pods", &Version{Key: []byte("/registry/pods/a/b"), Revision: 50, End: 51})
	run.complete(t.Context())
	run.file(t.Context())
	f.GiveWay(t.Context())
	run.Flush(t.Context())
	if blocks := f.texts("SELECT id FROM block"); len(blocks) > 0 {
		t.Errorf("the catalogue names the blocks %q, which have no file", blocks)
	}
}

// corruptions spoil a file. other is an intact file of the same resource and size.
var corruptions = map[string]func(path, other string) error{
	"missing": func(path, _ string) error { return os.Remove(path) },
	"torn":    func(path, _ string) error { return os.Truncate(path, 100) },
	"a flipped bit": func(path, _ string) error {
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		data[len(data)/2] ^= 1
		return os.WriteFile(path, data, 0o600)
	},
	"another file's content": func(path, other string) error {
		return errors.Join(os.Remove(path), os.Link(other, path))
	},
}

// TestCorruptFile spoils the second of three files of Pods while the member runs.
func TestCorruptFile(t *testing.T) {
	for name, spoil := range corruptions {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, DefaultRetention)
			var paths []string
			var revisions []int64
			// All these revisions take two bytes, so the blocks are equally long.
			for revision := int64(200); len(paths) < 3; {
				revision = f.compactMany(revision, map[string]int{"configmaps": 1, "pods": 30})
				revisions = append(revisions, revision)
				paths = append(paths, filepath.Join(Dir(f.opts.Path), fileName(revision, "pods", false)))
			}
			f.must(spoil(paths[1], paths[2]))
			if err := f.Versions(t.Context(), everything, nil, func(Version) error { return nil }); !errors.Is(err, ErrDeleted) {
				t.Errorf("the first read ends with %v", err)
			}
			if n, oldest := f.count("pods"), f.oldest("pods"); n != 30 || oldest != revisions[1] {
				t.Errorf("%d Pods are left from revision %d on, want 30 from %d on", n, oldest, revisions[1])
			}
			if n, oldest := f.count("configmaps"), f.oldest("configmaps"); n != 3 || oldest > 0 {
				t.Errorf("%d ConfigMaps are left, from revision %d on", n, oldest)
			}
			resource, _, err := f.Crowded(t.Context(), []byte("/registry/"))
			isCorrupt, errCorrupt := f.Corrupt(t.Context(), resource)
			if resource != "pods" || !isCorrupt || f.logs.Len() != 1 {
				t.Errorf("%q begins late; corrupt: %v (%v); logged: %v", resource, isCorrupt, errors.Join(err, errCorrupt), f.logs.All())
			}
			f.wantCrowded()
		})
	}
}

// An undo needs the namespaces, so the history of all resources must begin after a lost one.
func TestCorruptFoundation(t *testing.T) {
	f := newFixture(t, DefaultRetention)
	revision := f.compactMany(0, map[string]int{"configmaps": 1, "namespaces": 30})
	f.must(os.Remove(filepath.Join(Dir(f.opts.Path), fileName(revision, "namespaces", false))))
	f.CheckFiles(t.Context())
	if oldest := f.oldest("configmaps"); oldest != revision {
		t.Errorf("the history of ConfigMaps begins at revision %d, want %d", oldest, revision)
	}
}

// TestMissingDirectory wants the loss to be known before anybody reads, and the history to go on.
func TestMissingDirectory(t *testing.T) {
	f := newFixture(t, DefaultRetention)
	revision := f.compactMany(0, map[string]int{"configmaps": 1, "pods": 30})
	f.must(os.RemoveAll(Dir(f.opts.Path)))
	f.CheckFiles(t.Context())
	f.compactMany(revision, map[string]int{"configmaps": 1})
	if n := f.count("configmaps"); n != 1 || f.oldest("configmaps") != revision || f.oldest("pods") != revision {
		t.Errorf("%d ConfigMaps from revision %d on, and Pods from %d on", n, f.oldest("configmaps"), f.oldest("pods"))
	}
}

// TestUnfinishedRun cuts the power before a run has synced its files. The store repeats the compaction, so nothing is
// lost.
func TestUnfinishedRun(t *testing.T) {
	f := newFixture(t, DefaultRetention)
	f.compact("pods", 0, 100)
	f.remove("pods", 100, 200)
	f.close()
	f.must(os.Truncate(filepath.Join(Dir(f.opts.Path), fileName(200, "pods", false)), 10))
	f.must(os.WriteFile(filepath.Join(Dir(f.opts.Path), "stray"), []byte("a Secret"), 0o600))
	f.open(Compactions{200, 100})
	f.CheckFiles(t.Context())
	if names := f.names(); len(names) != 1 {
		t.Errorf("the files are %q", names)
	}
	f.compact("pods", 100, 200)
	if n, oldest := f.count("pods"), f.oldest("pods"); n != 200 || oldest > 0 || f.logs.Len() > 0 {
		t.Errorf("%d versions from revision %d on; logged: %v", n, oldest, f.logs.All())
	}
}

// The files that the catalogue does not name are removed, so a link must not lead to those of somebody else.
func TestDirectoryIsALink(t *testing.T) {
	f := newFixture(t, DefaultRetention)
	foreign := filepath.Join(t.TempDir(), "foreign")
	f.must(errors.Join(os.WriteFile(foreign, nil, 0o600), os.Symlink(filepath.Dir(foreign), Dir(f.opts.Path))))
	f.CheckFiles(t.Context())
	f.compact("pods", 0, 100)
	entries, err := os.ReadDir(filepath.Dir(foreign))
	if err != nil || len(entries) != 1 || f.count("pods") != 100 {
		t.Errorf("the other directory has %v (%v), and the history has %d versions", entries, err, f.count("pods"))
	}
}

func TestCopy(t *testing.T) {
	f := newFixture(t, DefaultRetention)
	f.compact("pods", 0, 100)
	f.close()
	to := filepath.Join(t.TempDir(), "copy")
	f.must(Copy(t.Context(), f.opts.Path, to))
	f.opts.Path = to
	f.open(Compactions{100, 100})
	if n := f.count("pods"); n != 100 {
		t.Errorf("the copy has %d versions, want 100", n)
	}
}
