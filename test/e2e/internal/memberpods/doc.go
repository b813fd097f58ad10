// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package memberpods lets "kubectl keelson" work on a control plane that has no kubelet. It creates a Pod with
// kubeadm's labels for each member of the datastore, and answers pods/exec for those Pods with the streaming code of
// the real container runtimes. It only runs keelsonctl, as a local process, and only for kube-apiserver. It can also
// run the history service, and answers pods/portforward for that Pod (service.go).
//
// test/node has the tests with a real kubelet and containerd.
package memberpods
