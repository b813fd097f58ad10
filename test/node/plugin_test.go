// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package node

import (
	"strings"
	"testing"

	"keelson.io/keelson/test/internal/guide"
	"keelson.io/keelson/test/internal/rig"
)

// user is an ordinary user of a node, who stands for a person at a laptop. The user can't read the node's keys.
type user struct {
	*testing.T
	node *rig.Node
}

// newUser gives a user a copy of a kubeconfig, and lets the user install the plugin as the manual says.
func newUser(t *testing.T, n *rig.Node, kubeconfig string) user {
	t.Helper()
	n.Run(t, `useradd --create-home alice
install -d -o alice ~alice/.kube
install -o alice /dist/keelson-*-linux-amd64.tar.gz ~alice/`)
	u := user{t, n}
	u.become(kubeconfig)
	u.fails("Permission denied", "cat /etc/kubernetes/pki/apiserver-etcd-client.key")
	u.run(guide.Read(t, "docs/kubectl-plugin.md").Steps(t, "Install the plugin")[0]...)
	return u
}

// become replaces the user's kubeconfig by a copy of another one.
func (u user) become(kubeconfig string) {
	u.Helper()
	u.node.Run(u, "install -o alice -m 600 "+kubeconfig+" ~alice/.kube/config")
}

func (u user) script(commands ...string) string {
	script := "cd; " + strings.Join(commands, "\n")
	return "runuser -u alice -- env -i HOME=/home/alice PATH=/home/alice/.local/bin:$PATH bash -ec '" +
		strings.ReplaceAll(script, "'", `'\''`) + "'"
}

func (u user) run(commands ...string) string {
	u.Helper()
	return u.node.Run(u, u.script(commands...))
}

func (u user) shows(want string, commands ...string) {
	u.Helper()
	if out := u.run(commands...); !strings.Contains(out, want) {
		u.Fatalf("want %q in\n%s", want, out)
	}
}

// fails wants a command to fail with a text, and to print no result.
func (u user) fails(want, command string) {
	u.Helper()
	out, err := u.node.Try(u, u.script(command))
	if err == nil || !strings.Contains(err.Error(), want) || out != "" {
		u.Fatalf("want a failure with %q, and got %v\n%s", want, err, out)
	}
}

// createShop creates the namespace that the tests delete. kubectl is the command with its flags.
func (u user) createShop(kubectl string) {
	u.Helper()
	u.run(kubectl+" create namespace shop",
		kubectl+" -n shop create deployment web --image="+rig.BusyboxImage+" --replicas=0",
		kubectl+" -n shop create secret generic password --from-literal=value=old")
}

// undeleteShop deletes the namespace, and restores it with a command.
func (u user) undeleteShop(kubectl string, undelete ...string) {
	u.Helper()
	u.run(kubectl + " delete namespace shop")
	u.run(undelete...)
	u.shows("web b2xk", kubectl+" -n shop get deploy/web secret/password -o jsonpath='{..matchLabels.app} {..data.value}'")
}

// TestPlugin undoes a mistake on three control plane nodes, with nothing but a kubeconfig.
func TestPlugin(t *testing.T) {
	t.Parallel()
	c := rig.Kubeadm(t, 3, rig.Keelson)
	first := c.Nodes[0]
	first.Wait(t, "kubectl -n kube-system wait --for=condition=Ready pod/etcd-n1 pod/etcd-n2 pod/etcd-n3")
	u := newUser(t, first, "/etc/rig.kubeconfig")
	u.shows("kube-system", guide.Read(t, "docs/kubectl-plugin.md").Steps(t, "Install the plugin")[1]...)
	u.shows("undelete", "kubectl __complete keelson unde")

	undelete := guide.Read(t, "docs/objects.md").Steps(t, "Restore deleted objects")[1]
	u.createShop("kubectl")
	u.undeleteShop("kubectl", undelete...)

	checkViewerGetsNothing(u)
	u.fails("the Pod has no keelsonctl", "kubectl keelson get cm --pod kube-apiserver-n1")
	// A stopped process keeps its connection open, as a sleeping laptop does.
	for _, signal := range []string{"KILL", "STOP"} {
		watch := first.Start(t, u.script("kubectl keelson changes --watch"))
		for _, n := range c.Nodes {
			n.Wait(t, "pgrep -f '^keelsonctl relay'")
		}
		first.Run(t, "pkill -"+signal+" -u alice -f 'kubectl-keelson changes'")
		for _, n := range c.Nodes {
			n.Wait(t, "[ $(pgrep -cf '^keelsonctl relay') = 0 ]")
		}
		watch.Kill(t)
	}

	c.Nodes[2].Crash(t)
	u.fails("kube-apiserver can reach its kubelet", "kubectl keelson get cm --pod etcd-n3")
	first.Wait(t, "kubectl get --raw /readyz/etcd")
	u.undeleteShop("kubectl", undelete...)
}

