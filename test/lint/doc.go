// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package lint checks the repository's own rules of style and structure, as tests.
//
// Most checks examine the syntax tree of each Go file. Each message says how to fix the finding. imports.go has the
// import rules of ARCHITECTURE.md, and exceptions.go the exceptions with their reasons. An exception that no file needs
// is an error too.
//
// The files in testdata test the checks. A comment "want check" marks each line where a check must report a finding. On
// all other lines, a finding is an error.
//
// The package imports no package of keelson.
package lint
