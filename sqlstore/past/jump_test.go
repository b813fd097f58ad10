// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
)

// jumpingClock has a wall clock that can be set, and a monotonic clock that only Advance moves.
type jumpingClock struct {
	*clockwork.FakeClock
	offset    time.Duration
	monotonic map[time.Time]time.Time // by the results of Now
}

func (c *jumpingClock) Now() time.Time {
	now := c.FakeClock.Now().Add(c.offset)
	c.monotonic[now] = c.FakeClock.Now()
	return now
}

func (c *jumpingClock) Since(t time.Time) time.Duration { return c.FakeClock.Since(c.monotonic[t]) }

// jumpFixture compacts ten revisions at a time.
type jumpFixture struct {
	*fixture
	wall     *jumpingClock
	revision int64
}

func newJumpFixture(t *testing.T, retention string) *jumpFixture {
	t.Helper()
	f := &jumpFixture{fixture: newFixture(t, retention), revision: 1}
	f.wall = &jumpingClock{FakeClock: f.clock, monotonic: map[time.Time]time.Time{}}
	f.opts.Clock = f.wall
	f.close()
	f.open(Compactions{-1, -1})
	return f
}

// after lets time pass, and then compacts a resource.
func (f *jumpFixture) after(d time.Duration, resource string) {
	f.clock.Advance(d)
	if resource == secrets {
		f.compactSecrets(f.revision, f.revision+10)
	} else {
		f.compact(resource, f.revision, f.revision+10)
	}
	f.revision += 10
}

func (f *jumpFixture) restart() {
	f.close()
	f.open(Compactions{f.revision, f.revision})
}

func (f *jumpFixture) want(when string, pods, wholeSecrets int) {
	f.t.Helper()
	whole, _, _ := f.secrets(true)
	if got := f.count("pods"); got != pods || whole != wholeSecrets {
		f.t.Errorf("%s: %d versions of Pods and %d of Secrets, want %d and %d", when, got, whole, pods, wholeSecrets)
	}
}

// TestClockJumps sets the clock ahead or back, and right again. The history must stay, and then expire on time.
func TestClockJumps(t *testing.T) {
	const year = 365 * 24 * time.Hour
	for name, test := range map[string]struct {
		jump     time.Duration
		restarts bool
	}{
		"a day ahead":             {jump: 25 * time.Hour},
		"years ahead":             {jump: 10 * year},
		"years back":              {jump: -20 * year},
		"a day ahead at a start":  {jump: 25 * time.Hour, restarts: true},
		"years back at the start": {jump: -20 * year, restarts: true},
	} {
		t.Run(name, func(t *testing.T) {
			f := newJumpFixture(t, "24h,1GiB,leases=0,secrets=1h")
			f.after(0, "pods")
			f.after(time.Minute, secrets)
			for _, offset := range []time.Duration{test.jump, 0} {
				f.wall.offset = offset
				if test.restarts {
					f.restart()
				}
				f.after(5*time.Minute, "leases")
				f.after(5*time.Minute, "leases")
				f.want("after a jump", 10, 9)
			}
			f.after(39*time.Minute, "leases")
			f.want("after 59 minutes", 10, 9)
			f.after(2*time.Minute, "leases")
			f.want("after 61 minutes", 10, 0)
			if _, stubs, _ := f.secrets(true); stubs != 9 {
				t.Errorf("%d stubs are left", stubs)
			}
			f.after(23*time.Hour, "leases")
			f.want("after a day", 0, 0)
		})
	}
}

// TestJumpKeepsTimes asks for the revision of a time from before the jump.
func TestJumpKeepsTimes(t *testing.T) {
	f := newJumpFixture(t, "24h,1GiB")
	f.after(0, "pods")
	f.after(time.Minute, "pods")
	f.after(time.Minute, "pods")
	at := f.clock.Now().Add(-time.Second).UnixMilli()
	f.wall.offset = 48 * time.Hour
	f.after(time.Minute, "pods")
	before, errBefore := f.RevisionAt(t.Context(), at)
	after, errAfter := f.RevisionAfter(t.Context(), at)
	if before != 20 || after != 21 || errBefore != nil || errAfter != nil {
		t.Errorf("the time is between the revisions %d (%v) and %d (%v)", before, errBefore, after, errAfter)
	}
}

// TestSecretsExpireOnQuietMember has a sound clock, restarts, and compactions that leave nothing in the history.
func TestSecretsExpireOnQuietMember(t *testing.T) {
	f := newJumpFixture(t, "24h,1GiB,leases=0")
	f.after(0, secrets)
	for range 3 {
		f.after(7*time.Hour, "leases")
		f.clock.Advance(50 * time.Minute)
		f.restart()
	}
	f.after(29*time.Minute, "leases")
	f.want("a minute early", 0, 9)
	f.after(2*time.Minute, "leases")
	f.want("after a day", 0, 0)
	f.after(25*time.Hour, "leases")
	if runs := f.texts("SELECT id FROM run"); len(runs) != 1 {
		t.Errorf("the runs %v are left", runs)
	}
}

// TestLongStop expects that a month without the member counts as three hours.
func TestLongStop(t *testing.T) {
	f := newJumpFixture(t, "24h,1GiB,leases=0")
	f.after(0, "pods")
	f.clock.Advance(30 * 24 * time.Hour)
	f.restart()
	f.after(21*time.Hour-time.Minute, "leases")
	f.want("a minute early", 10, 0)
	f.after(2*time.Minute, "leases")
	f.want("after 21 hours", 0, 0)
}
