// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package sick tests a real control plane on three members of which one is sick. The members run in network
// namespaces, so the test needs root. KEELSON_E2E_STORE=etcd runs it on etcd.
package sick
