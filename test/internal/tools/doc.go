// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package tools finds ready-made programs for the tests, whose builds would take minutes: in the PATH, or through
// micromamba from conda-forge. A caller builds the program itself if the machine has neither. The package also finds
// the programs that make has built for all tests.
package tools
