// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
)

// canMakeSick returns what -sick lacks on this machine.
func canMakeSick() error {
	for _, program := range []string{"ip", "nft"} {
		if _, err := exec.LookPath(program); err != nil || os.Geteuid() != 0 {
			return errors.New("-sick needs root, ip and nft: nothing was measured")
		}
	}
	return nil
}

const sickMembers = 3

// sickCluster is three members, each in a network namespace. Clients use Unix sockets, which no partition cuts.
type sickCluster struct {
	peer *peer
	// seeded gives the members what the faults of a schedule need: a file system each, and mutual TLS between them.
	seeded bool

	dir     string
	members [sickMembers]*sickMember
	client  *clientv3.Client // has all endpoints
	undo    []func() error   // for close
}

// runIP runs iproute2's ip once for each line of arguments.
func runIP(lines ...string) error {
	for _, line := range lines {
		if said, err := exec.Command("ip", strings.Fields(line)...).CombinedOutput(); err != nil {
			return fmt.Errorf("ip %s: %w: %s", line, err, said)
		}
	}
	return nil
}

func (c *sickCluster) onClose(undo func() error) { c.undo = append(c.undo, undo) }

// namespace returns the name of a member's network namespace, or of the switch's.
func (c *sickCluster) namespace(of string) string {
	return "keelson-" + filepath.Base(c.dir) + "-" + of
}

// connect makes the namespaces, and the members in them.
func (c *sickCluster) connect() error {
	hub := "-n " + c.namespace("hub")
	namespaces := []string{c.namespace("hub")}
	lines := []string{hub + " link add hub up type bridge"}
	for i := range c.members {
		name := fmt.Sprint("m", i+1)
		dir := filepath.Join(c.dir, name)
		m := &sickMember{namespace: c.namespace(name), address: fmt.Sprint("10.213.0.", i+1)}
		m.place = place{name: name, dataDir: dir, client: dir + ".sock", member: m.address + ":2380", quota: quotaBytes}
		c.members[i] = m
		namespaces = append(namespaces, m.namespace)
		host := "-n " + m.namespace
		lines = append(lines, hub+" link add "+name+" up master hub type veth peer name eth0 netns "+m.namespace,
			host+" address add "+m.address+"/24 dev eth0", host+" link set eth0 up", host+" link set lo up")
	}
	for _, name := range namespaces {
		if err := runIP("netns add " + name); err != nil {
			return err
		}
		c.onClose(func() error { return runIP("netns delete " + name) })
	}
	return runIP(lines...)
}

// equip makes the file systems and the certificates of a seeded cluster.
func (c *sickCluster) equip() error {
	var addresses []net.IP
	for _, m := range c.members {
		addresses = append(addresses, net.ParseIP(m.address))
	}
	var cas [2]*identity
	for i := range cas {
		dir, err := os.MkdirTemp(c.dir, "ca")
		if err != nil {
			return err
		}
		if cas[i], err = newIdentity(dir, addresses...); err != nil {
			return err
		}
	}
	for _, m := range c.members {
		if err := m.mountDisk(); err != nil {
			return err
		}
		c.onClose(func() error { return unix.Unmount(m.dataDir, unix.MNT_DETACH) })
		m.oldCA = cas[0]
		m.newCA = cas[1]
		if err := m.writeFiles(peerFiles{}); err != nil {
			return err
		}
	}
	return nil
}

// command returns the command line of member i.
func (c *sickCluster) command(i int) []string {
	var places []place
	for _, m := range c.members {
		places = append(places, m.place)
	}
	command := []string{c.peer.binary}
	peerScheme := "http://"
	if c.seeded {
		command = append(command, c.members[i].peerTLSArgs()...)
		peerScheme = "https://"
	}
	schemes := strings.NewReplacer("http:///", "unix:///", "http://", peerScheme)
	for _, arg := range c.peer.args(places, i) {
		command = append(command, schemes.Replace(arg))
	}
	return command
}

// quickReconnect keeps gRPC's random and growing pauses out of the time that a member needs to come back.
var quickReconnect = grpc.WithConnectParams(grpc.ConnectParams{
	Backoff:           backoff.Config{BaseDelay: 200 * time.Millisecond, Multiplier: 1, MaxDelay: 200 * time.Millisecond},
	MinConnectTimeout: 20 * time.Second,
})

