// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/sqldb"
)

// AppendStore is Append for a running store, in etcd's format. It reads the store once, and needs no temporary file
// unless the place is slow (see sqlstore.Store.OpenBackendAndScan). originOf returns the origin and the timeline of the
// snapshot that was opened.
//
// Errors: Append's, those of the store, and ErrNoSpace if a slow place needs a temporary file that does not fit.
func AppendStore(ctx context.Context, place Place, store *sqlstore.Store, originOf func(*sqlstore.Snapshot) (Origin, ID)) (*Manifest, error) {
	rows := newSurvey()
	snapshot, state, err := store.OpenBackendAndScan(ctx, rows.note)
	if err != nil {
		return nil, storeError(err)
	}
	release := func() { _ = snapshot.Body.Close() } // it was only read
	defer release()
	defer context.AfterFunc(ctx, release)() // a call to a network file system may hang for longer than ctx lasts
	origin, timeline := originOf(snapshot)
	m := newManifest(origin, FormatEtcd)

	// The admission needs all rows, so it comes last. A refusal keeps the place from finishing the object.
	body := &gate{r: snapshot.Body, atEnd: func() error {
		release()
		if err := rows.describe(m, state); err != nil {
			return err
		}
		return m.admit(ctx, place, timeline)
	}}
	err = m.put(ctx, place, body, snapshot.Size)
	if errors.Is(err, ErrNoSpace) {
		// The caller would now prune the place, which a store that must not use it must not do.
		_, _ = io.Copy(io.Discard, body) // body keeps its error
	}
	if body.err != nil {
		err = cmp.Or(ctx.Err(), storeError(body.err))
	}
	if err != nil {
		return nil, err
	}
	return m.seal(ctx, place)
}

// storeError says which of the package's errors one of a running store is.
func storeError(err error) error {
	if errors.Is(err, boltfile.ErrDiskFull) || errors.Is(err, sqldb.ErrDiskShort) {
		return fmt.Errorf("%w: %w", ErrNoSpace, err)
	}
	return damaged(err)
}
