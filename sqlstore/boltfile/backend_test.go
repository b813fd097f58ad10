// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package boltfile_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"github.com/jonboulle/clockwork"
	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/lease"
	etcdbackend "go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/test/forgetfs"
)

// open opens a database that is closed with the test.
func open(t testing.TB, path string) *sqldb.DB {
	t.Helper()
	db, err := sqldb.Open(t.Context(), sqldb.Options{Path: path, Clock: clockwork.NewRealClock()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := db.Close(context.Background()); err != nil && !errors.Is(err, sqldb.ErrClosed) {
			t.Error(err)
		}
	})
	return db
}

// filled returns a copy of a database with n rows of 1 KiB, every tenth a deletion.
func filled(t *testing.T, n int) (*sqldb.DB, *sqldb.Copy) {
	t.Helper()
	db := open(t, filepath.Join(t.TempDir(), "keelson.db"))
	for i := range int64(n) {
		row := sqldb.Row{Seq: i + 1, Revision: i + 2, Key: fmt.Appendf(nil, "key-%d", i%100), Tombstone: i%10 == 9}
		if !row.Tombstone {
			row.CreateRevision, row.Version, row.Value = 2, i/100+1, bytes.Repeat([]byte{byte(i)}, 1<<10)
		}
		if err := db.Write(&sqldb.Batch{Rows: []sqldb.Row{row}, AppliedIndex: uint64(i + 1), AppliedTerm: 3, Revision: i + 2}); err != nil {
			t.Fatal(err)
		}
	}
	cp, err := db.Copy(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := cp.Close(); err != nil {
			t.Error(err)
		}
	})
	return db, cp
}

// wantEmpty checks that a directory has no files.
func wantEmpty(t *testing.T, dir string) {
	t.Helper()
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("%v is left: %v", left, err)
	}
}

// A file has the size that it tells, passes bbolt's check, and has the whole history in order.
func TestFile(t *testing.T) {
	const rows = 3000
	_, cp := filled(t, rows)
	f, err := boltfile.Open(t.Context(), cp)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "db")
	data, err := io.ReadAll(iotest.HalfReader(f))
	if err := errors.Join(err, os.WriteFile(path, data, 0o600)); err != nil {
		t.Fatal(err)
	}
	if int64(len(data)) != f.Size {
		t.Errorf("%d bytes, and %d were told", len(data), f.Size)
	}
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	err = db.View(func(tx *bbolt.Tx) error {
		for err := range tx.Check() {
			t.Error(err)
		}
		if got := tx.Bucket([]byte("meta")).Get([]byte("consistent_index")); binary.BigEndian.Uint64(got) != rows {
			t.Errorf("index %x, want %d", got, rows)
		}
		revision := int64(1)
		return tx.Bucket([]byte("key")).ForEach(func(k, v []byte) error {
			revision++
			var kv mvccpb.KeyValue
			if err := proto.Unmarshal(v, &kv); err != nil {
				return err
			}
			deleted := (revision-2)%10 == 9
			if int64(binary.BigEndian.Uint64(k)) != revision || bytes.HasSuffix(k, []byte("t")) != deleted || !deleted && kv.ModRevision != revision {
				return fmt.Errorf("revision %d is %x, %v", revision, k, kv.ModRevision)
			}
			return nil
		})
	})
	if err != nil {
		t.Error(err)
	}
}

// Save leaves no file on a disk that is too small for it.
func TestNoSpace(t *testing.T) {
	_, cp := filled(t, 20_000)
	dir := smallDisk(t)
	before := freeBytes(t, dir)
	err := boltfile.Save(t.Context(), cp, filepath.Join(dir, "db"))
	if !errors.Is(err, boltfile.ErrDiskFull) || !strings.Contains(err.Error(), "needs 21 MiB") {
		t.Errorf("error %v", err)
	}
	wantEmpty(t, dir)
	if after := freeBytes(t, dir); after != before {
		t.Errorf("%d bytes are free, %d were", after, before)
	}
}

