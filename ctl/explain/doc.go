// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package explain puts incidents and the steps of a plan into words, so that the terminal and the web page say the
// same. It prints nothing, and decides nothing.
package explain
