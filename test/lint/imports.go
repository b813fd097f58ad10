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

// layer is one box of the design's picture: a folder of packages, and the arrows that leave it.
type layer struct {
	folder string   // relative to the root; "cmd/keelson" holds for all packages below it, too
	may    []string // folders of keelson that it may import, besides its own
	never  []string // packages of others, with all below them, that it must not import directly
	links  []string // the same, not even through others
	why    string
}

// belowCommands are the folders that keelsonctl's commands may import.
var belowCommands = []string{
	"cmd/keelsonctl/internal/cli", "cmd/keelsonctl/internal/connect", "cmd/keelsonctl/internal/founding", "cmd/keelsonctl/internal/limits",
	"cmd/keelsonctl/internal/source", "cmd/keelsonctl/internal/writer", "cmd/keelsonctl/versions",
	"cmd/keelsonctl/internal/history", "cmd/keelsonctl/internal/moment", "cmd/keelsonctl/internal/render", "cmd/keelsonctl/internal/settings",
	"cmd/keelsonctl/internal/kube", "cmd/keelsonctl/internal/host", "cmd/keelsonctl/internal/etcdwal", "cmd/keelsonctl/internal/leasetime",
	"cmd/keelsonctl/internal/kubeadm", "cmd/keelsonctl/internal/salvage", "cmd/keelsonctl/internal/kms",
	"cmd/buildinfo", "cmd/datadir", "cmd/internal", "cmd/memory", "internal", "etcdapi", "raftlog", "sqlstore", "registry", "metrics",
}

const whyCommands = "nothing imports a command; what two commands need goes into a package below them"

