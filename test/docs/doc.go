// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package docs runs the commands of the documentation as they are written, on real servers. Package guide reads
// them from a page.
//
// To test a page, add it to the pages of TestDocs, with a walk for each of its procedures. A walk says on which node an
// operator types the commands under a heading. TestDocs fails if no walk has run them.
package docs
