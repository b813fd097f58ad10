// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package docs

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"keelson.io/keelson/test/harness"
)

func migrateOne(t *testing.T, g *guide) {
	c := startControlPlane(t, harness.Etcd36, 1)
	c.follow(g, "Prepare")
	c.follow(g, "One node")
	c.wantObjects(harness.Keelson)
	n := c.nodes[0]
	if err := os.Remove(n.path("/etc/kubernetes/etcd.yaml")); err != nil { // a node that began with keelson has none
		t.Fatal(err)
	}
	n.write(etcdManifest, strings.Replace(read(t, n.path(etcdManifest)), "    - etcd\n", "    - etcd\n"+ownFlags(t), 1))
	c.follow(g, "Back to etcd")
	c.wantObjects(harness.Etcd36)
}

// ownFlags returns the lines of a manifest with all flags that etcd does not have.
func ownFlags(t *testing.T) string {
	t.Helper()
	section, flags := "", ""
	for line := range strings.Lines(read(t, "../../docs/configuration.md")) {
		if strings.HasPrefix(line, "## ") {
			section = line
		}
		name, _, isFlag := strings.Cut(strings.TrimPrefix(line, "| `"), "`")
		if isFlag && strings.HasPrefix(name, "--") && (section == "## Snapshots\n" || strings.Contains(line, "Not in etcd.")) {
			flags += "    - " + name + "=1\n"
		}
	}
	if flags == "" {
		t.Fatal("docs/configuration.md does not say which flags are keelson's own")
	}
	return flags
}

func migrateThree(t *testing.T, g *guide) {
	c := startControlPlane(t, harness.Etcd36, 3)
	c.follow(g, "Prepare")
	for _, n := range c.nodes {
		c.only(n).follow(g, "One node")
		c.only(n).follow(g, "Three nodes")
	}
	c.wantObjects(harness.Keelson)
	c.awaitStorageVersion("3.7.0") // it rises some seconds after the last etcd has gone
	c.only(c.nodes[0]).follow(g, "Three nodes back")
	c.awaitStorageVersion("3.6.0")
	for _, n := range c.nodes {
		c.only(n).follow(g, "Back to etcd")
	}
	c.wantObjects(harness.Etcd36)
}

func copyRunning(t *testing.T, g *guide) {
	c := startControlPlane(t, harness.Etcd36, 1)
	c.follow(g, "Prepare")
	c.follow(g, "A copy of a running cluster")
	c.wantObjects(harness.Keelson)
	c.nodes[0].put("/registry/pods/default/new", "since")
	c.objects = c.nodes[0].list()
	c.follow(g, "Back to etcd")
	c.wantObjects(harness.Etcd36)
}

// migrateK3s starts from the files of test/restore, where the whole content is compared.
func migrateK3s(t *testing.T, g *guide) {
	n := newNode(t, harness.New(t, harness.Keelson, harness.Options{}), t.TempDir())
	for _, suffix := range []string{"", "-wal"} {
		n.write("/var/lib/rancher/k3s/server/db/state.db"+suffix, read(t, "../restore/testdata/kine.db"+suffix))
	}
	c := &controlPlane{T: t, nodes: []*node{n}}
	c.follow(g, "k3s with SQLite")
	var kine struct{ Keys map[string]any }
	if err := json.Unmarshal([]byte(read(t, "../restore/testdata/kine.json")), &kine); err != nil {
		t.Fatal(err)
	}
	objects := n.list()
	for key := range kine.Keys {
		if objects[key] == "" {
			t.Errorf("keelson does not have %s", key)
		}
	}
	if config := read(t, n.path("/etc/rancher/k3s/config.yaml")); config != "datastore-endpoint: "+n.server.URL()+"\n" {
		t.Errorf("k3s would start with %q", config)
	}
	c.follow(g, "Another directory")
}

// migrateK3sEtcd runs an etcd in the directory in which k3s runs its own.
func migrateK3sEtcd(t *testing.T, g *guide) {
	const folder = "/var/lib/rancher/k3s/server/db/etcd"
	n := newNode(t, harness.Start(t, harness.Etcd36, harness.Options{}), t.TempDir())
	n.link(n.server.DataDir(), folder)
	n.put("/registry/pods/default/p", "pod")
	c := &controlPlane{T: t, nodes: []*node{n}, objects: n.list()}
	n.server.Stop()
	n.write(pki+"/server.crt", "") // by which the walk knows a node that has kubectl
	c.follow(g, "k3s with etcd")
	c.runAll(slices.Concat(g.read(t, "k3s with SQLite")[1:]...))
	c.wantObjects(harness.Keelson)
	if _, err := os.Lstat(n.path(folder)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("k3s would use its own etcd: %v", err)
	}
}

// awaitStorageVersion waits for what the reader of a table waits for.
func (c *controlPlane) awaitStorageVersion(version string) {
	c.Helper()
	for _, n := range c.nodes {
		client := n.server.Client(c.T)
		for {
			status, err := client.Status(c.Context(), n.server.Endpoint())
			if err != nil {
				c.Fatal(err)
			}
			if status.StorageVersion == version {
				break
			}
			<-time.After(50 * time.Millisecond)
		}
	}
}
