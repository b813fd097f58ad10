// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package settings reads the settings of a member as the member gets them: from a unit of systemd, from an environment
// file, from a configuration file, or from the manifest of a static Pod. The server's own parser gives them their
// meaning. It runs no program, and guesses no value: what the files don't decide is an error of the command that needs
// it.
//
//   - find.go looks for the usual files of a machine, and takeover.go reads the record of takeovers.
//   - container.go reads the member's process, in its own container.
//   - member.go tells the kinds of file apart. known.go says which settings can be used.
//   - pod.go and unit.go make a process of a manifest or a unit. process.go and shell*.go find the server in it.
//   - unitfiles.go, words.go and environment.go read systemd's files. limits.go bounds all reading.
//   - client.go chooses the address and the certificate with which a client on this machine reaches the member.
//   - owner.go gives the directories that root makes to the member's user.
package settings
