// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package firststart keeps a member from founding an empty cluster where its own backups are. Such a cluster has lost
// its data, and Kubernetes would act on the empty store: nodes end their pods, and controllers see revisions go back.
//
// Place on the request's path: none. It runs once, when a member without data is about to found a cluster. A member
// that joins, or follows founders that run already, never asks.
//
// Backups are a cluster's own if they have the id that it would get, or its token and the name or a peer URL of one of
// its founders: a restored cluster has another id. Backups of a store without a key do not count.
package firststart
