// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/sqlstore/sqldb/sqlite"
	"keelson.io/keelson/test/forgetfs"
	"keelson.io/keelson/test/testcases"
)

var powerSeed = flag.Uint64("power-seed", 0, "seed of the power loss test; 0: a new one")

var powerRuns = flag.Int("power-runs", 3, "how often the power loss test is run")

// block is the size that a disk writes atomically.
const block = 4096

// disk models the files after a loss of power. It has all versions of each file since its last sync. After the loss,
// each block has the content of any version, and the file has the size of any version.
type disk struct {
	tb       testing.TB
	rng      *rand.Rand
	path     string
	versions map[string][][]byte // by suffix; nil: the file did not exist
}

var suffixes = []string{"", "-wal", "-undo"}

// note adds the current content of the files to their versions.
func (d *disk) note() {
	for _, s := range suffixes {
		content, err := os.ReadFile(d.path + s)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			d.tb.Fatal(err)
		}
		if content == nil {
			content = []byte{}
		}
		if s == "-wal" && d.restarted(content) {
			// In full mode, SQLite restarts the file in place. It writes and syncs the header before any frame. The
			// rest of the file keeps its old content.
			seed := bytes.Clone(d.newest(s))
			copy(seed, content[:walHeaderSize])
			d.versions[s] = [][]byte{seed}
		}
		d.versions[s] = append(d.versions[s], content)
	}
}

func (d *disk) newest(suffix string) []byte {
	v := d.versions[suffix]
	if len(v) == 0 {
		return nil
	}
	return v[len(v)-1]
}

// restarted says whether a non-empty -wal file has got a new header.
func (d *disk) restarted(content []byte) bool {
	before := d.newest("-wal")
	return len(before) >= walHeaderSize && len(content) >= walHeaderSize &&
		!bytes.Equal(before[:walHeaderSize], content[:walHeaderSize])
}

// synced removes all versions of a file except for the newest.
func (d *disk) synced(suffix string) {
	v := d.versions[suffix]
	d.versions[suffix] = v[len(v)-1:]
}

// after updates the versions after a step of a checkpoint.
func (d *disk) after(s step) {
	d.note()
	switch s {
	case stepSaved, stepCleared:
		d.synced("-undo")
	case stepSynced:
		d.synced("")
	case stepSealed:
		d.synced("-wal")
	}
}

// crash writes a possible state after a loss of power into dir, and returns the database's path there.
func (d *disk) crash(dir string) string {
	path := filepath.Join(dir, "keelson.db")
	for _, s := range suffixes {
		v := d.versions[s]
		size := d.rng.IntN(len(v))
		v, content := uncut(v, size), make([]byte, len(v[size]))
		for off := 0; off < len(content); off += block {
			from := v[d.rng.IntN(len(v))]
			end := min(off+block, len(content))
			if off < len(from) {
				copy(content[off:end], from[off:])
			}
		}
		must(d.tb, os.WriteFile(path+s, content, 0o600))
	}
	if undo := path + "-undo"; d.rng.IntN(2) == 0 {
		d.otherBoot(undo)
	}
	return path
}

// uncut returns the consecutive versions around version i between two truncations to zero. A truncation is one change
// of the inode, so blocks from before and after it never occur together.
func uncut(versions [][]byte, i int) [][]byte {
	from, to := i, i+1
	for from > 0 && len(versions[from]) > 0 {
		from--
	}
	for to < len(versions) && len(versions[to]) > 0 {
		to++
	}
	return versions[from:to]
}

// otherBoot changes an undo file so that it seems to be from before a reboot. The result must be the same, because no
// other process has the database open.
func (d *disk) otherBoot(path string) {
	content, err := os.ReadFile(path)
	must(d.tb, err)
	header, ok, err := readUndo(bytes.NewReader(content))
	if err != nil || !ok {
		return
	}
	copy(content[undoOffBoot:], strings.Repeat("0", undoBootSize))
	sum := crc32.New(castagnoli)
	sum.Write(content[:undoOffSum])
	sum.Write(content[undoHeaderSize:][:int64(header.count)*(4+header.pageSize)])
	binary.BigEndian.PutUint32(content[undoOffSum:], sum.Sum32())
	must(d.tb, os.WriteFile(path, content, 0o600))
}

