// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"os"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/jonboulle/clockwork"
)

// The garbage that a small heap may have: as much as interval brings, within the bounds. The collector then runs about
// four times a second while there is much to do, and a server with little to do stays small.
const (
	minGarbage = 8 << 20
	maxGarbage = 32 << 20
	interval   = 250 * time.Millisecond
)

// A collection takes 2.5 to 7 ms for each MiB of the heap that has pointers. Objects of real size make garbage so
// quickly that a busy server would spend a sixth of its time on collections. So they may leave as much garbage as
// pausePerMiB brings, up to maxValueGarbage. Small values don't count: a server of those should stay small.
const (
	pausePerMiB     = 150 * time.Millisecond
	maxValueGarbage = 96 << 20
)

// SetCollector sets the limit and the pace of Go's garbage collector. budget is in bytes. plain returns the bytes of
// the heap's large part without pointers, and may be called at any time.
//
// By default, the heap may double between two collections, because the work of a collection grows with the live heap.
// But memory without pointers costs a collection nearly nothing. The heap therefore grows by the size of the rest (see
// growthOf), or by the garbage of a small heap or of large values if that is more. The variables GOGC and GOMEMLIMIT
// take precedence, as in every Go program.
func SetCollector(clock clockwork.Clock, budget int64, plain func() int64) {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(budget)
	}
	if os.Getenv("GOGC") == "" {
		p := &pacer{clock: clock, plain: plain, at: clock.Now()}
		p.set()
		p.wait()
	}
}

// pacer adapts the pace after each collection.
type pacer struct {
	clock   clockwork.Clock
	plain   func() int64
	percent int64
	at      time.Time // of the last collection
	heap    heap      // then
}

// wait has the pace set after the next collection, which finds that nobody refers to the object.
func (p *pacer) wait() {
	runtime.AddCleanup(new([64]byte), func(p *pacer) {
		p.set()
		p.wait()
	}, p)
}

// set sets the pace, if it has changed by more than a tenth.
func (p *pacer) set() {
	h, now := readHeap(), p.clock.Now()
	took := now.Sub(p.at)
	garbage := max(
		growthOf(h.allocated-p.heap.allocated, took, h.scanned, h.live-p.plain()),
		garbageOf(h.allocated-p.heap.allocated, took),
		valueGarbageOf(h.values-p.heap.values, took, h.scanned),
	)
	p.heap, p.at = h, now
	percent := percentage(h.live, garbage)
	if 10*max(percent-p.percent, p.percent-percent) > p.percent {
		debug.SetGCPercent(int(percent))
		p.percent = percent
	}
}

// minGrowth keeps collections rare under a light load. Each delays the requests beside it by milliseconds, so one in a
// second shows in their p99. A member of a cluster with 5000 nodes allocates about 6 MB a second.
const minGrowth = 10 << 20

// growthOf returns the garbage that any heap may have, if it has allocated some bytes in a time. That is minGrowth or
// scanned, the size of its part with pointers, and more if it is busy. The limit most includes keys and buffers.
func growthOf(bytes int64, took time.Duration, scanned, most int64) int64 {
	return min(max(minGrowth, scanned, duringPause(bytes, took, scanned)), most)
}

// garbageOf returns the garbage that a small heap may have, if it has allocated some bytes in a time.
func garbageOf(bytes int64, took time.Duration) int64 {
	return min(max(int64(rateOf(bytes, took)*interval.Seconds()), minGarbage), maxGarbage)
}

// valueGarbageOf returns the garbage that a heap may have, if it has allocated some bytes of large values in a time.
// scanned is the size of its part with pointers.
func valueGarbageOf(bytes int64, took time.Duration, scanned int64) int64 {
	return min(duringPause(bytes, took, scanned), maxValueGarbage)
}

// duringPause returns the bytes that a heap allocates in pausePerMiB for each scanned MiB, if some bytes took a time.
func duringPause(bytes int64, took time.Duration, scanned int64) int64 {
	pause := pausePerMiB.Seconds() * float64(scanned) / (1 << 20)
	return int64(rateOf(bytes, took) * pause)
}

// rateOf returns bytes in a second.
func rateOf(bytes int64, took time.Duration) float64 {
	return float64(bytes) / max(took, time.Millisecond).Seconds()
}

// minLive is the least live heap that Go's collector calculates with.
const minLive = 4 << 20

// percentage returns garbage in percent of the live heap.
func percentage(live, garbage int64) int64 { return 100 * garbage / max(live, minLive) }
