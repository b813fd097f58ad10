// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/prometheus/procfs"
)

// TestBackendIsReadAhead counts the bytes that are read before the Body is. The sizes of large rows are a small part of
// the file.
func TestBackendIsReadAhead(t *testing.T) {
	read := func() int64 {
		self, err := procfs.Self()
		if err != nil {
			t.Fatal(err)
		}
		counters, err := self.IO()
		if err != nil {
			t.Skip("the kernel does not count reads:", err)
		}
		return int64(counters.RChar)
	}
	f := newFixture(t, func(o *Options) { o.DB.PreloadBytes = 1 << 30 })
	for i := range 20 {
		f.must(put(fmt.Sprint(i), "k8s:enc:"+strings.Repeat("x", 500_000)))
	}
	if _, err := f.store.Persist(t.Context()); err != nil {
		t.Fatal(err)
	}
	file, err := os.Stat(f.store.opts.DB.Path)
	if err != nil {
		t.Fatal(err)
	}
	before := read()
	snapshot, err := f.store.OpenBackend(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = snapshot.Body.Close() }() // it was only read
	if bytes := read() - before; bytes < file.Size() || file.Size() < 10e6 {
		t.Errorf("%d of %d bytes are read ahead", bytes, file.Size())
	}
}
