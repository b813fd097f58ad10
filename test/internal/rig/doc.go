// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package rig boots the nodes of test/node. A node is a container of runc with Debian's systemd as its first process,
// containerd, and the kubelet and kubeadm of conda-forge. It has kubectl, helm, minio, curl, jq, openssl, age,
// needrestart and strace, Debian 13's package of etcd as ~/etcd-server.deb, and these directories:
//
//	/dist        the files of the release, read-only; /root, where scripts begin, has links to them
//	/manifests   those of the checkout, read-only
//	/share       the same on all nodes of a cluster
//
// A node has its own mounts, processes, network and cgroups. It changes no sysctl, device or foreign cgroup of its
// machine, and has no route outside, so it pulls no image. It is no boundary against hostile code. Run no privileged
// Pod: it could write to /proc/sys.
//
// Nodes have their machine's version of cgroups. With v2, only TestPackage has been run, which starts no Pod. There,
// runc also turns on all controllers in the cgroups above a node.
//
// A node differs from a machine in these ways:
//
//   - A crash leaves the page cache. test/cluster has the power cuts.
//   - It lacks CAP_SYS_RESOURCE, so the unit's OOMScoreAdjust has no effect.
//   - kube-proxy is a unit, dnsmasq stands in for CoreDNS, and catatonit for pause. There is no crictl and no CSI.
//   - The API servers have no load balancer. kubectl talks to that of its own node, and kubeadm to that of n1.
//
// RunInVM boots a virtual machine instead of a node: Debian 13 with its own kernel and cgroup v2, and no network.
// The emulator needs no support from the machine's CPU. It is slow, and the virtual machine has no Kubernetes.
//
// The files with which nodes and virtual machines begin are built once, into keelson-node in the user's cache.
// That directory may be deleted while no test runs.
package rig
