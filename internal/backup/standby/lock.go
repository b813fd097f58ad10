// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/jonboulle/clockwork"
)

// Two locks divide the directory between a follower and a promotion. Whoever changes the standby's files holds the lock
// on their folder. A promotion first takes the lock on the data directory, and the follower gives way while that is
// held. The kernel releases both when a process ends, so a promotion that is killed early leaves the follower at work.

// lockPeriod is the time between two looks at a lock.
const lockPeriod = 50 * time.Millisecond

var errLocked = errors.New("another process holds the lock")

// lock locks a folder and does not wait. how is syscall.LOCK_EX or syscall.LOCK_SH.
func lock(folder string, how int) (release func(), err error) {
	f, err := os.Open(folder)
	if err != nil {
		return nil, err
	}
	release = func() { _ = f.Close() } // nothing was written
	if err := syscall.Flock(int(f.Fd()), how|syscall.LOCK_NB); err != nil {
		release()
		if errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, errLocked
		}
		return nil, fmt.Errorf("lock %s: %w", folder, err)
	}
	return release, nil
}

// awaitLock locks a folder, and returns errLocked if it stays locked for the given time.
func awaitLock(ctx context.Context, clock clockwork.Clock, folder string, within time.Duration) (release func(), err error) {
	for begun := clock.Now(); ; {
		if release, err = lock(folder, syscall.LOCK_EX); !errors.Is(err, errLocked) || clock.Since(begun) >= within {
			return release, err
		}
		if err := pause(ctx, clock, lockPeriod); err != nil {
			return nil, err
		}
	}
}

// awaitPromotion returns when a promotion runs in a data directory, or when none runs.
func awaitPromotion(ctx context.Context, clock clockwork.Clock, dataDir string, runs bool) error {
	for {
		release, err := lock(dataDir, syscall.LOCK_SH)
		if err == nil {
			release()
		} else if !errors.Is(err, errLocked) {
			return err
		}
		if runs == (err != nil) {
			return nil
		}
		if err := pause(ctx, clock, lockPeriod); err != nil {
			return err
		}
	}
}

func pause(ctx context.Context, clock clockwork.Clock, d time.Duration) error {
	select {
	case <-clock.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
