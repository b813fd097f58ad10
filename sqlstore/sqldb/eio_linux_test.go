// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"keelson.io/keelson/sqlstore/sqldb/sqlite"
)

var diskFailures = flag.Int("disk-failures", 20, "how often the disk fails in the test of that")

const roleDisk = "disk" // serve a disk that can fail, until it is unmounted

func init() { roles[roleDisk] = serveDisk }

// node is a file or directory of the disk. It passes all calls to a real directory, unless the disk fails.
type node struct {
	fs.LoopbackNode
	broken *atomic.Bool
	mapped bool // the -shm file: SQLite maps it, which needs the kernel's cache
}

func (n *node) Open(ctx context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	f, _, errno := n.LoopbackNode.Open(ctx, flags)
	if n.mapped {
		return f, 0, errno
	}
	return f, fuse.FOPEN_DIRECT_IO, errno
}

func (n *node) Create(ctx context.Context, name string, flags, mode uint32, out *fuse.EntryOut) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	child, f, _, errno := n.LoopbackNode.Create(ctx, name, flags, mode, out)
	if strings.HasSuffix(name, "-shm") {
		return child, f, 0, errno
	}
	return child, f, fuse.FOPEN_DIRECT_IO, errno
}

func (n *node) Read(ctx context.Context, f fs.FileHandle, to []byte, off int64) (fuse.ReadResult, syscall.Errno) {
	if n.broken.Load() && !n.mapped {
		return nil, syscall.EIO
	}
	return f.(fs.FileReader).Read(ctx, to, off)
}

func (n *node) Write(ctx context.Context, f fs.FileHandle, data []byte, off int64) (uint32, syscall.Errno) {
	if n.broken.Load() && !n.mapped {
		return 0, syscall.EIO
	}
	return f.(fs.FileWriter).Write(ctx, data, off)
}

// serveDisk runs in the child process. It mounts dir, and each line of its input turns the errors on or off.
func serveDisk(dir string) error {
	var broken atomic.Bool
	below := dir + "-below"
	var st syscall.Stat_t
	if err := syscall.Stat(below, &st); err != nil {
		return err
	}
	root := &fs.LoopbackRoot{Path: below, Dev: uint64(st.Dev)}
	root.NewNode = func(data *fs.LoopbackRoot, _ *fs.Inode, name string, _ *syscall.Stat_t) fs.InodeEmbedder {
		return &node{LoopbackNode: fs.LoopbackNode{RootData: data}, broken: &broken, mapped: strings.HasSuffix(name, "-shm")}
	}
	root.RootNode = root.NewNode(root, nil, "", &st)
	server, err := fs.Mount(dir, root.RootNode, &fs.Options{MountOptions: fuse.MountOptions{DirectMount: true, FsName: "failing"}})
	if err != nil {
		return err
	}
	fmt.Println("mounted 1")
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		broken.Store(in.Text() == "true")
		fmt.Println("done 1")
	}
	server.Wait()
	return nil
}

// failingDisk is a directory whose reads and writes can be made to fail. The files' content remains intact.
type failingDisk struct {
	t     *testing.T
	dir   string
	child *child
}

func mountFailingDisk(t *testing.T) *failingDisk {
	t.Helper()
	if _, err := os.Stat("/dev/fuse"); err != nil || os.Getuid() != 0 {
		t.Skip("can't mount a file system that fails: it takes root and /dev/fuse")
	}
	d := &failingDisk{t: t, dir: filepath.Join(t.TempDir(), "disk")}
	must(t, errors.Join(os.Mkdir(d.dir, 0o700), os.Mkdir(d.dir+"-below", 0o700)))
	d.child = start(t, roleDisk, d.dir)
	d.child.until(t, "mounted")
	t.Cleanup(func() {
		must(t, syscall.Unmount(d.dir, syscall.MNT_DETACH))
		must(t, d.child.stdin.Close())
		must(t, d.child.cmd.Wait())
	})
	return d
}

// fail turns the errors of all reads and writes on or off.
func (d *failingDisk) fail(fails bool) {
	d.t.Helper()
	_, err := fmt.Fprintln(d.child.stdin, fails)
	must(d.t, err)
	d.child.until(d.t, "done")
}

