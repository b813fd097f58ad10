// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package docs

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"keelson.io/keelson/test/harness"
	"keelson.io/keelson/test/internal/guide"
)

// startHealing starts three members with the setting for --auto-join that the package's file has.
func startHealing(t *testing.T, g *guide.Page) *controlPlane {
	t.Helper()
	c := startOperations(t, g, 3)
	line := regexp.MustCompile(`(?m)^#(ETCD_AUTO_JOIN=.*\n)`).FindStringSubmatch(read(t, "../../manifests/systemd/default"))
	if line == nil {
		t.Fatal("the settings of the unit have no line for --auto-join")
	}
	var all harness.Members
	for _, n := range c.nodes {
		all = append(all, n.server)
	}
	for _, n := range c.nodes {
		n.write(settings, read(t, n.path(settings))+line[1]+"ETCD_INITIAL_CLUSTER="+all.Cluster()+"\n")
	}
	c.restart()
	return c
}

// loseDisk kills the server, and leaves its data directory empty.
func (n *node) loseDisk() {
	n.Helper()
	n.server.Kill()
	if err := os.RemoveAll(n.server.DataDir() + "/member"); err != nil {
		n.Fatal(err)
	}
}

// awaitVoters waits until each node is a voter, and the cluster has no other member.
func (c *controlPlane) awaitVoters() {
	c.Helper()
	for end := time.Now().Add(2 * time.Minute); ; <-time.After(200 * time.Millisecond) {
		list, err := c.nodes[0].command("etcdctl member list").Output()
		if strings.Count(string(list), "\n") == len(c.nodes) && strings.Count(string(list), ", false\n") == len(c.nodes) {
			return
		}
		if time.Now().After(end) {
			c.Fatalf("the members are %s, %v", list, err)
		}
	}
}

// healQuorum loses the data of two of three members with --auto-join. Both are started again before the survivor is
// recovered, and must wait for it.
func healQuorum(t *testing.T, g *guide.Page) {
	c := startHealing(t, g)
	c.ageInFolder()
	for _, n := range c.nodes[1:] {
		n.loseDisk()
	}
	for _, n := range c.nodes[1:] {
		n.run(g.Steps(t, "Replace a member")[0][0])
	}
	for _, n := range c.nodes[1:] {
		for end := time.Now().Add(time.Minute); !strings.Contains(n.server.Log(), "waiting to bootstrap or join"); <-time.After(50 * time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("%s does not wait", n.server.Name())
			}
		}
	}
	c.only(c.nodes[0]).recoverByHand()
	c.awaitVoters()
	c.wantObjects(harness.Keelson)
}
