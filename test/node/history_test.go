// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package node

import (
	"testing"

	"keelson.io/keelson/test/internal/guide"
	"keelson.io/keelson/test/internal/rig"
)

const (
	historyPage = "docs/history-service.md"

	unpackHistoryManifests = "tar -xf keelson-*-linux-amd64.tar.gz --strip-components=3 --wildcards '*/manifests/history/*'"
	publishedCertificate   = `kubectl -n kube-system get configmap keelson-history -o jsonpath='{.data.ca\.crt}'`
	// historyReady also waits for the Pod that replaces a deleted one.
	historyReady = "kubectl -n kube-system wait --for=condition=Ready pod/keelson-history-0"
)

// TestHistoryService follows docs/history-service.md on one node of kubeadm, whose Secrets are encrypted.
func TestHistoryService(t *testing.T) {
	t.Parallel()
	n := encryptedKubeadm(t)
	page := guide.Read(t, historyPage)
	u := newOwner(t, n, "local.yaml")
	u.fails("it is not installed", "kubectl keelson get deployments -n shop")

	// The Pod of a wrong image never gets ready. The right image must replace it all the same.
	n.Run(t, unpackHistoryManifests)
	n.Run(t, "sed 's,"+rig.KeelsonImage+","+rig.BusyboxImage+",' kubeadm.yaml | kubectl apply -f rbac.yaml -f -")
	n.Wait(t, "kubectl -n kube-system get pod keelson-history-0 | grep -E 'Error|CrashLoopBackOff'")
	install := page.Steps(t, "Install the service")
	show(t, n, install[0])
	undeleteAsOwner(u, install)
	revertBadApply(u)
	checkOtherPodsAreClosed(u)

	secrets := page.Steps(t, "Serve Secrets")
	openSecrets(u, secrets)
	undoHelmUninstall(u, secrets[2])
	follow(t, n, page.Steps(t, "The log and the limits"), "msg=request", "user=alice", "sh.helm.release.v1.shop.v1")

	before := n.Run(t, publishedCertificate)
	n.Follow(t, page.Steps(t, "Rotate a key")...)
	n.Wait(t, historyReady)
	after := n.Run(t, publishedCertificate)
	if after == before {
		t.Errorf("the new Pod has not replaced the certificate %q", before)
	}
	browseHistory(u)

	// Both installations work side by side. They share roles, which the removal of serve.yaml deletes.
	servePast(t, n)
	n.Run(t, "kubectl apply -f rbac.yaml")
	u.become("/etc/rig.kubeconfig")
	u.fails("Permission denied", "cat "+encryptionFile)
	u.run("kubectl delete namespace shop")
	u.run(secrets[3]...)
	wantShop(t, n, "second")
}

func encryptedKubeadm(t *testing.T) *rig.Node {
	t.Helper()
	c := rig.Boot(t, 1)
	n := c.Nodes[0]
	n.PrepareKubeadm(t, rig.Keelson)
	n.Write(t, encryptionFile, encryption)
	n.Run(t, "chmod 600 "+encryptionFile)
	n.Run(t, "echo 'apiServer: {extraArgs: [{name: encryption-provider-config, value: "+encryptionFile+"}]}' >> local.yaml")
	initAndJoin(t, c)
	return n
}

// newOwner returns a user who has only the role admin in the namespace shop, and has installed a Helm release there.
func newOwner(t *testing.T, n *rig.Node, kubeadmConfig string) user {
	t.Helper()
	n.Run(t, `kubectl create namespace shop
kubectl -n shop create rolebinding admin --clusterrole=admin --group=shop-team
kubeadm kubeconfig user --config `+kubeadmConfig+` --client-name alice --org shop-team > alice.conf`)
	u := newUser(t, n, "alice.conf")
	n.Write(t, "/share/shop/Chart.yaml", "{apiVersion: v2, name: shop, version: 1.0.0}")
	n.Write(t, "/share/shop/templates/all.yaml", shopTemplates)
	n.Wait(t, u.script("kubectl auth can-i create secrets -n shop"))
	u.run("helm install shop /share/shop -n shop --set password=first")
	return u
}

// undeleteAsOwner follows the steps that come after the installation.
func undeleteAsOwner(u user, install []guide.Step) {
	u.run("kubectl -n shop delete deploy/web")
	u.fails("keelson-past", install[2][0])
	u.node.Follow(u, install[1])
	u.awaitRole("past")
	u.shows("deployments.apps/web   created", install[2]...)
	u.run("kubectl -n shop get deploy/web")
}

