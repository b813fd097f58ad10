// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package options reads the settings of a member. The server reads its own with Parse, and keelsonctl those of a member
// with Inspect, so there is one list of flags.
//
// The package runs once at the start, and opens no port and no store.
//
// A setting is one row in an options_*.go file. Its flag, its environment variable, its key in the configuration
// file, its default, its help and the tests of all these follow from the row.
//
// This package checks the values before anything is written, and decides what 0, a negative number or a huge number
// means. The layers below don't check them again.
//
//   - options.go reads flags and environment variables, file.go the configuration file. assign.go turns their texts
//     into values.
//   - config*.go check all settings, and report every fault at once.
//   - inspect.go keeps the faults apart from the settings, for keelsonctl.
//   - settings.go prepares the line of the server log that shows the settings.
//   - earlier.go has the names that settings had in earlier versions of etcd.
package options
