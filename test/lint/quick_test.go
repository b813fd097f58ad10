// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package lint

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestQuickTestsExist checks the Makefile's lists. The go command would leave a renamed test out without a word.
func TestQuickTestsExist(t *testing.T) {
	root, err := Root()
	if err != nil {
		t.Fatal(err)
	}
	read := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	makefile := strings.ReplaceAll(read(filepath.Join(root, "Makefile")), "\\\n", " ")
	variable := func(name string) []string {
		line := regexp.MustCompile(`(?m)^` + name + ` = (.+)$`).FindStringSubmatch(makefile)
		if line == nil {
			t.Fatalf("the Makefile has no %s", name)
		}
		return strings.Fields(line[1])
	}
	for list, folders := range map[string][]string{
		"QUICK_TESTS": variable("QUICK_OTHERS"), "QUICK_FAULTS": {"test/cluster"},
		"INTEGRATION_TESTS": variable("INTEGRATION_PACKAGES"), "INTEGRATION_FAULTS": {"test/cluster"},
		"INTEGRATION_E2E": {"test/e2e"}, "INTEGRATION_GUARDS": {"test/guards"}, "SEARCHES": variable("SEARCH_PACKAGES"),
	} {
		var sources []string
		for _, folder := range folders {
			files, _ := filepath.Glob(filepath.Join(root, folder, "*_test.go")) // no files fail below
			for _, file := range files {
				sources = append(sources, read(file))
			}
		}
		for _, name := range variable(list) {
			if !slices.ContainsFunc(sources, func(text string) bool { return strings.Contains(text, "\nfunc "+name+"(") }) {
				t.Errorf("%s in the Makefile names %s, which is not in %v", list, name, folders)
			}
		}
	}
	walks := read(filepath.Join(root, "test", "docs", "docs_test.go"))
	for _, page := range variable("INTEGRATION_DOCS") {
		if !strings.Contains(walks, `"`+page+`":`) {
			t.Errorf("INTEGRATION_DOCS in the Makefile names %s, which has no walk in test/docs", page)
		}
	}
}
