// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package chart tests the Helm chart with the Helm in PATH: which values it takes and refuses, and what it renders.
//
// In the tests of upgrades and of dead nodes, Kubernetes' API server and controllers are real, and no Pod runs: the
// tests stand in for the scheduler and the kubelets of many nodes. They take their commands from docs/helm.md.
//
// test/node runs the chart's Pods on a real node. The chart's other checks that ask the cluster are in test/e2e.
package chart
