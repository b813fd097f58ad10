// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"time"

	"go.uber.org/zap"
)

// prune compares the catalogue with the files, lets choose cut more, and removes the files that the catalogue does not
// name afterwards. It returns what was lost. If it fails, the next compaction tries again. No block may be in a file
// and not yet in the catalogue.
func (s *Store) prune(ctx context.Context, choose func(*sql.Tx, *ledger) error) losses {
	var l *ledger
	var sizes map[string]int64
	var corruption error
	ok := s.write(ctx, "delete versions", func(tx *sql.Tx) (err error) {
		if sizes, err = fileSizes(s.opts.Path); err != nil {
			return err
		}
		if l, err = readLedger(ctx, tx); err != nil {
			return err
		}
		corruption = l.cutMissing(sizes)
		l.addUnused(sizes)
		if err := choose(tx, l); err != nil {
			return err
		}
		return l.lost.record(ctx, tx)
	})
	if !ok {
		return nil
	}
	if corruption != nil {
		s.reportCorruption(corruption)
	}
	if s.opts.BeingCopied != nil && s.opts.BeingCopied() {
		return l.lost
	}
	used := l.used()
	for name := range sizes {
		if used[name] == 0 {
			s.removeFile(name)
		}
	}
	return l.lost
}

func (s *Store) removeFile(name string) {
	err := inDir(s.opts.Path, func(dir *os.Root) error { return dir.RemoveAll(name) })
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		s.opts.Failures.Inc()
		s.logError("cannot remove an expired file of the object history", err, zap.String("path", Dir(s.opts.Path)))
	}
}

// CheckFiles makes the catalogue and the files agree, as after each compaction. It also deletes the Secrets that an
// earlier Retention has kept, if this one keeps none. It must not run beside a Run.
func (s *Store) CheckFiles(ctx context.Context) {
	s.prune(ctx, func(_ *sql.Tx, l *ledger) error {
		for _, q := range l.queues {
			if q.resource == secrets && len(q.parts) > 0 && s.opts.Retention.Of(secrets) == 0 {
				l.cutOld(q, l.compactions[len(l.compactions)-1])
			}
		}
		return nil
	})
	s.tidy(ctx)
}

// prune deletes whatever is too old or does not fit. That may include a resource of this run, or the whole run.
func (r *Run) prune(ctx context.Context) {
	lost := r.s.prune(ctx, func(tx *sql.Tx, l *ledger) error {
		if err := r.cutOld(ctx, tx, l); err != nil {
			return err
		}
		l.cutExcess(r.s.opts.Retention.Bytes)
		return nil
	})
	r.leave(lost)
	r.unpruned = 0
}

// runsWithBlocks leaves out the empty runs, so that the history is not said to begin later than it does.
const runsWithBlocks = "(SELECT revision, time FROM run WHERE EXISTS (SELECT 1 FROM block WHERE block.run = run.id))"

// cutOld cuts the parts that are older than the age of their resource.
func (r *Run) cutOld(ctx context.Context, tx *sql.Tx, l *ledger) error {
	type clock struct {
		table string
		age   time.Duration
	}
	retention := &r.s.opts.Retention
	lasts := map[clock]int64{}
	for _, q := range l.queues {
		c := clock{runsWithBlocks, retention.Of(q.resource)}
		switch q.resource {
		case "":
			c.age = retention.Age
		case stubs:
			c = clock{"stub_run", retention.Age}
		}
		if _, known := lasts[c]; !known {
			last, err := lastOld(ctx, tx, c.table, r.began, c.age)
			if err != nil {
				return err
			}
			lasts[c] = last
		}
		l.cutOld(q, lasts[c])
	}
	return nil
}

// lastOld returns the revision of the last compaction in a table before the first one that is not older than an age.
// It returns -1 if there is none. A compaction may have a wrong time. If the clock was behind, the compactions before
// it may still be young. If the clock was ahead, the compaction is only taken for young if all later ones are.
func lastOld(ctx context.Context, tx *sql.Tx, table string, now time.Time, age time.Duration) (revision int64, err error) {
	err = tx.QueryRowContext(ctx, `SELECT coalesce(max(revision), -1) FROM `+table+` WHERE revision < (
		SELECT coalesce(min(revision), 1 << 62) FROM `+table+`
		WHERE time >= ?1 AND (time <= ?2 OR revision > (SELECT coalesce(max(revision), 0) FROM `+table+` WHERE time < ?1)))`,
		now.Add(-age).Unix(), now.Unix()).Scan(&revision)
	return revision, err
}

// deleteOldRuns deletes the runs without blocks, and their times. Young runs stay, because they record that time has
// passed.
func (r *Run) deleteOldRuns(ctx context.Context, tx *sql.Tx) error {
	longest := r.s.opts.Retention.longest()
	last, err := lastOld(ctx, tx, "run", r.began, longest)
	if err != nil {
		return err
	}
	_, err = tx.ExecContext(ctx, `DELETE FROM run WHERE revision <= ?
		AND NOT EXISTS (SELECT 1 FROM block WHERE block.run = run.id)
		AND NOT EXISTS (SELECT 1 FROM inline_block WHERE inline_block.run = run.id)`, last)
	return errors.Join(err, pruneTimeBounds(ctx, tx, r.began.Add(-longest).Unix(), last))
}

// dropUnfinished deletes the blocks of the compactions after a revision. Their files were never synced, and the store
// still has their versions. It writes nothing if there are none, because the disk may be full.
func dropUnfinished(ctx context.Context, tx *sql.Tx, through int64) error {
	const unfinished = "FROM block WHERE run IN (SELECT id FROM run WHERE revision > ?)"
	var some bool
	if err := tx.QueryRowContext(ctx, "SELECT EXISTS (SELECT 1 "+unfinished+")", through).Scan(&some); err != nil || !some {
		return err
	}
	_, err := tx.ExecContext(ctx, "DELETE "+unfinished, through)
	return err
}
