// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package cli is how the commands of keelsonctl talk to their user: streams, the formats of -o, tables, progress, the
// screen, the layout of --help, and exit codes. The Env that all commands share also holds what each command needs
// (needs.go).
//
// Names, keys and values come from others, and may contain escape sequences. Tables, JSON and YAML (encode.go) never
// print one, and guard.go replaces them in whatever else goes to standard error or to a terminal.
//
// Every width is in columns of a terminal, of which some characters take two.
package cli
