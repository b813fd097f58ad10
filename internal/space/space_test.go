// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package space

import (
	"fmt"
	"io/fs"
	"slices"
	"syscall"
	"testing"
)

// TestOrder wants everything that writes need less to give way before them.
func TestOrder(t *testing.T) {
	const mib = 1 << 20
	for reserve, want := range map[int64][]int64{
		-1:             {256, 256, 192, 176, 128, 0},
		0:              {256, 256, 192, 176, 128, 0},
		DefaultReserve: {256, 256, 192, 176, 128, 128},
		10 << 30:       {20480, 10368, 10304, 10288, 10240, 10240},
	} {
		at := For(reserve)
		got := []int64{at.Hurry / mib, at.Copy / mib, at.Snapshot / mib, at.Erase / mib, at.History / mib, at.Writes / mib}
		if !slices.Equal(got, want) {
			t.Errorf("with a reserve of %d, the thresholds are %v MiB, want %v", reserve, got, want)
		}
		if slices.Reverse(got); !slices.IsSorted(got) || at.Start >= at.History {
			t.Errorf("with a reserve of %d, the thresholds are out of order: %+v", reserve, at)
		}
	}
}

func TestIsFull(t *testing.T) {
	for cause, want := range map[syscall.Errno]bool{syscall.ENOSPC: true, syscall.EDQUOT: true, syscall.EIO: false} {
		if got := IsFull(fmt.Errorf("save: %w", &fs.PathError{Op: "write", Err: cause})); got != want {
			t.Errorf("%v: %v", cause, got)
		}
	}
}
