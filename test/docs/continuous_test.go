// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package docs

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"keelson.io/keelson/test/agekey"
	"keelson.io/keelson/test/harness"
	"keelson.io/keelson/test/internal/guide"
)

// backUpContinuously archives the WAL of three members. A standby follows it.
func backUpContinuously(t *testing.T, g *guide.Page) {
	c := startFor(t, g, 3)
	place := t.TempDir()
	first := c.nodes[0]
	for _, n := range c.nodes {
		n.link(place, "/var/backups/keelson")
	}
	commands := g.Steps(t, "Back up to a directory")[0]
	c.runAll(replaced(commands[:1], "=5s", "=200ms"))
	first.putStored("kept", "/var/backups/keelson")
	c.only(first).runAll(commands[1:])
	c.only(first).follow(page(t, "docs/reference/backups.md"), "Rehearsals")
	first.shell("keelsonctl snapshot ls /var/backups/keelson | grep 'last rehearsal'")

	standby := newNode(t, first.server, t.TempDir())
	standby.link(place, "/var/backups/keelson")
	standby.startFollower(page(t, "docs/standby.md").Steps(t, "Set up a standby")[0][0])
}

// putStored writes a ConfigMap, and waits until the backups have it. from has the arguments that name them.
func (n *node) putStored(name, from string) {
	n.Helper()
	n.put("/registry/configmaps/default/"+name, `{"apiVersion": "v1", "kind": "ConfigMap"}`)
	n.shell("until keelsonctl get cm/" + name + " --snapshot " + from + "; do sleep 0.2; done")
}

// startFollower runs the command of a standby, and returns when that follows.
func (n *node) startFollower(command string) *exec.Cmd {
	n.Helper()
	follower := n.command("exec " + command + " > /var/log/follower")
	follower.Cancel = func() error { return follower.Process.Signal(syscall.SIGTERM) } // timeout passes it on
	n.write("/var/log/follower", "")
	if err := follower.Start(); err != nil {
		n.Fatal(err)
	}
	n.Cleanup(func() { _ = follower.Wait() }) // the walk may have waited for it
	n.shell("until grep following /var/log/follower; do sleep 0.2; done")
	return follower
}

// newKey returns a key of age and its recipient, as lines of their files.
func newKey(t *testing.T) (identity, recipient string) {
	t.Helper()
	key, err := agekey.Generate()
	if err != nil {
		t.Fatal(err)
	}
	return key.String() + "\n", key.Recipient().String() + "\n"
}

// encryptBackups reads backups with the key that the member lacks, and changes the key.
func encryptBackups(t *testing.T, g *guide.Page) {
	c := startFor(t, g, 1)
	n := c.nodes[0]
	identity, recipient := newKey(t)
	n.write("/etc/keelson/recipients.txt", recipient)
	n.write("/etc/backup/key.txt", identity)
	commands := g.Steps(t, "Encryption")[0]
	toDirectory := replaced(page(t, "docs/backup.md").Steps(t, "Back up to a directory")[0], "=5s", "=200ms")[0]
	c.runAll([]string{commands[0] + strings.TrimPrefix(toDirectory, "keelson ...")})
	n.shell("until ls /var/backups/keelson/*.json; do sleep 0.2; done")
	n.put("/registry/pods/default/late", "pod")
	n.shell("until ls /var/backups/keelson/log/*.age; do sleep 0.2; done")
	c.runAll(commands[1:])
	if files, err := os.ReadDir(n.path("/var/backups/keelson/log")); err != nil || !strings.HasSuffix(files[len(files)-1].Name(), ".age") {
		t.Errorf("the log has %v: %v", files, err)
	}

	identity, recipient = newKey(t)
	n.write("/etc/keelson/recipients.new", recipient)
	n.write("/etc/backup/new-key.txt", identity)
	steps := g.Steps(t, "Rotate the key")
	c.runAll(steps[0])
	n.server.Stop() // or the snapshot would take a minute
	n.start(harness.Keelson)
	n.await()
	n.shell("until grep " + strings.TrimSpace(recipient) + " /var/backups/keelson/*.json; do sleep 0.2; done")
	n.putStored("new", "/var/backups/keelson --identity /etc/backup/key.txt --identity /etc/backup/new-key.txt")
	c.runAll(steps[1])
}

// replaced returns commands with another text.
func replaced(commands guide.Step, old, text string) (other guide.Step) {
	for _, command := range commands {
		other = append(other, strings.ReplaceAll(command, old, text))
	}
	return other
}
