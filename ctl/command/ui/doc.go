// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package ui is the command ui: a read-only page on which people find an incident, and see the plan that undoes it.
//
// The command (ui.go) reads all writes once by a history.Reader, without their values (read.go), and keeps them in the
// order of their revisions (writes.go). While the values pass, the Reader finds the changed fields, and the facts by
// which package undo groups the writes into incidents (incidents.go). So a view needs no further read.
//
// The browser never gets all writes. For each choice (choice.go) it gets a view (view.go): the bars of the timeline
// (timeline.go), the incidents, one page of changes, and the undo command for the selected incidents (offer.go).
// commands.go builds the lines. The versions for a diff are read when it is asked for.
//
// The page has no planner of its own. It asks for the plan of an offered command separately, and gets it from the
// packages gather and undo, as the command does (plan.go). The planner needs the present, and the content of Secrets.
// So a plan reads a live source through a second connection, and a backup gives no plan. The diffs of a plan are
// masked like all others.
//
// The server (server.go) listens on loopback. The token in the URL keeps other users of the machine out, and the check
// of Host keeps other sites out.
//
// The directory page/ is served as it is, without a build step. Its modules set users' text only as text, and the
// Content-Security-Policy makes the browser refuse any other way. page/uplot has three unchanged files of the npm
// package uplot, whose version manifests/release/licences.go names. test/ui drives the page in Chromium.
//
// The modules' types are checked by
//
//	npx -p typescript tsc --noEmit --allowJs --strict --target es2023 --module es2022 page/*.js
package ui
