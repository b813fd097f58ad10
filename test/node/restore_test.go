// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package node

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"keelson.io/keelson/test/internal/guide"
	"keelson.io/keelson/test/internal/rig"
)

// kubeadmWithBackups returns a control plane that stores its backups in /var/backups/keelson, which its nodes share.
// /var/lib/etcd is a disk of its own.
func kubeadmWithBackups(t *testing.T, nodes int) *rig.Cluster {
	t.Helper()
	c := rig.Boot(t, nodes)
	for _, n := range c.Nodes {
		prepareWithBackups(t, n)
	}
	initAndJoin(t, c)
	return c
}

func prepareWithBackups(t *testing.T, n *rig.Node) {
	t.Helper()
	n.PrepareKubeadm(t, rig.Keelson)
	n.Run(t, `mkdir -p /share/backups /var/backups/keelson /srv/disk /var/lib/etcd
cat > /etc/fstab <<END
/share/backups /var/backups/keelson none bind
/srv/disk /var/lib/etcd none bind
END
mount -a
sed 's/interval=5s/interval=1s/' /manifests/backup/etcd2+json.yaml > /etc/kubernetes/patches/etcd2+json.yaml`)
}

// createStored creates a ConfigMap, and returns the time at which the backups have it.
func createStored(t *testing.T, n *rig.Node, name string) string {
	t.Helper()
	n.Wait(t, "kubectl get configmap "+name+" || kubectl create configmap "+name)
	n.Wait(t, "keelsonctl get cm/"+name+" -n default --snapshot /var/backups/keelson")
	return n.Run(t, "date +%FT%T.%NZ -u")
}

func wantConfigMaps(t *testing.T, c *rig.Cluster, want string) {
	t.Helper()
	for _, n := range c.Nodes {
		prints(t, n, "kubectl get configmaps -o name | grep -v kube-root-ca | cut -d/ -f2 | xargs", want)
	}
}

func wantVoters(t *testing.T, n *rig.Node, want int) {
	t.Helper()
	n.Connect(t)
	prints(t, n, "etcdctl member list | cut -d, -f2,6 | sort | uniq -c | xargs", fmt.Sprint(want, " started, false"))
}

// onOthers follows steps on all nodes but one, at the same time.
func onOthers(t *testing.T, c *rig.Cluster, but *rig.Node, step guide.Step) {
	t.Helper()
	var jobs []*rig.Job
	for _, n := range c.Nodes {
		if n != but {
			jobs = append(jobs, n.Start(t, strings.Join(rig.Replace(step, "10.0.0.1", but.Address), "\n")))
		}
	}
	for _, job := range jobs {
		if err := job.Wait(t); err != nil {
			t.Fatalf("%v\n%s", err, job.Output(t))
		}
	}
}

// TestRestore takes three nodes of kubeadm back in time, undoes that, and then recovers them from the loss of two.
func TestRestore(t *testing.T) {
	t.Parallel()
	c := kubeadmWithBackups(t, 3)
	page := guide.Read(t, "docs/restore.md")
	steps := page.Steps(t, "Restore a cluster")
	stop, join := steps[0], page.Steps(t, "Finish the restore")[0]
	n := c.Nodes[1] // the first node's --initial-cluster lacks it
	age(t, c.Nodes[0])
	before := createStored(t, n, "kept")
	age(t, c.Nodes[0])
	createStored(t, n, "mistake")

	wantServing := undisturbed(t, n, "etcd|kube-apiserver")
	restore := rig.Replace(steps[1], "latest", before)
	refused(t, n, restore[0], "First run 'keelsonctl node stop' on n1, n3", "--at entry:")
	refused(t, n, rig.Replace(steps[1], "latest", "2020-01-01")[0], "2020-01-01")
	refused(t, n, "keelsonctl recover --restart", "has its quorum")
	wantServing()

	controllers := n.Run(t, "pgrep -f ^kube-controller-manager")
	onOthers(t, c, n, stop)
	n.Follow(t, restore)
	onOthers(t, c, n, join)
	wantConfigMaps(t, c, "kept")
	wantVoters(t, n, 3)
	if n.Run(t, "pgrep -f ^kube-controller-manager") == controllers {
		t.Error("kube-controller-manager has not been restarted")
	}
	startWorkload(t, n, "after-the-restore")

	onOthers(t, c, n, stop)
	n.Follow(t, stop, guide.Step{"DATA=/var/lib/etcd; OLD=$(echo $DATA/before-restore-*)"}, page.Steps(t, "Undo a restore")[0])
	onOthers(t, c, n, join)
	wantConfigMaps(t, c, "kept mistake")

	recoverFromTwoLosses(t, c)
}

// recoverFromTwoLosses lets one node come back with its old data, and the other one with an empty disk.
func recoverFromTwoLosses(t *testing.T, c *rig.Cluster) {
	t.Helper()
	steps := guide.Read(t, "docs/troubleshooting.md").Steps(t, "The quorum is lost")
	survivor := c.Nodes[0]
	survivor.Run(t, "kubectl create configmap recovered")
	c.Nodes[2].Run(t, "keelsonctl node stop; rm -r /var/lib/etcd/*")
	c.Nodes[2].Crash(t)
	c.Nodes[1].Crash(t)
	killAt(t, survivor, steps[0][0], 3)
	survivor.Follow(t, steps[0])
	for _, n := range c.Nodes[1:] {
		n.Boot(t)
		n.Wait(t, "pgrep -x kubelet; mountpoint /var/lib/etcd")
	}
	onOthers(t, c, survivor, steps[1])
	wantConfigMaps(t, c, "kept mistake recovered")
	wantVoters(t, survivor, 3)
}

