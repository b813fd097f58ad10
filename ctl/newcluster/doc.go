// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package newcluster has etcdutl's flags that bootstrap a cluster, and derives the cluster's identity from them. The
// ids are those that the server would compute.
package newcluster
