// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
)

// Append stores the database file at path, in the format that the file has, and returns its manifest. Nothing may write
// the file meanwhile. Append reads the stored data back, and compares its SHA-256 with that of the bytes sent.
//
// Pass the store's timeline if you know it, because a file in etcd's format does not name its timeline. Otherwise
// pass 0.
//
// A backup location must stay the backup of one store. So Append stores nothing if the location has a snapshot of
// another store with the same cluster id, or if the store is empty and only other clusters have objects there. A
// cluster that has lost its data and was bootstrapped again is one or the other. A store that etcdutl has restored with
// a bump keeps its id, and is stored even if it brings back other rows than the last snapshot has: pruning leaves that
// snapshot alone.
//
// Errors: ErrOtherStore, ErrClone, ErrDamaged for the file or for what is read back, ctx's, or one of the location.
func Append(ctx context.Context, place Place, path string, o Origin, timeline ID) (*Manifest, error) {
	return save(ctx, place, path, o, func(m *Manifest) error { return m.admit(ctx, place, timeline) })
}

// admit puts a surveyed snapshot on its timeline, and returns an error if Append must not store it in the place.
func (m *Manifest) admit(ctx context.Context, place Place, timeline ID) error {
	if timeline != 0 {
		m.Timeline = timeline
	}
	found, err := list(ctx, place)
	if errors.Is(err, ErrRefused) && !m.ClusterID.IsClone() {
		return nil // a key may store without the right to list; the catalog and Prune compare the snapshots, too
	}
	if err != nil {
		return err
	}
	if err := CheckClone(m.ClusterID, place, found.described); err != nil {
		return err
	}
	// A store that a person has restored to a time at which it was empty has lost nothing, and its WAL archive
	// needs a snapshot.
	restored := m.Descent != nil && m.Descent.Parent.Timeline != 0
	maybeLost := m.Objects() == 0 && !restored
	earlier := slices.DeleteFunc(found.snapshots, func(s Snapshot) bool {
		comparesWith := s.ClusterID == m.ClusterID || maybeLost
		return takenAfter(s.Name, m.Name) || !comparesWith
	})
	var last *Manifest // with objects, and of this cluster if there is one
	err = found.eachManifest(ctx, earlier, func(e *Manifest) bool {
		counts := e.Objects() > 0 && !e.RanBeside(m.Timeline, m.Descent)
		preferred := last == nil || e.ClusterID == m.ClusterID
		if counts && preferred {
			last = e
		}
		return last == nil || last.ClusterID != m.ClusterID
	})
	if err != nil || last == nil {
		return err
	}
	continues := m.descent(last) != disproved || m.bumpedAbove(last)
	if last.ClusterID == m.ClusterID && continues {
		return nil
	}
	return fmt.Errorf("no snapshot was stored, because %s contains the snapshot %s, and this store (revision %d, "+
		"objects: %d) does not descend from it: %w",
		place, last.summary(), m.Revision, m.Objects(), ErrOtherStore)
}

// ErrOtherStore says that a store does not continue the snapshots of a location.
var ErrOtherStore = errors.New("another cluster uses this backup location, or this cluster has lost its data. " +
	"Use another directory or S3 prefix, or restore the snapshot")

// CheckStore returns ErrOtherStore if the snapshot called name is of a later revision than a store of the same id. A
// store never goes back, so the snapshot is of another one: clusters whose members have the same URLs have the same id,
// and so has a cluster that lost its data and began anew. A manifest that is corrupt, unreadable or gone proves
// nothing. Other errors: ErrNewer, ctx's, or one of the location.
func CheckStore(ctx context.Context, place Place, name string, revision int64) error {
	m, err := ReadManifest(ctx, place, name)
	switch {
	case errors.Is(err, ErrDamaged), errors.Is(err, fs.ErrNotExist), IsUnreadable(err), IsDenied(err):
		return nil
	case err != nil:
		return err
	case m.Revision > revision:
		return fmt.Errorf("%s contains the snapshot %s at revision %d, but this cluster is only at revision %d, "+
			"so the snapshot seems to come from another cluster with the same ID: %w",
			place, name, m.Revision, revision, ErrOtherStore)
	}
	return nil
}
