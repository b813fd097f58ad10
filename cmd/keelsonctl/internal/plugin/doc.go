// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package plugin lets commands reach the members through kube-apiserver, and turns keelsonctl into the kubectl plugin
// "kubectl keelson".
//
// Under the name keelsonctl, a command connects through package relay only if --pod names a Pod (flags.go). Under the
// name kubectl-keelson, it always connects that way, and only the commands that don't need a member's node remain
// (plugin.go). Either way, such a command ignores the settings of this machine, which may belong to another cluster.
package plugin
