// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package guards

import (
	"archive/zip"
	"bytes"
	"errors"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"keelson.io/keelson/test/harness"
)

// libraries are the folders of the modules that have packages which others can import.
var libraries = []string{".", "test/e2e"}

// ofRelease matches a new value of a constant that describes this release, or the file that it writes. A program that
// uses it needs the new value.
var ofRelease = regexp.MustCompile(`- \./(sqlstore/sqldb\.(SchemaVersion|DefaultPageSize)|cmd/buildinfo\.Version): value changed from \S+ to \S+\n?`)

// TestAPI compares the checkout with the recorded API of the third release, which has all of the second one's.
func TestAPI(t *testing.T) {
	dir := unpack(t, "api")
	for _, module := range libraries {
		checkAPI(t, filepath.Join(dir, apiFile(module)), module, harness.ThirdRelease)
	}
}

// TestAPIOfSources does not rely on the record. With -record, it writes that.
func TestAPIOfSources(t *testing.T) {
	for _, release := range []string{harness.SecondRelease, harness.ThirdRelease} {
		source, dir := harness.Source(t, release), t.TempDir()
		for _, module := range libraries {
			old, file := filepath.Join(source, module), filepath.Join(dir, apiFile(module))
			if module != "." { // the root's old dependencies are compiled anyway, for the old programs
				old = withDependenciesOf(t, filepath.Join(root(t), module), old)
			}
			export(t, old, file)
			blank(t, file, old, strings.TrimSpace(run(t, old, "go", "env", "GOMODCACHE")), strings.TrimSpace(run(t, old, "go", "env", "GOROOT")))
			checkAPI(t, file, module, release)
		}
		if *record && release == harness.ThirdRelease {
			pack(t, dir, "api")
		}
	}
}

func apiFile(module string) string { return path.Base(path.Join("keelson", module)) + ".api" }

func checkAPI(t *testing.T, exported, module, release string) {
	t.Helper()
	changes := incompatible(t, exported, filepath.Join(root(t), module))
	if changes = ofRelease.ReplaceAllString(changes, ""); changes != "" {
		t.Errorf("programs that import the module in %q would break since %s. Keep these names as they were:\n%s", module, release, changes)
	}
}

// withDependenciesOf returns a copy of an old module that has the current one's versions of all dependencies. With its
// own, it would compile client-go once more, for minutes.
func withDependenciesOf(t *testing.T, current, old string) string {
	t.Helper()
	dir := t.TempDir()
	check(t, os.CopyFS(dir, os.DirFS(old)))
	for _, name := range []string{"go.mod", "go.sum"} {
		check(t, os.WriteFile(filepath.Join(dir, name), must(os.ReadFile(filepath.Join(current, name)))(t), 0o600))
	}
	run(t, dir, "go", "mod", "edit", "-replace=keelson.io/keelson="+root(t))
	return dir
}

// export writes the API of the module in a folder to a file.
func export(t *testing.T, dir, file string) {
	t.Helper()
	run(t, dir, harness.Build(t, harness.Apidiff), "-m", "-w", file, moduleIn(t, dir))
}

// blank prepares an export, which is a zip archive, for the repository. It drops the internal packages, which apidiff
// ignores, and takes some folders of this machine out of the positions; the strings have to keep their lengths. The
// files have much in common, so their compression is left to pack.
func blank(t *testing.T, file string, folders ...string) {
	t.Helper()
	var blanked bytes.Buffer
	from, to := must(zip.OpenReader(file))(t), zip.NewWriter(&blanked)
	for _, entry := range from.File {
		if strings.Contains(entry.Name, "/internal/") {
			continue
		}
		body := must(entry.Open())(t)
		data := must(io.ReadAll(body))(t)
		check(t, body.Close())
		for _, folder := range folders {
			data = bytes.ReplaceAll(data, []byte(folder), bytes.Repeat([]byte("_"), len(folder)))
		}
		must(must(to.CreateHeader(&zip.FileHeader{Name: entry.Name, Method: zip.Store}))(t).Write(data))(t)
	}
	check(t, errors.Join(from.Close(), to.Close(), os.WriteFile(file, blanked.Bytes(), 0o600)))
}

// incompatible returns the changes of a module since an export that break its importers, one in each line.
func incompatible(t *testing.T, exported, dir string) string {
	t.Helper()
	return run(t, dir, harness.Build(t, harness.Apidiff), "-m", "-incompatible", exported, moduleIn(t, dir))
}

func moduleIn(t *testing.T, dir string) string {
	t.Helper()
	return strings.TrimSpace(run(t, dir, "go", "list", "-m"))
}

// TestAPIGuard shows that the guard notices what it should, and nothing else.
func TestAPIGuard(t *testing.T) {
	const module = "module example.com/m\n\ngo 1.26\n"
	old := write(t, t.TempDir(), map[string]string{
		"go.mod": module, "a/a.go": "package a\nfunc Removed() {}\nfunc Changed(int) {}\nfunc Kept() {}\n",
		"gone/gone.go": "package gone\n", "a/internal/b/b.go": "package b\nfunc Hidden() {}\n",
	})
	current := write(t, t.TempDir(), map[string]string{
		"go.mod": module, "a/a.go": "package a\nfunc Added() {}\nfunc Changed(string) {}\nfunc Kept() {}\n",
	})
	exported := filepath.Join(t.TempDir(), "api")
	export(t, old, exported)
	changes := incompatible(t, exported, current)
	for name, want := range map[string]bool{"Removed": true, "Changed": true, "m/gone": true, "Kept": false, "Added": false, "internal": false} {
		if strings.Contains(changes, name) != want {
			t.Errorf("%s is reported: %v, want %v:\n%s", name, !want, want, changes)
		}
	}
}
