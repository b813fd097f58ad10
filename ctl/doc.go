// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package ctl is keelsonctl, the operator's tool. It moves data directories from etcd to keelson and back, makes and
// restores backups, shows and undoes changes to objects, and looks for problems. The tool is a client of the server's
// API, or reads the files of a member that does not run.
//
// This package has the tree of commands: root.go lists them, suggest.go answers an unknown command, and main.go handles
// signals and the exit code. Each group of commands is a package below ctl/command. The commands share the other
// packages of ctl:
//
//   - cli has the streams, tables, help and exit codes, and render prints objects.
//   - connect, kube and relay reach a member, kube-apiserver, and a member through kube-apiserver.
//   - service reaches the history service, which answers users who may read only a part of the store.
//   - settings reads the settings of this machine's member, and fill sets flags from them.
//   - host stops and starts that member.
//   - source opens a member, a data directory or a backup, and etcdwal rolls a snapshot of etcd forward.
//   - versions reads the versions of objects from a source, and history interprets those versions.
//   - gather reads what the planner of an undo needs, explain puts the plan into words, and apply carries it out.
//   - newcluster derives the identity of a new cluster.
//
// The conventions are those of kubectl: results go to standard output, and everything else to standard error. The exit
// code is 0 for success and 1 for an error. Commands that compare exit with 1 for a difference, and with 2 for an
// error. For doctor, 1 means that it has found errors.
//
// # Settings
//
// A command gets what its user has left out from the settings of a member: flags, and the argument LOCATION. A flag or
// an environment variable of the user always wins.
//
// The settings are those of --settings. Without that flag, they are those of the only usual file of this machine, but
// only if the command would fail: it lacks its LOCATION, its --data-dir or its keys for S3, or no server answers. A
// command that stops or starts the member always takes them, and so does the relay in a member's Pod. A command that
// connects through kube-apiserver never takes them.
//
// Each command declares what it needs in a cli.Needs, where the command is defined. From that, fill.go decides whether
// the command takes settings. The code that defines a group of flags also fills them, with package fill.
//
// # The kubectl plugin
//
// Under the name keelsonctl, a command connects through package relay only if --pod names a Pod (plugin_flags.go).
// Under the name kubectl-keelson, it always connects that way, and only the commands that declare that they don't need
// a member's node remain (plugin.go). Either way, such a command ignores the settings of this machine, which may belong
// to another cluster. If no relay starts, a command that reads only the history turns to the history service.
package ctl
