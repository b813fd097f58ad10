// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package schedule

import (
	"context"
	"io"
	"testing"

	"keelson.io/keelson/backup/archive"
)

// unreadable is a place of which no object can be read.
type unreadable struct{ archive.Backend }

func (unreadable) Open(context.Context, string) (io.ReadCloser, error) {
	return nil, archive.ErrRefused
}

// TestKeepAllReadsNothing checks that a schedule that keeps all snapshots does not read their manifests to prune. They
// may be many, and in cold storage.
func TestKeepAllReadsNothing(t *testing.T) {
	f := newFixture(t)
	f.step(t.Context())
	f.want(1)
	place, err := f.Location.Open(t.Context(), f.clock)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.prune(t.Context(), place.With(unreadable{place}), ""); err != nil {
		t.Error(err)
	}
}
