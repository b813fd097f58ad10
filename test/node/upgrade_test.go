// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package node

import (
	"strings"
	"testing"

	"keelson.io/keelson/test/internal/guide"
	"keelson.io/keelson/test/internal/rig"
)

// checkRelease checks which version a node's member is, by the image's tag of that version.
func checkRelease(t *testing.T, n *rig.Node, tag string) {
	t.Helper()
	_, version, _ := strings.Cut(tag, "-keelson.")
	prints(t, n, "/proc/$(pgrep -x 'keelson|etcd')/exe --version | sed -n 's/^keelson Version: //p'", version)
}

// wantRestartLeft installs a package, and wants the restart of a member's unit to be left to the operator.
func wantRestartLeft(t *testing.T, n *rig.Node, install, unit string) {
	t.Helper()
	defer undisturbed(t, n, "keelson")()
	restart := "systemctl restart " + unit
	follow(t, n, []guide.Step{{install}}, restart)
	follow(t, n, []guide.Step{{"needrestart -r a"}}, "Service restarts being deferred", restart)
	follow(t, n, []guide.Step{{"keelsonctl doctor | tr -s ' \\n' ' '"}}, "program "+n.Name+": the member still runs the old program", restart)
}

// TestUpgradePackage upgrades three members from 0.7.0. They then become the external etcd of a control plane, and go
// back to 0.7.0 below it.
func TestUpgradePackage(t *testing.T) {
	t.Parallel()
	c := rig.Boot(t, 3)
	members := c.Nodes
	c.AddPreviousRelease(t)
	for _, n := range members {
		n.Run(t, "apt install ./"+rig.PreviousPackage)
		c.Configure(t, n)
		n.Connect(t)
	}
	c.StartUnits(t)
	members[0].Run(t, putKept)

	page := guide.Read(t, "docs/upgrade.md")
	upgrade := page.Steps(t, "Upgrade")
	members[0].Follow(t, upgrade[0])
	for _, n := range members {
		checkRelease(t, n, rig.PreviousTag)
		wantRestartLeft(t, n, "apt install ./"+rig.Package, "keelson.service") // as an unattended upgrade does
	}
	for _, n := range members {
		n.Follow(t, upgrade[1])
		checkRelease(t, n, rig.Tag)
		n.Run(t, "report=$(keelsonctl doctor); [[ $report != *'old program'* ]]")
		prints(t, n, getKept, "yes")
	}

	controlPlane := c.Add(t)
	members[0].Run(t, "cp /etc/keelson/server.{crt,key} /share/")
	initOnExternal(t, controlPlane)

	for _, n := range members {
		n.Follow(t, page.Steps(t, "Downgrade")...)
		checkRelease(t, n, rig.PreviousTag)
		prints(t, n, getKept, "yes")
		wantHistory(t, n, "/var/lib/keelson/data")
	}
	controlPlane.Wait(t, "kubectl get node "+controlPlane.Name+"; kubectl create configmap after --dry-run=client -o yaml | kubectl apply -f -")
}

// TestUpgradeAfterTakeover lets 0.7.0 take over etcd's unit, and checks that this version reads the record of that
// takeover. 0.5.0, the first release with such a record, wrote it in the same format.
func TestUpgradeAfterTakeover(t *testing.T) {
	t.Parallel()
	c := rig.Boot(t, 1)
	c.AddPreviousRelease(t)
	n := c.Nodes[0]
	installEtcdPackage(t, n)
	n.Run(t, "etcdctl put a 1")
	n.Run(t, "apt install ./"+rig.PreviousPackage+"; keelsonctl migrate run --restart")
	prints(t, n, "cat "+takeoverFile, "etcd.service")

	wantRestartLeft(t, n, "apt install ./"+rig.Package, "etcd.service")
	wantEtcdPackageKept(t, n, "apt purge etcd-server")
	n.Run(t, "systemctl restart etcd")
	checkRelease(t, n, rig.Tag)
	n.Run(t, "! systemctl start keelson")
	n.Run(t, "keelsonctl node stop --dry-run |& grep 'stop etcd.service'")

	n.Run(t, "keelsonctl migrate undo --restart; test ! -e "+takeoverFile)
	wantServer(t, n, rig.Etcd)
	prints(t, n, "etcdctl get a --print-value-only", "1")
	n.Run(t, "apt purge etcd-server; test ! -e /var/lib/etcd")
}

