// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package lint

import (
	"strings"
	"testing"
)

// TestImportGraph holds the repository to the import rules of ARCHITECTURE.md.
func TestImportGraph(t *testing.T) {
	root, err := Root()
	if err != nil {
		t.Fatal(err)
	}
	packages, err := listPackages(root)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range CheckImports(packages) {
		t.Error(f)
	}
}

func TestCheckImports(t *testing.T) {
	for _, test := range []struct {
		name    string
		folder  string
		imports string // space-separated; those of keelson by folder, with "./" before
		deps    string
		want    string // substring of the one finding; empty: none
	}{
		{name: "downwards", folder: "etcdapi", imports: "./raftlog ./sqlstore/wire ./etcdapi/codec fmt"},
		{name: "upwards", folder: "sqlstore", imports: "./etcdapi", want: "from the layers below"},
		{name: "no test in the product", folder: "cmd/keelson", imports: "./test/harness", want: "from the layers below"},
		{name: "sideways", folder: "datadir", imports: "./etcdapi/codec", want: "folders of one layer"},
		{name: "log and its parts", folder: "raftlog", imports: "./raftlog/disk ./internal/timer"},
		{name: "log and keys", folder: "raftlog/disk", imports: "./registry", want: "raftlog imports only internal"},
		{name: "utility", folder: "internal/space", imports: "./internal/fsutil", want: "nothing of keelson"},
		{name: "undo and its parts", folder: "undo", imports: "./undo/nature ./registry/object ./internal/cmdline"},
		{name: "undo and files", folder: "undo", imports: "./internal/fsutil", want: "undo imports only"},
		{name: "undo and the network", folder: "undo/nature", imports: "net/http", want: "without I/O"},
		{name: "tree of commands", folder: "ctl", imports: "./ctl/command/top ./server/options", deps: "k8s.io/klog/v2"},
		{name: "part of a command", folder: "ctl/command/serve", imports: "./ctl/command/serve/table"},
		{name: "another command", folder: "ctl/command/ui", imports: "./ctl/command/top", want: "imports a command"},
		{name: "command below", folder: "ctl/source", imports: "./ctl/command/top", want: "imports a command"},
		{name: "program", folder: "cmd/keelson", imports: "./server"},
		{name: "whole server", folder: "ctl/host", imports: "./server", want: "only cmd imports"},
		{name: "store and gRPC", folder: "sqlstore/wire", imports: "google.golang.org/grpc/mem", want: "must not import"},
		{name: "gRPC through others", folder: "sqlstore", imports: "go.etcd.io/etcd/api/v3/etcdserverpb", deps: "google.golang.org/grpc"},
		{name: "server links no Kubernetes", folder: "cmd/keelson", deps: "k8s.io/klog/v2", want: "must not link k8s.io/klog/v2"},
		{name: "server links no store of etcd", folder: "cmd/keelson", deps: "go.etcd.io/etcd/server/v3/storage/backend", want: "must not link"},
		{name: "names that look alike", folder: "cmd/keelsonctl", deps: "k8s.io/klog/v2"},
		{name: "tests see everything", folder: "test/backups", imports: "./backup/ship ./server/start"},
		{name: "no layer", folder: "util", want: "no layer"},
		{name: "another's package", folder: "../other", imports: "k8s.io/klog/v2"},
	} {
		t.Run(test.name, func(t *testing.T) {
			p := goPackage{ImportPath: importPath(test.folder), Deps: strings.Fields(test.deps)}
			for _, imported := range strings.Fields(test.imports) {
				if folder, ours := strings.CutPrefix(imported, "./"); ours {
					imported = importPath(folder)
				}
				p.Imports = append(p.Imports, imported)
			}
			findings := CheckImports([]goPackage{p})
			if test.want == "" && len(findings) > 0 {
				t.Errorf("findings %v, want none", findings)
			}
			if test.want != "" && (len(findings) != 1 || !strings.Contains(findings[0].Message, test.want)) {
				t.Errorf("findings %v, want one of %q", findings, test.want)
			}
		})
	}
}