// newClient returns a client of etcd's library that close ends.
func (c *sickCluster) newClient(endpoints ...string) (*clientv3.Client, error) {
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, Logger: zap.NewNop(), DialOptions: []grpc.DialOption{quickReconnect}})
	if err == nil {
		c.onClose(client.Close)
	}
	return client, err
}

// start makes the cluster below dir. It returns when the first member has the Secret only in its file, and the given
// one leads. Call close also after an error.
func (c *sickCluster) start(ctx context.Context, dir string, leader int) (err error) {
	ctx, cancel := context.WithTimeout(ctx, healthyTimeout)
	defer cancel()
	if c.dir, err = os.MkdirTemp(dir, ""); err != nil {
		return err
	}
	if err := c.connect(); err != nil {
		return err
	}
	if c.seeded {
		if err := c.equip(); err != nil {
			return err
		}
	}
	var endpoints []string
	for i, m := range c.members {
		m.command = c.command(i)
		if err := m.start(); err != nil {
			return err
		}
		c.onClose(func() error { return m.process.kill() })
		endpoints = append(endpoints, m.endpoint())
	}
	if c.client, err = c.newClient(endpoints...); err != nil {
		return err
	}
	if err := c.useAll(ctx); err != nil {
		return err
	}
	if _, err := c.client.Put(ctx, secretKey, secretValue); err != nil {
		return err
	}
	first := c.members[0]
	if err := errors.Join(c.useAll(ctx), first.process.stop(), first.start(), c.useAll(ctx)); err != nil {
		return err
	}
	status, err := c.client.Status(ctx, endpoints[leader])
	if err != nil {
		return err
	}
	for err = rpctypes.ErrNotLeader; errors.Is(err, rpctypes.ErrNotLeader); { // each attempt goes to the next member
		_, err = c.client.MoveLeader(ctx, status.Header.MemberId)
	}
	return errors.Join(err, c.useAll(ctx))
}

// useAll writes for a second at least, and until each member has answered the client.
func (c *sickCluster) useAll(ctx context.Context) error {
	answered := map[uint64]bool{}
	for n := 0; n < sickRate || len(answered) < sickMembers; n++ {
		if response, err := c.client.Put(ctx, "/filler", sickValue); err == nil { // an election may fail it
			answered[response.Header.MemberId] = true
		}
		if err := errors.Join(sleep(ctx, time.Second/sickRate), c.exited()); err != nil {
			return err
		}
	}
	return nil
}

// exited returns the end of the log of a member that does not run.
func (c *sickCluster) exited() error {
	for _, m := range c.members {
		if !m.process.runs() {
			return m.process.logTail()
		}
	}
	return nil
}

// close takes everything down, and leaves the members' logs in the directory.
func (c *sickCluster) close() error {
	var errs []error
	for _, undo := range slices.Backward(c.undo) {
		errs = append(errs, undo())
	}
	return errors.Join(errs...)
}

// set gives all members their symptoms, and starts those that have exited.
func (c *sickCluster) set(want [sickMembers]symptoms) error {
	before := c.firewall()
	for i, m := range c.members {
		if err := m.set(want[i]); err != nil {
			return err
		}
	}
	script := c.firewall()
	if script == before {
		return nil
	}
	var lines []string
	for _, m := range c.members {
		lines = append(lines, "netns exec "+m.namespace+" nft "+script)
	}
	return runIP(lines...)
}

// firewall returns the script of nft by which each member drops packets. Their senders do not notice it.
func (c *sickCluster) firewall() string {
	script := "flush ruleset; add table ip cut; add chain ip cut in { type filter hook input priority 0; }"
	drop := func(field, address, match string) {
		if match != "" {
			script += fmt.Sprintf("; add rule ip cut in ip %s %s %s drop", field, address, match)
		}
	}
	for _, m := range c.members {
		drop("daddr", m.address, m.has.loses.to)
		drop("saddr", m.address, m.has.loses.from)
	}
	return script
}