// TestSavedAfterPowerLoss cuts the power after Save.
func TestSavedAfterPowerLoss(t *testing.T) {
	_, cp := filled(t, 100)
	dir := t.TempDir()
	disk, path := forgetfs.Mount(t, dir, forgetfs.Options{}), filepath.Join(dir, "db")
	if err := boltfile.Save(t.Context(), cp, path); err != nil {
		t.Fatal(err)
	}
	saved, err := os.ReadFile(path)
	if err := errors.Join(err, disk.Cut(forgetfs.Options{})); err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadFile(path); err != nil || !bytes.Equal(left, saved) {
		t.Errorf("the file of %d bytes is not the same after a loss of power: %v", len(saved), err)
	}
}

// smallDisk mounts a file system of 16 MiB.
func smallDisk(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=16m"); err != nil {
		t.Skipf("can't mount a small file system (it takes root): %v", err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, 0); err != nil {
			t.Error(err)
		}
	})
	return dir
}

func freeBytes(t *testing.T, dir string) uint64 {
	t.Helper()
	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil {
		t.Fatal(err)
	}
	return s.Bfree * uint64(s.Bsize)
}

// Save leaves no file if ctx ends or the copy fails. A file whose copy is closed does not look complete.
func TestSaveEnds(t *testing.T) {
	_, cp := filled(t, 100)
	dir := t.TempDir()
	path := filepath.Join(dir, "db")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := boltfile.Save(ctx, cp, path); !errors.Is(err, context.Canceled) {
		t.Errorf("error %v", err)
	}
	_, cp = filled(t, 100)
	f, err := boltfile.Open(t.Context(), cp)
	if err := errors.Join(err, cp.Close()); err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, f); !errors.Is(err, sqldb.ErrClosed) {
		t.Errorf("error %v", err)
	}
	if err := boltfile.Save(t.Context(), cp, path); !errors.Is(err, sqldb.ErrClosed) {
		t.Errorf("error %v", err)
	}
	wantEmpty(t, dir)
}

// TestNoLinkIsFollowed has a link to a foreign file where Save writes.
func TestNoLinkIsFollowed(t *testing.T) {
	_, cp := filled(t, 1)
	dir := t.TempDir()
	foreign, path := filepath.Join(dir, "foreign"), filepath.Join(dir, "db")
	if err := errors.Join(os.WriteFile(foreign, []byte("foreign"), 0o600), os.Symlink(foreign, path)); err != nil {
		t.Fatal(err)
	}
	if err := boltfile.Save(t.Context(), cp, path); !errors.Is(err, syscall.ELOOP) {
		t.Errorf("error %v", err)
	}
	if content, err := os.ReadFile(foreign); err != nil || string(content) != "foreign" {
		t.Errorf("the file has the content %.20q, %v", content, err)
	}
}

// Open returns an error if etcd's schema can't represent the state.
func TestOpenRefuses(t *testing.T) {
	for want, b := range map[string]*sqldb.Batch{
		"cluster version": {Settings: []sqldb.Setting{{Name: sqldb.SettingClusterVersion, Text: "new"}}},
		"configuration":   {Settings: []sqldb.Setting{{Name: sqldb.SettingConfState, Blob: []byte{0xff}}}},
		"unknown kind":    {Alarms: []sqldb.AlarmChange{{Alarm: sqldb.Alarm{MemberID: 1, Kind: "FIRE"}}}},
	} {
		db := open(t, filepath.Join(t.TempDir(), "keelson.db"))
		if err := db.Write(b); err != nil {
			t.Fatal(err)
		}
		cp, err := db.Copy(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if _, err = boltfile.Open(t.Context(), cp); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %s", err, want)
		}
		if err := cp.Close(); err != nil {
			t.Error(err)
		}
	}
}

