// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"context"
	"database/sql"
	"errors"
	"time"
)

// A version ages while the member runs, which the monotonic clock measures. The wall clock may claim that more time has
// passed between two compactions, because it has jumped or because the member was stopped. Nothing tells these apart,
// so that extra time counts only up to a limit, as in the WAL archive. A jump back counts as much in the other
// direction, so a clock that is put right again cancels its jump.
//
// The rest of a jump is added to the times of the earlier compactions. Their ages then follow from the wall clock.

// maxJump returns the most that one jump of the clock, or one stop of the member, adds to the age of a version.
func (r *Retention) maxJump() time.Duration {
	shortest := r.Age
	for _, age := range r.Resources {
		if age > 0 {
			shortest = min(shortest, age)
		}
	}
	return shortest / 8
}

// followJump moves the times of the earlier compactions along with a jump of the clock since the last one.
func (r *Run) followJump(ctx context.Context, tx *sql.Tx) error {
	var last int64
	err := tx.QueryRowContext(ctx, `SELECT time FROM (SELECT revision, id, time FROM run UNION ALL SELECT revision, 0, time FROM stub_run)
		ORDER BY revision DESC, id DESC LIMIT 1`).Scan(&last)
	if errors.Is(err, sql.ErrNoRows) {
		return nil
	}
	if err != nil {
		return err
	}
	jump := r.began.Unix() - last - int64(r.elapsed/time.Second)
	limit := max(int64(r.s.opts.Retention.maxJump()/time.Second), 1) // the times are rounded to seconds
	counted := min(max(jump, -limit), limit)
	if counted == jump {
		return nil
	}
	_, err = tx.ExecContext(ctx, "UPDATE run SET time = time + ?1; UPDATE stub_run SET time = time + ?1", jump-counted)
	return err
}
