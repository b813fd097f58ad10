// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package testcases makes tests cheaper, with fewer random cases and smaller WAL segments. Only tests import it.
package testcases
