// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// canMakeSick returns what -sick lacks on this machine.
func canMakeSick() error {
	for _, program := range []string{"ip", "nft", "strace"} {
		if _, err := exec.LookPath(program); err != nil || os.Geteuid() != 0 {
			return errors.New("-sick needs root, ip, nft and strace: nothing was measured")
		}
	}
	return nil
}

// sickCluster is three members, each in a network namespace. Clients use Unix sockets, which no partition cuts. The
// first member is the one that falls sick.
type sickCluster struct {
	peer       *peer
	dir        string
	places     []place
	namespaces []string // of the switch, and then of the members
	processes  []*process
	client     *clientv3.Client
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

// connect makes the namespaces, and the places in them.
func (c *sickCluster) connect() error {
	for i := range 4 {
		name := fmt.Sprintf("keelson-%s-%d", filepath.Base(c.dir), i)
		if err := runIP("netns add " + name); err != nil {
			return err
		}
		c.namespaces = append(c.namespaces, name)
	}
	hub := "-n " + c.namespaces[0]
	lines := []string{hub + " link add hub up type bridge"}
	for i, namespace := range c.namespaces[1:] {
		name := fmt.Sprint("m", i+1)
		address := fmt.Sprint("10.213.0.", i+1)
		host := "-n " + namespace
		lines = append(lines, hub+" link add "+name+" up master hub type veth peer name eth0 netns "+namespace,
			host+" address add "+address+"/24 dev eth0", host+" link set eth0 up", host+" link set lo up")
		dir := filepath.Join(c.dir, name)
		c.places = append(c.places, place{name: name, dataDir: dir, client: dir + ".sock", member: address + ":2380", quota: quotaBytes})
	}
	return runIP(lines...)
}

func (c *sickCluster) endpoint(i int) string { return "unix://" + c.places[i].client }

func (c *sickCluster) startMember(i int) error {
	args := []string{"netns", "exec", c.namespaces[i+1], c.peer.binary}
	for _, arg := range c.peer.args(c.places, i) {
		args = append(args, strings.Replace(arg, "http:///", "unix:///", 1))
	}
	return c.run(c.places[i].name, "ip", args...)
}

// run starts a process that close ends.
func (c *sickCluster) run(name, program string, args ...string) error {
	p, err := startProcess(filepath.Join(c.dir, name+".log"), program, args...)
	if err == nil {
		c.processes = append(c.processes, p)
	}
	return err
}

// start returns when the first member has the Secret only in its file, and leads or not.
func (c *sickCluster) start(ctx context.Context, leads bool) (err error) {
	ctx, cancel := context.WithTimeout(ctx, healthyTimeout)
	defer cancel()
	if err := c.connect(); err != nil {
		return err
	}
	if err := errors.Join(c.startMember(0), c.startMember(1), c.startMember(2)); err != nil {
		return err
	}
	c.client, err = clientv3.New(clientv3.Config{Endpoints: []string{c.endpoint(0), c.endpoint(1), c.endpoint(2)}, Logger: zap.NewNop()})
	if err != nil {
		return err
	}
	if _, err := c.client.Put(ctx, secretKey, secretValue); err != nil {
		return err
	}
	if err := errors.Join(c.useAll(ctx), c.processes[0].stop(), c.startMember(0), c.useAll(ctx)); err != nil {
		return err
	}
	leader := 1
	if leads {
		leader = 0
	}
	status, err := c.client.Status(ctx, c.endpoint(leader))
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
	for n := 0; n < sickRate || len(answered) < len(c.places); n++ {
		if response, err := c.client.Put(ctx, "/filler", sickValue); err == nil { // an election may fail it
			answered[response.Header.MemberId] = true
		}
		if err := sleep(ctx, time.Second/sickRate); err != nil {
			return err
		}
	}
	return nil
}

func (c *sickCluster) close() error {
	var errs []error
	if c.client != nil {
		errs = append(errs, c.client.Close())
	}
	for _, p := range slices.Backward(c.processes) {
		errs = append(errs, p.kill())
	}
	for _, name := range c.namespaces {
		errs = append(errs, runIP("netns delete "+name))
	}
	return errors.Join(append(errs, os.RemoveAll(c.dir))...)
}

func (c *sickCluster) hangSyncs() error {
	restarted := c.processes[len(c.processes)-1]
	return c.run("strace", "strace", "-o", os.DevNull, "-f", "-p", strconv.Itoa(restarted.cmd.Process.Pid),
		"-e", "trace=fsync,fdatasync", "-e", "inject=fsync,fdatasync:delay_enter=3600s")
}

// Matches of nft for the packets of the first member.
const (
	toFirstMember   = "ip daddr 10.213.0.1"
	fromFirstMember = "ip saddr 10.213.0.1"
)

// drop has all members drop the packets that match and are longer than some bytes. Their senders do not notice it.
func (c *sickCluster) drop(longer int, matches ...string) error {
	script := "add table ip cut; add chain ip cut in { type filter hook input priority 0; }"
	for _, match := range matches {
		script += fmt.Sprintf("; add rule ip cut in %s meta length > %d drop", match, longer)
	}
	var lines []string
	for _, namespace := range c.namespaces[1:] {
		lines = append(lines, "netns exec "+namespace+" nft "+script)
	}
	return runIP(lines...)
}

func (c *sickCluster) flipBit() error {
	files, err := filepath.Glob(filepath.Join(c.places[0].dataDir, "member", "snap", "*db"))
	if err != nil || len(files) != 1 {
		return errors.Join(fmt.Errorf("the stores are %v", files), err)
	}
	file, err := os.OpenFile(files[0], os.O_RDWR, 0)
	if err != nil {
		return err
	}
	content, err := io.ReadAll(file)
	places := regexp.MustCompile(secretValue).FindAllIndex(content, -1) // free pages may have copies
	if err == nil && len(places) == 0 {
		err = errors.New("the store lacks the Secret")
	}
	for i := 0; i < len(places) && err == nil; i++ {
		_, err = file.WriteAt([]byte{secretValue[0] ^ 1}, int64(places[i][0]))
	}
	return errors.Join(err, file.Close())
}
