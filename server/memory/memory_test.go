// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"os"
	"runtime"
	"testing"
	"time"

	"github.com/prometheus/procfs"
)

func TestDivide(t *testing.T) {
	for _, budget := range []int64{64 << 20, 512 << 20, 4 << 30, 1 << 40} {
		p := Divide(budget)
		sum := p.Values + p.Bases + p.Reads + p.Watches + p.Rows + p.Entries
		if sum > budget/3*2 {
			t.Errorf("the parts of %d may take %d", budget, sum)
		}
		if sum += p.Backlog - p.Entries; sum > budget/6*5 {
			t.Errorf("with a backlog, the parts of %d may take %d", budget, sum)
		}
	}
}

func TestPercentage(t *testing.T) {
	const mb = 1 << 20
	// Go's collector calculates with 4 MB at least.
	for live, want := range map[int64]int64{1 * mb: 800, 16 * mb: 200, 64 * mb: 50} {
		if got := percentage(live, 32*mb); got != want {
			t.Errorf("%d live bytes: %d %%, not %d", live, got, want)
		}
	}
}

func TestGrowth(t *testing.T) {
	const mb = 1 << 20
	for name, test := range map[string]struct{ perSecond, scanned, most, want int64 }{
		"idle":         {0, 40 * mb, 100 * mb, 40 * mb},
		"steady state": {4 * mb, 40 * mb, 100 * mb, 40 * mb},
		"few keys":     {2 * mb, 5 * mb, 30 * mb, 10 * mb},
		"empty":        {0, 2 * mb, 4 * mb, 4 * mb},
		"busier":       {10 * mb, 40 * mb, 100 * mb, 60 * mb},
		"full speed":   {100 * mb, 40 * mb, 100 * mb, 100 * mb},
	} {
		if got := growthOf(2*test.perSecond, 2*time.Second, test.scanned, test.most); got != test.want {
			t.Errorf("%s: %d bytes of garbage, not %d", name, got, test.want)
		}
	}
}

func TestGarbageOfASmallHeap(t *testing.T) {
	const mb = 1 << 20
	for _, test := range []struct {
		bytes int64
		took  time.Duration
		want  int64
	}{
		{0, 2 * time.Minute, 8 * mb}, {10 * mb, time.Second, 8 * mb}, {64 * mb, time.Second, 16 * mb}, {16 * mb, 50 * time.Millisecond, 32 * mb}, {1, 0, 8 * mb},
	} {
		if got := garbageOf(test.bytes, test.took); got != test.want {
			t.Errorf("%d bytes in %v: %d bytes of garbage, not %d", test.bytes, test.took, got, test.want)
		}
	}
}

func TestGarbageOfLargeValues(t *testing.T) {
	const mb = 1 << 20
	for name, test := range map[string]struct{ perSecond, scanned, want int64 }{
		"only small values":      {0, 30 * mb, 0},
		"a large store at rest":  {2 * mb, 30 * mb, 9 * mb},
		"a small store, busy":    {160 * mb, 1 * mb, 24 * mb},
		"a large store, busy":    {40 * mb, 10 * mb, 60 * mb},
		"a huge store, too busy": {1000 * mb, 1000 * mb, 96 * mb},
	} {
		if got := valueGarbageOf(2*test.perSecond, 2*time.Second, test.scanned); got != test.want {
			t.Errorf("%s: %d bytes of garbage, not %d", name, got, test.want)
		}
	}
}

// allocated keeps the compiler from putting a slice on the stack.
var allocated []byte

func TestOnlyLargeAllocationsAreValues(t *testing.T) {
	const total = 16 << 20
	for size, want := range map[int]int64{8: 0, 1 << 10: 0, 2 << 10: 0, 4 << 10: total, 1 << 20: total} {
		runtime.GC() // until then, the runtime counts some allocations late
		before := readHeap()
		for range total / size {
			allocated = make([]byte, size)
		}
		runtime.GC()
		if off := readHeap().values - before.values - want; max(off, -off) > total/16 {
			t.Errorf("allocations of %d bytes: %d bytes of values, not about %d", size, want+off, want)
		}
	}
}

// TestLimit compares with the memory of the machine, which no limit exceeds.
func TestLimit(t *testing.T) {
	p, err := procfs.NewProc(os.Getpid())
	if err != nil {
		t.Skip("no /proc: ", err)
	}
	limit, err := Limit(p)
	if err != nil {
		t.Fatal(err)
	}
	machine, err := procfs.NewDefaultFS()
	if err != nil {
		t.Fatal(err)
	}
	info, err := machine.Meminfo()
	if err != nil {
		t.Fatal(err)
	}
	if limit < minLive || limit > *info.MemTotalBytes {
		t.Errorf("a limit of %d bytes on a machine with %d", limit, *info.MemTotalBytes)
	}
}
