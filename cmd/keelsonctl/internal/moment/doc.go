// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package moment reads a point in time as people type or paste it: a time, an age or a revision.
//
// A time is read word by word (words.go), so that the orders of date, journalctl, kubectl, klog and keelsonctl need no
// layout each. It is then placed in its zone (zone.go) and in the calendar (calendar.go). A text that names no point in
// time, two of them, or one in the future is refused with the cause.
package moment
