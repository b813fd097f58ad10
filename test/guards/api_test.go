// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package guards

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"keelson.io/keelson/test/harness"
)

// libraries are the folders of the modules that have packages which others can import.
var libraries = []string{".", "test/e2e"}

// ofFormat matches a new value of a constant that describes the file which this release writes. A program that uses it
// needs the new value.
var ofFormat = regexp.MustCompile(`- \./sqlstore/sqldb\.(SchemaVersion|DefaultPageSize): value changed from \d+ to \d+\n?`)

func TestAPI(t *testing.T) {
	for _, module := range libraries {
		old, current := filepath.Join(harness.Source(t, harness.LastRelease), module), filepath.Join(root(t), module)
		if module != "." { // the root's old dependencies are compiled anyway, for the old programs
			old = withDependenciesOf(t, current, old)
		}
		if changes := ofFormat.ReplaceAllString(incompatible(t, old, current), ""); changes != "" {
			t.Errorf("programs that import the module in %q would break since %s. Keep these names as they were:\n%s", module, harness.LastRelease, changes)
		}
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
	return dir
}

// incompatible returns the changes between two versions of a module that break its importers, one in each line.
func incompatible(t *testing.T, old, current string) string {
	t.Helper()
	apidiff, exported := harness.Build(t, harness.Apidiff), filepath.Join(t.TempDir(), "api")
	module := strings.TrimSpace(run(t, old, "go", "list", "-m"))
	run(t, old, apidiff, "-m", "-w", exported, module)
	return run(t, current, apidiff, "-m", "-incompatible", exported, module)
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
	changes := incompatible(t, old, current)
	for name, want := range map[string]bool{"Removed": true, "Changed": true, "m/gone": true, "Kept": false, "Added": false, "internal": false} {
		if strings.Contains(changes, name) != want {
			t.Errorf("%s is reported: %v, want %v:\n%s", name, !want, want, changes)
		}
	}
}
