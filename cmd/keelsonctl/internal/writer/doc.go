// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package writer tells who wrote a version of an object, by its managed fields. All commands use it, so that they name
// the same manager.
package writer
