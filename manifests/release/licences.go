// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// thirdParty is the file with the licences of the libraries in the programs. They ask to be passed on.
const thirdParty = "THIRD-PARTY-LICENSES"

// chartLibrary is the folder of the one library that is no Go module. keelsonctl embeds it.
const chartLibrary = "ctl/command/ui/page/uplot"

var licenceName = regexp.MustCompile(`(?i)licen[cs]e|copying|notice`)

// licences writes the licences of the libraries in the programs beside these.
func (r *release) licences(p platform) error {
	// Each module gets a line with its name and, after a tab, its folder. Some distributions install Go without its
	// licence, which golang.org/x/sys has, too.
	libraries, err := r.goCommand(p, "list", "-deps", "-f={{with .Module}}{{if not .Main}}{{.Path}} {{.Version}}\t{{.Dir}}"+
		"{{if eq .Path `golang.org/x/sys`}}\nGo\t{{.Dir}}{{end}}{{end}}{{end}}")
	if err != nil {
		return fmt.Errorf("list the libraries: %w", err)
	}
	lines := strings.Split(strings.TrimSpace(libraries), "\n")
	lines = append(lines, "uPlot 1.6.32\t"+filepath.Join(r.root, chartLibrary))
	slices.Sort(lines)
	var all strings.Builder
	for _, line := range slices.Compact(lines) {
		library, dir, _ := strings.Cut(line, "\t")
		files, err := os.ReadDir(dir)
		if err != nil {
			return fmt.Errorf("look for the licence of %s: %w", library, err)
		}
		files = slices.DeleteFunc(files, func(f os.DirEntry) bool { return f.IsDir() || !licenceName.MatchString(f.Name()) })
		if len(files) == 0 {
			return fmt.Errorf("%s has no licence in %s", library, dir)
		}
		for _, file := range files {
			text, err := os.ReadFile(filepath.Join(dir, file.Name()))
			if err != nil {
				return err
			}
			fmt.Fprintf(&all, "==== %s: %s\n\n%s\n\n", library, file.Name(), strings.TrimSpace(string(text)))
		}
	}
	return os.WriteFile(filepath.Join(r.folder(p), thirdParty), []byte(all.String()), 0o644)
}
