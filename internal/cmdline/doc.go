// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package cmdline reads and writes the words of a command line, for both programs.
//
//   - text.go reads the text of a flag or an environment variable as people write it, and age.go a length of time.
//   - secret.go keeps secrets out of the messages about such a text.
//   - quote.go quotes the words of the commands that are printed for a person to run.
package cmdline
