// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdwal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"

	"github.com/dustin/go-humanize/english"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/replica"
)

// Guide is the page that messages name.
const Guide = "docs/undo-etcd.md"

// WAL is the open WAL of an etcd.
type WAL struct {
	*disk.Reader
	Dir string
}

// Open opens the WAL in a directory, which may also be a data directory, or the directory member in one.
func Open(dir string) (*WAL, error) {
	const advice = "Pass etcd's data directory, or the directory that contains its *.wal files"
	if dir == "" { // a shell variable may be unset
		return nil, errors.New("--etcd-wal is empty. " + advice)
	}
	if info, err := os.Stat(dir); err == nil && !info.IsDir() {
		return nil, fmt.Errorf("%s is a file, not a directory. %s", dir, advice)
	}
	for _, below := range []string{"", "member/wal", "wal"} {
		path := filepath.Join(dir, below)
		reader, err := disk.OpenReader(path)
		switch {
		case err == nil:
			return &WAL{reader, path}, nil
		case errors.Is(err, fs.ErrPermission):
			return nil, fmt.Errorf("can't open the WAL: %w. Run the command as root, or as etcd's user", err)
		case !errors.Is(err, fs.ErrNotExist):
			return nil, unreadable(err)
		}
	}
	return nil, fmt.Errorf("there is no WAL in %s. %s (see etcd's --wal-dir)", dir, advice)
}

// Member returns the directories of the WAL's member, as they are without --wal-dir.
func (w *WAL) Member() datadir.Dir { return datadir.New(filepath.Join(w.Dir, "../.."), w.Dir) }

// OpenLocal opens the WAL of this machine's member of a cluster. If dir is empty, the member's settings name it.
func OpenLocal(env *cli.Env, dir string, cluster uint64) (w *WAL, err error) {
	if dir == "" {
		if dir, err = env.LocalWAL(); err != nil {
			return nil, err
		}
	}
	if w, err = Open(dir); err == nil && w.ClusterID != cluster {
		return nil, errors.Join(fmt.Errorf("the WAL in %s belongs to another cluster", w.Dir), w.Close())
	}
	return w, err
}

// unreadable says what to do about a WAL that can't be read to its end. The advice of a disk.CorruptError is for a
// member that does not start.
func unreadable(err error) error { return explainUnreadable(err, "", false) }

// unreadable explains a WAL that can't be read to its end. A single-node cluster gets no advice about other members.
// loss is a sentence that says which writes are lost, or is empty.
func (r *Replay) unreadable(err error, loss string) error {
	return explainUnreadable(err, loss, r.SingleNode)
}

func explainUnreadable(err error, loss string, singleNode bool) error {
	if err == nil {
		return nil
	}
	if corrupt, ok := errors.AsType[*disk.CorruptError](err); ok {
		err = fmt.Errorf("%s is corrupt at byte offset %d (%s)", corrupt.Path, corrupt.Offset, corrupt.Reason)
	}
	advice := "If this WAL is a copy, copy it again"
	if !singleNode {
		advice += ". If the cluster has other members, use the WAL of another member"
	}
	if loss != "" {
		advice = loss + ". " + advice
	}
	return fmt.Errorf("can't read the whole WAL: %w. %s", err, advice)
}

// GapError says that the WAL begins after the snapshot.
type GapError struct {
	// Revision is the snapshot's. Lacks says which writes the snapshot alone would miss.
	Revision int64
	Lacks    string
	text     string
}

func (e *GapError) Error() string { return e.text }

// After returns the replay that continues a snapshot. Errors: *GapError, and others that say what to do.
func (w *WAL) After(ctx context.Context, env *cli.Env, snapshot *archive.Manifest) (*Replay, error) {
	if id := archive.ID(w.ClusterID); snapshot.ClusterID != 0 && snapshot.ClusterID != id {
		return nil, w.foreign("the snapshot is from the cluster %s and the WAL is from the cluster %s", snapshot.ClusterID, id)
	}
	span, err := w.Scan(ctx, snapshot.RaftIndex, math.MaxUint64)
	switch {
	case err != nil:
		return nil, err
	case span.Damage != nil && span.Commit <= snapshot.RaftIndex:
		return nil, explainUnreadable(span.Damage, "As a result, no entry after the snapshot can be read", false)
	case span.First > snapshot.RaftIndex+1:
		return nil, w.gap(ctx, span, snapshot)
	}
	r := &Replay{env: env, wal: w, span: span, snapshot: snapshot}
	r.Result = Result{Dir: w.Dir, MemberID: archive.ID(w.MemberID), LastTerm: span.Term(span.Last), LastIndex: span.Last}
	if err := cmp.Or(r.checkMember(ctx), r.findSingleNode(ctx)); err != nil {
		return nil, err
	}
	if span.Last < snapshot.RaftIndex {
		return nil, fmt.Errorf("the WAL in %s ends at entry %d, before the snapshot's entry %d, so there is nothing to replay. "+
			"Use the snapshot without --etcd-wal, or pass an older snapshot or a newer WAL of "+
			"the same cluster", w.Dir, span.Last, snapshot.RaftIndex)
	}
	return r, r.checkTerm()
}

func (w *WAL) gap(ctx context.Context, span *disk.Span, snapshot *archive.Manifest) error {
	clock, err := clockOf(ctx, span)
	if err != nil {
		return err
	}
	oldest := fmt.Sprintf("entry %d or later", span.First-1)
	if begins := clock.TimeOf(0); !begins.IsZero() {
		oldest = fmt.Sprintf("%s or later (at most %s older than the end of the WAL)", versions.ShowTime(begins), ShowPeriod(clock.End().Sub(begins)))
	}
	return &GapError{
		Revision: snapshot.Revision,
		Lacks: fmt.Sprintf("everything that was created, changed or deleted after its revision %d (%s of the WAL)",
			snapshot.Revision, english.Plural(int(span.Last-snapshot.RaftIndex), "entry", "entries")),
		text: fmt.Sprintf("there is a gap between the snapshot, which ends at entry %d, and the WAL in %s, which has the entries %d to %d "+
			"(last term %d). Use a snapshot from %s. If the cluster has other members, their WALs may reach further back",
			snapshot.RaftIndex, w.Dir, span.First, span.Last, span.Term(span.Last), oldest),
	}
}

// eachPut passes the puts in the entries up to last to fn, also those of transactions that have failed.
func eachPut(ctx context.Context, span *disk.Span, last uint64, fn func(index uint64, put *pb.PutRequest)) error {
	err := replica.EachRequest(ctx, span, last, func(e *raftpb.Entry, r *pb.InternalRaftRequest) {
		visitPuts(r.Put, r.Txn, func(put *pb.PutRequest) { fn(e.GetIndex(), put) })
	})
	return cmp.Or(ctx.Err(), unreadable(err))
}

// visitPuts passes a put to fn, and those in both branches of a transaction. Each may be nil.
func visitPuts(put *pb.PutRequest, txn *pb.TxnRequest, fn func(*pb.PutRequest)) {
	if put != nil {
		fn(put)
	}
	for _, branch := range [][]*pb.RequestOp{txn.GetSuccess(), txn.GetFailure()} {
		for _, op := range branch {
			visitPuts(op.GetRequestPut(), op.GetRequestTxn(), fn)
		}
	}
}
