// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"os"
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
	for _, test := range []struct{ live, values, garbage int64 }{
		{1 * mb, 0, 32 * mb}, // Go's collector calculates with 4 MB
		{16 * mb, 0, 32 * mb},
		{64 * mb, 48 * mb, 32 * mb},
		{200 * mb, 0, 200 * mb},
		{200 * mb, 64 * mb, 136 * mb},
	} {
		garbage := percentage(test.live, test.values, 32*mb) * max(test.live, minLive) / 100
		if off := garbage - test.garbage; off > 0 || off < -test.live/50 {
			t.Errorf("%d live bytes, of them %d of values: %d bytes of garbage, not about %d", test.live, test.values, garbage, test.garbage)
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
