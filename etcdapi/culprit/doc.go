// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package culprit names those that use up the store's space, before anything is refused.
//
// There are three kinds of culprits:
//
//   - From 80 % of the quota on, the consumers that fill the store.
//   - What has 80 % of its limit in --quota-limits.
//   - An object that is rewritten without end, however empty the store is.
//
// Each comes with its field managers and with advice, in the server log and in keelsonctl.
//
// # Place on the request's path
//
// None. A Finder reads the store's index in the background, and a few values for the managers. A put does no work for
// it. Package quota decides what is refused, and does not depend on this package.
//
// # Invariants
//
//   - The culprits of each kind, their managers and the lengths of all names are bounded (invariant 7). So are the
//     metrics.
//   - Metrics need no user, so they name no object, namespace, prefix or field manager. They name a resource if one of
//     its values is an object of Kubernetes, and they name the limits, which the operator has configured.
//   - Of a value, only the names of its managers are shown.
package culprit
