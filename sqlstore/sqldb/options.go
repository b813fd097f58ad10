// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"cmp"
	"sync/atomic"
	"time"

	"github.com/jonboulle/clockwork"
	"go.uber.org/zap"
)

// Defaults and limits of Options.
const (
	DefaultPageSize        = 8192 // see "Pages" in sqlstore/DESIGN.md
	DefaultBacklogBytes    = 64 << 20
	DefaultCommitInterval  = 500 * time.Millisecond
	DefaultReadConns       = 2
	DefaultCheckpointBytes = 8 << 20
	DefaultCheckpointEvery = 20 * time.Second
	DefaultBaseBytes       = 8 << 20
	DefaultCopies          = 5 // two members, two clients, and the schedule
)

const (
	// txRows and txBytes bound the part of the backlog that one transaction writes. A single batch is never split.
	txRows  = 8192
	txBytes = 4 << 20
	// cacheBytes bounds SQLite's page cache, for each connection.
	cacheBytes = 1 << 20
)

// Pages are returned to the file system, in slices, if they have been free for spareTime and exceed both
// VacuumMinBytes and vacuumPercent of the file. Others are kept for new rows.
const (
	VacuumMinBytes = 8 << 20
	vacuumPercent  = 20
	spareTime      = 10 * time.Minute // kube-apiserver compacts every five minutes
)

// commitsInCheckpoint is the least number of commit intervals between two checkpoints, by default.
const commitsInCheckpoint = 8

// copyWALBytes is by how much the -wal file may grow during a copy, if the database is not larger. Without it a slow
// receiver could make the file grow without limit.
const copyWALBytes = 256 << 20

// Options of a DB. Zero fields other than Path and Clock take the defaults above.
type Options struct {
	// Path of the database file. Its folder must exist, and no other node may use it. Required.
	Path string
	// Clock drives retries and the commit interval. Required.
	Clock clockwork.Clock
	// Logger takes messages for operators: recovery, a disk that refuses writes, and the end of such a failure. Nil: no
	// logging.
	Logger *zap.Logger

	// PageSize in bytes of a database that is created, a power of two from
	// 4096 to 65536. A database that exists keeps its own.
	PageSize int
	// BacklogBytes bounds the memory of batches that are not committed yet (the sum of Batch.Size). Write blocks beyond
	// it. A single batch is always accepted.
	BacklogBytes int64
	// CommitInterval is the longest time that a batch waits for further batches before its transaction begins. Flush,
	// a backlog over txBytes and a Write that finds no room end the wait. Tests avoid the wait with a negative time.
	CommitInterval time.Duration
	// ReadConns bounds the connections that read, and thereby the concurrent calls of Read and Scan. Further calls
	// wait. View has connections of its own.
	ReadConns int
	// Copies bounds the open copies (see Copy). Further calls wait.
	Copies int
	// CheckpointBytes is the size of the -wal file over which the writer
	// copies it into the database file, and CheckpointEvery the longest time until
	// it does. The default time is below the 30 seconds after which Linux writes the -wal file on its own: see
	// checkpoint.go. With a long CommitInterval that file gets few pages, and the time is eight such intervals.
	CheckpointBytes int64
	CheckpointEvery time.Duration
	// PreloadBytes is the size up to which Open and Preload read the whole file into the page cache. 0: never.
	PreloadBytes int64
	// BaseBytes bounds the bases that the writer and the readers keep in memory, together.
	BaseBytes int64

	// BeingCopied says whether another process may be copying the files. Checkpoints and Persist then wait, until the
	// -wal file is as large as an open Copy may make it, or the disk is short. Close does not wait. Nil: never.
	BeingCopied func() bool

	// DiskShort says whether the disk has less free space than it should. A -wal file of unusual size is then no longer
	// kept for copies. Nil: never.
	DiskShort func() bool

	// Hurry says whether deletions should end soon, and not wait for new rows. Nil: never.
	Hurry func() bool

	// CallerVerifies leaves out the complete check of a file that was moved or copied. The caller runs VerifyAndScan on
	// it before a member uses it.
	CallerVerifies bool

	// LastEntry returns the index of the last entry in the log, or false if it is not known. Open asks for it if the
	// files are copies, because the log may have been copied before them. Nil: it is not known.
	LastEntry func() (index uint64, ok bool, err error)

	// OnCommit is called after each commit of rows, with the highest sequence number in the database and the duration
	// of the commit itself, which the disk determines. The writer calls it: it must be quick and must not call back
	// into the DB.
	OnCommit func(lastSeq int64, took time.Duration)
	// OnRow is called for each row that the writer inserts, and again if the writer repeats a transaction. The writer
	// calls it, as OnCommit. The row is valid until the call returns. OnRow may be nil.
	OnRow func(RowSum)
	// OnError is called when the writer begins to fail and, with nil, when it works again. The writer calls it, as
	// OnCommit.
	OnError func(err error)
	// OnDamage is called when a read or a copy fails because the file is damaged. The DB stays open. Any goroutine may
	// call it, and it must be quick.
	OnDamage func(err error)

	// afterStep is called after each step of a checkpoint. The test of power losses uses it to lose power between any
	// two steps.
	afterStep func(step)
	// Tests change these bounds. Zero stands for the constant of the same name.
	txRows, vacuumPercent                             int
	txBytes, cacheBytes, vacuumMinBytes, copyWALBytes int64
	spareTime                                         time.Duration
	// cachedBases counts the bytes of BaseBytes that are in use.
	cachedBases *atomic.Int64
	// copied: the database must be checked completely, see place.go.
	copied bool
}