// TestPowerLoss simulates losses of power between any two steps of checkpoints, and checks invariant 3 on the remaining
// files. The load has writes, deletions, vacuum and transactions that fail on a full disk, with and without a reader
// that holds the -wal file.
func TestPowerLoss(t *testing.T) {
	seed := *powerSeed
	if seed == 0 {
		seed = uint64(time.Now().UnixNano())
	}
	t.Logf("-power-seed=%d", seed)
	for i := range testcases.Count(uint64(*powerRuns)) {
		t.Run(fmt.Sprint(i), func(t *testing.T) { losePower(t, seed+i) })
	}
}

// writeInSteps runs in a process that TestCheckpointSyncs starts.
func writeInSteps(path string) error {
	ctx, in := context.Background(), bufio.NewReader(os.Stdin)
	var opened atomic.Pointer[DB]
	pause := func() {
		if db := opened.Load(); db != nil {
			fmt.Println("durable", db.Stats().DurableIndex)
			_, _ = in.ReadString('\n') // until the test kills this process
		}
	}
	db, err := Open(ctx, Options{
		Path: path, Clock: clockwork.NewRealClock(), CommitInterval: -1, afterStep: func(step) { pause() },
	})
	if err != nil {
		return err
	}
	state, err := db.LoadState(ctx)
	if err != nil {
		return err
	}
	for next := state.NextSeq; ; next += 100 {
		if err := db.Write(batchOf(next, 100)); err != nil {
			return err
		}
		if _, err := db.Persist(ctx); err != nil {
			return err
		}
		opened.Store(db)
		pause()
	}
}

// TestCheckpointSyncs cuts the power after each step of a checkpoint, on a disk that loses unsynced data.
// TestPowerLoss has many more cases, but assumes the syncs that the steps name.
func TestCheckpointSyncs(t *testing.T) {
	dir := t.TempDir()
	drive := forgetfs.Mount(t, dir, forgetfs.Options{})
	for steps := range 9 { // after Persist, after each step of the next checkpoint, and after the next Persist
		writer := start(t, roleSteps, filepath.Join(dir, "keelson.db"))
		durable := writer.until(t, "durable")
		for range steps {
			fmt.Fprintln(writer.stdin)
			durable = writer.until(t, "durable")
		}
		must(t, writer.cmd.Process.Kill())
		_ = writer.cmd.Wait() // the error is the kill
		must(t, drive.Cut(forgetfs.Options{}))
		left := t.TempDir() // this process must not map files of a disk that it serves
		must(t, os.CopyFS(left, os.DirFS(dir)))
		db := open(t, Options{Path: filepath.Join(left, "keelson.db"), Clock: clockwork.NewRealClock()})
		if got := verify(t, db, none); got < durable {
			t.Errorf("after %d steps: found the state at %d, durable was %d", steps, got, durable)
		}
		must(t, db.Close(t.Context()))
	}
}

// image has the files after a loss of power, and their expected content.
type image struct {
	path             string
	when             step
	durable, highest uint64
	deletable        int64
}

// verify opens the image. It returns 1 if pages were restored, and otherwise 0.
func (i image) verify(t *testing.T) (restored int) {
	t.Helper()
	undo, err := os.Open(undoPath(i.path))
	must(t, err)
	if _, ok, err := readUndo(undo); err == nil && ok {
		restored = 1
	}
	must(t, undo.Close())
	db, err := Open(t.Context(), Options{Path: i.path, Clock: clockwork.NewRealClock()})
	if err != nil {
		t.Fatalf("%s: open what was left: %v", i.when, err)
	}
	defer func() {
		if t.Failed() {
			t.Logf("power was lost after %q, pages put back: %d", i.when, restored)
		}
	}()
	got := verify(t, db, func(seq int64) bool { return seq <= i.deletable && seq%3 != 0 })
	if got < i.durable || got > i.highest {
		t.Errorf("%s: found the state at %d, durable was %d, written %d", i.when, got, i.durable, i.highest)
	}
	must(t, db.Close(t.Context()))
	must(t, os.RemoveAll(filepath.Dir(i.path)))
	return restored
}

