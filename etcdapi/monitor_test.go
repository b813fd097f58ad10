// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"keelson.io/keelson/raftlog/health"
)

// slowReads is a log whose reads take a time.
type slowReads struct {
	Log
	takes time.Duration
}

func (l slowReads) ReadIndex(ctx context.Context) error {
	select {
	case <-time.After(l.takes):
	case <-ctx.Done():
	}
	return ctx.Err()
}

// After a stall, a member serves again if its reads succeed at all.
func TestSlowMemberGetsWell(t *testing.T) {
	for takes, refuses := range map[time.Duration]bool{2 * time.Second: false, 6 * time.Second: false, 8 * time.Second: true} {
		synctest.Test(t, func(t *testing.T) {
			m := &monitor{opts: &Options{ElectionTimeout: time.Second}, log: slowReads{takes: takes}, stop: t.Context()}
			m.facts.Timeouts = health.Timeouts{Election: time.Second, Request: m.opts.requestTimeout()}
			m.facts.Others = health.Others{Voters: 2, Asked: true, Answered: 2, Reached: 2, Report: health.Report{Well: true, Quick: true}}
			const tick = time.Second / verdictsPerElection
			for ; m.now < 30*time.Second; m.now += tick {
				m.facts.Sync = 0
				if m.now < 5*time.Second {
					m.facts.Sync = m.now
				}
				m.measureRead()
				m.facts.Refused = health.Judge(m.facts).Refuses
				<-time.After(tick)
			}
			if m.facts.Refused != refuses {
				t.Errorf("with reads of %v, it refuses: %v", takes, m.facts.Refused)
			}
		})
	}
}
