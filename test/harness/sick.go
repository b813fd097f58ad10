// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package harness

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// need skips a test if a program is missing.
func need(t testing.TB, program, debianPackage string) {
	t.Helper()
	if _, err := exec.LookPath(program); err != nil || os.Getuid() != 0 {
		t.Skipf("needs root and %s, of Debian's package %s", program, debianPackage)
	}
}

// NoRefusals are the flags with which a keelson without a quorum answers as an etcd does.
var NoRefusals = []string{"--refuse-when-sick=false"}

// Hung is a delay of syncs that no test waits for.
const Hung = time.Hour

// DelaySyncs makes each fsync and fdatasync of a process take longer, until stop is called or the test ends.
func DelaySyncs(t testing.TB, pid int, delay time.Duration) (stop func()) {
	t.Helper()
	need(t, "strace", "strace")
	cmd := exec.CommandContext(t.Context(), "strace", "-o", os.DevNull, "-f", "-p", strconv.Itoa(pid), "-e", "trace=fsync,fdatasync",
		"-e", fmt.Sprintf("inject=fsync,fdatasync:delay_enter=%dms", delay.Milliseconds()))
	said, err := cmd.StderrPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatalf("harness: strace: %v", err)
	}
	stop = sync.OnceFunc(func() {
		_ = cmd.Process.Kill() // it may have ended with the process
		_ = cmd.Wait()         // says that it was killed
	})
	t.Cleanup(stop)
	if line, err := bufio.NewReader(said).ReadString('\n'); !strings.Contains(line, " attached") {
		t.Fatalf("harness: strace: %s %v", line, err)
	}
	return stop
}

// CutLarge drops the packets of more than 1200 bytes from one host to another, as a tunnel with a small MTU does.
func (n *Network) CutLarge(t testing.TB, from, to *Host) {
	t.Helper()
	need(t, "nft", "nftables")
	ip(t, "netns", "exec", to.name, "nft", "add table ip cut; add chain ip cut in { type filter hook input priority 0; }; "+
		"add rule ip cut in ip saddr "+from.Address+" meta length > 1200 drop")
	n.filtered = append(n.filtered, to)
}

// Client returns an etcd client that has the endpoints of all members, as kube-apiserver may.
func (m Members) Client(t testing.TB) *clientv3.Client {
	t.Helper()
	c := m[0].Client(t)
	c.SetEndpoints(m.Endpoints()...)
	return c
}

// LimitSending gives a host a link on which it can send so many Mbit a second.
func (h *Host) LimitSending(t testing.TB, mbit int) {
	t.Helper()
	ip(t, "netns", "exec", h.name,
		"tc", "qdisc", "add", "dev", "eth0", "root", "tbf", "rate", fmt.Sprint(mbit, "mbit"), "burst", "64kb", "latency", "50ms")
}
