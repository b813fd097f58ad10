// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package boltfile_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/sqldb"
)

// stream opens a stream of a database's backend file. Its rest may be moved to dir.
func stream(t *testing.T, db *sqldb.DB, dir string) *boltfile.Stream {
	t.Helper()
	return streamOf(t, db, true, diskOf(dir, 128<<20))
}

// diskOf returns a disk with enough space for the store.
func diskOf(dir string, reserve uint64) *boltfile.Disk {
	return &boltfile.Disk{Dir: dir, ReserveBytes: reserve, Short: func() <-chan struct{} { return nil }}
}

// streamOf opens a stream of a database's backend file or of the database itself.
func streamOf(t *testing.T, db *sqldb.DB, etcd bool, disk *boltfile.Disk) *boltfile.Stream {
	t.Helper()
	cp, err := db.Copy(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if !etcd {
		return boltfile.NewStream(cp, cp, cp.Size, disk)
	}
	f, err := boltfile.Open(t.Context(), cp)
	if err != nil {
		t.Fatal(err)
	}
	return boltfile.NewStream(cp, f, f.Size, disk)
}

// A stream whose rest is moved to the disk gives the same bytes, needs the database no longer, and leaves no file. If
// there is no space, it goes on as before.
func TestStreamMoves(t *testing.T) {
	t.Run("backend file", func(t *testing.T) { testStreamMoves(t, true) })
	t.Run("database", func(t *testing.T) { testStreamMoves(t, false) })
}

func testStreamMoves(t *testing.T, etcd bool) {
	db, _ := filled(t, 3000)
	open := func(dir string, reserve uint64) *boltfile.Stream {
		return streamOf(t, db, etcd, diskOf(dir, reserve))
	}
	whole := open(t.TempDir(), 0)
	want, err := io.ReadAll(whole)
	if err := errors.Join(err, whole.Close()); err != nil {
		t.Fatal(err)
	}
	for name, dirOf := range map[string]func(t *testing.T) string{
		"disk":         func(t *testing.T) string { return t.TempDir() },
		"full disk":    smallDisk,
		"no directory": func(*testing.T) string { return "/nowhere" },
	} {
		t.Run(name, func(t *testing.T) {
			dir := dirOf(t)
			for _, read := range []int64{0, 1, 10_000, int64(len(want)) / 2, int64(len(want))} {
				s := open(dir, 128<<20)
				var got bytes.Buffer
				_, err := io.CopyN(&got, s, read)
				s.Move()
				if left, _ := os.ReadDir(dir); len(left) > 0 {
					t.Errorf("%v is left", left)
				}
				_, restErr := io.Copy(&got, s)
				if err := errors.Join(err, restErr, s.Close(), s.Close()); err != nil || !bytes.Equal(got.Bytes(), want) {
					t.Errorf("moved after %d bytes: %d bytes of %d are right: %v, %v", read, got.Len(), len(want), bytes.Equal(got.Bytes(), want), err)
				}
			}
		})
	}
	moved := open(t.TempDir(), 128<<20)
	moved.Move()
	left := open(t.TempDir(), 1<<60)
	left.Move()
	if err := db.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(moved); err != nil || !bytes.Equal(got, want) {
		t.Errorf("with the database closed: %d bytes of %d, %v", len(got), len(want), err)
	}
	if _, err := io.Copy(io.Discard, left); !errors.Is(err, boltfile.ErrDiskFull) {
		t.Errorf("the reserve does not stay free: %v", err)
	}
	if err := errors.Join(moved.Close(), left.Close()); err != nil {
		t.Error(err)
	}
}

// A stream gives up what it has moved when the store needs the space.
func TestStreamOnShortDisk(t *testing.T) {
	db, _ := filled(t, 3000)
	s := stream(t, db, t.TempDir())
	s.Move()
	if _, err := io.CopyN(io.Discard, s, 10_000); err != nil {
		t.Fatal(err)
	}
	short := make(chan struct{})
	close(short)
	if left, err := s.Keep(short); err != nil || left > 0 {
		t.Errorf("%d bytes are left on the disk, %v", left, err)
	}
	if _, err := io.ReadAll(s); !errors.Is(err, sqldb.ErrDiskShort) {
		t.Errorf("the rest ends with %v", err)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}

// If the disk changes what was moved, no reader gets all bytes. Some readers take the stream's size for its end, and
// would miss an error that came with the last bytes.
func TestStreamOnBadDisk(t *testing.T) {
	db, _ := filled(t, 12_000) // two parts
	flip := func(f *os.File, at int64) error {
		b := make([]byte, 1)
		_, readErr := f.ReadAt(b, at)
		_, err := f.WriteAt([]byte{b[0] ^ 1}, at)
		return errors.Join(readErr, err)
	}
	for name, change := range map[string]func(f *os.File, size int64) error{
		"first bit": func(f *os.File, _ int64) error { return flip(f, 0) },
		"last bit":  func(f *os.File, size int64) error { return flip(f, size-1) },
		"cut short": func(f *os.File, size int64) error { return f.Truncate(size - 1) },
	} {
		t.Run(name, func(t *testing.T) {
			for _, etcd := range []bool{true, false} {
				s := streamOf(t, db, etcd, diskOf(t.TempDir(), 0))
				s.Move()
				info, err := s.Moved().Stat()
				if err != nil {
					t.Fatal(err)
				}
				if err := change(s.Moved(), info.Size()); err != nil {
					t.Fatal(err)
				}
				n, err := io.Copy(io.Discard, s)
				if err == nil || n >= info.Size() {
					t.Errorf("%d of %d bytes are read: %v", n, info.Size(), err)
				}
				if errors.Is(err, sqldb.ErrCorrupt) {
					t.Errorf("the store would count as corrupt: %v", err)
				}
				if err := s.Close(); err != nil {
					t.Error(err)
				}
			}
		})
	}
}

// A reader that has stalled does not keep the copy open, even if nothing is written.
func TestStreamOfStalledReader(t *testing.T) {
	db, cp := filled(t, 100)
	clock := clockwork.NewFakeClock()
	disk := diskOf(t.TempDir(), 0)
	disk.Clock = clock
	s := boltfile.NewStream(cp, cp, cp.Size, disk)
	defer s.Close()
	if _, err := s.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		if _, err := cp.NextMeta(); errors.Is(err, sqldb.ErrClosed) {
			break
		}
		if time.Now().After(deadline) {
			t.Fatal("the copy stays open")
		}
		clock.Advance(time.Minute)
	}
	if err := db.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if n, err := io.Copy(io.Discard, s); err != nil || n != cp.Size-1 {
		t.Errorf("%d of %d bytes are read: %v", n, cp.Size-1, err)
	}
}

// Each Read but the last fills its buffer, because the caller makes a system call for each.
func TestFullBuffers(t *testing.T) {
	db, _ := filled(t, 3000)
	for _, etcd := range []bool{true, false} {
		s := streamOf(t, db, etcd, nil)
		buffer := make([]byte, 100_001)
		for range 3 {
			if n, err := s.Read(buffer); n != len(buffer) || err != nil {
				t.Errorf("%d of %d bytes are read: %v", n, len(buffer), err)
			}
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}
}

// syncs is a file system on which each sync waits for its result from the test.
type syncs struct {
	fs.LoopbackNode
	begun   chan struct{}
	results chan syscall.Errno
}

// Fsync implements fs.NodeFsyncer.
func (s *syncs) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno {
	s.begun <- struct{}{}
	return <-s.results
}

// Statfs implements fs.NodeStatfser. The embedded method needs a name, and the stream's file has none.
func (s *syncs) Statfs(_ context.Context, out *fuse.StatfsOut) syscall.Errno {
	var st syscall.Statfs_t
	err := syscall.Statfs(s.RootData.Path, &st)
	out.FromStatfsT(&st)
	return fs.ToErrno(err)
}

// mountSyncs mounts the file system.
func mountSyncs(t *testing.T) (dir string, s *syncs) {
	t.Helper()
	s = &syncs{begun: make(chan struct{}), results: make(chan syscall.Errno)}
	return mount(t, t.TempDir(), func(root *fs.LoopbackRoot) fs.InodeEmbedder {
		return &syncs{LoopbackNode: fs.LoopbackNode{RootData: root}, begun: s.begun, results: s.results}
	}), s
}

// mount mounts a file system of the files below another directory.
func mount(t *testing.T, below string, newNode func(*fs.LoopbackRoot) fs.InodeEmbedder) (dir string) {
	t.Helper()
	root := &fs.LoopbackRoot{Path: below}
	root.NewNode = func(data *fs.LoopbackRoot, _ *fs.Inode, _ string, _ *syscall.Stat_t) fs.InodeEmbedder {
		return newNode(data)
	}
	root.RootNode = root.NewNode(root, nil, "", nil)
	dir = t.TempDir()
	server, err := fs.Mount(dir, root.RootNode, &fs.Options{MountOptions: fuse.MountOptions{DirectMount: true}})
	if err != nil {
		t.Skipf("can't mount a file system (it takes root and /dev/fuse): %v", err)
	}
	t.Cleanup(func() {
		if err := server.Unmount(); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// A reader gets on while the disk syncs a part of the rest. If the disk then loses the part, the reader gets an error
// instead of it.
func TestStreamOnSlowDisk(t *testing.T) {
	db, _ := filled(t, 12_000)
	whole := stream(t, db, t.TempDir())
	want, err := io.ReadAll(whole)
	if err := errors.Join(err, whole.Close()); err != nil {
		t.Fatal(err)
	}
	dir, disk := mountSyncs(t)
	s := stream(t, db, dir)
	moved := make(chan struct{})
	go func() {
		defer close(moved)
		s.Move()
	}()
	<-disk.begun
	disk.results <- 0
	<-disk.begun
	const part = 8 << 20
	got := make([]byte, part)
	read := make(chan error, 1)
	go func() {
		_, err := io.ReadFull(s, got)
		read <- err
	}()
	select {
	case err := <-read:
		if err != nil || !bytes.Equal(got, want[:part]) {
			t.Errorf("the first part is wrong: %v", err)
		}
	case <-time.After(time.Minute):
		t.Error("the reader waits for the disk")
	}
	disk.results <- syscall.EIO
	<-moved
	if rest, err := io.ReadAll(s); !errors.Is(err, syscall.EIO) || len(rest) > 0 {
		t.Errorf("after a failed sync, %d bytes are read: %v", len(rest), err)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}
