// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package mvcc

import (
	"runtime"
	"testing"
)

// TestReplacedWritesHaveNoObjects writes a key many times. Go's garbage collector must not have to look at each write.
func TestReplacedWritesHaveNoObjects(t *testing.T) {
	const writes = 100_000
	objects := func() uint64 {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return m.HeapObjects
	}
	before := objects()
	e := NewEntry("key", Meta{})
	for range writes {
		e.Add(Meta{})
	}
	if n := int64(objects() - before); n > writes/100 {
		t.Errorf("%d writes take %d objects on the heap", writes, n)
	}
	if e.Len() != writes+1 {
		t.Errorf("the entry has %d writes, want %d", e.Len(), writes+1)
	}
}
