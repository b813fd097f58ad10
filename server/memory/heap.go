// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package memory

import "runtime/metrics"

// smallBytes is the largest allocation that does not count as a value.
const smallBytes = 2 << 10

// heap is what Go's runtime knows of its heap, in bytes.
type heap struct {
	live      int64 // after the last collection
	scanned   int64 // the part with pointers
	allocated int64 // since the start
	values    int64 // the part of that in large allocations
}

func readHeap() heap {
	samples := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"},
		{Name: "/gc/scan/heap:bytes"},
		{Name: "/gc/heap/allocs:bytes"},
		{Name: "/gc/heap/allocs-by-size:bytes"},
	}
	metrics.Read(samples)
	h := heap{
		live:      int64(samples[0].Value.Uint64()),
		scanned:   int64(samples[1].Value.Uint64()),
		allocated: int64(samples[2].Value.Uint64()),
	}
	// The sizes of the largest allocations are not recorded, so the small ones are subtracted.
	h.values = h.allocated - smallPart(samples[3].Value.Float64Histogram())
	return h
}

// smallPart returns the bytes of the allocations up to smallBytes.
func smallPart(bySize *metrics.Float64Histogram) (bytes int64) {
	for i, count := range bySize.Counts {
		size := bySize.Buckets[i+1] - 1 // a bucket ends after the size that its allocations take
		if size > smallBytes {
			break
		}
		bytes += int64(count) * int64(size)
	}
	return bytes
}
