// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package e2e runs a real Kubernetes control plane on keelson. The tests use it through kubectl, as users do, and
// through client-go for load.
//
// The package is a separate module. It has the server's versions of all dependencies, so that nothing is compiled
// twice. Kubernetes' programs have their own versions, in the modules below the folder kubernetes. The server is a
// process that is built from the repository. The same tests run on etcd with KEELSON_E2E_STORE=etcd.
//
// The tests check invariants 1, 4 and 5 of ARCHITECTURE.md end to end.
//
// Environment:
//
//	KEELSON_E2E_STORE           keelson (default) or etcd
//	KEELSON_E2E_KEELSON_BINARY  a keelson to use instead of a new build
//	KEELSON_E2E_ETCD_BINARY     an etcd to use instead of a new build
//	KEELSON_E2E_KUBERNETES      another minor version of Kubernetes: the name of a directory in kubernetes;
//	                            or "installed": the one in the PATH or from micromamba, if the machine has either
//	KEELSON_E2E_CACHE           directory that keeps the built control plane between runs
package e2e
