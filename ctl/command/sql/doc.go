// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package sql is the command that runs a query on the store, with functions that decode objects.
package sql
