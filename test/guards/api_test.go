// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package guards

import (
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"keelson.io/keelson/test/harness"
)

// libraries are the directories of the modules that have packages which others can import.
var libraries = []string{".", "test/e2e"}

// ofRelease are the constants that describe this release, or the file that it writes. A program that uses one needs
// its new value.
var ofRelease = []string{"sqlstore/sqldb.SchemaVersion", "sqlstore/sqldb.DefaultPageSize", "cmd/buildinfo.Version"}

// listedRelease is the one whose API is in testdata. It has all of the earlier ones'.
const listedRelease = harness.SeventhRelease

func listingPath(module string) string {
	return filepath.Join("testdata", "api-"+path.Base(path.Join("keelson", module))+".txt")
}

// TestAPI compares the checkout with the listings in testdata.
func TestAPI(t *testing.T) {
	t.Parallel()
	var added []string
	for _, module := range libraries {
		recorded := string(must(os.ReadFile(listingPath(module)))(t))
		current := listAPI(t, filepath.Join(root(t), module))
		checkUnchanged(t, module, listedRelease, current.lacks(recorded))
		added = append(added, current.newNames(module, recorded)...)
	}
	for _, advice := range unlisted(added, string(must(os.ReadFile(newNamesFile))(t))) {
		t.Error(advice)
	}
}

// TestAPIOfListedRelease does not rely on the listings, and checks them. With -record, it writes them.
func TestAPIOfListedRelease(t *testing.T) {
	for _, module := range libraries {
		old := compareSources(t, listedRelease, module)
		checkListing(t, listingPath(module), listAPI(t, old))
	}
}

func TestAPIOfEarlierReleases(t *testing.T) {
	for _, release := range []string{harness.SecondRelease, harness.ThirdRelease, harness.FourthRelease, harness.FifthRelease, harness.SixthRelease} {
		for _, module := range libraries {
			compareSources(t, release, module)
		}
	}
}

// compareSources lets apidiff compare a module of a release with the checkout's, and returns the former's directory.
func compareSources(t *testing.T, release, module string) string {
	t.Helper()
	old := filepath.Join(harness.Source(t, release), module)
	current := filepath.Join(root(t), module)
	if module != "." { // the root's old dependencies are compiled anyway, for the old programs
		old = withDependenciesOf(t, current, old)
	}
	checkUnchanged(t, module, release, incompatible(t, old, current))
	return old
}

func checkUnchanged(t *testing.T, module, release string, changes []string) {
	t.Helper()
	if len(changes) > 0 {
		t.Errorf("programs that import the module in %q would break since %s. Keep these names as they were:\n%s",
			module, release, strings.Join(changes, "\n"))
	}
}

// checkListing compares a file in testdata with the release that it describes.
func checkListing(t *testing.T, file string, release *listing) {
	t.Helper()
	if *record {
		check(t, os.WriteFile(file, []byte(release.String()), 0o644))
	}
	if diff := cmp.Diff(string(must(os.ReadFile(file))(t)), release.String()); diff != "" {
		t.Errorf("run \"make record\": %s is not the API of %s (-file +release):\n%s", file, listedRelease, diff)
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

// incompatible returns the changes from one module to another that break its importers, as apidiff tells them.
func incompatible(t *testing.T, old, current string) []string {
	t.Helper()
	apidiff := harness.Build(t, harness.Apidiff)
	exported := filepath.Join(t.TempDir(), "api")
	run(t, old, apidiff, "-m", "-w", exported, moduleIn(t, old))
	changes := run(t, current, apidiff, "-m", "-incompatible", exported, moduleIn(t, current))
	return slices.DeleteFunc(strings.Split(changes, "\n"), func(line string) bool {
		newValue := func(name string) bool { return strings.HasPrefix(line, "- ./"+name+": value changed from ") }
		return line == "" || slices.ContainsFunc(ofRelease, newValue)
	})
}

func moduleIn(t *testing.T, dir string) string {
	t.Helper()
	return strings.TrimSpace(run(t, dir, "go", "list", "-m"))
}

// apiChanges are two versions of a declaration. Each has its name in it, and only those with "Broken" break importers.
var apiChanges = map[string][2]string{
	"BrokenRemoved":    {"func BrokenRemoved() {}", ""},
	"BrokenParameter":  {"func BrokenParameter(int) {}", "func BrokenParameter(string) {}"},
	"BrokenVariadic":   {"func BrokenVariadic(...int) {}", "func BrokenVariadic([]int) {}"},
	"BrokenConstant":   {"const BrokenConstant = 1", "const BrokenConstant = 2"},
	"BrokenVariable":   {"var BrokenVariable chan int", "var BrokenVariable <-chan int"},
	"BrokenField":      {"type BrokenField struct{ F int }", "type BrokenField struct{ F int64 }"},
	"BrokenEmbedded":   {"type BrokenEmbedded struct{ *p }; type p struct{ F int }", "type BrokenEmbedded struct{ *p }; type p struct{}"},
	"BrokenComparison": {"type BrokenComparison struct{}", "type BrokenComparison struct{ _ []int }"},
	"BrokenInterface":  {"type BrokenInterface interface{ M() }", "type BrokenInterface interface{ M(); N() }"},
	"BrokenReceiver":   {"type BrokenReceiver int; func (BrokenReceiver) M() {}", "type BrokenReceiver int; func (*BrokenReceiver) M() {}"},
	"BrokenGeneric":    {"func BrokenGeneric[T any](T) {}", "func BrokenGeneric[T comparable](T) {}"},
	"hiddenBroken":     {"var V hiddenBroken; type hiddenBroken struct{ F int }", "var V hiddenBroken; type hiddenBroken struct{}"},
	"NewName":          {"", "func NewName() {}"},
	"OtherSpelling":    {"func OtherSpelling(a []byte) {}", "func OtherSpelling(b []uint8) {}"},
	"NewField":         {"type NewField struct{}", "type NewField struct{ F int }"},
	"Sealed":           {"type Sealed interface{ m() }", "type Sealed interface{ m(); N() }"},
}

// TestAPIGuard shows that both guards notice what they should, and nothing else.
func TestAPIGuard(t *testing.T) {
	t.Parallel()
	const module = "module example.com/m\n\ngo 1.26\n"
	before := "package a\n"
	after := "package a\n"
	for _, versions := range apiChanges {
		before += versions[0] + "\n"
		after += versions[1] + "\n"
	}
	old := write(t, t.TempDir(), map[string]string{
		"go.mod": module, "a/a.go": before, "a/internal/b/b.go": "package b\nfunc Hidden() {}\n", "goneBroken/gone.go": "package gone\n",
	})
	current := write(t, t.TempDir(), map[string]string{"go.mod": module, "a/a.go": after})
	judge := func(t *testing.T, changes []string) {
		report := strings.Join(changes, "\n")
		for _, name := range slices.AppendSeq([]string{"goneBroken", "Hidden"}, maps.Keys(apiChanges)) {
			want := strings.Contains(name, "Broken")
			if strings.Contains(report, name) != want {
				t.Errorf("%s is reported: %v, want %v:\n%s", name, !want, want, report)
			}
		}
	}
	t.Run("listing", func(t *testing.T) { judge(t, listAPI(t, current).lacks(listAPI(t, old).String())) })
	t.Run("apidiff", func(t *testing.T) { judge(t, incompatible(t, old, current)) })
}
