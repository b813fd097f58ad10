// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"context"
	"errors"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/internal/fsutil"
	"keelson.io/keelson/internal/timer"
)

// Two locks divide the directory between a follower and a promotion. Whoever changes the standby's files holds the lock
// on their directory. A promotion first takes the lock on the data directory, and the follower gives way while that is
// held. The kernel releases both when a process ends, so a promotion that is killed early leaves the follower at work.

// lockPeriod is the time between two looks at a lock.
const lockPeriod = 50 * time.Millisecond

// awaitLock locks a directory, and returns fsutil.ErrLocked if it stays locked for the given time.
func awaitLock(ctx context.Context, clock clockwork.Clock, path string, within time.Duration) (release func(), err error) {
	for begun := clock.Now(); ; {
		lock, err := fsutil.Lock(path, fsutil.Exclusive)
		if err == nil {
			return func() { _ = lock.Close() }, nil // nothing was written
		}
		if !errors.Is(err, fsutil.ErrLocked) || clock.Since(begun) >= within {
			return nil, err
		}
		if err := timer.Sleep(ctx, clock, lockPeriod); err != nil {
			return nil, err
		}
	}
}

// awaitPromotion returns when a promotion runs in a data directory, or when none runs.
func awaitPromotion(ctx context.Context, clock clockwork.Clock, dataDir string, runs bool) error {
	for {
		lock, err := fsutil.Lock(dataDir, fsutil.Shared)
		if err == nil {
			_ = lock.Close() // nothing was written
		} else if !errors.Is(err, fsutil.ErrLocked) {
			return err
		}
		if runs == (err != nil) {
			return nil
		}
		if err := timer.Sleep(ctx, clock, lockPeriod); err != nil {
			return err
		}
	}
}
