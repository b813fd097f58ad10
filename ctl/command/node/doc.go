// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package node has the commands for the other nodes of a restore or a recovery: stop, start and join. Package host
// stops and starts the programs.
//
// A join changes no setting. It adds a learner, and gives the member a WAL with that id, so the member starts as one
// with data does, whatever its --initial-cluster and --auto-join say. Then it promotes the learner.
package node