func losePower(t *testing.T, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 0))
	o := testOptions(t)
	o.PageSize = 4096 << rng.IntN(2)
	o.CheckpointBytes, o.CheckpointEvery = 200_000, time.Hour
	o.vacuumMinBytes, o.vacuumPercent, o.spareTime = 1, 50, time.Millisecond
	chance := rand.New(rand.NewPCG(seed, 1)) // used by the writer's goroutine only, like everything in afterStep
	d := &disk{tb: t, rng: chance, path: o.Path, versions: map[string][][]byte{}}
	var opened atomic.Pointer[DB]
	var deletable, highest atomic.Int64 // rows up to deletable may be deleted
	var images []image
	look := func(when step) {
		dir, err := os.MkdirTemp(filepath.Dir(o.Path), "image")
		must(t, err)
		images = append(images, image{
			path: d.crash(dir), when: when, durable: opened.Load().Stats().DurableIndex,
			highest: uint64(highest.Load()), deletable: deletable.Load(),
		})
	}
	last := step("start")
	o.afterStep = func(s step) {
		if opened.Load() == nil {
			return // the first checkpoint of Open
		}
		d.note()
		if chance.IntN(3) == 0 {
			look(last + ", before " + s)
		}
		d.after(s)
		last = s
		if chance.IntN(3) == 0 {
			look(s)
		}
	}
	db := open(t, o)
	d.note()
	for _, s := range suffixes {
		d.synced(s)
	}
	opened.Store(db)
	var reader *sqlite.Conn
	next := int64(1)
	deleteSome := func() {
		from := deletable.Load() + 1
		deletable.Store(next - 1)
		var seqs []int64
		for s := from; s < next; s++ {
			if s%3 != 0 {
				seqs = append(seqs, s)
			}
		}
		must(t, db.Delete(t.Context(), seqs))
	}
	for range 60 {
		n := 1 + rng.IntN(100)
		highest.Store(next + int64(n) - 1)
		must(t, db.Write(batchOf(next, n)))
		must(t, db.Flush(t.Context()))
		next += int64(n)
		switch rng.IntN(14) {
		case 0, 1:
			deleteSome()
			db.Erase()
		case 2:
			db.Vacuum()
		case 3:
			_, err := db.Persist(t.Context())
			must(t, err)
		case 4:
			if reader == nil {
				reader = holdReader(t, o.Path)
			}
		case 5:
			if reader != nil {
				reader.Close()
				reader = nil
			}
		case 6, 7:
			// The vacuum's frames may be fewer, and then the end of the failed transaction remains in the -wal file.
			deleteSome()
			n := 100 + rng.IntN(400)
			highest.Store(next + int64(n) - 1)
			if !failCommit(t, db, batchOf(next, n), 1+rng.Int64N(int64(o.PageSize))) {
				next += int64(n)
			}
			<-db.Vacuum()
			_, err := db.Persist(t.Context())
			must(t, err)
		}
	}
	if reader != nil {
		reader.Close()
	}
	must(t, db.Close(t.Context()))
	if len(images) == 0 {
		t.Error("power was never lost")
	}
	restored := 0
	for _, i := range images {
		restored += i.verify(t)
	}
	t.Logf("%d images, %d of them in the middle of a checkpoint", len(images), restored)
}

// holdReader begins a read transaction on a separate connection.
func holdReader(tb testing.TB, path string) *sqlite.Conn {
	c, err := openConn(path, modeUse, "busy_timeout=5000")
	must(tb, err)
	must(tb, c.Exec("BEGIN"))
	_, err = c.Int("SELECT count(*) FROM setting")
	must(tb, err)
	return c
}
