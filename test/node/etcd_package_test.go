// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package node

import (
	"strings"
	"testing"

	"keelson.io/keelson/test/internal/guide"
	"keelson.io/keelson/test/internal/rig"
)

const (
	removalHook = "/usr/lib/keelson/check-etcd-removal"
	// installOther installs a package that has nothing to do with etcd.
	installOther = `mkdir -p other/DEBIAN
printf '%s\n' 'Package: other' 'Version: 1' 'Architecture: all' 'Maintainer: nobody' 'Description: other' > other/DEBIAN/control
dpkg-deb --build other; apt install ./other.deb`
)

// wantEtcdPackageKept wants a command to fail before it has changed etcd's package, and to point to the guide.
func wantEtcdPackageKept(t *testing.T, n *rig.Node, command string) {
	t.Helper()
	const status = "dpkg-query --show --showformat='${db:Status-Status}' etcd-server"
	before := n.Run(t, status)
	output, err := n.Try(t, command)
	if err == nil || !strings.Contains(err.Error(), "Move to keelson's unit") {
		t.Fatalf("%s was not refused: %v\n%s", command, err, output)
	}
	prints(t, n, status, before)
}

// TestRemovalOfEtcd tries each way to remove Debian's etcd after a takeover.
func TestRemovalOfEtcd(t *testing.T) {
	t.Parallel()
	n := rig.Boot(t, 1).Nodes[0]
	page := guide.Read(t, "docs/migrate.md")
	installEtcdPackage(t, n)
	n.Run(t, "apt install ./"+rig.Package)

	t.Log("Before a takeover, keelson's package is not in the way.")
	n.Run(t, "apt purge etcd-server")
	installEtcdPackage(t, n)
	n.Run(t, putKept)
	n.Follow(t, page.Steps(t, "etcd as a service")[0])

	wantMember := undisturbed(t, n, "keelson")
	for _, command := range []string{
		"apt remove etcd-server",
		"apt purge etcd-server",
		"apt-get purge 'etcd-*'",
		"apt install etcd-server-",
		"apt-mark auto etcd-server; apt autoremove",
		"apt-mark auto etcd-server; apt-get autoremove --purge",
		"dpkg --remove etcd-server",
		"dpkg -P --force-all etcd-server:amd64",
		"echo etcd-server deinstall | dpkg --set-selections; dpkg -r -a",
		"echo etcd-server purge | dpkg --set-selections; dpkg --purge --pending",
	} {
		wantEtcdPackageKept(t, n, command)
		n.Run(t, installOther+"; apt purge other; dpkg -i other.deb; dpkg -r other")
	}
	n.Run(t, "echo etcd-server install | dpkg --set-selections")
	wantMember()

	t.Log("etcd's package can be upgraded.")
	n.Run(t, `dpkg-deb --raw-extract etcd-server.deb newer; sed -i 's/^Version: .*/&+1/' newer/DEBIAN/control
dpkg-deb -Znone --build newer; apt install ./newer.deb`)
	wantServer(t, n, rig.Keelson)

	t.Log("It is not enough to stop the member, or to delete the drop-in.")
	n.Run(t, "keelsonctl node stop")
	wantEtcdPackageKept(t, n, "apt remove etcd-server")
	n.Run(t, "keelsonctl node start; rm /etc/systemd/system/etcd.service.d/zz-keelson.conf; systemctl daemon-reload")
	wantEtcdPackageKept(t, n, "apt remove etcd-server")

	t.Log("The purge waits until keelson has nothing in etcd's directory.")
	move := page.Steps(t, "Move to keelson's unit")
	n.Follow(t, move[:2]...)
	wantEtcdPackageKept(t, n, "apt purge etcd-server")
	n.Follow(t, move[2])
	n.Run(t, "echo ETCD_SNAPSHOT_DIR=/var/lib/etcd/backups >> /etc/default/keelson")
	wantEtcdPackageKept(t, n, "apt purge etcd-server")
	n.Run(t, "sed -i s,=/var/lib/etcd/,=/var/lib/etcd-, /etc/default/keelson")
	n.Follow(t, move[3])
	n.Run(t, "test ! -e /var/lib/etcd")
	prints(t, n, getKept, "yes")

	t.Log("dpkg works without keelson's package, whose configuration files stay.")
	n.Run(t, "apt remove keelson; test -e /etc/dpkg/dpkg.cfg.d/keelson; "+installOther+"; apt purge other")
}
