// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package guards

import (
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
		var env []string
		if module != "." {
			// With its own versions of the dependencies, the old module would compile client-go once more, for minutes.
			// Those of the root module are compiled anyway, for the old programs.
			flags := strings.TrimSpace(run(t, old, "go", "env", "GOFLAGS"))
			env = append(env, "GOFLAGS="+flags+" '-modfile="+filepath.Join(current, "go.mod")+"'")
		}
		if changes := ofFormat.ReplaceAllString(incompatible(t, old, current, env...), ""); changes != "" {
			t.Errorf("programs that import the module in %q would break since %s. Keep these names as they were:\n%s", module, harness.LastRelease, changes)
		}
	}
}

// incompatible returns the changes between two versions of a module that break its importers, one in each line. The
// old version is read with further environment variables.
func incompatible(t *testing.T, old, current string, env ...string) string {
	t.Helper()
	apidiff, exported := harness.Build(t, harness.Apidiff), filepath.Join(t.TempDir(), "api")
	module := strings.TrimSpace(run(t, old, "go", "list", "-m"))
	runWith(t, old, env, []string{apidiff, "-m", "-w", exported, module})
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
