// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package migrate has the commands that move a member from etcd or kine to keelson, and back. Package datadir changes
// the files.
package migrate
