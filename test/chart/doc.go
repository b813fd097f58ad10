// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package chart tests the Helm chart with the Helm in PATH: which values it takes and refuses, and whether what it
// renders runs.
//
// For that, the tests stand in for the kubelet, DNS and cert-manager, and take all they do from the rendered objects.
// Each Pod is a real process with the Pod's user, a network namespace and a root directory of its own.
//
// The tests of upgrades and of dead nodes do the opposite: Kubernetes' API server and controllers are real, and no Pod
// runs. They take their commands from docs/helm.md. The chart's other checks that ask the cluster are in test/e2e.
//
// Place on the request's path: none.
package chart
