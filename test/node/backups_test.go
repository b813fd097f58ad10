// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package node

import (
	"strings"
	"testing"

	"keelson.io/keelson/test/internal/guide"
	"keelson.io/keelson/test/internal/rig"
)

// TestBackupUnits turns on the backups of the package by its commented lines, and runs its units as they are: without
// a key, and with one.
func TestBackupUnits(t *testing.T) {
	t.Parallel()
	n := rig.Boot(t, 1).Nodes[0]
	n.Run(t, "apt install ./"+rig.Package+`
ln -s /dist/linux-amd64/etcdctl /usr/local/bin/
sed -i -E '/^#ETCD_SNAPSHOT_(SCHEDULE|LOG_INTERVAL|DIR)=/s/^#//' /etc/default/keelson
systemctl enable --now keelson keelson-rehearse.timer`)
	n.Wait(t, "ls /var/backups/keelson/2*.json")
	n.Run(t, "systemctl start keelson-rehearse; keelsonctl snapshot save /var/backups/keelson")
	if others := n.Run(t, "find /var/backups/keelson -ignore_readdir_race ! -user keelson ! -name '.unfinished-*'"); others != "" {
		t.Errorf("the member can't read %s", others)
	}

	n.Run(t, `age-keygen -o /etc/keelson/backup-key.txt
age-keygen -y /etc/keelson/backup-key.txt > /etc/keelson/recipients.txt
sed -i '/^#ETCD_SNAPSHOT_ENCRYPT_TO=/s/^#//' /etc/default/keelson
systemctl restart keelson
etcdctl put /registry/configmaps/default/kept '{"apiVersion": "v1", "kind": "ConfigMap"}'`)
	n.Wait(t, "keelsonctl get cm/kept --snapshot /var/backups/keelson --identity /etc/keelson/backup-key.txt")
	n.Run(t, `systemctl start keelson-rehearse
systemctl disable --now keelson
echo ETCD_DATA_DIR=/var/lib/keelson/standby >> /etc/default/keelson
systemctl enable --now keelson-standby`)
	n.Wait(t, `curl -sS http://127.0.0.1:2382/health | jq -e '.revision == 2'`)
	n.Run(t, "keelsonctl snapshot promote; systemctl start keelson; keelsonctl get cm/kept")

	n.Run(t, "echo ETCD_SNAPSHOT_DIR=/var/tmp/backups >> /etc/default/keelson; systemctl restart keelson")
	n.Wait(t, "(keelsonctl doctor || true) | grep '^error .*PrivateTmp'")

	n.Run(t, "apt remove keelson")
	if left := n.Run(t, "systemctl list-units --no-legend --state=active 'keelson*'; find /etc/systemd -name 'keelson*'"); left != "" {
		t.Errorf("the package has left %s", left)
	}
}

// TestBackupPatch gives kubeadm the patch for a backup directory. The backups are on the node, and keelsonctl works in
// the Pod.
func TestBackupPatch(t *testing.T) {
	t.Parallel()
	n := rig.Boot(t, 1).Nodes[0]
	n.PrepareKubeadm(t, rig.Keelson)
	n.Run(t, "cp /manifests/backup/etcd2+json.yaml /etc/kubernetes/patches/; kubeadm init --config local.yaml")
	n.AwaitKubernetes(t)
	check := guide.Read(t, "docs/kube-apiserver.md").Steps(t, "Check that keelson is in use")
	n.Wait(t, "kubectl -n kube-system get pod etcd-"+n.Name)
	n.Follow(t, check[0][:2], check[1], check[0][2:])
	for _, command := range []string{"snapshot save /var/backups/keelson", "sql 'SELECT count(*) FROM history'"} {
		n.Follow(t, rig.Replace(check[1], "get namespace/probe", command))
	}
	n.Wait(t, "keelsonctl snapshot rehearse")
	if found := n.Run(t, "keelsonctl doctor"); strings.Contains(found, "backup-location") {
		t.Errorf("doctor doubts the directory:\n%s", found)
	}

	// The same flags without the volume.
	n.Run(t, `mv /etc/kubernetes/manifests/kube-*.yaml .
sed -i -e 's,--snapshot-dir=.*,--snapshot-dir=/backups,' -e '/readOnlyRootFilesystem/d' /etc/kubernetes/manifests/etcd.yaml`)
	n.Wait(t, "(keelsonctl doctor || true) | grep '^error .*vanish with the container'")
}