// layers is the import graph of the design. The first layer that a package is in counts, so a folder comes before the
// one that it is in.
var layers = []layer{
	{folder: "cmd/keelson/tlsinfo", may: []string{"metrics", "sqlstore/archive/pemfile"}, never: []string{"google.golang.org/grpc", "go.etcd.io/raft", "database/sql", "k8s.io"},
		why: "it secures connections, whatever they carry"},
	{folder: "cmd/keelson/bootstrap", may: []string{"etcdapi/peerapi", "cmd/internal/setting", "etcdapi/autojoin"}, never: []string{"google.golang.org/grpc", "database/sql", "k8s.io"},
		why: "it runs before there is a log, a store or a server"},
	{folder: "cmd/keelson/copywatch", never: []string{"google.golang.org/grpc", "go.etcd.io", "database/sql", "k8s.io"},
		why: "it watches files and does not know what is in them"},
	{folder: "cmd/buildinfo", never: []string{"google.golang.org/grpc", "go.etcd.io/raft", "database/sql", "k8s.io"},
		why: "every program prints its versions"},
	{folder: "cmd/datadir", may: []string{"internal/fsutil", "internal/replay", "raftlog", "sqlstore"}, never: []string{"google.golang.org/grpc", "database/sql", "k8s.io"},
		why: "it knows a member's files, and no member that runs"},
	{folder: "cmd/memory", never: []string{"google.golang.org/grpc", "go.etcd.io", "database/sql", "k8s.io"},
		why: "it knows how much the parts of a member may take, and not the parts"},
	{folder: "cmd/internal/options", may: []string{"cmd/buildinfo", "cmd/datadir", "cmd/internal/setting", "etcdapi", "sqlstore", "metrics"},
		links: []string{"k8s.io"}, why: "both programs read a member's settings, so it knows neither"},
	{folder: "cmd/keelson", may: []string{"cmd/buildinfo", "cmd/datadir", "cmd/internal", "cmd/memory", "internal", "etcdapi", "raftlog", "sqlstore", "registry", "metrics"},
		links: []string{"k8s.io", "sigs.k8s.io", "go.etcd.io/etcd/server/v3/storage/backend", "go.etcd.io/etcd/server/v3/storage/mvcc"},
		why:   "the server's binary stays small, and SQLite takes the place of etcd's store"},
	{folder: "cmd/keelsonctl/internal/connect", may: []string{"cmd/internal", "sqlstore/archive/pemfile"},
		why: "it reaches a member, whatever is asked of it"},
	{folder: "cmd/keelsonctl/internal/settings", may: []string{"cmd/datadir", "cmd/internal", "sqlstore/archive/pemfile"},
		why: "it reads a member's settings, whatever command needs them"},
	{folder: "cmd/keelsonctl/internal/fill", may: []string{"cmd/internal", "cmd/keelsonctl/internal/cli", "cmd/keelsonctl/internal/settings"},
		why: "it knows the commands only by the names of their flags"},
	{folder: "cmd/keelsonctl/internal/cli", may: []string{"cmd/internal", "cmd/keelsonctl/internal/connect", "cmd/keelsonctl/internal/settings", "internal/shell"},
		why: "it prints results, whatever they are about"},
	{folder: "cmd/keelsonctl/internal/founding", may: []string{"cmd/datadir", "cmd/internal/setting", "cmd/keelson/bootstrap", "raftlog/disk", "sqlstore/archive"},
		why: "it computes the ids as the server does"},
	{folder: "cmd/keelsonctl/internal/writer", may: []string{"cmd/keelsonctl/internal/cli", "cmd/keelsonctl/versions", "registry"},
		why: "it reads one version of an object"},
	{folder: "cmd/keelsonctl/internal/leasetime", may: []string{"cmd/keelsonctl/versions", "registry"},
		why: "it reads Leases, wherever they come from"},
	{folder: "cmd/keelsonctl/internal/kms", may: []string{"registry"},
		why: "it decrypts a value, wherever the value comes from"},
	{folder: "cmd/keelsonctl/internal/salvage", may: []string{"cmd/datadir", "internal/repair", "internal/replay", "raftlog/disk", "sqlstore"},
		why: "it reads the files of a member, whatever command needs them"},
	{folder: "cmd/keelsonctl/internal/relay", may: []string{"cmd/keelsonctl/internal/cli", "cmd/keelsonctl/internal/connect"},
		why: "it carries connections, whatever is asked through them"},
	{folder: "cmd/keelsonctl/internal/plugin", may: []string{
		"cmd/keelsonctl/internal/cli", "cmd/keelsonctl/internal/connect", "cmd/keelsonctl/internal/kube", "cmd/keelsonctl/internal/relay",
	}, why: "it knows the commands only by their names and flags"},
	{folder: "cmd/keelsonctl/internal/etcdwal", may: belowCommands, why: whyCommands},
	{folder: "cmd/keelsonctl/internal/source", may: belowCommands, why: whyCommands},
	{folder: "cmd/keelsonctl/internal/doctor", may: belowCommands, why: whyCommands},
	{folder: "cmd/keelsonctl/internal/migrate", may: belowCommands, why: whyCommands},
	{folder: "cmd/keelsonctl/internal/kubeadm", may: belowCommands, why: whyCommands},
	{folder: "cmd/keelsonctl/internal/host", may: belowCommands, why: whyCommands},
	{folder: "cmd/keelsonctl/internal/node", may: belowCommands, why: whyCommands},
	{folder: "cmd/keelsonctl/internal/objects", may: belowCommands, why: whyCommands},
	{folder: "cmd/keelsonctl/internal/recovery", may: belowCommands, why: whyCommands},
	{folder: "cmd/keelsonctl/internal/serve", may: belowCommands, why: whyCommands},
	{folder: "cmd/keelsonctl/internal/snapshot", may: belowCommands, why: whyCommands},
	{folder: "cmd/keelsonctl/internal/sql", may: belowCommands, why: whyCommands},
	{folder: "cmd/keelsonctl/internal/top", may: belowCommands, why: whyCommands},
	{folder: "cmd/keelsonctl/internal/ui", may: belowCommands, why: whyCommands},
	{folder: "cmd/keelsonctl/internal/history", may: belowCommands, why: whyCommands},
	{folder: "cmd/keelsonctl/internal/moment", may: belowCommands, why: whyCommands},
	{folder: "cmd/keelsonctl/internal/render", may: belowCommands, why: whyCommands},
	{folder: "cmd/keelsonctl/internal/undo", may: belowCommands, why: whyCommands},
	{folder: "cmd/keelsonctl/internal", may: []string{"etcdapi", "sqlstore", "registry"},
		why: "it is no command; a new package of commands needs a row above"},
	{folder: "cmd", may: []string{"etcdapi", "raftlog", "sqlstore", "registry", "metrics"},
		why: "programs wire the parts"},
	{folder: "internal/fsutil", never: []string{"google.golang.org", "go.etcd.io", "k8s.io"},
		why: "it knows files, whatever is in them"},
	{folder: "internal/health", never: []string{"google.golang.org", "go.etcd.io", "k8s.io", "net", "os"},
		why: "it decides, and the log and the server measure and act"},
	{folder: "internal/replay", may: []string{"raftlog", "sqlstore"}, never: []string{"google.golang.org/grpc", "database/sql", "k8s.io"},
		why: "it applies entries to a store, wherever they come from"},
	{folder: "internal/repair", may: []string{"cmd/datadir", "internal/backup/catalog", "internal/backup/spare", "internal/shell", "raftlog/disk", "sqlstore"},
		links: []string{"k8s.io"}, why: "the server and keelsonctl give the same advice"},
	{folder: "internal/shell", why: "it knows words, whatever command they are of"},
	{folder: "internal/timer", why: "it only waits, for every layer"},
	{folder: "internal/kmstest", why: "only tests import it, so no arrow leads to it"},
	{folder: "internal/testcases", why: "only tests import it, so no arrow leads to it"},
	{folder: "internal/backup/catalog", may: []string{"internal/fsutil", "internal/shell", "sqlstore"}, links: []string{"k8s.io"},
		why: "it reads a backup location, and makes no store"},
	{folder: "internal/backup/locationcheck", may: []string{"etcdapi/peerapi", "internal/backup/catalog", "sqlstore/archive", "metrics"},
		links: []string{"k8s.io"}, why: "it looks at a backup location, asks the leader, and makes no backup"},
	{folder: "internal/backup", may: []string{"cmd/datadir", "internal/fsutil", "internal/replay", "etcdapi/authority", "raftlog", "sqlstore", "registry", "metrics"},
		links: []string{"k8s.io"}, why: "the server and keelsonctl share it, so it knows neither"},
	{folder: "internal/nature", never: []string{"google.golang.org/grpc", "go.etcd.io"},
		why: "it judges objects by themselves, and reads no store"},
	{folder: "internal/undo", may: []string{"internal/nature", "internal/shell", "registry"},
		never: []string{"google.golang.org/grpc", "go.etcd.io", "k8s.io/client-go", "context", "net", "os"},
		why:   "it decides, and keelsonctl reads and writes"},
	{folder: "internal/start", may: []string{"cmd/datadir", "cmd/keelson/bootstrap", "internal", "etcdapi", "raftlog", "sqlstore", "metrics"},
		links: []string{"k8s.io"}, why: "it gets the flags as values, and opens no port"},
	{folder: "etcdapi/autojoin", never: []string{"go.etcd.io", "google.golang.org", "k8s.io", "net", "os"},
		why: "it decides, and the server and the simulation act"},
	{folder: "etcdapi/codec", may: []string{"sqlstore/wire"},
		why: "the codec knows messages and nothing of what they do"},
	{folder: "etcdapi/integrity", may: []string{"sqlstore"}, never: []string{"google.golang.org/grpc", "go.etcd.io/raft", "k8s.io"},
		why: "it compares hashes, and its caller does the asking"},
	{folder: "etcdapi/objectspb", never: []string{"go.etcd.io", "database/sql", "k8s.io"},
		why: "messages know no service"},
	{folder: "etcdapi/peerapi", may: []string{"etcdapi/autojoin", "internal/health"}, never: []string{"google.golang.org/grpc", "go.etcd.io/raft", "database/sql", "k8s.io"},
		why: "it knows questions and their answers, and no service"},
	{folder: "etcdapi/quota", may: []string{"sqlstore", "registry", "metrics"}, never: []string{"google.golang.org/grpc", "go.etcd.io/raft", "k8s.io"},
		why: "it decides, and its caller proposes"},
	{folder: "etcdapi", may: []string{"internal/health", "raftlog", "sqlstore", "registry", "metrics"}, never: []string{"k8s.io", "go.etcd.io/bbolt"},
		why: "it answers requests out of the log and the store"},
	{folder: "raftlog", may: []string{"internal/health", "metrics"}, never: []string{"google.golang.org/grpc", "modernc.org/sqlite", "database/sql", "go.etcd.io/bbolt", "k8s.io"},
		why: "the log does not know what an entry means"},
	{folder: "sqlstore/space", never: []string{"google.golang.org", "go.etcd.io", "database/sql", "k8s.io"},
		why: "it has thresholds and measures a disk, and its callers act"},
	{folder: "sqlstore/wire", never: []string{"google.golang.org/grpc", "go.etcd.io/raft", "k8s.io"},
		why: "messages are bytes, wherever they come from"},
	{folder: "sqlstore/index", never: []string{"google.golang.org/grpc", "go.etcd.io", "k8s.io"},
		why: "the index is a data structure"},
	{folder: "sqlstore/mvcc", may: []string{"sqlstore/index", "sqlstore/wire"}, never: []string{"google.golang.org/grpc", "go.etcd.io/raft", "go.etcd.io/bbolt", "modernc.org/sqlite", "database/sql", "k8s.io"},
		why: "the keyspace in memory knows neither rows nor requests"},
	{folder: "sqlstore/watch", may: []string{"sqlstore/mvcc", "sqlstore/wire"}, never: []string{"google.golang.org/grpc", "go.etcd.io/raft", "go.etcd.io/bbolt", "modernc.org/sqlite", "database/sql", "k8s.io"},
		why: "watchers see events, wherever the store keeps them"},
	{folder: "sqlstore/sqldb", may: []string{"internal/fsutil", "sqlstore/space", "metrics"}, never: []string{"google.golang.org/grpc", "go.etcd.io/raft", "go.etcd.io/bbolt", "k8s.io"},
		why: "the file knows rows and nothing of requests"},
	{folder: "sqlstore/ages", never: []string{"go.etcd.io", "google.golang.org", "k8s.io"},
		why: "it reads a text, for every layer"},
	{folder: "sqlstore/past", may: []string{"sqlstore/ages", "sqlstore/sqldb", "registry"}, never: []string{"google.golang.org/grpc", "go.etcd.io", "k8s.io"},
		why: "it keeps what the store gives up, and the store does not depend on it"},
	{folder: "sqlstore/backend", may: []string{"sqlstore/space", "sqlstore/sqldb", "sqlstore/wire"}, never: []string{"google.golang.org/grpc", "k8s.io"},
		why: "the file is etcd's, and etcd keeps raft's configuration in it"},
	{folder: "sqlstore/archive/timeline", may: []string{"sqlstore/archive", "sqlstore/ages"}, never: []string{"google.golang.org/grpc", "go.etcd.io/bbolt", "k8s.io"},
		why: "it stores entries, whatever they mean"},
	{folder: "sqlstore/archive/schedule", may: []string{"internal/fsutil", "sqlstore", "metrics"}, never: []string{"google.golang.org/grpc", "go.etcd.io/raft", "go.etcd.io/bbolt", "k8s.io"},
		why: "it decides when, and package archive knows how"},
	{folder: "sqlstore/archive", may: []string{"internal/fsutil", "sqlstore", "registry"}, never: []string{"google.golang.org/grpc", "go.etcd.io/raft", "go.etcd.io/bbolt", "k8s.io"},
		why: "it stores files, and its callers make them"},
	{folder: "sqlstore/kine", may: []string{"sqlstore/sqldb"}, never: []string{"google.golang.org/grpc", "go.etcd.io", "k8s.io"},
		why: "it reads rows of one file and writes those of another"},
	{folder: "sqlstore/replica", may: []string{"internal/replay", "raftlog", "registry", "sqlstore"}, never: []string{"google.golang.org/grpc", "modernc.org/sqlite", "database/sql", "go.etcd.io/bbolt", "k8s.io"},
		why: "it joins the log and the store, and knows neither clients nor files"},
	{folder: "sqlstore", may: []string{"registry", "metrics"}, never: []string{"google.golang.org/grpc", "go.etcd.io/raft", "go.etcd.io/bbolt", "k8s.io"},
		why: "applying is a pure step that knows neither raft nor gRPC"},
	{folder: "registry/object/manifest", may: []string{"registry"}, never: []string{"google.golang.org/grpc", "go.etcd.io", "database/sql"},
		why: "it knows Kubernetes' types, and not where objects come from"},
	{folder: "registry/object", never: []string{"google.golang.org/grpc", "go.etcd.io", "database/sql", "k8s.io"},
		why: "an object's metadata is a matter of pure functions"},
	{folder: "registry", may: []string{"metrics"}, never: []string{"google.golang.org/grpc", "go.etcd.io/raft", "database/sql", "k8s.io"},
		why: "what keys mean is a matter of pure functions"},
	{folder: "metrics", never: []string{"go.etcd.io", "google.golang.org/grpc", "k8s.io"},
		why: "metrics observe all and import none"},
	{folder: "manifests",
		why: "it packs the programs and is part of none"},
	{folder: "bench", may: []string{"etcdapi", "raftlog", "sqlstore", "registry", "metrics"},
		why: "benchmarks look at everything from the outside"},
	{folder: "test/internal/rig", may: []string{"test", "cmd/buildinfo"},
		why: "nodes get the files of a release, whose names have its version"},
	{folder: "test", may: []string{"etcdapi", "raftlog", "sqlstore", "registry", "metrics"},
		why: "tests look at everything from the outside"},
}

