// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Command keelsonctl is the operator's tool: it moves data directories from etcd to keelson and back, makes, checks
// and restores snapshots, shows what objects were and who fills the store, and looks for problems.
//
// Place on the request's path: outside of it. The tool is a client of the server's API, or reads files of a member
// that does not run.
//
// This package only wires: root.go lists the commands, suggest.go answers an unknown command, and main.go handles
// signals and the exit code. Each group of commands is a package below internal: doctor, migrate, node, objects,
// recovery, serve, snapshot, sql, top, ui and undo. These do not import each other. They share:
//
//   - cli: streams, tables, the terminal, help, exit codes;
//   - settings: the settings of a member, from which package fill gives a command the flags that it lacks;
//   - connect: the connection to a member, which package relay can carry through kube-apiserver;
//   - source: the store of a member, a directory or a snapshot;
//   - history, moment, render: objects and their past, as flags name them and as they are printed;
//   - writer: who wrote a version of an object;
//   - founding: the identity of a new cluster.
//
// Under the name kubectl-keelson, package plugin turns the same commands into a plugin of kubectl.
//
// Conventions, which are those of kubectl: results go to standard output, everything else to standard error. Exit
// codes are 0 for success, 1 for an error, and for commands that compare 1 for a difference and 2 for an error. In
// doctor's case, 1 means that it has found errors.
//
// Unlike the server, the tool may link k8s.io packages.
package main
