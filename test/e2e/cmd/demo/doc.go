// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Command demo runs a Kubernetes control plane on keelson, on loopback, until it is interrupted. It deploys a small
// application, and prints a tour: the commands that delete the application's namespace, show the deletion in the web
// UI, and restore the namespace. "make demo" builds and runs it.
//
// TestTour runs those commands as they are printed, and compares their output with the example in README.md.
package main