// initOnExternal follows "keelson on other machines", with the certificates in /share.
func initOnExternal(t *testing.T, n *rig.Node) {
	t.Helper()
	n.Run(t, `install -D /share/ca.crt /etc/kubernetes/pki/etcd/ca.crt
install /share/server.crt /etc/kubernetes/pki/apiserver-etcd-client.crt
install -m 600 /share/server.key /etc/kubernetes/pki/apiserver-etcd-client.key`)
	const initConfiguration = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: InitConfiguration\n---\n"
	n.Write(t, "external.yaml", n.Adapt(initConfiguration+n.Run(t, "cat /manifests/kubeadm/external.yaml")))
	n.Follow(t, guide.Read(t, "docs/kube-apiserver.md").Steps(t, "keelson on other machines")...)
	n.AwaitKubernetes(t)
	n.Run(t, "test ! -e /etc/kubernetes/manifests/etcd.yaml")
}

// TestUpgradeKubeadm upgrades a control plane from 0.7.0, adds the patch for backups, and downgrades it again.
func TestUpgradeKubeadm(t *testing.T) {
	t.Parallel()
	c := rig.Boot(t, 3)
	c.AddPreviousRelease(t)
	for _, n := range c.Nodes {
		n.PrepareKubeadm(t, rig.Keelson)
		n.Run(t, "ctr --namespace k8s.io images import "+rig.PreviousImageTar+"; sed -i s/"+rig.Tag+"/"+rig.PreviousTag+"/ local.yaml")
		n.Connect(t)
	}
	initAndJoin(t, c)
	first := c.Nodes[0]
	first.Run(t, putKept)
	checkRefusedTags(t, first)

	page := guide.ReadFor(t, "docs/upgrade.md", guide.ForPod)
	change := func(step guide.Step, tag string) {
		t.Helper()
		for _, n := range c.Nodes {
			besideWriters(t, c, n, []guide.Step{step})
			n.Wait(t, "kubectl get --raw /readyz") // "node start" does not wait for the API server
			checkRelease(t, n, tag)
			prints(t, n, getKept, "yes")
			n.Run(t, kubeadmConfig+" | grep -x ' *imageTag: "+tag+"'")
			n.Wait(t, "keelsonctl doctor | grep 'kubeadm-config specifies the same image'")
		}
	}
	upgrade := page.Steps(t, "Upgrade")
	first.Follow(t, upgrade[0])
	checkRelease(t, first, rig.PreviousTag)
	change(upgrade[1], rig.Tag)

	withBucket := startBucket(t, first)
	for _, n := range c.Nodes {
		n.Write(t, "/etc/keelson/s3-credentials", "[default]\naws_access_key_id = minioadmin\naws_secret_access_key = minioadmin\n")
		n.Run(t, withBucket+" /manifests/backup/etcd1+json.yaml > /etc/kubernetes/patches/etcd1+json.yaml")
		writeManifest(t, n)
	}

	change(page.Steps(t, "Downgrade")[0], rig.PreviousTag)
	first.Run(t, "pgrep -ax etcd | grep -e --snapshot-schedule=")
	for _, n := range c.Nodes {
		wantHistory(t, n, "/var/lib/etcd")
	}
}

// wantHistory checks that a downgraded member still has a history.
func wantHistory(t *testing.T, n *rig.Node, dataDir string) {
	t.Helper()
	n.Run(t, "test -e "+dataDir+"/member/snap/keelson.db-history")
}

// tagEditor returns the command after which "kubectl edit" sets keelson's tag.
func tagEditor(tag string) string {
	return `export KUBE_EDITOR="sed -i 's/imageTag: .*/imageTag: ` + tag + `/'"`
}

// checkRefusedTags checks what docs/kube-apiserver.md says of the tags that kubeadm does not install.
func checkRefusedTags(t *testing.T, n *rig.Node) {
	t.Helper()
	for tag, want := range map[string]string{"latest": `"latest"`, "3.7.5-0": "Skipping etcd upgrade"} {
		n.Run(t, tagEditor(tag)+"; kubectl -n kube-system edit configmap kubeadm-config")
		output, err := n.Try(t, "kubeadm upgrade apply phase control-plane "+rig.KubernetesVersion+
			" --certificate-renewal=false --patches /etc/kubernetes/patches 2>&1")
		if !strings.Contains(output, want) {
			t.Errorf("kubeadm does not say %s of the tag %s: %v\n%s", want, tag, err, output)
		}
	}
	n.Run(t, tagEditor(rig.PreviousTag)+"; kubectl -n kube-system edit configmap kubeadm-config")
}
