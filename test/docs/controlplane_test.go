// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package docs

import (
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/test/harness"
	"keelson.io/keelson/test/internal/guide"
)

// controlPlane are the machines on which an operator runs commands.
type controlPlane struct {
	*testing.T
	nodes   []*node
	objects map[string]string // that its store has

	certificates *certificates
}

// kubeadmFlags are flags that kubeadm gives an etcd 3.6.
var kubeadmFlags = []string{"--feature-gates=InitialCorruptCheck=true", "--snapshot-count=10000", "--watch-progress-notify-interval=5s"}

// startControlPlane starts etcd or keelson with the certificates and flags of kubeadm, and writes objects.
func startControlPlane(t *testing.T, kind harness.Kind, members int) *controlPlane {
	t.Helper()
	return startIn(t, t.TempDir(), kind, members)
}

// startIn does the same, with all files of all nodes below dir.
func startIn(t *testing.T, dir string, kind harness.Kind, members int) *controlPlane {
	t.Helper()
	files := filepath.Join(dir, "pki/etcd")
	c := &controlPlane{T: t, certificates: newCertificates(t, files)}
	options := harness.Options{DataDir: dir, TLS: c.certificates.client, Args: append([]string{
		"--cert-file=" + files + "/server.crt", "--key-file=" + files + "/server.key",
		"--client-cert-auth=true", "--trusted-ca-file=" + files + "/ca.crt",
	}, kubeadmFlags...)}
	servers := harness.StartMembers(t, kind, members, options, nil)
	for i, s := range servers {
		n := newNode(t, s, filepath.Join(dir, s.Name()+".root"))
		n.link(filepath.Dir(files), filepath.Dir(pki))
		for variable, file := range map[string]string{"CACERT": "ca.crt", "CERT": "server.crt", "KEY": "server.key"} {
			n.run("export ETCDCTL_" + variable + "=" + pki + "/" + file)
		}
		n.write(apiManifest, "kube-apiserver")
		data := dataDir
		if kind != harness.Keelson {
			data = "/var/lib/etcd"
		}
		n.link(s.DataDir(), data)
		flags := append([]string{
			"--name=" + s.Name(), "--data-dir=" + n.path(data),
			"--initial-cluster=" + servers[i:].Cluster(), // kubeadm lists those that exist; the last was the first
		}, options.Args...)
		if kind == harness.Keelson {
			n.write(settings, variables(flags))
		} else {
			n.pod = true
			n.write(etcdManifest, "spec:\n  containers:\n  - command:\n    - etcd\n    - "+strings.Join(flags, "\n    - ")+"\n    image: etcd\n")
		}
		c.nodes = append(c.nodes, n)
	}
	for _, n := range c.nodes {
		n.knows(c.nodes)
	}
	c.fill()
	return c
}

// variables returns flags as the settings of keelson's unit.
func variables(flags []string) string {
	var text strings.Builder
	for _, flag := range flags {
		name, value, _ := strings.Cut(strings.TrimPrefix(flag, "--"), "=")
		fmt.Fprintf(&text, "ETCD_%s=%s\n", strings.ToUpper(strings.ReplaceAll(name, "-", "_")), value)
	}
	return text.String()
}

// fill writes objects, one of them with a lease, and compacts a part of the history.
func (c *controlPlane) fill() {
	c.Helper()
	client := c.nodes[0].server.Client(c.T)
	lease, err := client.Grant(c.Context(), 600)
	if err != nil {
		c.Fatal(err)
	}
	for i := range 60 {
		c.nodes[0].put(fmt.Sprint("/registry/pods/default/", i%20), fmt.Sprint("pod ", i))
	}
	r := c.nodes[0].put("/registry/events/default/e", "event", clientv3.WithLease(lease.ID))
	if _, err := client.Compact(c.Context(), r.Header.Revision-10); err != nil {
		c.Fatal(err)
	}
	c.objects = c.nodes[0].list()
}

// only returns the control plane as an operator sees it who works on one node.
func (c *controlPlane) only(n *node) *controlPlane {
	one := *c
	one.nodes = []*node{n}
	return &one
}

// follow runs the commands under a heading, each on all nodes before the next.
func (c *controlPlane) follow(g *guide.Page, heading string) {
	c.Helper()
	c.runAll(slices.Concat(g.Steps(c.T, heading)...))
}

// runAll runs each command on all nodes before the next.
func (c *controlPlane) runAll(commands []string) {
	c.Helper()
	for _, command := range commands {
		for _, n := range c.nodes {
			n.run(command)
		}
		for _, n := range c.nodes {
			n.await()
		}
	}
}

// wantObjects checks that each node runs a server of this kind, with the objects of the beginning.
func (c *controlPlane) wantObjects(kind harness.Kind) {
	c.Helper()
	for _, n := range c.nodes {
		if got := n.list(); n.server.Kind() != kind || fmt.Sprint(got) != fmt.Sprint(c.objects) {
			c.Errorf("%s runs %s, and has\n%v\nwant\n%v", n.server.Name(), n.server.Kind(), got, c.objects)
		}
	}
}

// certificates are files of kubeadm, and the authority that has signed them.
type certificates struct {
	authority *harness.Authority
	dir       string
	client    *tls.Config
}

func newCertificates(t *testing.T, dir string) *certificates {
	t.Helper()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	c := &certificates{authority: harness.NewAuthority(t, "etcd-ca"), dir: dir}
	harness.WriteFile(t, filepath.Join(dir, "ca.crt"), c.authority.PEM())
	c.client = c.authority.Client(c.renew(t, "all", time.Now().Add(time.Hour)))
	return c
}

// renew replaces certificates as "kubeadm certs renew" does, and returns the last. The name is kubeadm's, or all.
func (c *certificates) renew(t *testing.T, name string, ends time.Time) harness.Pair {
	t.Helper()
	var pair harness.Pair
	for _, file := range []struct{ name, path string }{
		{"etcd-server", "server"}, {"apiserver-etcd-client", "../apiserver-etcd-client"},
	} {
		if name == "all" || name == file.name {
			pair = c.authority.Issue(harness.Leaf{CN: "node", Hosts: []string{"127.0.0.1"}, Ends: ends})
			harness.WriteFile(t, filepath.Join(c.dir, file.path+".crt"), []byte(read(t, pair.CertFile)))
			harness.WriteFile(t, filepath.Join(c.dir, file.path+".key"), []byte(read(t, pair.KeyFile)))
		}
	}
	return pair
}
