// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package buildinfo has the versions that keelson's programs print: its own, etcd's, and the commit.
//
// It is outside of a request's path. Allowed imports: the standard library and etcd's version package.
package buildinfo
