// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"keelson.io/keelson/datadir"
)

// startingService never fails.
type startingService struct{ *unit }

func (startingService) String() string                           { return "the member" }
func (startingService) failure(context.Context, time.Time) error { return nil }

func TestALargeStoreHasMoreTimeToStart(t *testing.T) {
	for size, inTime := range map[int64]bool{1 << 20: false, 8 << 30: true} {
		n := &Node{member: startingService{}, Dir: datadir.New(t.TempDir(), "")}
		if err := errors.Join(os.MkdirAll(n.Dir.Snap(), 0o700), os.WriteFile(n.Dir.Store(), nil, 0o600), os.Truncate(n.Dir.Store(), size)); err != nil {
			t.Fatal(err)
		}
		next := errors.New("it opens its store")
		err := n.awaitService(t.Context(), time.Now().Add(-time.Hour), func(context.Context) error {
			defer func() { next = nil }()
			return next
		})
		if (err == nil) != inTime {
			t.Errorf("%d bytes, after an hour: %v", size, err)
		}
	}
}
