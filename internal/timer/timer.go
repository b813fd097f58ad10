// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package timer

import (
	"context"
	"time"

	"github.com/jonboulle/clockwork"
)

// Sleep waits for d. It returns ctx's error if that ends first.
func Sleep(ctx context.Context, clock clockwork.Clock, d time.Duration) error {
	select {
	case <-clock.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Every calls fn after each interval, until ctx ends. The time that fn takes counts towards the next interval.
func Every(ctx context.Context, clock clockwork.Clock, interval time.Duration, fn func()) {
	ticker := clock.NewTicker(interval)
	defer ticker.Stop()
	for ctx.Err() == nil {
		select {
		case <-ticker.Chan():
			fn()
		case <-ctx.Done():
		}
	}
}
