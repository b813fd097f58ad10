// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"time"
)

// lateTimeout adds a timeout to a context. The timeout begins at the first call of Done. Most reads don't wait, so they
// need no timer. Only one goroutine may use it.
type lateTimeout struct {
	context.Context
	timeout time.Duration
	sooner  context.Context // ends it before the timeout; may be nil

	begun  context.Context // nil before the first call of Done
	cancel context.CancelFunc
	detach func() bool // from sooner
}

// Done implements context.Context.
func (c *lateTimeout) Done() <-chan struct{} {
	if c.begun == nil {
		c.begun, c.cancel = context.WithTimeout(c.Context, c.timeout)
		if c.sooner != nil {
			c.detach = context.AfterFunc(c.sooner, c.cancel)
		}
	}
	return c.begun.Done()
}

// Err implements context.Context.
func (c *lateTimeout) Err() error {
	if c.begun == nil {
		return c.Context.Err()
	}
	return c.begun.Err()
}

// stop releases the timer, if there is one.
func (c *lateTimeout) stop() {
	if c.detach != nil {
		c.detach()
	}
	if c.cancel != nil {
		c.cancel()
	}
}
