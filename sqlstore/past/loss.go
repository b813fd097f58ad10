// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"context"
	"database/sql"
	"errors"
	"maps"
	"slices"

	"go.uber.org/zap"
)

// A resource that has lost versions before the others has a second row in the table complete, which says why. The
// suffix follows the name of the resource, in which there is no slash.
const (
	crowdedSuffix = "/crowded" // the history was full
	corruptSuffix = "/corrupt" // a file was missing or corrupt
)

// isFoundation says whether an undo relies on a resource reaching back as far as all others. For example, an undo that
// finds a deleted PVC, and no deletion of its PersistentVolume, concludes that the volume was not deleted.
func isFoundation(resource string) bool {
	switch resource {
	case "namespaces", "customresourcedefinitions.apiextensions.k8s.io", "persistentvolumes", stubs:
		return true
	}
	return false
}

// losses are new rows for the table complete: each resource loses its versions up to the compaction at a revision. The
// empty resource stands for all.
type losses map[string]int64

func (l losses) add(row string, revision int64) { l[row] = max(l[row], revision) }

// addEarly adds a loss that comes before the age of the resource. suffix says why. A foundation takes all other
// resources with it.
func (l losses) addEarly(resource, suffix string, revision int64) {
	l.add(resource+suffix, revision)
	if isFoundation(resource) {
		resource = ""
	}
	l.add(resource, revision)
}

// deleteLost deletes the blocks that the table complete gives up. Its row for all resources does not count, because
// that row also records gaps, before which the blocks are still of use.
const deleteLost = `DELETE FROM block WHERE id IN (
	SELECT block.id FROM run CROSS JOIN block ON block.run = run.id LEFT JOIN complete USING (resource)
	WHERE run.revision <= ?1 AND run.revision <= max(?2, coalesce(complete.revision, 0)))`

// record records the losses, and deletes their blocks and stubs from the catalogue.
func (l losses) record(ctx context.Context, tx *sql.Tx) error {
	if len(l) == 0 {
		return nil
	}
	for row, revision := range l {
		if err := complete(ctx, tx, row, revision); err != nil {
			return err
		}
	}
	newest := slices.Max(slices.Collect(maps.Values(l)))
	if _, err := tx.ExecContext(ctx, deleteLost, newest, l[""]); err != nil {
		return err
	}
	return dropStubs(ctx, tx, max(l[""], l[stubs]))
}

// loseBlocks shortens the history of each resource that has one of the corrupt blocks, and says whether it could. A
// block that has left the catalogue meanwhile has only expired with its file.
func (s *Store) loseBlocks(ctx context.Context, corrupt map[int64]error) bool {
	lost := losses{}
	var cause error
	ok := s.write(ctx, "give up corrupt versions", func(tx *sql.Tx) error {
		for id, problem := range corrupt {
			b, err := findBlock(ctx, tx, id)
			if errors.Is(err, ErrDeleted) {
				continue
			}
			if err != nil {
				return err
			}
			cause = problem
			lost.addEarly(b.resource, corruptSuffix, b.revision)
			if _, err := tx.ExecContext(ctx, "DELETE FROM inline_block WHERE id = ?", id); err != nil {
				return err
			}
		}
		return lost.record(ctx, tx)
	})
	if ok && cause != nil {
		s.reportCorruption(cause)
		s.measure(ctx)
	}
	return ok
}

func (s *Store) reportCorruption(cause error) {
	s.opts.Failures.Inc()
	s.logError("files of the object history are missing or corrupt, so the resources in them have lost their older versions. "+
		"The store is not affected", cause, zap.String("path", Dir(s.opts.Path)))
}

// Corrupt says whether the history of a resource begins where it does because a file was missing or corrupt.
func (s *Store) Corrupt(ctx context.Context, resource string) (bool, error) {
	rows, err := s.completeRows(ctx)
	return isMarked(rows, resource, corruptSuffix), err
}

// isMarked says whether a suffix gives the reason for the last loss of a resource.
func isMarked(rows map[string]int64, resource, suffix string) bool {
	marker, has := rows[resource+suffix]
	return has && marker >= rows[resource]
}
