// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package monitoring tests the files of manifests/monitoring with real members and a real Prometheus: each query of the
// dashboard returns data, each alert fires when it should, and neither these alerts nor those of etcd's mixin fire
// otherwise. The mixin comes from etcd's module of the version that keelson is compatible with.
//
// The tests need prometheus and promtool, which Debian's package prometheus has, and are skipped without them.
//
// One of the tests draws the dashboard from the data of its Prometheus. This command makes the picture of
// docs/monitoring.md, from three minutes of load:
//
//	go test ./test/monitoring -run TestMonitoring -count=1 -picture ../../docs/monitoring.svg
package monitoring
