// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package copywatch

import (
	"errors"
	"time"
)

// Watch does not exist on this system.
type Watch struct{}

// New returns an error.
func New(Options) (*Watch, error) {
	return nil, errors.New("detecting copies of the data directory requires Linux")
}

// Active returns false.
func (*Watch) Active() bool { return false }

// Age returns 0.
func (*Watch) Age() time.Duration { return 0 }

// ClosingSegment does nothing.
func (*Watch) ClosingSegment(string) {}

// Close does nothing.
func (*Watch) Close() error { return nil }