// TestRestoreOfOneNode kills a restore at each step, restores a file, and then loses the machine.
func TestRestoreOfOneNode(t *testing.T) {
	t.Parallel()
	c := kubeadmWithBackups(t, 1)
	page := guide.Read(t, "docs/restore.md")
	n := c.Nodes[0]
	createStored(t, n, "kept")
	n.Connect(t)
	n.Run(t, "etcdctl snapshot save /var/backups/before-upgrade.db")

	const steps = 7
	for step := 0; step <= steps; step++ {
		createStored(t, n, "mistake")
		// Each restore has raised the revision, so this also shows that a repeated command restores only once.
		created := n.Run(t, "kubectl get configmap mistake -o jsonpath={.metadata.resourceVersion}")
		restore := "keelsonctl snapshot restore --restart --at rev:$((" + created + " - 1))"
		killAt(t, n, restore, step)
		n.Run(t, restore)
		wantConfigMaps(t, c, "kept")
		prints(t, n, "ls -d /var/lib/etcd/before-restore-*/member | wc -l", fmt.Sprint(step+1))
	}

	// After the boot, the kubelet has reached no API server, and the member and the API server crash again and again.
	createStored(t, n, "late")
	n.Run(t, "pkill -STOP -x etcd; for file in /var/lib/etcd/member/{wal/*.wal,snap/keelson.db*}; do [ -d $file ] || echo corrupt > $file; done")
	n.Crash(t)
	n.Boot(t)
	n.Wait(t, "journalctl -u kubelet --since -10s | grep 'back-off 40s .*container=etcd'")
	n.Follow(t, page.Steps(t, "Restore one snapshot")...)
	wantConfigMaps(t, c, "kept")

	createStored(t, n, "last")
	n.Run(t, "cp -r /etc/kubernetes/pki /share/")
	n.Lose(t)
	n.Boot(t)
	prepareWithBackups(t, n)
	n.Run(t, "cp -r /share/pki /etc/kubernetes/; cp local.yaml kubeadm.yaml")
	n.Follow(t, page.Steps(t, "A lost machine")...)
	n.AwaitKubernetes(t)
	wantConfigMaps(t, c, "kept last")
	startWorkload(t, n, "on-the-new-machine")
}

// TestRestoreOfUnits restores three members of the package, with --auto-join, --wal-dir and encrypted backups.
func TestRestoreOfUnits(t *testing.T) {
	t.Parallel()
	c := rig.Boot(t, 3)
	n := c.Nodes[0]
	recipient := n.Run(t, "age-keygen -o wrong.txt 2> /dev/null; age-keygen -o key.txt 2> /dev/null; age-keygen -y key.txt")
	for _, m := range c.Nodes {
		m.Run(t, "apt install ./"+rig.Package+"; install -d -o keelson -g keelson /share/backups /srv/wal")
		c.Configure(t, m, "ETCD_WAL_DIR=/srv/wal", "ETCD_SNAPSHOT_DIR=/share/backups", "ETCD_SNAPSHOT_SCHEDULE=@hourly",
			"ETCD_SNAPSHOT_LOG_INTERVAL=1s", "ETCD_SNAPSHOT_ENCRYPT_TO="+recipient)
		m.Connect(t)
	}
	c.StartUnits(t)
	page := guide.Read(t, "docs/restore.md")
	steps := slices.Concat(page.Steps(t, "Restore a cluster"), page.Steps(t, "Finish the restore"))
	put := func(key string) {
		n.Run(t, "etcdctl put /registry/configmaps/default/"+key+` '{"apiVersion": "v1", "kind": "ConfigMap"}'`)
		n.Wait(t, "keelsonctl get cm/"+key+" -n default --snapshot /share/backups --identity key.txt")
	}
	put("kept")
	put("mistake")

	wantServing := undisturbed(t, n, "keelson")
	refused(t, n, steps[1][0]+" --identity wrong.txt", "identity")
	wantServing()

	// A restore that fails after the stop leaves the old cluster, which the others can join again.
	onOthers(t, c, n, steps[0])
	refused(t, n, steps[1][0]+" --identity wrong.txt", "the node runs what it ran before")
	onOthers(t, c, n, guide.Step{"keelsonctl node start"})
	n.Wait(t, "etcdctl endpoint health --cluster")
	prints(t, n, "ls /var/lib/keelson/data; etcdctl get / --prefix --keys-only | grep -c .", "member\n2")

	// A crash in the middle must not let a member start without data.
	onOthers(t, c, n, steps[0])
	restore := rig.Replace(steps[1], "latest", "rev:2 --identity key.txt")
	killAt(t, n, restore[0], 3)
	for _, m := range c.Nodes {
		m.Crash(t)
		m.Boot(t)
		m.Run(t, "! systemctl start keelson")
	}
	output := n.Run(t, restore[0]+" 2>&1")
	printed := regexp.MustCompile(`keelsonctl node join \S+`).FindAllString(output, -1)
	if !slices.Equal(printed, steps[2]) {
		t.Errorf("the restore advises %q, and the page %q", printed, steps[2])
	}
	last := c.Nodes[2]
	for step := 1; step <= 4; step++ {
		killAt(t, last, steps[2][0], step)
	}
	onOthers(t, c, n, steps[2])
	wantVoters(t, n, 3)
	for _, m := range c.Nodes {
		prints(t, m, "etcdctl get / --prefix --keys-only", "/registry/configmaps/default/kept")
	}
}
