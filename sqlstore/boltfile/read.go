// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package boltfile

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/bbolt"
	bbolterrors "go.etcd.io/bbolt/errors"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/sqlstore/sqldb"
)

var (
	// ErrDamaged says that a file can't be read as an etcd backend.
	ErrDamaged = errors.New("the etcd database file is corrupt")
	// ErrInUse says that another process, an etcd, has the file open.
	ErrInUse = errors.New("another process has the file open")
)

// magic is bbolt's magic number. It follows the header of the first page, in the machine's byte order, which is little
// endian on all machines that etcd supports.
var magic = []byte{0xed, 0xda, 0x0c, 0xed}

const pageHeaderBytes = 16

// IsBackend says whether the file at path is a bbolt database.
func IsBackend(path string) (bool, error) {
	f, err := os.Open(path)
	if err != nil {
		return false, err
	}
	head := make([]byte, pageHeaderBytes+len(magic))
	_, err = io.ReadFull(f, head)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = nil // too short for a bbolt file
	}
	return bytes.Equal(head[pageHeaderBytes:], magic), errors.Join(err, f.Close())
}

// Membership is the membership of a cluster at one index of its log.
type Membership struct {
	Conf *raftpb.ConfState
	// Members are the rows of the members in Conf. Nil: those that the file has.
	Members []sqldb.Member
}

// Import makes the keelson database at o.Path, which must not exist, from the backend file at path. The database is
// durable, and a single file, when Import returns. After an error, there is no database. Errors: those of ctx,
// ErrInUse, ErrDamaged, ErrDiskFull, and those of the file system. Import does not wait for a full disk. It logs its
// progress.
//
// at is the cluster's membership at the file's applied index, or nil. It replaces the file's own, which may be older:
// an etcd before 3.5.20 does not update members, none writes the configuration together with the index, and a restored
// snapshot keeps the configuration of its former cluster.
func Import(ctx context.Context, path string, at *Membership, o sqldb.Options) error {
	err := sqldb.Build(ctx, o, func(b *sqldb.Builder) error {
		i := &importer{Builder: b, progress: newProgress(path, &o)}
		return view(path, func(tx *bbolt.Tx) error {
			if err := i.read(tx); err != nil || at == nil {
				return err
			}
			return i.configure(at)
		})
	})
	return noSpace(err)
}

// Convert is Import in place: the database replaces the file at path. After an error or a crash, the file is
// unchanged; temporary files beside it have names that begin with "tmp".
func Convert(ctx context.Context, path string, at *Membership, clock clockwork.Clock) error {
	made := filepath.Join(filepath.Dir(path), "tmp-"+filepath.Base(path))
	if err := Import(ctx, path, at, sqldb.Options{Path: made, Clock: clock}); err != nil {
		return err
	}
	if err := sqldb.Replace(path, made); err != nil {
		_ = os.Remove(made) // it is as large as the store, and the next call would fail because of it
		return err
	}
	return nil
}

// view runs fn in a read transaction on the file at path. bbolt does not check its files. With a damaged one, it may
// panic or read outside of the mapped memory.
func view(path string, fn func(tx *bbolt.Tx) error) error {
	err := guarded(func() error { return viewTrusted(path, fn) })
	if errors.Is(err, ErrDamaged) {
		// If the disk fails to read the file, it looks the same.
		if err := sqldb.ReadThrough(path); err != nil {
			return fmt.Errorf("backend: %w", err)
		}
	}
	return err
}

// guarded runs fn and turns panics and memory faults into errors. A mapped file that can't be read causes both.
func guarded(fn func() error) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("%w: %v", ErrDamaged, r)
		}
	}()
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	return fn()
}

