// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package fill sets the flags that the user has left out, from the settings of a member. A flag or an environment
// variable of the user always wins.
//
// A Filler has the flags of one command, and finds the settings (filler.go). The code that defines a group of flags
// also fills that group, with the methods in flags.go. member.go has what many commands take: the member's directories
// and its backup location. A command names these functions in its cli.Needs, and package ctl calls them.
//
// A Filler panics if it is given the name of a flag that the command lacks. So a misspelt or renamed flag fails
// TestEveryCommandTakesSettings in package ctl, and is not silently left out.
package fill
