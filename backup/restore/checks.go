// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/sqlstore"
)

// ErrDiffers says that a store is not the one that the cluster had.
var ErrDiffers = errors.New("the replay differs from what the cluster has recorded in its backups")

// maxWaiting bounds the hashes that wait for the store's. It remembers fewer.
const maxWaiting = 64

// checks compares a store with the hashes that the cluster has recorded.
type checks struct {
	waiting   []walarchive.Check
	last      int64 // the highest revision that was added
	compared  int
	overruled func(difference string) // see Options.Overruled
	err       error                   // the first difference, which is final
}

func (c *checks) add(check walarchive.Check) error {
	if check.Revision > c.last {
		c.last = check.Revision
		c.waiting = append(c.waiting[max(len(c.waiting)-maxWaiting, 0):], check)
	}
	return nil
}

func (c *checks) differs(format string, args ...any) error {
	c.err = fmt.Errorf("%w: %s. The snapshot and the WAL archive may belong to different stores, or a member was corrupt",
		ErrDiffers, fmt.Sprintf(format, args...))
	return c.err
}

// compare takes the hashes of the compactions that the store has made so far. It has none of a compaction before its
// snapshot, or of one among many that it has made in one pass.
func (c *checks) compare(store *sqlstore.Store) error {
	if len(c.waiting) == 0 {
		return c.err
	}
	for _, h := range store.CompactHashes() {
		i := slices.IndexFunc(c.waiting, func(w walarchive.Check) bool { return w.Revision == h.HashRevision })
		if i < 0 {
			continue
		}
		// A store that has never compacted says -1 or 0.
		if w := c.waiting[i]; max(w.CompactRevision, 0) == max(h.CompactRevision, 0) {
			if err := c.compaction(h, w); err != nil {
				return err
			}
		}
		c.waiting = slices.Delete(c.waiting, i, i+1)
	}
	return c.err
}

// compaction compares the hashes of one compaction. A member computes that from its rows, which older releases did even
// if they were corrupt. The snapshot and the log are then sound all the same, but only a person can know that.
func (c *checks) compaction(own sqlstore.HashResult, recorded walarchive.Check) error {
	difference := fmt.Sprintf("the store's hash at revision %d is %d, but the cluster's was %d", own.HashRevision, own.Hash, recorded.HashKV)
	switch {
	case own.Hash == recorded.HashKV:
		c.compared++
	case c.overruled != nil:
		c.overruled(difference)
	default:
		c.err = fmt.Errorf("%w. If the leader's store was corrupt, use 'keelsonctl snapshot restore' with --ignore-compaction-hashes",
			c.differs("%s", difference))
	}
	return c.err
}

// snapshot compares a store that is at the entry of a snapshot with its manifest.
func (c *checks) snapshot(ctx context.Context, store *sqlstore.Store, m *archive.Manifest) error {
	h, err := store.HashKV(ctx, 0)
	if err != nil {
		return err
	}
	if c.compared++; h.Hash != m.HashKV || h.Current != m.Revision {
		return c.differs("after entry %d the store has revision %d and the hash %d, but the snapshot %s has revision %d and the hash %d",
			m.RaftIndex, h.Current, h.Hash, m.Name, m.Revision, m.HashKV)
	}
	return nil
}