// checkViewerGetsNothing uses a ServiceAccount that may read all Pods, but may not exec in them.
func checkViewerGetsNothing(u user) {
	u.run("kubectl create serviceaccount viewer",
		"kubectl create clusterrolebinding viewer --clusterrole view --serviceaccount default:viewer",
		"kubectl config set-credentials viewer --token $(kubectl create token viewer)",
		"kubectl config set-context viewer --cluster $(kubectl config view -o jsonpath='{.clusters[0].name}') --user viewer")
	u.node.Wait(u, u.script("kubectl auth can-i list pods -n kube-system --context viewer"))
	u.fails("you need the permission to create pods/exec", "kubectl keelson get secrets -A --reveal -o yaml --context viewer")
}

// TestPluginWithChart undoes a mistake in a hosted control plane, whose members run in another cluster.
func TestPluginWithChart(t *testing.T) {
	t.Parallel()
	n := chartNode(t)
	r := newHelmRelease(t, n, "keelson")
	r.install("")
	n.Write(t, "tenant.yaml", strings.ReplaceAll(tenantControlPlane, "VERSION", rig.KubernetesVersion))
	n.Run(t, `mkdir /etc/kubernetes/tenant
for file in ca.crt tls.crt tls.key; do
  kubectl -n keelson get secret keelson-client -o json | jq -r --arg file $file '.data[$file]' | base64 -d > /etc/kubernetes/tenant/$file
done
sed s/:6443/:7443/ /etc/kubernetes/super-admin.conf > /etc/kubernetes/tenant/kubeconfig
kubectl create -f tenant.yaml

export KUBECONFIG=both.conf
cp /etc/kubernetes/super-admin.conf both.conf
kubectl config rename-context $(kubectl config current-context) management
kubectl config set-cluster tenant --server https://`+n.Address+`:7443 --certificate-authority /etc/kubernetes/pki/ca.crt --embed-certs
kubectl config set-context tenant --cluster tenant --user kubernetes-super-admin`)
	u := newUser(t, n, "both.conf")
	const kubectl = "kubectl --context tenant"
	n.Wait(t, u.script(kubectl+" get serviceaccount default"))

	undelete := guide.Read(t, "docs/kubectl-plugin.md").Steps(t, "With the Helm chart")[0]
	u.createShop(kubectl)
	u.undeleteShop(kubectl, undelete...)
	u.fails("has no Pod with the labels", "kubectl keelson undelete ns/shop --apply --context tenant")
	// This Pod has the datastore of the management cluster itself.
	u.fails("does not run on this store", "kubectl keelson undelete ns/shop --apply --context tenant --pod etcd-n1 --pod-context management")
	serveHistoryOfTenant(u)

	r.run("kubectl -n keelson create quota down --hard=pods=0", "kubectl -n keelson delete pod keelson-0")
	n.Wait(t, u.script(kubectl+" get --raw /readyz/etcd"))
	u.undeleteShop(kubectl, undelete...)
}

// tenantControlPlane stores its objects in the chart's members. It borrows the node's CA.
const tenantControlPlane = `apiVersion: v1
kind: Pod
metadata: {name: tenant}
spec:
  hostNetwork: true
  dnsPolicy: ClusterFirstWithHostNet
  volumes: [{name: files, hostPath: {path: /etc/kubernetes}}]
  containers:
  - name: apiserver
    image: registry.example.com/kube-apiserver:VERSION
    volumeMounts: [{name: files, mountPath: /k, readOnly: true}]
    command:
    - kube-apiserver
    - --secure-port=7443
    - --advertise-address=10.0.0.1
    - --etcd-servers=https://keelson.keelson.svc.cluster.local:2379
    - --etcd-cafile=/k/tenant/ca.crt
    - --etcd-certfile=/k/tenant/tls.crt
    - --etcd-keyfile=/k/tenant/tls.key
    - --client-ca-file=/k/pki/ca.crt
    - --tls-cert-file=/k/pki/apiserver.crt
    - --tls-private-key-file=/k/pki/apiserver.key
    - --service-account-issuer=https://tenant
    - --service-account-key-file=/k/pki/sa.pub
    - --service-account-signing-key-file=/k/pki/sa.key
    - --service-cluster-ip-range=10.97.0.0/16
  - name: controllers
    image: registry.example.com/kube-controller-manager:VERSION
    volumeMounts: [{name: files, mountPath: /k, readOnly: true}]
    command: [kube-controller-manager, --kubeconfig=/k/tenant/kubeconfig, --secure-port=0, --leader-elect=false]
`
