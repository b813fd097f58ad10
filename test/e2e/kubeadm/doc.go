// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package kubeadm gives the files of manifests/kubeadm to the kubeadm of the newest Kubernetes, and checks what it
// makes of them. It starts nothing: test/node runs control planes, with the kubeadm that conda-forge has.
package kubeadm