// setDefaults fills in fields that are zero.
func (o *Options) setDefaults() {
	o.PageSize = cmp.Or(o.PageSize, DefaultPageSize)
	o.BacklogBytes = cmp.Or(o.BacklogBytes, DefaultBacklogBytes)
	o.txRows = cmp.Or(o.txRows, txRows)
	o.txBytes = cmp.Or(o.txBytes, txBytes)
	o.CommitInterval = cmp.Or(o.CommitInterval, DefaultCommitInterval)
	o.ReadConns = cmp.Or(o.ReadConns, DefaultReadConns)
	o.Copies = cmp.Or(o.Copies, DefaultCopies)
	o.copyWALBytes = cmp.Or(o.copyWALBytes, copyWALBytes)
	o.CheckpointBytes = cmp.Or(o.CheckpointBytes, DefaultCheckpointBytes)
	o.CheckpointEvery = cmp.Or(o.CheckpointEvery, max(DefaultCheckpointEvery, commitsInCheckpoint*o.CommitInterval))
	o.cacheBytes = cmp.Or(o.cacheBytes, cacheBytes)
	o.BaseBytes = cmp.Or(o.BaseBytes, DefaultBaseBytes)
	o.vacuumMinBytes = cmp.Or(o.vacuumMinBytes, VacuumMinBytes)
	o.vacuumPercent = cmp.Or(o.vacuumPercent, vacuumPercent)
	o.spareTime = cmp.Or(o.spareTime, spareTime)
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	if o.LastEntry == nil {
		o.LastEntry = func() (uint64, bool, error) { return 0, false, nil }
	}
	if o.BeingCopied == nil {
		o.BeingCopied = func() bool { return false }
	}
	if o.DiskShort == nil {
		o.DiskShort = func() bool { return false }
	}
	if o.Hurry == nil {
		o.Hurry = func() bool { return false }
	}
	if o.OnCommit == nil {
		o.OnCommit = func(int64, time.Duration) {}
	}
	if o.OnError == nil {
		o.OnError = func(error) {}
	}
	if o.OnDamage == nil {
		o.OnDamage = func(error) {}
	}
	if o.afterStep == nil {
		o.afterStep = func(step) {}
	}
}
