// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package node installs the files of a release on nodes with a real systemd, kubelet and kubeadm, and runs the commands
// of the manual there as they are written. "make test-node" runs its tests. Package rig has the nodes, and says what
// they need and leave alone.
//
// A control plane takes a minute to start, so one cluster serves several procedures in turn.
package node
