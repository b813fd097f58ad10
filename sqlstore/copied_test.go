// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"testing"
	"time"
)

// TestReaderDelaysNoCompaction covers a compaction for which no client waits. The store would grow towards its quota
// for as long as the compaction waits for a copy of the files.
func TestReaderDelaysNoCompaction(t *testing.T) {
	f := newFixture(t, func(o *Options) {
		o.History = keepDay
		o.DB.BeingCopied = func() bool { return true }
	})
	for range 3 {
		f.must(put("/registry/pods/a/b", "v"))
	}
	request := compactAt(f.store.Revision())
	request.Compaction.Physical = false
	select {
	case <-f.must(request).(*CompactionResult).Done:
	case <-time.After(persistTimeout / 2):
		t.Error("it waits")
	}
}
