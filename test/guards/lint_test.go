// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package guards

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"go/build"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"keelson.io/keelson/test/harness"
)

// linterVersion is the version of golangci-lint.
const linterVersion = "2.16.0"

// lintedSince is the commit whose files need not pass the linter.
const lintedSince = "71c6e10"

// TestLint runs the default linters on the files that are new since lintedSince.
func TestLint(t *testing.T) {
	harness.Long(t)
	files := newFiles(t, root(t), lintedSince)
	for _, finding := range lint(t, root(t), files) {
		t.Error(finding)
	}
	t.Logf("%d files", len(files))
}

// newFiles returns the Go files that a commit lacks, committed or not. The go command compiles nothing below testdata.
//
// A moved file stays as old as it was. Each move is found in the commit that made it, because later changes may leave
// too little of the original for git to recognize it.
func newFiles(t *testing.T, repository, commit string) []string {
	t.Helper()
	git := func(args ...string) []string {
		out := run(t, repository, "git", append([]string{"-c", "safe.directory=" + repository}, args...)...)
		return strings.FieldsFunc(out, func(r rune) bool { return r == 0 })
	}
	isOld := map[string]bool{}
	for _, file := range git("ls-tree", "-z", "-r", "--name-only", commit) {
		isOld[file] = true
	}
	onlyMoves := []string{"-z", "--name-status", "--find-renames", "-l0", "--diff-filter=R"}
	committed := git(append([]string{"log", "--reverse", "--format=", commit + "..HEAD"}, onlyMoves...)...)
	staged := git(append([]string{"diff", "HEAD"}, onlyMoves...)...)
	for move := range slices.Chunk(append(committed, staged...), 3) { // the status, and the two paths
		from, to := move[1], move[2]
		isOld[to] = isOld[from]
		isOld[from] = false
	}
	files := git("ls-files", "-z", "--cached", "--others", "--exclude-standard", "--", "*.go", ":!*/testdata/*")
	deleted := git("ls-files", "-z", "--deleted")
	return slices.DeleteFunc(files, func(file string) bool { return isOld[file] || slices.Contains(deleted, file) })
}

// pass is one run of the linter, which sees the files of one module for one operating system.
type pass struct{ module, system string }

// lint returns the findings in some files of a repository.
func lint(t *testing.T, repository string, files []string) (findings []string) {
	t.Helper()
	dirs := map[pass][]string{}
	for _, file := range files {
		path := filepath.Join(repository, file)
		p := pass{moduleOf(filepath.Dir(path)), systemOf(t, path)}
		if p.system == "" {
			findings = append(findings, file+": no build has this file, so the linter does not see it")
		} else if !slices.Contains(dirs[p], filepath.Dir(path)) {
			dirs[p] = append(dirs[p], filepath.Dir(path))
		}
	}
	for p, all := range dirs {
		for _, issue := range p.issues(t, repository, all) {
			file, _ := strings.CutPrefix(issue.Pos.Filename, repository+"/")
			// An error of types ends the analysis, in whichever file it is.
			if slices.Contains(files, file) || issue.FromLinter == "typecheck" {
				findings = append(findings, fmt.Sprintf("%s:%d: %s (%s)", file, issue.Pos.Line, issue.Text, issue.FromLinter))
			}
		}
	}
	slices.Sort(findings)
	return slices.Compact(findings)
}

// moduleOf returns the nearest directory with a go.mod.
func moduleOf(dir string) string {
	if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil || dir == filepath.Dir(dir) {
		return dir
	}
	return moduleOf(filepath.Dir(dir))
}

// systemOf returns an operating system for which a file is compiled, or nothing. Tests run only on Linux.
func systemOf(t *testing.T, path string) string {
	t.Helper()
	for _, system := range []string{"linux", "darwin"} {
		context := build.Default
		context.GOOS = system
		match, err := context.MatchFile(filepath.Split(path))
		check(t, err)
		compiled := system == "linux" || !strings.HasSuffix(path, "_test.go")
		if match && compiled {
			return system
		}
	}
	return ""
}

// issue is a finding, as the linter reports it.
type issue struct {
	FromLinter, Text string
	Pos              token.Position
}

