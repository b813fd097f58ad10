// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package serve is the command serve: a read-only Kubernetes API at a point in time, for kubectl and other programs.
// With --delegate, it is also the history service, which answers the kubectl plugin.
//
// # Requests of kubectl
//
// A request goes these steps (server.go):
//
//  1. It is authenticated and authorized: by a token for an administrator (local.go), or with --delegate by
//     kube-apiserver (delegate.go). No decision is cached.
//  2. It waits until it is within the limits of concurrent requests (limiter.go).
//  3. Its point in time becomes a revision (past.go): that of the continue token, of the path /at/, or of --at.
//  4. The catalog of that revision says which resources there were (catalog.go, discovery.go).
//  5. The objects are read a page at a time (objects.go), given their defaults (defaults.go), filtered
//     (selectors.go), and written in the form that the client has asked for (forms.go, package table).
//
// What always holds:
//
//   - An answer is complete, or it is an error. A list that fails after its beginning was sent is cut off.
//   - The source reads one page at a time, so that these requests are no more load for a member than one list.
//   - No list is kept, only its next page (walk.go). A continue token has the revision and the last key that the user
//     got. It grants nothing: a token that the user has made up passes the same checks.
//   - With --delegate, no name and no error of a hidden object leaves the program.
//
// # Calls of the plugin
//
// Package service describes the calls. One is authenticated and counted like any request, and then takes these steps
// (history.go):
//
//  1. Its user must have the role keelson-past in the namespace of the call.
//  2. It waits for one of a few connections to the member (history_sources.go).
//  3. Its query is narrowed, and each version of the answer is checked, decrypted and masked (history_query.go).
//     The rule is that of a list by kubectl. Decisions count for ten seconds within one command (history_rights.go).
//
// An undo must also know of objects that its user may not list. It gets a few fields of CRDs, of its Namespace and of
// its PVs (history_facts.go), and the types of hidden dependents and pending deletions (history_dependents.go,
// history_unreadable.go, history_pending.go). The undo also learns whether the hidden owners of the user's objects
// still exist. Nothing else about a hidden object leaves the program.
//
// test/e2e compares the answers with records of a real kube-apiserver, and the refusals with its authorizer.
package serve
