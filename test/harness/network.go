// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package harness

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

// isolatedEnv is set if the test binary runs in its own network namespace.
const isolatedEnv = "KEELSON_ISOLATED"

// Isolated returns true if the test runs in its own network namespace and may create networks. Otherwise it runs the
// test again in a process with its own namespace, passes on a failure, and returns false. The test must then return.
// Without root, the test is skipped.
func Isolated(t *testing.T) bool {
	t.Helper()
	if os.Getenv(isolatedEnv) != "" {
		return true
	}
	if os.Getuid() != 0 {
		t.Skip("network namespaces need root")
	}
	if _, err := exec.LookPath("ip"); err != nil {
		t.Skip("network namespaces need ip, of Debian's package iproute2")
	}
	Build(t, KeelsonServer) // the namespace has no access to the module proxy
	args := append(os.Args[1:], "-test.run=^"+t.Name()+"$", "-test.v", "-test.count=1", "-test.testlogfile=")
	cmd := exec.CommandContext(t.Context(), os.Args[0], args...)
	cmd.Env = append(os.Environ(), isolatedEnv+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	output, err := cmd.CombinedOutput()
	t.Logf("in a network namespace:\n%s", output)
	if err != nil {
		t.Errorf("in a network namespace: %v", err)
	}
	return false
}

// Network is a switch with hosts, in the namespace of an isolated test. The test itself is connected to the switch,
// too.
type Network struct {
	hosts    []*Host
	cuts     [][2]*Host // from, to
	filtered []*Host    // by CutLarge
}

// Host is a network namespace with an address.
type Host struct {
	Address string
	network *Network
	name    string // of the namespace
}

const (
	bridge     = "keelson0"
	subnet     = "10.213.0."
	testsHost  = subnet + "254/24"
	mostOfHost = 250
)

// NewNetwork creates the network of an isolated test.
func NewNetwork(t testing.TB) *Network {
	t.Helper()
	if os.Getenv(isolatedEnv) == "" {
		t.Fatal("harness: networks are for isolated tests")
	}
	ip(t, "link", "set", "lo", "up")
	ip(t, "link", "add", bridge, "type", "bridge")
	ip(t, "address", "add", testsHost, "dev", bridge)
	ip(t, "link", "set", bridge, "up")
	return &Network{}
}

// AddHost adds a host to the network.
func (n *Network) AddHost(t testing.TB) *Host {
	t.Helper()
	i := len(n.hosts) + 1
	if i > mostOfHost {
		t.Fatal("harness: the network is full")
	}
	h := &Host{
		Address: fmt.Sprintf("%s%d", subnet, i), network: n,
		name: fmt.Sprintf("keelson-%d-%d", os.Getpid(), i),
	}
	link := fmt.Sprintf("host%d", i)
	ip(t, "netns", "add", h.name)
	t.Cleanup(func() { ip(t, "netns", "delete", h.name) })
	ip(t, "link", "add", link, "type", "veth", "peer", "name", "eth0", "netns", h.name)
	ip(t, "link", "set", link, "master", bridge, "up")
	ip(t, "-n", h.name, "address", "add", h.Address+"/24", "dev", "eth0")
	ip(t, "-n", h.name, "link", "set", "eth0", "up")
	ip(t, "-n", h.name, "link", "set", "lo", "up")
	n.hosts = append(n.hosts, h)
	return h
}

// command returns a command line that runs the given one on the host.
func (h *Host) command(command []string) []string {
	return append([]string{"ip", "netns", "exec", h.name}, command...)
}

// On returns the host on which the server runs.
func (s *Server) On() *Host { return s.opts.On }

// Cut drops all packets from one host to another. Packets in the other direction still arrive. The hosts don't notice
// it, because the packets go to an Ethernet address that nobody has.
func (n *Network) Cut(t testing.TB, from, to *Host) {
	t.Helper()
	ip(t, "-n", from.name, "neighbour", "replace", to.Address, "dev", "eth0", "lladdr", "02:00:00:00:00:01", "nud", "permanent")
	n.cuts = append(n.cuts, [2]*Host{from, to})
}

// Heal reverts all cuts.
func (n *Network) Heal(t testing.TB) {
	t.Helper()
	for _, c := range n.cuts {
		ip(t, "-n", c[0].name, "neighbour", "delete", c[1].Address, "dev", "eth0")
	}
	for _, h := range n.filtered {
		ip(t, "netns", "exec", h.name, "nft", "flush", "ruleset")
	}
	n.cuts, n.filtered = nil, nil
}

// ip runs iproute2's ip. If it fails, the test fails.
func ip(t testing.TB, args ...string) {
	t.Helper()
	output, err := exec.Command("ip", args...).CombinedOutput()
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		t.Fatalf("harness: ip %s: %v: %s", strings.Join(args, " "), err, output)
	} else if err != nil {
		t.Fatalf("harness: %v", err)
	}
}