// saved saves a backend file of a copy and returns its path.
func saved(t *testing.T, cp *sqldb.Copy) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "db")
	if err := boltfile.Save(t.Context(), cp, path); err != nil {
		t.Fatal(err)
	}
	if is, err := boltfile.IsBackend(path); err != nil || !is {
		t.Errorf("it is none: %v", err)
	}
	return path
}

func importTo(t *testing.T, path string) (string, error) {
	t.Helper()
	made := filepath.Join(t.TempDir(), "keelson.db")
	return made, boltfile.Import(t.Context(), path, nil, sqldb.Options{Path: made, Clock: clockwork.NewRealClock()})
}

// TestConvertAgain converts a file after a failure to put the database in its place.
func TestConvertAgain(t *testing.T) {
	_, cp := filled(t, 10)
	path := saved(t, cp)
	obstacle := filepath.Join(path+"-wal", "file")
	if err := os.MkdirAll(obstacle, 0o700); err != nil {
		t.Fatal(err)
	}
	convert := func() error { return boltfile.Convert(t.Context(), path, nil, clockwork.NewRealClock()) }
	if err := convert(); err == nil {
		t.Error("no error")
	}
	if left, err := filepath.Glob(filepath.Join(filepath.Dir(path), "tmp-*")); err != nil || len(left) > 0 {
		t.Errorf("%v is left: %v", left, err)
	}
	if err := errors.Join(os.Remove(obstacle), convert()); err != nil {
		t.Error(err)
	}
}

// TestLeaseInEtcd renews a lease at an etcd that has no checkpoints of its own. Import then reads those of an etcd that
// has them.
func TestLeaseInEtcd(t *testing.T) {
	db, _ := filled(t, 1)
	err := db.Write(&sqldb.Batch{
		Leases: []sqldb.LeaseChange{{Lease: sqldb.Lease{ID: 7, TTL: 1200, Remaining: 600}}}, AppliedIndex: 2, AppliedTerm: 3, Revision: 2,
	})
	if err != nil {
		t.Fatal(err)
	}
	cp, err := db.Copy(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	path := saved(t, cp)
	file := etcdbackend.NewDefaultBackend(zap.NewNop(), path)
	etcd := lease.NewLessor(zap.NewNop(), file, membership.NewCluster(zap.NewNop()), lease.LessorConfig{CheckpointPersist: true})
	etcd.Promote(0)
	if _, err := etcd.Renew(7); err != nil {
		t.Fatal(err)
	}
	if left := etcd.Lookup(7).Remaining(); left < 1000*time.Second {
		t.Errorf("after its renewal, the lease of 20 minutes lasts %v", left)
	}
	err = etcd.Checkpoint(7, 500)
	etcd.Stop()
	if err := errors.Join(err, file.Close(), cp.Close()); err != nil {
		t.Fatal(err)
	}
	made, err := importTo(t, path)
	if err != nil {
		t.Fatal(err)
	}
	got, err := open(t, made).Copy(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]sqldb.Lease{{ID: 7, TTL: 1200, Remaining: 500}}, got.State.Leases); diff != "" {
		t.Error(diff)
	}
	if err := got.Close(); err != nil {
		t.Error(err)
	}
}

