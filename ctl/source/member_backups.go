// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/internal/fsutil"
)

// memberBackupsTimeout bounds the look at a backup location that nobody has named. It may be lost, too.
const memberBackupsTimeout = 20 * time.Second

// MemberBackups returns the ends of the timelines in the member's backup location, or nil if no settings name one.
// Without --settings, the usual ones of this machine count only for the database of a data directory: any other file
// may be of another cluster.
func (s *Snapshot) MemberBackups(ctx context.Context) (*catalog.Catalog, error) {
	if _, inDataDir := datadir.OfStore(s.Arg); s.env.Settings == nil && !inDataDir {
		return nil, nil
	}
	// With a location, the error is about a file of keys. Listings need no private key, and tell if they lack another.
	location, err := s.env.Backups()
	if location == "" {
		return nil, err
	}
	return fsutil.Within(ctx, clockwork.NewRealClock(), memberBackupsTimeout, func(look context.Context) (*catalog.Catalog, error) {
		place, err := s.locations.OpenLocation(ctx, location) // the caller reads on after the look
		if err != nil {
			return nil, err
		}
		return catalog.ReadRecent(look, archive.Scheduled(place), time.Now())
	})
}