func viewTrusted(path string, fn func(tx *bbolt.Tx) error) (err error) {
	if info, err := os.Stat(path); err == nil && info.Size() == 0 {
		return fmt.Errorf("%w: it is empty", ErrDamaged) // bbolt would try to write it
	}
	// Without a timeout bbolt would wait until the etcd that has the file open ends.
	db, err := bbolt.Open(path, 0o400, &bbolt.Options{ReadOnly: true, NoStatistics: true, Timeout: time.Nanosecond})
	if errors.Is(err, bbolterrors.ErrTimeout) {
		return fmt.Errorf("backend: %s: %w", path, ErrInUse)
	}
	if errors.As(err, new(syscall.Errno)) { // for example, the file is too large for the memory's limits
		return fmt.Errorf("backend: %s: %w", path, err)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	info, err := os.Stat(path)
	if err != nil {
		return fmt.Errorf("backend: %w", err)
	}
	return db.View(func(tx *bbolt.Tx) error {
		if tx.Size() > info.Size() {
			return fmt.Errorf("%w: it has %d bytes instead of %d", ErrDamaged, info.Size(), tx.Size())
		}
		return fn(tx)
	})
}

// importer fills a database from a backend file.
type importer struct {
	*sqldb.Builder
	progress *progress
}

// read converts all buckets.
func (i *importer) read(tx *bbolt.Tx) error {
	if err := checkBuckets(tx); err != nil {
		return err
	}
	if err := eachRow(tx, i.readRow); err != nil {
		return err
	}
	return i.readParts(tx)
}

func checkBuckets(tx *bbolt.Tx) error {
	for _, name := range allBuckets {
		if tx.Bucket([]byte(name)) == nil {
			return fmt.Errorf("%w: it has no bucket %s", ErrDamaged, name)
		}
	}
	return nil
}

// part is a bucket other than that of the rows.
type part struct {
	bucket string
	read   func(k, v []byte) error
}

func (i *importer) parts() []part {
	return []part{
		{metaBucket, i.readMeta}, {leaseBucket, i.readLease}, {alarmBucket, i.readAlarm}, {clusterBucket, i.readCluster},
		{membersBucket, i.readMember}, {membersRemovedBucket, i.readRemoved},
		{authBucket, i.readAuth}, {authUsersBucket, i.readUser}, {authRolesBucket, i.readRole},
	}
}

// readParts converts all buckets except the rows.
func (i *importer) readParts(tx *bbolt.Tx) error {
	for _, part := range i.parts() {
		b := tx.Bucket([]byte(part.bucket))
		if b == nil {
			continue // an etcd that ended while it started for the first time
		}
		if err := b.ForEach(part.read); err != nil {
			return fmt.Errorf("bucket %s: %w", part.bucket, err)
		}
	}
	return nil
}

// readRow converts one revision of a key.
func (i *importer) readRow(k, v []byte) error {
	row, err := ParseRow(k, bytes.Clone(v)) // the row outlives the transaction
	if err != nil {
		return err
	}
	i.progress.add(len(k) + len(v))
	return i.Add(row)
}

func (i *importer) set(s sqldb.Setting) { i.Batch.Settings = append(i.Batch.Settings, s) }

// readMeta reads the applied index, the compacted revisions and the configuration of the cluster.
func (i *importer) readMeta(k, v []byte) error {
	number := func() (uint64, error) {
		if len(v) < 8 {
			return 0, fmt.Errorf("%w: %s is %x", ErrDamaged, k, v)
		}
		return binary.BigEndian.Uint64(v), nil
	}
	var err error
	switch string(k) {
	case consistentIndexKey:
		i.Batch.AppliedIndex, err = number()
	case termKey:
		i.Batch.AppliedTerm, err = number()
	case scheduledCompactKey, finishedCompactKey:
		name := sqldb.SettingCompactScheduled
		if string(k) == finishedCompactKey {
			name = sqldb.SettingCompactFinished
		}
		var revision uint64
		revision, err = number()
		i.set(sqldb.Setting{Name: name, Int: int64(revision)})
		i.Batch.Revision = max(i.Batch.Revision, int64(revision))
	case confStateKey:
		conf := new(raftpb.ConfState)
		if err := json.Unmarshal(v, conf); err != nil {
			return fmt.Errorf("%w: configuration: %w", ErrDamaged, err)
		}
		err = i.setConf(conf)
	}
	return err
}

func (i *importer) setConf(conf *raftpb.ConfState) error {
	blob, err := proto.MarshalOptions{Deterministic: true}.Marshal(conf)
	i.set(sqldb.Setting{Name: sqldb.SettingConfState, Blob: blob})
	return err
}

// configure replaces the membership that was read.
func (i *importer) configure(at *Membership) error {
	i.Batch.Settings = slices.DeleteFunc(i.Batch.Settings, func(s sqldb.Setting) bool { return s.Name == sqldb.SettingConfState })
	i.Batch.Members = slices.DeleteFunc(i.Batch.Members, func(m sqldb.MemberChange) bool {
		return !m.Member.Removed && (at.Members != nil ||
			!slices.Contains(at.Conf.GetVoters(), m.Member.ID) && !slices.Contains(at.Conf.GetLearners(), m.Member.ID))
	})
	for _, m := range at.Members {
		i.Batch.Members = append(i.Batch.Members, sqldb.MemberChange{Member: m})
	}
	return i.setConf(at.Conf)
}

func (i *importer) readLease(_, v []byte) error {
	l := new(leasepb.Lease)
	if err := proto.Unmarshal(v, l); err != nil {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	i.Batch.Leases = append(i.Batch.Leases, sqldb.LeaseChange{Lease: sqldb.Lease{ID: l.ID, TTL: l.TTL, Remaining: l.RemainingTTL}})
	return nil
}

func (i *importer) readAlarm(k, _ []byte) error {
	a := new(pb.AlarmMember)
	if err := proto.Unmarshal(k, a); err != nil {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	i.Batch.Alarms = append(i.Batch.Alarms, sqldb.AlarmChange{Alarm: sqldb.Alarm{MemberID: a.MemberID, Kind: a.Alarm.String()}})
	return nil
}

func (i *importer) readCluster(k, v []byte) error {
	switch string(k) {
	case clusterVersionKey:
		i.set(sqldb.Setting{Name: sqldb.SettingClusterVersion, Text: string(v)})
	case downgradeKey:
		i.set(sqldb.Setting{Name: sqldb.SettingDowngrade, Text: string(v)})
	}
	return nil
}

func (i *importer) readMember(k, v []byte) error {
	return i.member(k, sqldb.Member{JSON: bytes.Clone(v)})
}

func (i *importer) readRemoved(k, _ []byte) error { return i.member(k, sqldb.Member{Removed: true}) }

func (i *importer) member(k []byte, m sqldb.Member) (err error) {
	if m.ID, err = strconv.ParseUint(string(k), 16, 64); err != nil {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	i.Batch.Members = append(i.Batch.Members, sqldb.MemberChange{Member: m})
	return nil
}
