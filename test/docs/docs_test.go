// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package docs

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"keelson.io/keelson/test/internal/guide"
)

// walks are the procedures of each page, as an operator follows them.
var walks = map[string]map[string]func(*testing.T, *guide.Page){
	"docs/migrate.md": {
		"by hand": migrateByHand, "copy": copyRunning, "another directory": moveToAnotherDirectory,
	},
	"docs/k3s.md": {
		"SQLite": k3sFromSQLite, "one server": k3sFromEtcd(1), "three servers": k3sFromEtcd(3),
		"restore one server": k3sRestore(1), "restore three servers": k3sRestore(3),
	},
	"docs/backup.md":            {"snapshots": saveSnapshots, "continuous": backUpContinuously},
	"docs/reference/backups.md": {"encrypted": encryptBackups},
	"docs/restore.md":           {"wrong point": restoreAgain},
	"docs/restore-by-hand.md": {
		"cluster": restoreCluster, "one node": restoreOne, "three nodes": restoreThree,
		"by flags": restoreByFlags, "every node": restoreEvery,

		"cluster in Pods": inPod(restoreCluster), "one node in a Pod": inPod(restoreOne),
		"three nodes in Pods": inPod(restoreThree),
	},
	"docs/standby.md":    {"sites": changeSites},
	"docs/keelsonctl.md": {"diagnose": diagnose},
	"docs/objects.md":    {"objects": askAboutObjects},
	"docs/upgrade.md":    {"up and down": upgradeAndDowngrade},
	"docs/troubleshooting.md": {
		"member": loseMember, "quorum": loseQuorum, "quota": reachQuota, "disk": fillDisk, "difference": differ, "certificate": expire,
		"corrupt key": keepRows, "corrupt key in a Pod": inPod(keepRows), "quorum that heals": healQuorum,

		"member in a Pod": inPod(loseMember), "quorum in a Pod": inPod(loseQuorum), "quota in a Pod": inPod(reachQuota),
		"difference in a Pod": inPod(differ),
	},
}

// onRealNodes are the headings whose commands need systemd or a kubelet. test/node runs them.
var onRealNodes = map[string][]string{
	"docs/migrate.md": {
		"One node", "Tell kubeadm", "etcd as a service", "Three nodes", "Roll back to etcd", "Move to keelson's unit",
	},
	"docs/backup.md": {
		"Create the keys", "Back up to S3", "Rehearse a restore", "In etcd's unit", "kubeadm", "Regenerate the Pod manifests",
	},
	"docs/reference/backups.md": {"Backup directories"},
	"docs/restore.md":           {"Restore a cluster", "Finish the restore", "Undo a restore", "A lost machine", "Restore one snapshot"},
	"docs/troubleshooting.md":   {"The quorum is lost", "In etcd's unit"},
}

// onRealKubernetes are the headings whose commands need kube-apiserver. TestUndoManual in test/e2e runs them.
var onRealKubernetes = map[string][]string{
	"docs/objects.md": {
		"Undo an incident", "Restore deleted objects", "Restore everything that was deleted since a point in time", "Revert changed objects",
	},
}

// pages has the pages that were read, by name. Walks share them, because a procedure may lead to another page.
var pages sync.Map

// page returns a page with its commands for systemd.
func page(t *testing.T, name string) *guide.Page {
	t.Helper()
	shared, _ := pages.LoadOrStore(name, guide.Read(t, name))
	return shared.(*guide.Page)
}

// TestDocs runs each command of the pages on real servers, in the order in which an operator would.
func TestDocs(t *testing.T) {
	var unfinished atomic.Int64
	t.Cleanup(func() {
		if unfinished.Load() == 0 { // otherwise -run chose some of the walks, or one has failed
			wantAllCommandsRun(t)
		}
	})
	for name, procedures := range walks {
		unfinished.Add(int64(len(procedures)))
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for title, walk := range procedures {
				t.Run(title, func(t *testing.T) {
					t.Parallel()
					walk(t, page(t, name))
					unfinished.Add(-1)
				})
			}
		})
	}
}

func wantAllCommandsRun(t *testing.T) {
	for name := range walks {
		for _, heading := range page(t, name).Unread() {
			if !slices.Contains(onRealNodes[name], heading) && !slices.Contains(onRealKubernetes[name], heading) {
				t.Errorf("%s: no walk runs the commands under %q", name, heading)
			}
		}
	}
}

// inPod returns a walk that follows the commands for a Pod of kubeadm.
func inPod(walk func(*testing.T, *guide.Page)) func(*testing.T, *guide.Page) {
	return func(t *testing.T, g *guide.Page) { walk(t, guide.ReadFor(t, g.Name, guide.ForPod)) }
}