// awaitRole waits until kube-apiserver has seen the binding that opens a resource of the history in shop.
func (u user) awaitRole(resource string) {
	u.Helper()
	u.node.Wait(u, u.script("kubectl auth can-i --list -n shop | grep '^"+resource+".history.keelson.io'"))
}

// pointInTime returns the present in a form that the commands accept.
func (u user) pointInTime() string {
	u.Helper()
	return u.run("date -u +%FT%T.%NZ")
}

func revertBadApply(u user) {
	const command = "kubectl -n shop get deploy/web -o jsonpath='{..containers[0].command[0]}'"
	before := u.pointInTime()
	u.run("helm get manifest shop -n shop | sed s/httpd/typo/ | kubectl apply -n shop -f -")
	u.shows("typo", command)
	u.shows("reverted", "kubectl keelson revert deploy/web -n shop --apply --to "+before)
	u.shows("httpd", command)
}

// checkOtherPodsAreClosed calls the subresource itself, because "kubectl port-forward" first needs to get the Pod.
func checkOtherPodsAreClosed(u user) {
	const path = "/api/v1/namespaces/kube-system/pods/etcd-n1/portforward"
	u.fails(`cannot get resource "pods/portforward"`, "kubectl get --raw "+path)
	u.fails(`cannot create resource "pods/portforward"`, "kubectl create -f /dev/null --raw "+path)
}

// openSecrets checks that Secrets need both the flag and the role.
func openSecrets(u user, steps []guide.Step) {
	const get = "kubectl keelson get secret/db -n shop --reveal -o jsonpath={.data.password}"
	u.node.Run(u, etcdctl+" get /registry/secrets/shop/db | grep -a k8s:enc:aescbc > /dev/null")
	u.fails("--serve-secrets", get)
	u.node.Run(u, "sed -i -E '/ # (SECRETS|KEYS)$/s/#//' kubeadm.yaml")
	u.node.Follow(u, steps[0])
	u.fails("keelson-past-secrets", get)
	u.node.Follow(u, steps[1])
	u.awaitRole("pastsecrets")
	u.shows("first", get+" | base64 -d")
}

func undoHelmUninstall(u user, undelete guide.Step) {
	before := u.pointInTime() // the cluster is younger than the page's ten minutes
	u.run("helm uninstall shop -n shop --wait")
	u.Log(u.run(rig.Replace(undelete, "-10m", before)...))
	wantShop(u.T, u.node, "first")
	u.run("helm upgrade shop /share/shop -n shop --set password=second")
	wantShop(u.T, u.node, "second")
}

func browseHistory(u user) {
	ui := u.node.Start(u, u.script("kubectl keelson ui -n shop > url"))
	defer ui.Kill(u)
	u.node.Wait(u, u.script("grep http url"))
	u.shows("web", `curl -fsS "$(head -n 1 url)api/view"`)
}

// serveHistoryOfUnits installs the service for members that run under systemd. The node has the members' CA.
func serveHistoryOfUnits(t *testing.T, n *rig.Node) {
	t.Helper()
	page := guide.Read(t, historyPage)
	n.ImportImage(t)
	n.Run(t, unpackHistoryManifests)
	n.Follow(t, page.Steps(t, "Members under systemd")...)
	undeleteAsOwner(newOwner(t, n, "external.yaml"), page.Steps(t, "Install the service"))
}

// serveHistoryOfTenant runs the service at a URL. It borrows the certificate of the node's kube-apiserver.
func serveHistoryOfTenant(u user) {
	steps := guide.Read(u, historyPage).Steps(u, "Hosted control planes")
	u.node.Run(u, `cd /etc/kubernetes/tenant
cp ../pki/apiserver.crt history.crt
cp ../pki/apiserver.key history.key
cp ../pki/ca.crt ~alice/history-ca.crt
cp kubeconfig tenant.conf
export KUBECONFIG=tenant.conf
kubectl apply -f /manifests/history/rbac.yaml
kubectl config set-credentials service --token "$(kubectl -n kube-system create token keelson-history)"
kubectl config set-context --current --user service`)
	service := u.node.Start(u, "cd /etc/kubernetes/tenant; "+steps[0][0])
	defer service.Kill(u)
	u.node.Wait(u, "curl -fsS --cacert /etc/kubernetes/pki/ca.crt https://"+u.node.Address+":8443/livez")
	u.shows("web", rig.Replace(steps[1], "history.example.com", u.node.Address, "-n shop", "-n shop --context tenant")...)
}
