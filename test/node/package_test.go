// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package node

import (
	"testing"

	"keelson.io/keelson/test/internal/guide"
	"keelson.io/keelson/test/internal/rig"
)

// Scripts for a member that has the package's default settings.
const (
	putKept = "/dist/linux-amd64/etcdctl put kept yes"
	getKept = "/dist/linux-amd64/etcdctl get kept --print-value-only"
	unitPID = "systemctl show --property=MainPID --value keelson"
)

// prints checks the output of a script.
func prints(t *testing.T, n *rig.Node, script, want string) {
	t.Helper()
	if got := n.Run(t, script); got != want {
		t.Fatalf("%s printed %q, and not %q", script, got, want)
	}
}

// TestPackage follows "Packages" of docs/install.md, from the installation to the removal.
func TestPackage(t *testing.T) {
	t.Parallel()
	n := rig.Boot(t, 1).Nodes[0]
	steps := guide.Read(t, "docs/install.md").Steps(t, "Packages")
	install := steps[0]
	start := steps[1]
	createUser := guide.Read(t, "docs/reference/backups.md").Steps(t, "Backup directories")[0]

	n.Follow(t, createUser, install)
	prints(t, n, "id -u keelson", "65532")
	prints(t, n, "systemctl show --property=ActiveState,UnitFileState --value keelson", "inactive\ndisabled")
	n.Run(t, "test -s /usr/share/keelson/docs/troubleshooting.md -a -s /usr/share/keelson/docs/reference/backups.md")
	prints(t, n, "kubectl keelson version >/dev/null; kubectl __complete keelson unde 2>/dev/null | cut -f 1", "undelete\n:4")
	n.Follow(t, start)
	n.Follow(t, guide.Read(t, "docs/kube-apiserver.md").Steps(t, "Start keelson first")...)
	prints(t, n, "stat -c '%U %a' /etc/default/keelson /var/lib/keelson", "root 600\nkeelson 700")
	n.Run(t, putKept)

	t.Log("keelson starts again after its own crash, and after that of the machine.")
	n.Run(t, "systemctl kill --signal=KILL keelson")
	n.Wait(t, getKept)
	n.Crash(t)
	n.Boot(t)
	n.Wait(t, "systemctl is-active keelson")
	prints(t, n, getKept, "yes")

	t.Log("A new package restarts a member without peers, with the settings that it has.")
	n.Run(t, "echo ETCD_LISTEN_METRICS_URLS=http://127.0.0.1:2381 >> /etc/default/keelson")
	n.Run(t, "apt reinstall ./"+rig.Package)
	n.Run(t, "curl -fsS http://127.0.0.1:2381/readyz")

	t.Log("It does not restart a member that has got a peer, even one that its settings don't list.")
	learner := n.Run(t, "/dist/linux-amd64/etcdctl member add n2 --learner --peer-urls http://127.0.0.1:2390 | awk 'NR == 1 { print $2 }'")
	n.Wait(t, "keelsonctl sql --data-dir /var/lib/keelson/data 'SELECT peer_urls FROM members' | grep :2390")
	wantRestartLeft(t, n, reinstall, "keelson.service")
	n.Run(t, "/dist/linux-amd64/etcdctl member remove "+learner)
	n.Wait(t, "keelsonctl sql --data-dir /var/lib/keelson/data 'SELECT max(removed) FROM members' | grep -x 1")
	n.Run(t, "before=$("+unitPID+"); "+reinstall+"; [ $("+unitPID+") != $before ]")

	t.Log("The data outlive the package.")
	n.Run(t, "apt remove keelson")
	n.Run(t, "test ! -e /usr/bin/keelson; test -e /etc/default/keelson; ! pgrep -x keelson")
	n.Run(t, "apt purge keelson; test ! -e /etc/default/keelson")
	n.Follow(t, install, start)
	prints(t, n, getKept, "yes")
}

// TestByHand installs the service from the archive, moves its data, and upgrades it.
func TestByHand(t *testing.T) {
	t.Parallel()
	n := rig.Boot(t, 1).Nodes[0]
	steps := guide.Read(t, "docs/install.md").Steps(t, "By hand")
	n.Follow(t, steps...)
	// Some machines let nobody create a user namespace.
	prints(t, n, "readlink /proc/$("+unitPID+")/ns/user", n.Run(t, "readlink /proc/1/ns/user"))

	const socketDirectory = "stat -c %i /run/keelson" // Pods may have mounted it
	before := n.Run(t, socketDirectory)
	n.Run(t, `install -d -o keelson -m 700 /srv/keelson
echo ETCD_DATA_DIR=/srv/keelson >> /etc/default/keelson
systemctl stop keelson`)
	n.Follow(t, steps...)
	n.Run(t, "test -e /srv/keelson/member")
	prints(t, n, socketDirectory, before)
}
