// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Command keelsonctl is the operator's tool for keelson. Under the name kubectl-keelson, it is a plugin of kubectl.
package main

import "keelson.io/keelson/ctl"

func main() {
	ctl.Main()
}