// Import restores everything that Save has written.
func TestImport(t *testing.T) {
	conf, err := proto.MarshalOptions{Deterministic: true}.Marshal(&raftpb.ConfState{Voters: []uint64{1, 2}, Learners: []uint64{3}})
	if err != nil {
		t.Fatal(err)
	}
	db, _ := filled(t, 3000)
	err = db.Write(&sqldb.Batch{
		Rows:    []sqldb.Row{{Seq: 3001, Revision: 3002, Sub: 1, Key: []byte{0, 0xff}, CreateRevision: 3002, Version: 1, Lease: 5, Value: []byte{}}},
		Leases:  []sqldb.LeaseChange{{Lease: sqldb.Lease{ID: 5, TTL: 100}}, {Lease: sqldb.Lease{ID: 1 << 62, TTL: 7}}},
		Alarms:  []sqldb.AlarmChange{{Alarm: sqldb.Alarm{MemberID: 2, Kind: "NOSPACE"}}},
		Members: []sqldb.MemberChange{{Member: sqldb.Member{ID: 1<<63 + 1, JSON: []byte(`{"id":9223372036854775809}`)}}, {Member: sqldb.Member{ID: 9, Removed: true}}},
		Settings: []sqldb.Setting{
			{Name: sqldb.SettingConfState, Blob: conf}, {Name: sqldb.SettingClusterVersion, Text: "3.7.0"},
			{Name: sqldb.SettingDowngrade, Text: `{"target-version":"3.6.0","enabled":true}`},
			{Name: sqldb.SettingCompactScheduled, Int: 17}, {Name: sqldb.SettingCompactFinished, Int: 11},
		},
		AppliedIndex: 4000, AppliedTerm: 12, Revision: 3002,
	})
	if err != nil {
		t.Fatal(err)
	}
	want, err := db.Copy(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	made, err := importTo(t, saved(t, want))
	if err := errors.Join(err, want.Close()); err != nil {
		t.Fatal(err)
	}
	if left, err := filepath.Glob(made + "?*"); err != nil || !slices.Equal(left, []string{made + "-place"}) {
		t.Errorf("%v are beside the database: %v", left, err)
	}
	if _, err := sqldb.Verify(t.Context(), made, func(sqldb.RowMeta) error { return nil }); err != nil {
		t.Error(err)
	}
	if want, err = db.Copy(t.Context()); err != nil {
		t.Fatal(err)
	}
	got, err := open(t, made).Copy(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want.State, got.State); diff != "" {
		t.Error(diff)
	}
	for {
		w, err := want.Next()
		g, gotErr := got.Next()
		if errors.Is(err, io.EOF) && errors.Is(gotErr, io.EOF) {
			break
		}
		if err := errors.Join(err, gotErr); err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(w, g) { // much faster than cmp
			t.Fatal(cmp.Diff(w, g))
		}
	}
	if err := errors.Join(want.Close(), got.Close()); err != nil {
		t.Error(err)
	}
}

// Import of a damaged file may fail or succeed. It never ends the process.
func TestImportDamaged(t *testing.T) {
	_, cp := filled(t, 500)
	path := saved(t, cp)
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	try := func(data []byte) error {
		t.Helper()
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := importTo(t, path)
		return err
	}
	for _, size := range []int{0, 100, 4096, 8192, len(whole) / 2, len(whole) - 4096, len(whole) - 1} {
		if err := try(whole[:size]); !errors.Is(err, boltfile.ErrDamaged) {
			t.Errorf("cut off after %d bytes: %v", size, err)
		}
	}
	refused := 0
	for i := range 60 {
		random := rand.New(rand.NewPCG(uint64(i), 7))
		data := bytes.Clone(whole)
		for range 1 + i {
			// bbolt follows the headers of pages.
			at := random.IntN(len(data)/4096)*4096 + random.IntN(64)
			data[at] ^= byte(1 + random.IntN(255))
		}
		if err := try(data); err != nil {
			refused++
		}
	}
	if refused < 30 {
		t.Errorf("%d of 60 damaged files are refused", refused)
	}
}

// failing is a file or directory of a disk that fails to read.
type failing struct{ fs.LoopbackNode }

// Open implements fs.NodeOpener.
func (n *failing) Open(ctx context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	f, _, errno := n.LoopbackNode.Open(ctx, flags)
	return f, fuse.FOPEN_DIRECT_IO, errno
}

// Read implements fs.NodeReader.
func (*failing) Read(context.Context, fs.FileHandle, []byte, int64) (fuse.ReadResult, syscall.Errno) {
	return nil, syscall.EIO
}

// TestInspectUnreadable: a file that can't be read now may be whole, and must not be replaced like a damaged one.
func TestInspectUnreadable(t *testing.T) {
	_, cp := filled(t, 10)
	whole := saved(t, cp)
	for want, inspect := range map[syscall.Errno]func(t *testing.T) error{
		syscall.ELOOP: func(t *testing.T) error {
			path := filepath.Join(t.TempDir(), "db")
			if err := os.Symlink(path, path); err != nil {
				t.Fatal(err)
			}
			_, err := boltfile.Inspect(path)
			return err
		},
		syscall.EIO: func(t *testing.T) error {
			dir := mount(t, filepath.Dir(whole), func(root *fs.LoopbackRoot) fs.InodeEmbedder {
				return &failing{fs.LoopbackNode{RootData: root}}
			})
			_, err := boltfile.Inspect(filepath.Join(dir, filepath.Base(whole)))
			return err
		},
		// The file is larger than the memory that this process may still map.
		syscall.ENOMEM: func(t *testing.T) error {
			var usual syscall.Rlimit
			if err := errors.Join(os.Truncate(whole, 64<<30), syscall.Getrlimit(syscall.RLIMIT_AS, &usual)); err != nil {
				t.Fatal(err)
			}
			var pages uint64 // mapped by now
			statm, err := os.ReadFile("/proc/self/statm")
			if err == nil {
				_, err = fmt.Sscan(string(statm), &pages)
			}
			limit := syscall.Rlimit{Cur: pages*uint64(os.Getpagesize()) + 16<<30, Max: usual.Max}
			if err := errors.Join(err, syscall.Setrlimit(syscall.RLIMIT_AS, &limit)); err != nil {
				t.Fatal(err)
			}
			_, err = boltfile.Inspect(whole)
			if err := syscall.Setrlimit(syscall.RLIMIT_AS, &usual); err != nil {
				t.Fatal(err)
			}
			return err
		},
	} {
		t.Run(want.Error(), func(t *testing.T) {
			if err := inspect(t); !errors.Is(err, want) || errors.Is(err, boltfile.ErrDamaged) {
				t.Errorf("error %v", err)
			}
		})
	}
}

// Import returns an error if the database can't represent a part of the file.
func TestImportRefuses(t *testing.T) {
	db, _ := filled(t, 10)
	for want, change := range map[string]func(tx *bbolt.Tx) error{
		"is not a write of a key": func(tx *bbolt.Tx) error {
			return tx.Bucket([]byte("key")).Put([]byte("\x00\x00\x00\x00\x00\x01\x00\x00_\x00\x00\x00\x00\x00\x00\x00\x00"), []byte{4 << 3, 1})
		},
		"is not a revision": func(tx *bbolt.Tx) error { return tx.Bucket([]byte("key")).Put([]byte("x"), nil) },
		`user "root"`:       func(tx *bbolt.Tx) error { return tx.Bucket([]byte("authUsers")).Put([]byte("root"), []byte{}) },
		`role "r"`:          func(tx *bbolt.Tx) error { return tx.Bucket([]byte("authRoles")).Put([]byte("r"), []byte{0xff}) },
		"authRevision": func(tx *bbolt.Tx) error {
			return tx.Bucket([]byte("auth")).Put([]byte("authRevision"), []byte{1})
		},
		"no bucket lease": func(tx *bbolt.Tx) error { return tx.DeleteBucket([]byte("lease")) },
	} {
		cp, err := db.Copy(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		path := saved(t, cp)
		file, err := bbolt.Open(path, 0o600, nil)
		if err := errors.Join(err, cp.Close()); err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(file.Update(change), file.Close()); err != nil {
			t.Fatal(err)
		}
		if _, err := importTo(t, path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %s", err, want)
		}
	}
}

// Import fails on a full disk and does not wait for space.
func TestImportOnFullDisk(t *testing.T) {
	_, cp := filled(t, 20_000)
	path, dir := saved(t, cp), smallDisk(t)
	err := boltfile.Import(t.Context(), path, nil, sqldb.Options{Path: filepath.Join(dir, "keelson.db"), Clock: clockwork.NewRealClock()})
	if err == nil || t.Context().Err() != nil {
		t.Errorf("error %v", err)
	}
	t.Log(err)
}
