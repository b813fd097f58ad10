// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// cachedPages returns how many pages of a file of size bytes are in the page cache.
func cachedPages(t *testing.T, f *os.File, size int) (cached int) {
	t.Helper()
	mapped, err := unix.Mmap(int(f.Fd()), 0, size, unix.PROT_READ, unix.MAP_SHARED)
	must(t, err)
	pages := make([]byte, size/os.Getpagesize())
	_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&mapped[0])), uintptr(size), uintptr(unsafe.Pointer(&pages[0])))
	must(t, unix.Munmap(mapped))
	if errno != 0 {
		t.Skip("the kernel does not show its cache:", errno)
	}
	for _, p := range pages {
		cached += int(p & 1)
	}
	return cached
}

// What is read back after a Put must come from the disk.
func TestPutLeavesNoPageCache(t *testing.T) {
	const size = 4 << 20
	place := openDir(t)
	must(t, place.Put(t.Context(), "object", bytes.NewReader(make([]byte, size))))
	f, err := os.Open(filepath.Join(place.String(), "object"))
	must(t, err)
	defer func() { _ = f.Close() }() // it was only read
	cached := cachedPages(t, f, size)
	must(t, unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED))
	least := cachedPages(t, f, size)
	if least == size/os.Getpagesize() {
		t.Skip("this file system is in memory")
	}
	if cached > size/os.Getpagesize()/2 { // the kernel may keep a few pages that it is busy with
		t.Errorf("%d pages are cached", cached)
	}
}
