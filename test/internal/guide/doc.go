// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package guide reads the commands of the manual, for the tests that run them as they are written. In a page's
// Markdown, lines that are indented as code are commands, and fenced blocks are files.
package guide
