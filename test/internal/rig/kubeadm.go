// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package rig

import (
	"strings"
	"testing"

	"keelson.io/keelson/internal/buildinfo"
	"keelson.io/keelson/test/internal/guide"
)

// Tag is that of keelson's image.
const Tag = "3.7.5-keelson." + buildinfo.Version

// The images of the nodes. Each node has all but keelson's from its first boot.
const (
	KeelsonImage = "registry.example.com/keelson/etcd:" + Tag
	// EtcdImage is what kubeadm installs by default. It is etcd 3.6, and also has the name that docs/migrate.md uses.
	EtcdImage    = "registry.example.com/etcd:3.6.5-0"
	BusyboxImage = "registry.example.com/busybox:1"
)

// UpgradeFlags are what "kubeadm upgrade" needs on a node: its pause image and its DNS are not those of Kubernetes.
const UpgradeFlags = "--ignore-preflight-errors=CreateJob,CoreDNSUnsupportedPlugins,CoreDNSMigration,SystemVerification"

// Store is what kubeadm installs as the etcd of a control plane.
type Store string

// The stores.
const (
	Etcd    Store = "etcd"
	Keelson Store = "keelson"
)

// Kubeadm returns a cluster whose nodes all are control plane nodes, and take Pods.
func Kubeadm(t testing.TB, nodes int, store Store) *Cluster {
	t.Helper()
	c := Boot(t, nodes)
	for _, n := range c.Nodes {
		n.PrepareKubeadm(t, store)
	}
	first := c.Nodes[0]
	first.Run(t, "kubeadm init --config local.yaml")
	first.AwaitKubernetes(t)
	for _, n := range c.Nodes[1:] {
		n.Run(t, "kubeadm join "+first.JoinArguments(t)+" --control-plane --patches /etc/kubernetes/patches")
		n.AwaitKubernetes(t)
	}
	return c
}

// PrepareKubeadm does all that comes before "kubeadm init --config local.yaml" or "kubeadm join". For both stores, it
// puts keelsonctl, etcdctl and etcdutl into /usr/local/bin, and imports keelson's image. A test may then add patches,
// or edit local.yaml, which ends with the ClusterConfiguration.
func (n *Node) PrepareKubeadm(t testing.TB, store Store) {
	t.Helper()
	n.Run(t, "ln -s /dist/linux-amd64/{keelsonctl,etcdctl,etcdutl} /usr/local/bin/; mkdir /etc/kubernetes/patches")
	n.ImportImage(t)
	configuration := n.Run(t, "cat /manifests/kubeadm/local.yaml")
	if store == Keelson {
		n.Run(t, "cp /manifests/kubeadm/patches/etcd+strategic.yaml /etc/kubernetes/patches/")
	} else {
		configuration, _, _ = strings.Cut(configuration, "\netcd:")
	}
	n.Write(t, "local.yaml", n.Adapt(configuration))
}

// ImportImage gives the node the release's image as KeelsonImage.
func (n *Node) ImportImage(t testing.TB) {
	t.Helper()
	n.Run(t, "ctr --namespace k8s.io images import "+ImageTar)
	n.Run(t, "ctr --namespace k8s.io images tag docker.io/library/etcd:"+Tag+" "+KeelsonImage)
}

// Adapt adds to a configuration of kubeadm what this node needs. It must have an InitConfiguration, and end with the
// ClusterConfiguration.
func (n *Node) Adapt(configuration string) string {
	const (
		kubelet = `apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupDriver: cgroupfs
clusterDNS: [10.0.0.1]
oomScoreAdj: 0
failSwapOn: false # a node sees the swap of its machine
imageGCHighThresholdPercent: 100 # a removed image could not be pulled again
evictionHard: {nodefs.available: 0%, imagefs.available: 0%}
---
`
		kind         = "kind: InitConfiguration\n"
		registration = "nodeRegistration: {imagePullPolicy: Never, ignorePreflightErrors: [SystemVerification]}\n"
	)
	return kubelet + strings.Replace(configuration, kind, kind+registration, 1) + `
kubernetesVersion: ` + KubernetesVersion + `
imageRepository: registry.example.com
controlPlaneEndpoint: ` + n.Address + `:6443
dns: {disabled: true}
proxy: {disabled: true}
`
}

// JoinArguments returns what stands for the dots in "kubeadm join ... --control-plane" on another node.
func (n *Node) JoinArguments(t testing.TB) string {
	t.Helper()
	command := n.Run(t, `key=$(kubeadm init phase upload-certs --upload-certs --config local.yaml | tail -n 1)
kubeadm token create --print-join-command --certificate-key "$key"`)
	arguments := strings.NewReplacer("kubeadm join ", "", " --control-plane", "").Replace(command)
	return arguments + " --ignore-preflight-errors=SystemVerification"
}

// AwaitKubernetes follows "kubeadm init" or "kubeadm join". It points kubectl at the node's API server, and waits until
// the node takes Pods.
func (n *Node) AwaitKubernetes(t testing.TB) {
	t.Helper()
	n.Run(t, `sed 's,server: .*,server: https://`+n.Address+`:6443,' /etc/kubernetes/admin.conf > /etc/rig.kubeconfig
mkdir -p .kube; ln -sf /etc/rig.kubeconfig .kube/config
systemctl restart kube-proxy rig-dns`)
	n.Wait(t, `kubectl wait --for=condition=Ready node/`+n.Name+`
kubectl get serviceaccount default
kubectl patch node `+n.Name+` -p '{"spec": {"taints": []}}'`)
}

// Connect exports the variables with which etcdctl and keelsonctl reach the node's member, for all later scripts.
// Without it, keelsonctl must find the member by its settings.
func (n *Node) Connect(t testing.TB) {
	t.Helper()
	steps := guide.Read(t, "docs/keelsonctl.md").Steps(t, "Connect")
	if _, err := n.Try(t, "test -e /etc/keelson/server.crt"); err == nil {
		n.Follow(t, Replace(steps[0], "/etc/kubernetes/pki/etcd", "/etc/keelson"))
	} else {
		n.Follow(t, steps[0])
	}
}

// Replace returns a step in which each old text is the new one after it, as the operator fills in a placeholder.
func Replace(step guide.Step, oldnew ...string) guide.Step {
	replacer := strings.NewReplacer(oldnew...)
	replaced := make(guide.Step, len(step))
	for i, command := range step {
		replaced[i] = replacer.Replace(command)
	}
	return replaced
}
