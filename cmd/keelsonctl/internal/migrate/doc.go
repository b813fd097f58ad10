// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package migrate has the commands that migrate a member from etcd or kine to keelson, and roll it back to etcd.
// Package datadir changes the files.
package migrate
