// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package limits finds the values of --quota-backend-bytes and --max-request-bytes with which a server takes writes to
// a store that comes from elsewhere. kine has no quota and takes larger requests, and an etcd may have had other flags.
// It also estimates the size of the store in etcd's format.
//
// Place on the request's path: none. keelsonctl migrate names the values.
package limits