// TestFailingDisk makes the disk fail for short times while rows are written, read, deleted and moved. SQLite may
// report these errors as damage. Only OnError and the callers of Persist may get them, and no row may be lost.
func TestFailingDisk(t *testing.T) {
	disk := mountFailingDisk(t)
	var log errorLog
	o := testOptions(t)
	o.Path, o.OnError = filepath.Join(disk.dir, "keelson.db"), log.add
	o.cacheBytes, o.CheckpointBytes, o.vacuumMinBytes, o.vacuumPercent, o.spareTime = 100_000, 200_000, 1, 1, time.Millisecond
	db := open(t, o)
	must(t, db.Write(batchOf(1, 1000)))
	must(t, db.Flush(t.Context()))
	next, deleted := int64(1001), int64(0)
	for range *diskFailures {
		lasts := time.After(rand.N(100 * time.Millisecond))
		disk.fail(true)
		must(t, db.Write(batchOf(next, 100)))
		var work sync.WaitGroup
		for _, run := range []func() error{
			func() error { return db.Flush(t.Context()) },
			func() error { return db.Delete(t.Context(), []int64{deleted + 1, deleted + 2, deleted + 3}) },
			func() error { return readOne(t, db, next-1) },
			func() error { return db.Scan(t.Context(), next-100, func(Row) error { return nil }) },
			func() error { _, err := db.SeqOfRevision(t.Context(), 100); return err },
			func() error {
				if _, err := db.Persist(t.Context()); !mayPass(err) {
					return err
				}
				return nil // the caller may try again
			},
		} {
			work.Go(func() {
				if err := run(); err != nil {
					t.Error(err)
				}
			})
		}
		<-lasts
		disk.fail(false)
		work.Wait()
		next, deleted = next+100, deleted+3
	}
	eventually(t, "the error goes away", func() bool { return db.Stats().Err == nil })
	if durable, err := db.Persist(t.Context()); err != nil || durable != uint64(next-1) {
		t.Errorf("durable up to %d, %v; want %d", durable, err, next-1)
	}
	verify(t, db, func(seq int64) bool { return seq <= deleted })
	must(t, db.Close(t.Context()))
	log.alternates(t)
}

// TestUnreadableValue deletes a row while the disk can't read its value. The stored sum must not count then, and the
// next start must compute it again.
func TestUnreadableValue(t *testing.T) {
	disk := mountFailingDisk(t)
	o := testOptions(t)
	o.Path, o.PageSize = filepath.Join(disk.dir, "keelson.db"), 4096
	db := open(t, o)
	b := batchOf(1, 3)
	for i := range b.Rows {
		b.Rows[i].Value, b.Rows[i].Tombstone = make([]byte, 5000), false // one page of its own
	}
	must(t, db.Write(b))
	must(t, db.Close(t.Context()))

	c, err := openConn(o.Path, modeUse)
	must(t, err)
	defer c.Close() // after a failure the disk could not be unmounted
	state := State{Settings: map[string]Setting{}}
	must(t, loadState(c, &state))
	sum, _ := storedSum(&state)
	sum.follow(c)
	must(t, c.Exec("BEGIN IMMEDIATE"))
	must(t, c.Exec(deleteRows, int64(1), int64(1))) // all other pages are in SQLite's cache now
	disk.fail(true)
	err = c.Exec(deleteRows, int64(2), int64(2))
	disk.fail(false)
	must(t, err)
	must(t, c.Exec(upsertSetting, settingContentSum, sum.String()))
	must(t, c.Exec("COMMIT"))
	c.Close()

	db = open(t, o)
	for seq := range int64(2) {
		must(t, db.readers.with(t.Context(), func(c *sqlite.Conn) error { return checkContent(t.Context(), c, modeUse, db.opts) }))
		must(t, db.Write(batchOf(4+seq, 1)))
		must(t, db.Flush(t.Context()))
	}
	state, err = db.LoadState(t.Context())
	must(t, err)
	if _, counts := storedSum(&state); !counts {
		t.Errorf("the sum %q does not count", state.Settings[settingContentSum].Text)
	}
}

// readOne reads an existing row, and checks that it is returned once.
func readOne(t *testing.T, db *DB, seq int64) error {
	rows := 0
	err := db.Read(t.Context(), []int64{seq}, func(_ int, r Row) error {
		if rows++; !sameRow(r, rowAt(seq)) {
			t.Errorf("row %d is not as it was", seq)
		}
		return nil
	})
	if err == nil && rows != 1 {
		t.Errorf("row %d was read %d times", seq, rows)
	}
	return err
}
