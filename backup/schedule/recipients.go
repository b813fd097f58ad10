// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package schedule

import (
	"context"
	"slices"

	"keelson.io/keelson/backup/archive"
)

// otherKeys says whether the newest snapshot is not encrypted as the next one would be. A new key must soon have a
// backup that it can read.
func (r *runner) otherKeys(ctx context.Context, place archive.Place, newest archive.Snapshot) bool {
	if r.last != nil && !r.last.Time.Before(newest.Time) { // the list may lack it, or have another of the same second
		return !r.last.EncryptedAsIn(place)
	}
	if newest.Name == "" {
		return false
	}
	m, err := archive.ReadManifest(ctx, place, newest.Name)
	return err == nil && !m.EncryptedAsIn(place)
}

// recipientsChanged says whether the files of recipients give other keys than at the last call. A file that can't be
// read gives none, and the step that follows reports it.
func (r *runner) recipientsChanged(ctx context.Context) bool {
	before := r.recipients
	var err error
	if r.recipients, err = r.Location.Recipients(ctx, r.Clock); err != nil {
		r.recipients = nil
	}
	return !slices.Equal(before, r.recipients)
}
