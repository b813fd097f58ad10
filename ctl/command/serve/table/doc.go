// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package table makes the rows that "kubectl get" prints, with ages that count from a point in time.
//
// kube-apiserver's own code for built-in types is in k8s.io/kubernetes, which is no library. So this package has the
// columns of the types that an incident is mostly about (pods.go, workloads.go, cluster.go). Any other type has its
// name and its age. test/e2e compares the rows with those of a real kube-apiserver. The columns of a CRD are made by
// apiextensions-apiserver (custom.go).
package table
