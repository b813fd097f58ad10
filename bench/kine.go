// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"os/exec"
	"path/filepath"
)

const (
	kineModule = "github.com/k3s-io/kine@v0.17.8"
	// kineTags give SQLite the features that it has in kine's releases.
	kineTags = "sqlite_unlock_notify,sqlite_vtable,sqlite_stat4,sqlite_preupdate_hook,sqlite_math_functions,sqlite_dbstat,sqlite_column_metadata"
	// kineSettings are kine's defaults, which it drops if it is given a path. They do not sync a commit.
	kineSettings = "_journal_mode=WAL&_busy_timeout=30000&_synchronous=NORMAL&_txlock=immediate&_stmt_cache_size=20&cache=shared"
)

// installKine returns the command that builds kine into dir. It needs a C compiler.
func installKine(ctx context.Context, dir string) *exec.Cmd {
	install := exec.CommandContext(ctx, "go", "install", "-tags="+kineTags, kineModule)
	install.Env = append(install.Environ(), "GOBIN="+dir, "CGO_ENABLED=1")
	return install
}

// kineArgs are those of a kine on SQLite. By default, it would serve its metrics on every interface.
func kineArgs(cluster []place, i int) []string {
	m := cluster[i]
	args := []string{
		"--listen-address=" + m.client, "--metrics-bind-address=0",
		"--endpoint=sqlite://" + filepath.Join(m.dataDir, "state.db") + "?" + kineSettings,
	}
	if id := m.identity; id != nil {
		args = append(args, "--server-cert-file="+id.certFile, "--server-key-file="+id.keyFile, "--trusted-ca-file="+id.caFile)
	}
	return args
}
