// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package rig

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestMain(m *testing.M) {
	Main(m)
}

func TestNodeIsIsolated(t *testing.T) {
	c := Boot(t, 1)
	n := c.Nodes[0]
	for _, dir := range []string{"/proc/sys", "/sys", "/dist", "/manifests"} {
		n.Run(t, "findmnt --noheadings --output VFS-OPTIONS "+dir+" | grep ^ro")
	}
	if devices := n.Run(t, "find /dev -type b"); devices != "" {
		t.Errorf("the node has block devices:\n%s", devices)
	}
	// The switch is the node's gateway.
	routes, err := exec.CommandContext(t.Context(), "ip", "-n", "keelson-"+filepath.Base(c.dir), "route").Output()
	must(t, err)
	if !strings.HasPrefix(string(routes), "10.0.0.0/24 dev switch") || strings.Count(string(routes), "\n") != 1 {
		t.Errorf("the switch leads elsewhere:\n%s", routes)
	}

	n.Run(t, "echo changed | tee -a /etc/passwd /usr/lib/os-release")
	c.Add(t).Run(t, "! grep changed /etc/passwd /usr/lib/os-release")
}

func TestKilledTestLeavesNothing(t *testing.T) {
	const childVariable = "KEELSON_RIG_CHILD"
	if os.Getenv(childVariable) != "" {
		c := Boot(t, 1)
		_, err := fmt.Fprintln(os.Stdout, c.dir)
		must(t, err)
		c.Nodes[0].Run(t, "sleep 1d")
	}
	prepare(t)
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), childVariable+"=1")
	output, err := child.StdoutPipe()
	must(t, err)
	must(t, child.Start())
	line, err := bufio.NewReader(output).ReadString('\n')
	must(t, err)
	dir := strings.TrimSpace(line)

	traces := func() string {
		find := exec.CommandContext(t.Context(), "find", "/run/netns", "/sys/fs/cgroup", "-name", "keelson-"+filepath.Base(dir)+"*")
		found, _ := find.Output() // other cgroups come and go meanwhile
		if _, err := os.Stat(filepath.Dir(dir)); err == nil {
			return string(found) + dir
		}
		return string(found)
	}
	if before := traces(); !strings.Contains(before, "/run/netns/") || !strings.Contains(before, "/sys/fs/cgroup/") {
		t.Fatalf("the node of %q has only these traces:\n%s", dir, before)
	}
	must(t, child.Process.Kill())
	_ = child.Wait() // says that it was killed
	for end := time.Now().Add(limit); traces() != ""; time.Sleep(time.Second) {
		if time.Now().After(end) {
			t.Fatalf("these are left:\n%s", traces())
		}
	}
}
