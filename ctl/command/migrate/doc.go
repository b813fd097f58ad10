// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package migrate has the commands that migrate a member from etcd or kine to keelson, and roll it back to etcd.
// Package datadir changes the files.
//
// limits.go finds the values of --quota-backend-bytes and --max-request-bytes with which a server takes writes to a
// store that comes from elsewhere. kine has no quota and takes larger requests, and an etcd may have had other flags.
// It also estimates the size of the store in etcd's format.
package migrate
