// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	_ "embed"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"text/template"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/internal/buildinfo"
)

var manualDir = flag.String("manual", "", "folder for the man pages and the shell completions; empty: only test them")

//go:embed testdata/manual/command.1
var manualPage string

// TestManual writes a man page for each command, and the completions of the shells.
func TestManual(t *testing.T) {
	dir := *manualDir
	if dir == "" {
		dir = t.TempDir()
	}
	root := newRoot(cli.Streams{}, false)
	page, err := template.New("").Funcs(template.FuncMap{"roff": roff, "prose": prose, "flags": flagsOf, "dashed": dashed}).Parse(manualPage)
	if err != nil {
		t.Fatal(err)
	}
	everyCommand(root, func(cmd *cobra.Command) {
		var text strings.Builder
		if err := page.Execute(&text, map[string]any{"Version": buildinfo.Version, "Command": cmd}); err != nil {
			t.Fatal(err)
		}
		write(t, filepath.Join(dir, "man", dashed(cmd)+".1"), func(path string) error {
			return os.WriteFile(path, []byte(text.String()), 0o644)
		})
	})
	write(t, filepath.Join(dir, "completions/bash/keelsonctl"), func(path string) error { return root.GenBashCompletionFileV2(path, true) })
	write(t, filepath.Join(dir, "completions/zsh/_keelsonctl"), root.GenZshCompletionFile)
	write(t, filepath.Join(dir, "completions/fish/keelsonctl.fish"), func(path string) error { return root.GenFishCompletionFile(path, true) })
}

func write(t *testing.T, path string, generate func(string) error) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := generate(path); err != nil {
		t.Fatal(err)
	}
}

// everyCommand calls visit for a command and all commands below it.
func everyCommand(cmd *cobra.Command, visit func(*cobra.Command)) {
	visit(cmd)
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			everyCommand(sub, visit)
		}
	}
}

// dashed returns the name of a command's page.
func dashed(cmd *cobra.Command) string { return strings.ReplaceAll(cmd.CommandPath(), " ", "-") }

// roff escapes a text for a man page.
func roff(text string) string {
	return strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "\n.", "\n\\&.").Replace(text)
}

// prose lets man fill the paragraphs of a help text. Indented lines stay as they are.
func prose(text string) string {
	var page strings.Builder
	literal := false
	for line := range strings.Lines(roff(text) + "\n") {
		switch indented := strings.HasPrefix(line, "  "); {
		case indented && !literal:
			page.WriteString(".PP\n.EX\n")
		case !indented && literal:
			page.WriteString(".EE\n.PP\n")
		case line == "\n":
			line = ".PP\n"
		}
		literal = strings.HasPrefix(line, "  ")
		if line != "\n" {
			page.WriteString(line)
		}
	}
	if literal {
		page.WriteString(".EE\n")
	}
	return page.String()
}

type manualFlag struct{ Names, Argument, Help, Default string }

// flagsOf returns a command's flags, with those that it inherits.
func flagsOf(cmd *cobra.Command) []manualFlag {
	var flags []manualFlag
	add := func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		shown := manualFlag{Names: "--" + f.Name, Default: f.DefValue}
		if f.Shorthand != "" {
			shown.Names = "-" + f.Shorthand + ", --" + f.Name
		}
		shown.Argument, shown.Help = pflag.UnquoteUsage(f)
		if f.DefValue == "false" || f.DefValue == "[]" || f.DefValue == "0" {
			shown.Default = ""
		}
		flags = append(flags, shown)
	}
	cmd.NonInheritedFlags().VisitAll(add)
	cmd.InheritedFlags().VisitAll(add)
	return flags
}
