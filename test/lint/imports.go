// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package lint

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path"
	"slices"
	"strings"
)

// modulePath is the path of the repository's root module.
const modulePath = "keelson.io/keelson"

// goPackage is what the go command knows of a package; tests are no part of it.
type goPackage struct {
	ImportPath string
	Imports    []string // direct
	Deps       []string // direct and indirect
}

// layers has the product's top-level folders from top to bottom, as ARCHITECTURE.md draws them.
var layers = [][]string{
	{"cmd"},
	{"ctl"},
	{"server"},
	{"repair"},
	{"backup"},
	{"etcdapi", "datadir"},
	{"replica"},
	{"raftlog", "sqlstore", "undo"},
	{"registry"},
	{"metrics", "internal"},
}

// outside are the top-level folders that test, measure and pack the product.
var outside = []string{"bench", "manifests", "test"}

// ownRule forbids some imports within keelson. from and to are folders, relative to the root.
type ownRule struct {
	text    string
	forbids func(from, to string) bool
}

// ownRules are the rules 1 to 5 of ARCHITECTURE.md, as far as they concern keelson's own packages.
var ownRules = []ownRule{
	{"a package imports only from its own top-level folder, and from the layers below", func(from, to string) bool {
		return layerOf(to) < layerOf(from)
	}},
	{"the folders of one layer don't import each other", func(from, to string) bool {
		return layerOf(to) == layerOf(from) && topFolder(to) != topFolder(from)
	}},
	{"raftlog imports only internal", func(from, to string) bool {
		return within(from, "raftlog") && !withinAny(to, []string{"raftlog", "internal"})
	}},
	{"the packages in internal and metrics import nothing of keelson", func(from, _ string) bool {
		return withinAny(from, []string{"internal", "metrics"})
	}},
	{"undo imports only registry and internal/cmdline", func(from, to string) bool {
		return within(from, "undo") && !withinAny(to, []string{"undo", "registry", "internal/cmdline"})
	}},
	{"only ctl itself imports a command, so move shared code into another package of ctl", func(from, to string) bool {
		return within(to, "ctl/command") && from != "ctl" && !within(to, from)
	}},
	{"only cmd imports ctl itself or server itself", func(from, to string) bool {
		return (to == "ctl" || to == "server") && !within(from, "cmd")
	}},
}

// ban keeps the packages of others, with all below them, out of one of keelson's folders.
type ban struct {
	folder   string
	packages []string
	why      string
}

// importBans forbid direct imports.
var importBans = []ban{
	{"undo", []string{"os", "net", "context", "google.golang.org/grpc", "go.etcd.io", "k8s.io/client-go"}, "an undo is planned without I/O"},
	{"raftlog/health", []string{"os", "net"}, "it only decides, and its callers measure and act"},
	{"etcdapi/autojoin", []string{"os", "net"}, "it only decides, and its callers act"},
	{"raftlog", []string{"google.golang.org/grpc"}, "the log does not know how a request has arrived"},
	{"sqlstore", []string{"google.golang.org/grpc"}, "the store does not know how a request has arrived"},
}

// linkBans also forbid imports through other packages.
var linkBans = []ban{
	{"cmd/keelson", []string{"k8s.io", "sigs.k8s.io"}, "the server's binary stays small"},
	{"cmd/keelson", []string{"go.etcd.io/etcd/server/v3/storage/backend", "go.etcd.io/etcd/server/v3/storage/mvcc"},
		"etcd's store registers metrics that keelson defines itself"},
}

// CheckImports holds the product's packages to the import rules.
func CheckImports(packages []goPackage) []Finding {
	var findings []Finding
	for _, p := range packages {
		folder, ours := strings.CutPrefix(p.ImportPath, modulePath+"/")
		if !ours || withinAny(folder, outside) {
			continue
		}
		for _, message := range p.breaches(folder) {
			findings = append(findings, Finding{Path: folder, Check: "imports", Message: message})
		}
	}
	sortFindings(findings)
	return findings
}

// breaches returns a message for each import of the package in folder that breaks a rule.
func (p goPackage) breaches(folder string) (messages []string) {
	if layerOf(folder) < 0 {
		return []string{"the package is in no layer. Move it, or add its top-level folder to the layers"}
	}
	for _, imported := range p.Imports {
		if why := whyForbidden(folder, imported); why != "" {
			messages = append(messages, fmt.Sprintf("must not import %s: %s", imported, why))
		}
	}
	for _, linked := range p.Deps {
		if why := whyBanned(linkBans, folder, linked); why != "" {
			messages = append(messages, fmt.Sprintf("must not link %s: %s", linked, why))
		}
	}
	return messages
}

// whyForbidden returns the first rule that an import breaks, or nothing.
func whyForbidden(folder, imported string) string {
	target, ours := strings.CutPrefix(imported, modulePath+"/")
	if !ours {
		return whyBanned(importBans, folder, imported)
	}
	for _, rule := range ownRules {
		if rule.forbids(folder, target) {
			return rule.text
		}
	}
	return ""
}

// whyBanned returns the reason of the first ban that keeps a package out of a folder, or nothing.
func whyBanned(bans []ban, folder, imported string) string {
	for _, b := range bans {
		if within(folder, b.folder) && withinAny(imported, b.packages) {
			return b.why
		}
	}
	return ""
}

// layerOf returns the index of a folder's layer. It is -1 outside the product, which is above all layers.
func layerOf(folder string) int {
	return slices.IndexFunc(layers, func(layer []string) bool { return withinAny(folder, layer) })
}

// topFolder returns the first element of a path.
func topFolder(folder string) string {
	top, _, _ := strings.Cut(folder, "/")
	return top
}

// within says whether an import path is a folder or below it.
func within(importPath, folder string) bool {
	return importPath == folder || strings.HasPrefix(importPath, folder+"/")
}

// withinAny says whether an import path is one of several folders or below one. A module without its version stands
// for all versions of it.
func withinAny(importPath string, folders []string) bool {
	return slices.ContainsFunc(folders, func(folder string) bool { return within(importPath, folder) })
}

// listPackages asks the go command for all packages of the module at root. Nested modules are not among them.
func listPackages(root string) ([]goPackage, error) {
	list := exec.Command("go", "list", "-json=ImportPath,Imports,Deps", "./...")
	list.Dir = root
	out, err := list.Output()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		return nil, fmt.Errorf("list packages: %w: %s", err, exit.Stderr)
	}
	if err != nil {
		return nil, fmt.Errorf("list packages: %w", err)
	}
	var packages []goPackage
	for decoder := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p goPackage
		if err := decoder.Decode(&p); errors.Is(err, io.EOF) {
			return packages, nil
		} else if err != nil {
			return nil, fmt.Errorf("read the list of packages: %w", err)
		}
		packages = append(packages, p)
	}
}

// importPath makes an import path of a folder of the repository.
func importPath(folder string) string {
	return path.Join(modulePath, folder)
}
