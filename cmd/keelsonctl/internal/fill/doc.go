// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package fill gives a command what its user has left out, from the settings of a member: flags by their names, and the
// argument LOCATION. A flag or an environment variable of the user always wins.
//
// The settings are those of --settings. Without that flag, they are those of the only usual file of this machine, but
// only if the command would fail: it lacks its LOCATION, its --data-dir or its keys for S3, or no server answers. A
// command that stops or starts the member always takes them, and so does the relay in a member's Pod. A command that
// connects through kube-apiserver never takes them.
//
//   - fill.go decides whether a command takes settings, and lists what each command takes.
//   - member.go fills the member's directories and identity, client.go the connection, and backups.go the backup
//     location.
package fill
