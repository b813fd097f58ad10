// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// edit inserts code into a copy of a module, after a text that the file must have exactly once.
type edit struct{ module, file, after, code string }

const (
	etcdPkg   = "go.etcd.io/etcd/pkg/v3"
	etcdTests = "go.etcd.io/etcd/tests/v3"
)

// robustnessEdits change how the suite causes a fault and waits for its end, for keelson and for etcd. Its traffic, its
// model and its validation stay as they are.
var robustnessEdits = []edit{
	// The peer proxy blocks for good after 16 errors, because the suite does not read them.
	{etcdPkg, "proxy/server.go", "make(chan error, 16", " << 12"},

	// A partition drops only the traffic of connections that others have made to a member. A member without such a
	// connection sends on its own ones and keeps up, so the suite waits in vain. That happens in two ways. The proxy
	// leaves a client hanging whose target does not listen yet. And it passes on that a silent connection was closed.
	{etcdPkg, "proxy/server.go", `"failed to dial", zap.Error(err))`, "; in.Close()"},
	{etcdTests, "robustness/failpoint/network.go", "proxy.BlackholeRx()", "; proxy.PauseClose(); defer proxy.UnpauseClose()"},

	// The suite asks gRPC's health service at the very moment at which a partition ends. etcd says SERVING even without
	// a quorum, and keelson only when it serves again: see docs/compatibility.md. It must do so within the fault's time
	// limit. --refuse-when-sick=false would need no edit, but then the refusals would not be checked.
	{etcdTests, "robustness/failpoint/failpoint.go", "&healthpb.HealthCheckRequest{})", `
		for resp.GetStatus() == healthpb.HealthCheckResponse_NOT_SERVING {
			time.Sleep(100 * time.Millisecond)
			resp, err = cli.Check(ctx, new(healthpb.HealthCheckRequest))
		}`},
}

// edited returns the directory of a module that is like the given one, but has edited copies of its dependencies. The
// go command accepts no overlay for a file of its module cache. The directory is always the same, for the build cache.
func edited(t *testing.T, module string, edits []edit) string {
	cache, err := os.UserCacheDir()
	check(t, err)
	dir := filepath.Join(cache, "keelson-upstream", *serverName)
	check(t, os.RemoveAll(dir))
	check(t, os.CopyFS(dir, os.DirFS(module)))
	for _, e := range edits {
		copied := filepath.Join(dir, e.module)
		if _, err := os.Stat(copied); err != nil {
			command(t, module, "go", "mod", "download", e.module)
			check(t, os.CopyFS(copied, os.DirFS(command(t, module, "go", "list", "-m", "-f", "{{.Dir}}", e.module))))
			command(t, dir, "go", "mod", "edit", "-replace="+e.module+"=./"+e.module)
		}
		file := filepath.Join(copied, e.file)
		text, err := os.ReadFile(file)
		check(t, err)
		if n := strings.Count(string(text), e.after); n != 1 {
			t.Fatalf("adapt or remove the edit in edits_test.go: %s has %q %d times", file, e.after, n)
		}
		check(t, os.WriteFile(file, []byte(strings.Replace(string(text), e.after, e.after+e.code, 1)), 0o644))
	}
	return dir
}
