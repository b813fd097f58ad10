// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package docs

import (
	"os"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"keelson.io/keelson/test/harness"
)

// backUpContinuously loses three members, and restores them to the moment before a mistake. A standby follows
// meanwhile.
func backUpContinuously(t *testing.T, g *guide) {
	c, place := startFor(t, g, 3), t.TempDir()
	first := c.nodes[0]
	for _, n := range c.nodes {
		n.link(place, "/var/backups/keelson")
	}
	steps := g.read(t, "Back up continuously")
	c.runAll(replaced(steps[0], "=5s", "=200ms"))
	stored := func(key string) {
		first.put(key, `{"apiVersion": "v1", "kind": "ConfigMap"}`)
		first.shell("until keelsonctl get cm/" + key[strings.LastIndex(key, "/")+1:] + " --snapshot /var/backups/keelson; do sleep 0.2; done")
	}
	stored("/registry/configmaps/default/kept")
	c.only(first).runAll(steps[1])
	c.objects = first.list()
	before := time.Now().Format(time.RFC3339Nano)
	standby := g.read(t, "Keep a standby")
	follower := first.command(standby[0][0])
	if err := follower.Start(); err != nil {
		t.Fatal(err)
	}
	stored("/registry/configmaps/default/mistake")

	c.runAll(g.read(t, "Restore one node")[0])
	first.shell("until test -n \"$(ls /var/lib/keelson/standby)\"; do sleep 0.2; done")
	first.run(standby[1][0])
	if err := follower.Wait(); err != nil {
		t.Errorf("the follower has ended with %v", err)
	}
	first.run("keelsonctl get cm/mistake --data-dir /var/lib/keelson/standby")

	c.runAll(replaced(g.read(t, "Restore to a moment")[0], "10 minutes ago", before))
	c.runAll(g.read(t, "Restore three nodes")[1])
	c.wantObjects(harness.Keelson)
}

// encryptBackups reads backups with the key that the member lacks.
func encryptBackups(t *testing.T, g *guide) {
	c := startFor(t, g, 1)
	n := c.nodes[0]
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	n.write("/etc/keelson/recipients.txt", key.Recipient().String()+"\n")
	n.write("/etc/backup/key.txt", key.String()+"\n")
	commands := g.read(t, "Encrypt the backups")[0]
	c.runAll([]string{commands[0] + strings.TrimPrefix(replaced(g.read(t, "Back up continuously")[0], "=5s", "=200ms")[0], "keelson ...")})
	n.shell("until ls /var/backups/keelson/*.json; do sleep 0.2; done")
	n.put("/registry/pods/default/late", "pod")
	n.shell("until ls /var/backups/keelson/log/*.age; do sleep 0.2; done")
	c.runAll(commands[1:])
	if files, err := os.ReadDir(n.path("/var/backups/keelson/log")); err != nil || !strings.HasSuffix(files[len(files)-1].Name(), ".age") {
		t.Errorf("the log has %v: %v", files, err)
	}
}

// replaced returns commands with another text.
func replaced(commands step, old, text string) (other step) {
	for _, command := range commands {
		other = append(other, strings.ReplaceAll(command, old, text))
	}
	return other
}
