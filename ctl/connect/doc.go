// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package connect makes a client from etcdctl's flags and environment variables, and explains why a request has failed.
// fill.go takes the flags that the user has left out from a member's settings.
package connect
