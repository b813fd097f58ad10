// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package fsutil

import (
	"context"
	"fmt"
	"time"

	"github.com/jonboulle/clockwork"
)

// Within calls a function that reads, and does not wait for it beyond a limit or the end of ctx. A call to a network
// file system whose server is gone can't be interrupted.
func Within[T any](ctx context.Context, clock clockwork.Clock, limit time.Duration, read func(context.Context) (T, error)) (none T, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var result T
	answer := make(chan error, 1)
	go func() {
		var err error
		result, err = read(ctx)
		answer <- err
	}()
	select {
	case err := <-answer:
		return result, err
	case <-clock.After(limit):
		return none, fmt.Errorf("no answer within %s", limit)
	case <-ctx.Done():
		return none, ctx.Err()
	}
}
