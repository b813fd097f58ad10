// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package docs

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"keelson.io/keelson/test/harness"
	"keelson.io/keelson/test/internal/guide"
)

// Files of k3s.
const (
	k3sConfig = "/etc/rancher/k3s/config.yaml"
	k3sSQLite = "/var/lib/rancher/k3s/server/db/state.db"
	k3sEtcd   = "/var/lib/rancher/k3s/server/db/etcd"
)

// k3sFromSQLite starts from the files of test/restore, where the whole content is compared.
func k3sFromSQLite(t *testing.T, g *guide.Page) {
	n := newNode(t, harness.New(t, harness.Keelson, harness.Options{}), t.TempDir())
	for _, suffix := range []string{"", "-wal"} {
		n.write(k3sSQLite+suffix, read(t, "../restore/testdata/kine.db"+suffix))
	}
	c := &controlPlane{T: t, nodes: []*node{n}}
	c.follow(g, "From SQLite")
	var kine struct{ Keys map[string]any }
	if err := json.Unmarshal([]byte(read(t, "../restore/testdata/kine.json")), &kine); err != nil {
		t.Fatal(err)
	}
	c.objects = n.list()
	for key := range kine.Keys {
		if c.objects[key] == "" {
			t.Errorf("keelson does not have %s", key)
		}
	}
	if config := read(t, n.path(k3sConfig)); config != "datastore-endpoint: "+n.server.URL()+"\n" {
		t.Errorf("k3s would start with %q", config)
	}
	back := slices.Concat(g.Steps(t, "Roll back to k3s's etcd")...)
	c.runOnK3s(slices.DeleteFunc(back, func(command string) bool { return strings.HasPrefix(command, "cp ") }))
	c.wantObjects(harness.Etcd36)
}

// k3sFromEtcd moves the members of k3s's etcd to keelson, where they have other names, and back.
func k3sFromEtcd(servers int) func(*testing.T, *guide.Page) {
	return func(t *testing.T, g *guide.Page) {
		c := startK3s(t, servers)
		members := c.members()
		c.runOnK3s(slices.Concat(g.Steps(t, "From k3s's etcd")...))
		c.nodes[0].put("/registry/pods/default/new", "since")
		c.objects = c.nodes[0].list()
		c.wantObjects(harness.Keelson)
		if got := c.members(); len(got) != servers || slices.Equal(got, members) {
			t.Errorf("keelson has the members %q, and etcd had %q", got, members)
		}

		back := g.Steps(t, "Roll back to k3s's etcd")
		c.runOnK3s(back[0])
		if servers > 1 {
			c.awaitStorageVersion("3.7.0")
			c.only(c.nodes[0]).follow(page(t, "docs/migrate.md"), "Roll back three nodes")
			c.awaitStorageVersion("3.6.0")
		}
		c.runOnK3s(slices.Concat(back[1:]...))
		c.wantObjects(harness.Etcd36)
		if got := c.members(); !slices.Equal(got, members) { // k3s waits for a member with its name and peer URL
			t.Errorf("etcd has the members %q, and had %q", got, members)
		}
		for _, n := range c.nodes {
			if config := read(t, n.path(k3sConfig)); config != "token: secret\n" {
				t.Errorf("k3s would start with %q", config)
			}
		}
	}
}

// startK3s runs an etcd where k3s runs its own, and writes the settings that the page leaves to the operator.
func startK3s(t *testing.T, servers int) *controlPlane {
	t.Helper()
	c := startControlPlane(t, harness.Etcd36, servers)
	var peers []string
	for i, n := range c.nodes {
		peers = append(peers, fmt.Sprintf("host%d=%s", i, n.server.PeerURL()))
	}
	for i, n := range c.nodes {
		n.pod = false
		if err := errors.Join(os.Remove(n.path(etcdManifest)), os.Remove(n.path(apiManifest))); err != nil {
			t.Fatal(err)
		}
		n.link(n.server.DataDir(), k3sEtcd)
		n.write(k3sEtcd+"/name", n.server.Name())
		n.write(k3sEtcd+"/config", "")
		n.write(k3sConfig, "token: secret\ndatastore-endpoint: "+n.server.URL()+"\ndatastore-cafile: ca.crt\n")
		n.write(settings, variables(append(c.serverFlags(),
			"--auto-join=true", fmt.Sprint("--name=host", i), "--initial-cluster="+strings.Join(peers, ","))))
	}
	return c
}

func (c *controlPlane) serverFlags() []string {
	if c.certificates == nil {
		return nil
	}
	dir := c.certificates.dir
	return []string{"--cert-file=" + dir + "/server.crt", "--key-file=" + dir + "/server.key", "--trusted-ca-file=" + dir + "/ca.crt"}
}

// runOnK3s is runAll with the part of k3s that runs an etcd: it does so if that has a log, under the name in its file.
func (c *controlPlane) runOnK3s(commands []string) {
	c.Helper()
	for _, command := range commands {
		for _, n := range c.nodes {
			if _, err := os.Stat(n.root + k3sEtcd + "/member/wal"); err != nil || !strings.HasSuffix(command, " k3s") {
				continue
			}
			n.server.Stop()
			if strings.HasPrefix(command, "systemctl start") {
				name, err := os.ReadFile(n.root + k3sEtcd + "/name")
				if err != nil {
					name = []byte("random")
				}
				n.server.ReplaceArgs(append(c.serverFlags(), "--data-dir="+n.root+k3sEtcd, "--name="+string(name))...)
				n.start(harness.Etcd36)
			}
		}
		c.runAll([]string{command})
	}
}

// members returns the names and peer URLs of the members.
func (c *controlPlane) members() (all []string) {
	c.Helper()
	list, err := c.nodes[0].server.Client(c.T).MemberList(c.Context())
	if err != nil {
		c.Fatal(err)
	}
	for _, member := range list.Members {
		all = append(all, fmt.Sprint(member.Name, member.PeerURLs))
	}
	slices.Sort(all)
	return all
}

// k3sRestore restores a write that only the WAL archive has.
func k3sRestore(servers int) func(*testing.T, *guide.Page) {
	return func(t *testing.T, g *guide.Page) {
		c := startControlPlane(t, harness.Keelson, servers)
		place := t.TempDir()
		for _, n := range c.nodes {
			if err := os.Remove(n.path("/bin/keelsonctl")); err != nil {
				t.Fatal(err)
			}
			n.link(harness.WithEtc(t, n.root+"/etc", harness.Build(t, harness.Keelsonctl)), "/bin/keelsonctl")
		}
		c.restart("--snapshot-schedule=@hourly", "--snapshot-log-interval=200ms", "--snapshot-dir="+place)
		c.nodes[0].putStored("first", place)
		c.nodes[0].putStored("last", place)
		c.objects = c.nodes[0].list()
		c.follow(g, "Restore")
		c.wantObjects(harness.Keelson)
	}
}
