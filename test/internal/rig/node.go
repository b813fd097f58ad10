// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package rig

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"keelson.io/keelson/test/internal/guide"
)

// limit is the time for a script or a wait. Only a hang reaches it.
const limit = 6 * time.Minute

// exports is the file with the environment variables that the operator has exported on a node.
const exports = "/etc/rig.exports"

// Node is a machine. Its scripts run in bash, as root and in /root, and end at the first command that fails. A script
// that leaves a process behind must redirect its output.
type Node struct {
	Name    string // n1
	Address string // 10.0.0.1

	cluster string
	number  string
}

func (n *Node) host(ctx context.Context, verb string, args ...string) *exec.Cmd {
	cmd := host(ctx, append([]string{verb, n.cluster, n.number}, args...)...)
	cmd.WaitDelay = time.Second // a process in the node may outlive runc, and keep its output open
	return cmd
}

func (n *Node) command(ctx context.Context, script string) *exec.Cmd {
	const start = "set -euo pipefail; [ ! -e " + exports + " ] || . " + exports + "; "
	return n.host(ctx, "exec", "bash", "-c", start+script)
}

// Boot starts a node that has crashed, and waits for containerd.
func (n *Node) Boot(t testing.TB) {
	t.Helper()
	n.log(t, "boots")
	must(t, run(n.host(t.Context(), "boot")))
}

// Crash ends all processes of the node at once.
func (n *Node) Crash(t testing.TB) {
	t.Helper()
	n.log(t, "crashes")
	must(t, run(n.host(t.Context(), "crash")))
}

// Lose is Crash with the loss of the disk. Boot then starts a new machine with the same name and address.
func (n *Node) Lose(t testing.TB) {
	t.Helper()
	n.log(t, "is lost")
	must(t, run(n.host(t.Context(), "erase")))
}

func (n *Node) log(t testing.TB, text string) {
	t.Helper()
	t.Logf("%s %s: %s", time.Now().UTC().Format(time.TimeOnly), n.Name, text)
}

// Run runs a script that must succeed, and returns its standard output without the space around it.
func (n *Node) Run(t testing.TB, script string) string {
	t.Helper()
	output, err := n.Try(t, script)
	must(t, err)
	return output
}

// Try is Run for a script that may fail. The error has both of its outputs.
func (n *Node) Try(t testing.TB, script string) (string, error) {
	t.Helper()
	n.log(t, script)
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	return n.output(n.command(ctx, script))
}

func (n *Node) output(cmd *exec.Cmd) (string, error) {
	var stderr strings.Builder
	cmd.Stderr = &stderr
	stdout, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("on %s: %w\n%s%s", n.Name, err, stdout, &stderr)
	}
	return strings.TrimSpace(string(stdout)), err
}

// Wait repeats a script until it succeeds, and returns as Run does.
func (n *Node) Wait(t testing.TB, script string) string {
	t.Helper()
	n.log(t, "until it succeeds: "+script)
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	var failure error
	for {
		output, err := n.output(n.command(ctx, script))
		if err == nil {
			return output
		}
		if ctx.Err() != nil {
			t.Fatalf("no success within %v: %v\nThe attempt before: %v", limit, err, failure)
		}
		failure = err
		time.Sleep(time.Second)
	}
}

// Follow runs steps of the manual as one script, and returns as Run does. What they export stays for all later scripts
// on this node, as in the operator's shell.
func (n *Node) Follow(t testing.TB, steps ...guide.Step) string {
	t.Helper()
	const keep = "\n(unset PWD OLDPWD SHLVL; export -p) > " + exports + ".new; mv " + exports + ".new " + exports
	script := strings.Join(slices.Concat(steps...), "\n")
	n.log(t, script)
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	// The operator does not see the failure of a command within a pipe.
	output, err := n.output(n.command(ctx, "set +o pipefail; "+script+keep))
	must(t, err)
	return output
}

// Write writes a file, and makes its directory.
func (n *Node) Write(t testing.TB, path, content string) {
	t.Helper()
	cmd := n.command(t.Context(), `mkdir -p "$(dirname "$0")"; cat > "$0"`)
	cmd.Args = append(cmd.Args, path)
	cmd.Stdin = strings.NewReader(content)
	must(t, run(cmd))
}