// issues runs the linter on the packages in some directories. Its limits are off, because the findings in older files
// would use them up.
func (p pass) issues(t *testing.T, repository string, dirs []string) []issue {
	t.Helper()
	report := filepath.Join(t.TempDir(), "report.json")
	// From a cache that checkouts share, the findings would come with the paths of another checkout. The modules of
	// one checkout share it, because the analysis of their common dependencies takes most of the time.
	cache := filepath.Join(os.TempDir(), fmt.Sprintf("keelson-lint-%d-%.8x", os.Getuid(), sha256.Sum256([]byte(repository))))
	// With Go's default pace, the linter spends much of its time on garbage collections.
	runWith(t, p.module, []string{"GOOS=" + p.system, "GOLANGCI_LINT_CACHE=" + cache, "GOGC=300", "GOMEMLIMIT=6GiB"}, append([]string{
		linter(t), "run", "--no-config", "--allow-parallel-runners", "--max-issues-per-linter=0", "--max-same-issues=0",
		"--issues-exit-code=0", "--path-mode=abs", "--output.json.path=" + report, fmt.Sprint("--tests=", p.system == "linux"),
	}, dirs...))
	text, err := os.ReadFile(report)
	check(t, err)
	var result struct{ Issues []issue }
	check(t, json.Unmarshal(text, &result))
	return result.Issues
}

// linter returns the path of golangci-lint. The linter can't read code for a Go that is newer than its own, so it is
// built from source.
func linter(t *testing.T) string {
	t.Helper()
	if path := os.Getenv("KEELSON_GOLANGCI_LINT"); path != "" {
		return path
	}
	cache, err := os.UserCacheDir()
	check(t, err)
	bin := filepath.Join(cache, "keelson-tools", "built-golangci-lint-"+linterVersion)
	if _, err := os.Stat(filepath.Join(bin, "golangci-lint")); err != nil {
		runWith(t, "", []string{"GOBIN=" + bin}, []string{"go", "install", "github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v" + linterVersion})
	}
	return filepath.Join(bin, "golangci-lint")
}

// TestLintGuard gives every file the same fault. Only those in new files count.
func TestLintGuard(t *testing.T) {
	harness.Long(t)
	faulty := func(name string) string {
		return fmt.Sprintf("package a\n\nimport \"os\"\n\n// %[1]s forgets an error.\nfunc %[1]s() { os.Remove(%[2]q) }\n", name, strings.Repeat(name, 100))
	}
	repository := write(t, t.TempDir(), map[string]string{
		"go.mod": "module example.com/m\n\ngo 1.27\n", "a/old.go": faulty("Old"), "a/moved.go": faulty("Moved"),
		"a/rewritten.go": faulty("Rewritten"),
	})
	run(t, repository, "git", "init", "-q")
	commit := func() {
		run(t, repository, "git", "add", ".")
		run(t, repository, "git", "-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false", "commit", "-q", "-m", "step")
	}
	commit()
	release := strings.TrimSpace(run(t, repository, "git", "rev-parse", "HEAD"))
	run(t, repository, "git", "mv", "a/rewritten.go", "a/changed.go")
	commit()
	write(t, repository, map[string]string{"a/changed.go": faulty("Changed")})
	commit()
	write(t, repository, map[string]string{"b/new.go": faulty("New"), "inner/go.mod": "module example.com/inner\n\ngo 1.27\n", "inner/new.go": faulty("Inner")})
	run(t, repository, "git", "mv", "a/moved.go", "b/moved.go")
	run(t, repository, "git", "add", ".")
	write(t, repository, map[string]string{"a/new_test.go": faulty("Untracked"), "a/tagged.go": "//go:build never\n\n" + faulty("Tagged")})

	findings := lint(t, repository, newFiles(t, repository, release))
	var files []string
	for _, finding := range findings {
		files = append(files, finding[:strings.Index(finding, ":")])
	}
	if want := []string{"a/new_test.go", "a/tagged.go", "b/new.go", "inner/new.go"}; !slices.Equal(files, want) {
		t.Errorf("the findings are %q, want one in each of %q", findings, want)
	}
}
