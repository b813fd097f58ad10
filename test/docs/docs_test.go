// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package docs

import (
	"slices"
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
	"docs/backup.md": {
		"snapshots": saveSnapshots, "continuous": backUpContinuously, "encrypted": encryptBackups,
	},
	"docs/restore.md": {
		"cluster": restoreCluster, "one node": restoreOne, "three nodes": restoreThree, "sites": changeSites,
		"wrong point": restoreAgain, "by flags": restoreByFlags, "every node": restoreEvery,

		"cluster in Pods": inPod(restoreCluster), "one node in a Pod": inPod(restoreOne),
		"three nodes in Pods": inPod(restoreThree),
	},
	"docs/keelsonctl.md": {"diagnose": diagnose},
	"docs/objects.md":    {"objects": askAboutObjects},
	"docs/operations.md": {
		"member": loseMember, "quorum": loseQuorum, "quota": reachQuota, "disk": fillDisk, "difference": differ, "certificate": expire,
		"log": damageLog, "corrupt key": keepRows, "corrupt key in a Pod": inPod(keepRows), "quorum that heals": healQuorum,

		"member in a Pod": inPod(loseMember), "quorum in a Pod": inPod(loseQuorum), "quota in a Pod": inPod(reachQuota),
		"difference in a Pod": inPod(differ), "log in a Pod": inPod(damageLog),
	},
}

// onRealNodes are the headings whose commands need systemd or a kubelet. test/node runs them.
var onRealNodes = map[string][]string{
	"docs/migrate.md":    {"One node", "Tell kubeadm", "etcd as a service", "Three nodes", "Back to etcd", "Three nodes back"},
	"docs/restore.md":    {"Restore a cluster", "Undo a restore", "A lost machine", "Restore one snapshot"},
	"docs/operations.md": {"The quorum is lost"},
}

// TestDocs runs each command of the pages on real servers, in the order in which an operator would.
func TestDocs(t *testing.T) {
	for page, procedures := range walks {
		t.Run(page, func(t *testing.T) {
			t.Parallel()
			testPage(t, guide.Read(t, page), procedures)
		})
	}
}

func testPage(t *testing.T, g *guide.Page, procedures map[string]func(*testing.T, *guide.Page)) {
	var done atomic.Int64
	t.Run("walks", func(t *testing.T) {
		for name, walk := range procedures {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				walk(t, g)
				done.Add(1)
			})
		}
	})
	if int(done.Load()) < len(procedures) {
		return // -run chose some of them, or one has failed
	}
	for _, heading := range g.Unread() {
		if !slices.Contains(onRealNodes[g.Name], heading) {
			t.Errorf("%s: no walk runs the commands under %q", g.Name, heading)
		}
	}
}

// inPod returns a walk that follows the commands for a Pod of kubeadm.
func inPod(walk func(*testing.T, *guide.Page)) func(*testing.T, *guide.Page) {
	return func(t *testing.T, g *guide.Page) { walk(t, guide.ReadFor(t, g.Name, guide.ForPod)) }
}
