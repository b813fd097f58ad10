// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"os"
	"sync"
	"testing"
)

// After a failed sync, the kernel may evict records between the scan and their rewrite. The log must then continue
// after the last record that the disk has, because entries behind a hole could not be read.
func TestRecordsEvictedAfterTheScan(t *testing.T) {
	for name, c := range map[string]struct {
		// evicted returns the part that turns into zeros, of the last save's bytes.
		evicted func(unsynced []byte) []byte
		last    uint64
	}{
		"the whole save": {evicted: func(b []byte) []byte { return b }, last: 3},
		"its last page":  {evicted: func(b []byte) []byte { return b[len(b)-4096:] }, last: 5},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			w, _ := mustOpen(t, dir, 0)
			saves(stateAt(1, 0), large(1, 3))(t, w)
			_, _, synced := lastSegment(t, dir)
			saves(stateAt(1, 3), large(4, 6))(t, w)
			mustClose(t, w)
			path, content, used := lastSegment(t, dir)
			tail, err := os.OpenFile(path, os.O_RDWR, 0)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = tail.Close() }() // it is synced
			evict := sync.OnceFunc(func() {
				clear(c.evicted(content[synced:used]))
				write(t, path, content)
			})

			w.opts.UnsafeNoFsync = false
			s, err := w.scanDurably(tail, func() (*scanned, error) {
				defer evict()
				return scan([]segment{newestSegment(t, dir)}, 0)
			})
			if err != nil {
				t.Fatal(err)
			}
			if s.log.last() != c.last {
				t.Errorf("the log ends with entry %d, want %d", s.log.last(), c.last)
			}
			if _, _, whole := lastSegment(t, dir); s.end.off != whole {
				t.Errorf("the log continues at offset %d, but its records end at %d", s.end.off, whole)
			}
		})
	}
}
