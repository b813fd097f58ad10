// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"bytes"
	"embed"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"text/template"

	"keelson.io/keelson/internal/buildinfo"
)

// What users read about the flags is made here, from the same rows as the flags themselves.
var (
	manualDir = flag.String("manual", "", "folder for the man page and the shell completions; empty: only test them")
	update    = flag.Bool("update", false, "write the reference of the flags to docs/configuration.md")
)

const (
	referencePage = "../../docs/configuration.md"
	// referenceMark is the line of the page from which it is generated.
	referenceMark = "<!-- Generated from the flags: edit server/options/options_*.go, and run make reference. -->\n"
)

//go:embed testdata/manual
var manualTexts embed.FS

// manualFiles are the templates of the files that packages install, by their paths below -manual.
var manualFiles = map[string]string{
	"man/keelson.8":                 "keelson.8",
	"completions/bash/keelson":      "keelson.bash",
	"completions/zsh/_keelson":      "keelson.zsh",
	"completions/fish/keelson.fish": "keelson.fish",
}

// render executes a template of testdata/manual on the flags.
func render(t *testing.T, name string) string {
	t.Helper()
	functions := template.FuncMap{
		"variable": variable,
		"roff":     strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`).Replace,
		"cell":     strings.NewReplacer("|", `\|`, "<", "&lt;").Replace,
		"zsh":      strings.NewReplacer("[", `\[`, "]", `\]`, "'", `'\''`).Replace,
		"fish":     strings.NewReplacer(`\`, `\\`, "'", `\'`).Replace,
		"argument": argumentOf,
		"choices":  func(o shownOption) string { return strings.Join(choicesOf(o), " ") },
	}
	tmpl, err := template.New(name).Funcs(functions).ParseFS(manualTexts, "testdata/manual/"+name)
	if err != nil {
		t.Fatal(err)
	}
	var text bytes.Buffer
	data := map[string]any{"Version": buildinfo.Version, "Sections": shownSections(), "Ignored": ignoredFlags()}
	if err := tmpl.Execute(&text, data); err != nil {
		t.Fatal(err)
	}
	return text.String()
}

// shownSection and shownOption have what the templates show.
type shownSection struct {
	Title   string
	Options []shownOption
}

type shownOption struct {
	Name, Key, Default, Help string
	value                    flag.Value
}

func shownSections() []shownSection {
	var sections []shownSection
	for _, s := range (&Config{}).sections() {
		shown := shownSection{Title: s.title}
		for _, o := range s.options {
			if o.help != "" && o.name != noFlag && !o.ignored {
				shown.Options = append(shown.Options, shownOption{o.name, o.fileKey(), o.defaultText(), o.help, o.value})
			}
		}
		sections = append(sections, shown)
	}
	return sections
}

// ignoredFlags are etcd's flags that have no effect in keelson.
func ignoredFlags() []string {
	var names []string
	for _, s := range (&Config{}).sections() {
		for _, o := range s.options {
			if o.help != "" && o.ignored {
				names = append(names, o.name)
			}
		}
	}
	return names
}

// argumentOf says what a shell should propose after a flag: nothing (the flag needs no value), one of a few words, a
// file, a folder, or a text, for which there is no proposal.
func argumentOf(o shownOption) string {
	hasSuffix := func(suffixes ...string) bool {
		for _, s := range suffixes {
			if strings.HasSuffix(o.Name, s) {
				return true
			}
		}
		return false
	}
	switch {
	case isBool(o.value):
		return "nothing"
	case len(choicesOf(o)) > 0:
		return "word"
	case hasSuffix("-dir"):
		return "folder"
	case hasSuffix("-file", "-cert", "-key", "-cacert"):
		return "file"
	}
	return "text"
}

func choicesOf(o shownOption) []string {
	c, _ := o.value.(choice)
	return c.valids
}

// TestReference checks that docs/configuration.md has the flags of this program. With -update it writes them there.
func TestReference(t *testing.T) {
	page, err := os.ReadFile(referencePage)
	if err != nil {
		t.Fatal(err)
	}
	written, _, found := strings.Cut(string(page), referenceMark)
	if !found {
		t.Fatalf("%s has no line %s", referencePage, referenceMark)
	}
	want := written + referenceMark + render(t, "configuration.md")
	if *update {
		if err := os.WriteFile(referencePage, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if want != string(page) {
		t.Errorf("%s does not have the flags as they are: run make reference", referencePage)
	}
}

// TestManual writes the man page and the completions of the shells, and tries those whose programs are installed.
func TestManual(t *testing.T) {
	dir := *manualDir
	if dir == "" {
		dir = t.TempDir()
	}
	for path, name := range manualFiles {
		path = filepath.Join(dir, path)
		text := render(t, name)
		for _, s := range shownSections() {
			for _, o := range s.Options {
				if !strings.Contains(strings.ReplaceAll(text, `\-`, "-"), o.Name) {
					t.Errorf("%s does not have --%s", name, o.Name)
				}
			}
		}
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	t.Run("bash", func(t *testing.T) { completeInBash(t, filepath.Join(dir, "completions/bash/keelson")) })
	for shell, path := range map[string]string{"zsh": "completions/zsh/_keelson", "fish": "completions/fish/keelson.fish"} {
		t.Run(shell, func(t *testing.T) {
			if _, err := exec.LookPath(shell); err != nil {
				t.Skipf("%s is not installed", shell)
			}
			if out, err := exec.CommandContext(t.Context(), shell, "-n", filepath.Join(dir, path)).CombinedOutput(); err != nil {
				t.Errorf("%v: %s", err, out)
			}
		})
	}
}

// completeInBash checks what bash proposes for the last of some words.
func completeInBash(t *testing.T, script string) {
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("bash is not installed")
	}
	dir := t.TempDir()
	for _, name := range []string{"a file", "a folder/x"} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for words, want := range map[string]string{
		"keelson --snapshot-s":                     "--snapshot-schedule --snapshot-s3-endpoint --snapshot-s3-bucket --snapshot-s3-bucket-lookup-type --snapshot-s3-folder --snapshot-s3-region --snapshot-s3-ca-file --snapshot-s3-credentials-file --snapshot-s3-sse --snapshot-s3-sse-kms-key-id --snapshot-s3-role --snapshot-s3-role-endpoint",
		"keelson --initial-cluster-state e":        "existing",
		"keelson --initial-cluster-state =":        "new existing",
		"keelson --initial-cluster-state = n":      "new",
		"keelson --data-dir a":                     "a folder",
		"keelson --cert-file = a":                  "a file a folder",
		"keelson --name --snapshot-d":              "",
		"keelson --pre-vote --snapshot-d":          "--snapshot-dir",
		"keelson --name n1 --wal-dir w --pre-vote": "--pre-vote",
	} {
		complete := `source "$1"; shift; COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _keelson; IFS=' '; echo "${COMPREPLY[*]}"`
		cmd := exec.CommandContext(t.Context(), "bash", append([]string{"-c", complete, "bash", script}, strings.Fields(words)...)...)
		cmd.Dir = dir
		out, err := cmd.Output()
		got, wanted := strings.Fields(string(out)), strings.Fields(want)
		slices.Sort(got) // each file system lists files in an order of its own
		slices.Sort(wanted)
		if err != nil || !slices.Equal(got, wanted) {
			t.Errorf("%s: %v, %q, want %q", words, err, got, wanted)
		}
	}
}