// CheckImports holds packages to the layers. A package in no layer is a finding: the picture has a box for each.
func CheckImports(packages []goPackage, layers []layer) []Finding {
	var findings []Finding
	for _, p := range packages {
		folder, ours := strings.CutPrefix(p.ImportPath, modulePath+"/")
		if !ours {
			continue
		}
		index := slices.IndexFunc(layers, func(l layer) bool { return within(folder, l.folder) })
		if index < 0 {
			findings = append(findings, Finding{Path: folder, Check: "imports", Message: "the package is in no layer: give it one, with its arrows"})
			continue
		}
		findings = append(findings, layers[index].check(p, folder)...)
	}
	sortFindings(findings)
	return findings
}

func (l layer) check(p goPackage, folder string) []Finding {
	var findings []Finding
	report := func(verb, imported string) {
		findings = append(findings, Finding{Path: folder, Check: "imports",
			Message: fmt.Sprintf("must not %s %s: %s", verb, imported, l.why)})
	}
	for _, imported := range p.Imports {
		target, ours := strings.CutPrefix(imported, modulePath+"/")
		isAllowed := within(target, l.folder) || withinAny(target, l.may) || target == "internal/timer"
		if (ours && !isAllowed) || (!ours && withinAny(imported, l.never)) {
			report("import", imported)
		}
	}
	for _, linked := range p.Deps {
		if withinAny(linked, l.links) {
			report("link", linked)
		}
	}
	return findings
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
