// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package migrate has tests that start keelson on the data directories of real etcds of several versions. What clients
// see must be the same before and after, whatever state the etcd left behind, and wherever the first start is killed.
// A directory that can't be taken over must stay as it is. Other tests take the way back, by keelsonctl.
//
// The package consists of tests.
package migrate
