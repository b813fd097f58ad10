// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package catalog

import "keelson.io/keelson/backup/archive"

// NewestOf returns the last snapshot of a timeline's store, also one that a person has saved beside the log.
func (c *Catalog) NewestOf(t *Timeline) *archive.Manifest {
	newest := t.Newest()
	for _, m := range c.Snapshots {
		if m.Timeline == 0 && m.RaftIndex >= newest.RaftIndex && t.has(m) {
			newest = m
		}
	}
	return newest
}
