// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package rig

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"keelson.io/keelson/internal/buildinfo"
)

var hold = flag.Duration("hold", 0, "keep the nodes of a failed test for this time, and print how to enter them")

// The files of the release, as a script on a node names them.
const (
	Package  = "keelson_" + buildinfo.Version + "_amd64.deb"
	ImageTar = "etcd-" + Tag + ".oci.tar"
	Chart    = "keelson-" + buildinfo.Version + ".tgz"
)

// Cluster is a network of up to nine nodes. They are removed when the test that has booted them ends.
type Cluster struct {
	Nodes []*Node
	// Share is the directory on the machine that is /share on each node.
	Share string

	dir string
}

// Boot returns a cluster of nodes on which nothing is installed. Without the files of a release, it skips the test.
func Boot(t testing.TB, nodes int) *Cluster {
	t.Helper()
	prepare(t)
	dir := clusterDir(t)
	c := &Cluster{dir: dir, Share: filepath.Join(dir, "share")}
	t.Cleanup(func() {
		if t.Failed() {
			c.explain(t)
		}
		must(t, run(host(lasting(t), "remove", dir)))
	})
	for range nodes {
		c.Add(t)
	}
	return c
}

// clusterDir makes the directory of a cluster. Its name is a part of those of its network namespaces and cgroups.
func clusterDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp(machine.clusters, "")
	must(t, err)
	must(t, os.Mkdir(filepath.Join(dir, "share"), 0o755))
	must(t, os.Symlink(machine.base, filepath.Join(dir, "base")))
	must(t, os.Symlink(machine.dist, filepath.Join(dir, "dist")))
	must(t, os.Symlink(filepath.Join(machine.checkout, "manifests"), filepath.Join(dir, "manifests")))
	return dir
}

// Add boots another node.
func (c *Cluster) Add(t testing.TB) *Node {
	t.Helper()
	number := strconv.Itoa(len(c.Nodes) + 1)
	n := &Node{Name: "n" + number, Address: "10.0.0." + number, cluster: c.dir, number: number}
	c.Nodes = append(c.Nodes, n)
	n.Boot(t)
	return n
}

// explain prints the logs of the nodes.
func (c *Cluster) explain(t testing.TB) {
	t.Helper()
	ctx, cancel := context.WithTimeout(lasting(t), time.Minute)
	defer cancel()
	for _, n := range c.Nodes {
		logs, _ := n.host(ctx, "exec", "rig-logs").CombinedOutput() // of a node that is down, runc says so
		t.Logf("The logs of %s:\n%s", n.Name, logs)
	}
	if *hold > 0 {
		fmt.Fprintf(os.Stderr, "%s has failed. To enter n1: %s exec %s 1 bash\n", t.Name(), script("host"), c.dir)
		<-time.After(*hold)
	}
}
