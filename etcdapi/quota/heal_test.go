// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package quota

import (
	"errors"
	"testing"

	"keelson.io/keelson/sqlstore"
)

// The alarm stays while the write that has raised it would be refused again, even if the usual share is free.
func TestAlarmStaysUntilTheWriteFits(t *testing.T) {
	ctx := t.Context()
	s := &space{free: 100}
	q := s.quota(false)
	for _, cost := range []int64{limit / 2, limit / 10} { // the second alarm does not wait for the first write
		s.used = limit - cost
		q.Refresh()
		if err := q.Check(ctx, int(cost)); !errors.Is(err, sqlstore.ErrQuotaExceeded) || !s.alarmed {
			t.Fatalf("%d bytes: %v, alarm %v", cost, err, s.alarmed)
		}
		if q.heal(ctx); !s.alarmed {
			t.Errorf("%d bytes: the alarm was disarmed, and nothing was freed", cost)
		}
		s.used--
		q.heal(ctx)
		q.Refresh()
		if err := q.Check(ctx, int(cost)); err != nil || s.alarmed {
			t.Errorf("%d bytes, which fit: %v, alarm %v", cost, err, s.alarmed)
		}
	}
}
