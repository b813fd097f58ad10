// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package rig

import (
	"strings"
	"testing"
)

// Configure sets a node that has the package up as a member, by the commented lines of /etc/default/keelson: with TLS
// and --auto-join. It puts etcdctl into /usr/local/bin, and does not start keelson.
func (c *Cluster) Configure(t testing.TB, n *Node, settings ...string) {
	t.Helper()
	var members []string
	for _, member := range c.Nodes {
		members = append(members, member.Name+"=https://"+member.Address+":2380")
	}
	n.Run(t, `ln -sf /dist/linux-amd64/etcdctl /usr/local/bin/
rig-certificates
sed -i -E -e '/^#ETCD_(AUTO_JOIN|NAME|INITIAL_|LISTEN_|ADVERTISE_|PEER_|CERT_|KEY_|TRUSTED_|CLIENT_CERT_)/s/^#//' \
  -e 's/^ETCD_NAME=.*/ETCD_NAME=`+n.Name+`/; s/10\.0\.0\.1:/`+n.Address+`:/' \
  -e 's|^ETCD_INITIAL_CLUSTER=.*|ETCD_INITIAL_CLUSTER=`+strings.Join(members, ",")+`|' /etc/default/keelson
cat >> /etc/default/keelson <<'END'
`+strings.Join(settings, "\n")+"\nEND")
}

// StartUnits enables and starts keelson on all nodes, and waits until each member is ready.
func (c *Cluster) StartUnits(t testing.TB) {
	t.Helper()
	for _, n := range c.Nodes {
		n.Run(t, "systemctl enable --now --no-block keelson") // the start ends only when a quorum runs
	}
	for _, n := range c.Nodes {
		n.Wait(t, "systemctl is-active keelson; curl -fsS http://127.0.0.1:2381/readyz")
	}
}
