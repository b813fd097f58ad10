// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package serve is the command serve: a read-only Kubernetes API at a point in time, for kubectl and other programs.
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
//   - The source reads one page at a time, so that the command is no more load for a member than one list.
//   - No list is kept, only its next page (walk.go). A continue token has the revision and the last key that the user
//     got. It grants nothing: a token that the user has made up passes the same checks.
//   - With --delegate, no name and no error of a hidden object leaves the program.
//
// test/e2e compares the answers with records of a real kube-apiserver, and the refusals with its authorizer.
package serve
