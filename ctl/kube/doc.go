// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package kube reaches the kube-apiserver of a kubeconfig, for objects of any type.
//
// It asks only for the API groups that it needs. A full discovery would wait for aggregated API servers, which are
// often down after the mistake that is to be undone.
package kube
