// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"keelson.io/keelson/test/ports"
)

// ability is something that a row needs and not every peer has.
type ability uint8

const (
	keyValue ability = iota // put, get, list, count, simple transactions
	batching                // transactions of many puts
	watching
	maintaining // defragmentation
	restarting  // a start with the data of the last run
	clustering  // several members
	compacting  // at any rate, with or without a history of objects
	remembering // what compactions remove
	backingUp   // with or without a stored log
	replaying   // a stored log
	keepingWAL  // for keelsonctl --etcd-wal
)

// peer is a server to measure.
type peer struct {
	name      string
	binary    string
	abilities []ability
	// The package that the binary is built from, and the folder to build it in.
	buildPackage, buildDir string
	// args are the arguments for member i of a cluster.
	args func(cluster []place, i int) []string
}

// place is where a member is: its name, its data directory, and the loopback addresses where it serves
// clients and other members.
type place struct {
	name, dataDir, client, member string
	identity                      *identity // for mutual TLS on both addresses, or nil
	quota                         int64
}

// url returns the URL of one of the place's addresses.
func (m place) url(address string) string {
	if m.identity != nil {
		return "https://" + address
	}
	return "http://" + address
}

func (p *peer) can(a ability) bool { return slices.Contains(p.abilities, a) }

// quotaBytes is above what any row of 1 KiB stores.
const quotaBytes = 8 << 30

// etcdArgs are the flags that etcd and keelson share. All else is at its default.
func etcdArgs(cluster []place, i int) []string {
	var all []string
	for _, m := range cluster {
		all = append(all, m.name+"="+m.url(m.member))
	}
	m := cluster[i]
	args := []string{
		"--name=" + m.name,
		"--data-dir=" + m.dataDir,
		"--listen-client-urls=" + m.url(m.client),
		"--advertise-client-urls=" + m.url(m.client),
		"--listen-peer-urls=" + m.url(m.member),
		"--initial-advertise-peer-urls=" + m.url(m.member),
		"--initial-cluster=" + strings.Join(all, ","),
		"--quota-backend-bytes=" + strconv.FormatInt(m.quota, 10),
	}
	if id := m.identity; id != nil {
		for _, flag := range []string{"--", "--peer-"} {
			args = append(args, flag+"cert-file="+id.certFile, flag+"key-file="+id.keyFile,
				flag+"trusted-ca-file="+id.caFile, flag+"client-cert-auth")
		}
	}
	return args
}

func floorArgs(cluster []place, i int) []string {
	args := []string{"-data-dir=" + cluster[i].dataDir, "-listen=" + cluster[i].client}
	if id := cluster[i].identity; id != nil {
		args = append(args, "-cert-file="+id.certFile, "-key-file="+id.keyFile, "-trusted-ca-file="+id.caFile)
	}
	return args
}

// noHistoryArgs are those of a keelson that forgets what compactions remove, as etcd does.
func noHistoryArgs(cluster []place, i int) []string {
	return append(etcdArgs(cluster, i), "--history-retention=0")
}

// knownPeers are all there are.
func knownPeers() []*peer {
	everything := []ability{keyValue, batching, watching, maintaining, restarting, clustering, compacting}
	return []*peer{
		{name: "etcd", abilities: everything, buildPackage: "go.etcd.io/etcd/server/v3", buildDir: "..", args: etcdArgs},
		{name: "floor", abilities: []ability{keyValue, batching}, buildPackage: "./floor", buildDir: ".", args: floorArgs},
		{name: "keelson", abilities: append(everything, remembering, backingUp), buildPackage: "./cmd/keelson", buildDir: "..", args: etcdArgs},
		{name: "no-history", abilities: []ability{compacting}, buildPackage: "./cmd/keelson", buildDir: "..", args: noHistoryArgs},
		{name: "shipping", abilities: []ability{backingUp, replaying}, buildPackage: "./cmd/keelson", buildDir: "..", args: shippingArgs},
		{name: "etcd-wal", abilities: []ability{keepingWAL}, buildPackage: "go.etcd.io/etcd/server/v3", buildDir: "..", args: keepWALArgs},
		{name: "kine", abilities: []ability{keyValue, restarting}, buildPackage: kineModule, args: kineArgs},
	}
}

// knownPeer returns the peer of that name, or nil.
func knownPeer(name string) *peer {
	for _, p := range knownPeers() {
		if p.name == name {
			return p
		}
	}
	return nil
}

// otherKeelson returns a peer for a keelson that is built already. It is linked into dir, because a server's output
// is kept beside its binary.
func otherKeelson(name, binary, dir string) (*peer, error) {
	if knownPeer(name) != nil || !filepath.IsLocal(name) {
		return nil, fmt.Errorf("%s needs another name than %q", binary, name)
	}
	binary, err := filepath.Abs(binary)
	if err == nil {
		_, err = exec.LookPath(binary)
	}
	if err != nil {
		return nil, fmt.Errorf("peer %s: %w", name, err)
	}
	p := knownPeer("keelson")
	p.name, p.binary = name, filepath.Join(dir, name)
	return p, os.Symlink(binary, p.binary)
}

// buildPeers builds the named peers into dir. Etcd and keelson are built by the project's module,
// whose go.mod says which etcd.
func buildPeers(ctx context.Context, names []string, dir string) ([]*peer, error) {
	var peers []*peer
	for _, name := range names {
		if name, binary, ok := strings.Cut(name, "="); ok {
			p, err := otherKeelson(name, binary, dir)
			if err != nil {
				return nil, err
			}
			peers = append(peers, p)
			continue
		}
		p := knownPeer(name)
		if p == nil {
			return nil, fmt.Errorf("no peer is called %q", name)
		}
		p.binary = filepath.Join(dir, p.name)
		build := exec.CommandContext(ctx, "go", "build", "-o", p.binary, p.buildPackage)
		if p.buildPackage == "./cmd/keelson" { // as its users build it
			p.binary = filepath.Join(dir, "keelson")
			build = exec.CommandContext(ctx, "make", "build", "BIN="+dir, "PROGRAMS="+p.buildPackage)
		}
		if p.buildPackage == kineModule {
			build = installKine(ctx, dir)
		}
		build.Dir = p.buildDir
		if output, err := build.CombinedOutput(); err != nil {
			return nil, fmt.Errorf("build %s: %w\n%s", name, err, output)
		}
		if p.can(replaying) || p.can(keepingWAL) {
			if err := buildKeelsonctl(ctx, dir); err != nil {
				return nil, err
			}
		}
		peers = append(peers, p)
	}
	return peers, nil
}

func buildKeelsonctl(ctx context.Context, dir string) error {
	return runToEnd(ctx, "make", "-C", "..", "build", "BIN="+dir, "PROGRAMS=./cmd/keelsonctl")
}

// freeAddress reserves a loopback address on which nobody listens.
func freeAddress() (string, error) {
	port, err := ports.Reserve()
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("127.0.0.1:%d", port), nil
}

// copyDir copies a data directory.
func copyDir(from, to string) error {
	if err := os.RemoveAll(to); err != nil {
		return err
	}
	err := os.CopyFS(to, os.DirFS(from))
	syscall.Sync() // or the kernel writes the copy to the disk while a row is measured
	return err
}
