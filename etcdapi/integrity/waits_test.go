// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package integrity

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"keelson.io/keelson/sqlstore"
)

// delayCleo makes the third member answer late.
func delayCleo(c *Checker, delay time.Duration) {
	ask := c.opts.Ask
	c.opts.Ask = func(ctx context.Context, url string, revision int64) (sqlstore.HashResult, error) {
		if url == "cleo" {
			select {
			case <-time.After(delay):
			case <-ctx.Done():
				return sqlstore.HashResult{}, ctx.Err()
			}
		}
		return ask(ctx, url, revision)
	}
}

func TestInitialWaitsOnlyWithoutAQuorum(t *testing.T) {
	const late = 30 * time.Second
	same := hashes{20: hashed(7, 5)}
	for name, test := range map[string]struct {
		ben      hashes
		learners []uint64
		waits    time.Duration
	}{
		"a voter agrees":        {same, nil, afterQuorum},
		"the only voter":        {nil, []uint64{2, 3}, afterQuorum},
		"only a learner agrees": {same, []uint64{2}, late},
		"a voter differs":       {hashes{20: hashed(8, 5)}, nil, late},
		"another compaction":    {hashes{20: hashed(7, 6)}, nil, late},
		"a voter is behind":     {nil, nil, late},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := &members{hashes: [3]hashes{same, test.ben, same}, learners: test.learners}
			c := m.checker()
			delayCleo(c, late)
			start := time.Now()
			if err := c.Initial(t.Context()); err != nil || time.Since(start) != test.waits {
				t.Errorf("%s: %v after %v, want %v", name, err, time.Since(start), test.waits)
			}
		})
	}
}

type slowStore struct{ Store }

func (s slowStore) HashKV(ctx context.Context, revision int64) (sqlstore.HashResult, error) {
	<-time.After(time.Minute)
	return s.Store.HashKV(ctx, revision)
}

func TestLargeHistoriesAreCompared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &members{hashes: [3]hashes{{20: hashed(7, 5)}, {20: hashed(7, 5)}, {20: hashed(8, 5)}}}
		c := m.checker()
		c.opts.Store = slowStore{m}
		delayCleo(c, 10*time.Minute)
		if err := c.CompareHistories(t.Context()); err != nil || !slices.Equal(m.accused, []uint64{3}) {
			t.Errorf("accused %v: %v", m.accused, err)
		}
	})
}
