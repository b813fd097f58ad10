// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"keelson.io/keelson/internal/fsutil"
	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/sqlstore/wire"
)

// # How a member continues alone
//
// The member keeps its id and that of its cluster, and removes the others by the entries of --force-new-cluster. It
// therefore refuses the others if they come back, and they stop.
//
// The others may have acknowledged writes that this WAL lacks, so the revision is raised as in a restore (invariant 4).
// No entry can do that. So the entries are applied to a copy of the store, the copy is raised, and the member installs
// it like a snapshot from a leader. The WAL then begins after it, and a new member gets this store, never older
// entries.
//
// While the member's files change, a marker keeps the server from starting. After a crash the same calls finish the
// work.

// recovering returns the path of the marker.
func (d Dir) recovering() string { return filepath.Join(d.member(), "recovering") }

// Survivor is a member that does not run, and may continue alone. No other process can open it before Close.
type Survivor struct {
	// Member describes the files as they were found.
	Member
	// LastTerm is the term of the entry LastIndex.
	LastTerm uint64
	// Members are those of the cluster by the committed entries, with this one.
	Members []sqlstore.Member
	// Interrupted says that an earlier Continue has not come to its end.
	Interrupted bool
	// Highest is the highest revision that the backups know, and Behind says that they have writes which the WAL lacks.
	// The caller sets both before Check. A member that is behind gets a raised revision even if it is the only one.
	Highest int64
	Behind  bool
	// MinLeaseTTL is the cluster's sqlstore.Options.MinLeaseTTL, if the caller knows it.
	MinLeaseTTL int64
	// Descent returns the text for sqlstore.Store.Descent, given the entry that the recovery writes. It may be nil.
	Descent func(index uint64, c Continued) string

	stopped *Stopped
	users   sqlstore.Authority
}

// OpenSurvivor opens a member. It changes nothing, except that it finishes an installation that Continue has committed.
// Temporary files are beside the store. users must be new. Errors: those of OpenStopped, and its LogErr.
func (d Dir) OpenSurvivor(ctx context.Context, users sqlstore.Authority) (_ *Survivor, err error) {
	lock, err := d.lockMember(fsutil.Exclusive)
	if err != nil {
		return nil, err
	}
	fsutil.Sweep(d.Snap()) // a run that only finishes a killed one needs no scratch of its own
	s := &Survivor{
		Interrupted: fileutil.Exist(d.recovering()),
		stopped:     &Stopped{dir: d, lock: lock, scratch: scratch{parent: d.Snap()}}, users: users,
	}
	if err := s.open(ctx); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (s *Survivor) open(ctx context.Context) error {
	stopped := s.stopped
	d := stopped.dir
	if s.Interrupted && d.isRestoring(ctx) {
		if err := d.Prepare(ctx, clockwork.NewRealClock(), zap.NewNop()); err != nil {
			return err
		}
	}
	if err := stopped.open(ctx); err != nil {
		return err
	}
	if stopped.LogErr != nil {
		return stopped.LogErr
	}
	s.Member = stopped.Member
	s.LastIndex, s.LastTerm = stopped.log.Last()
	described, err := sqlstore.Describe(&s.State)
	if err != nil {
		return err
	}
	// The store may lack the last changes of membership, and a member that only the WAL names may have a newer WAL.
	c := cluster{members: make(map[uint64]*sqlstore.Member)}
	c.begin(described.Members, nil)
	for _, e := range stopped.Entries {
		if e.GetIndex() > stopped.log.HardState.GetCommit() {
			break
		}
		if id := changeIn(e).GetNodeId(); id != 0 && !slices.Contains(described.Removed, id) {
			c.known = append(c.known, id)
		}
		if err := c.apply(e); err != nil {
			return fmt.Errorf("cannot decode the membership change in WAL entry %d: %w", e.GetIndex(), err)
		}
	}
	for _, m := range c.members {
		s.Members = append(s.Members, *m)
	}
	return nil
}

// LastWrite returns the time of the member's last write, by the clock of its proposer. It is zero if that is not known.
func (s *Survivor) LastWrite(ctx context.Context) (time.Time, error) {
	for _, e := range slices.Backward(s.stopped.Entries) {
		if ms := wire.EntryTime(e.GetData()); e.GetType() == raftpb.EntryNormal && ms != 0 {
			return time.UnixMilli(ms), nil
		}
	}
	ms, err := sqldb.LastWrite(ctx, s.stopped.Path)
	if err != nil || ms == 0 {
		return time.Time{}, err
	}
	return time.UnixMilli(ms), nil
}

// Close removes the temporary files, and lets keelson start.
func (s *Survivor) Close() error { return s.stopped.Close() }

// removals returns the entries after which the member is the only one.
func (s *Survivor) removals() ([]*raftpb.Entry, error) {
	if s.Kind != Keelson {
		return nil, fmt.Errorf("the data directory %s belongs to etcd, not keelson. "+
			"To recover with etcd, start etcd once with --force-new-cluster. "+
			"To recover with keelson, start keelson on the directory, stop it, and run this command again",
			s.stopped.dir.Data)
	}
	at, err := SnapshotOf(&s.State, zap.NewNop())
	if err != nil {
		return nil, err
	}
	removals, err := raftlog.Removals(s.stopped.log, s.State.AppliedIndex, at.GetMetadata().GetConfState())
	if err == nil && len(removals) == 0 && s.Behind { // the raised store needs an entry of its own
		empty := &raftpb.Entry{Index: new(s.LastIndex + 1), Term: new(max(s.LastTerm, s.stopped.log.HardState.GetTerm()))}
		return []*raftpb.Entry{empty}, nil
	}
	return removals, err
}

// Check returns an error if the member can't continue alone. alone says that it is the only member already.
func (s *Survivor) Check() (alone bool, err error) {
	removals, err := s.removals()
	return err == nil && len(removals) == 0, err
}

// Continued is the result of Continue. It is zero if the member was the only one already.
type Continued struct {
	// Copy is a data directory with the member as it was.
	Copy string
	// Last is the last revision of the member's WAL, and Revision the one at which the store continues.
	Last, Revision int64
}

// Continue makes the member the only one of its cluster, with all entries of its WAL, after it has copied the member to
// a new directory in copies. An error before the first change leaves no file behind. The Survivor must be closed next.
func (s *Survivor) Continue(ctx context.Context, copies string) (c Continued, err error) {
	d := s.stopped.dir
	removals, err := s.removals()
	if err != nil {
		return c, err
	}
	if len(removals) == 0 {
		return c, d.finishRecovery()
	}
	if err := needRoom(d.Snap(), s.StoreBytes, "the new store"); err != nil {
		return c, err
	}
	snapshot, err := s.build(ctx, removals, &c)
	if err != nil {
		return c, err
	}
	if c.Copy, err = d.keepCopy(ctx, copies); err != nil {
		return c, err
	}
	if err := s.install(snapshot); err != nil {
		return c, fmt.Errorf("%w. Fix the cause, and run the command again. The member's data from before the recovery is in %s",
			errors.Join(err, d.Own()), c.Copy)
	}
	return c, d.finishRecovery()
}

// build makes the private copy the store with which the member continues, and returns its place in the WAL.
func (s *Survivor) build(ctx context.Context, removals []*raftpb.Entry, c *Continued) (*raftpb.Snapshot, error) {
	stopped := s.stopped
	last := removals[len(removals)-1]
	stopped.Entries = slices.Concat(stopped.Entries, removals)
	stopped.log.HardState.Commit = new(last.GetIndex())
	stopped.minLeaseTTL = s.MinLeaseTTL
	if _, err := stopped.Replay(ctx, s.users); err != nil {
		return nil, err
	}
	err := sqldb.Amend(ctx, sqldb.Options{Path: stopped.Path, Clock: clockwork.NewRealClock()}, func(b *sqldb.Builder, old *sqldb.State) error {
		c.Last = old.Revision
		c.Revision = RaisedRevision(old.Revision, max(old.Revision, s.Highest)+Jump)
		b.Batch.Settings = append(b.Batch.Settings, sqldb.Setting{Name: sqldb.SettingTimeline})
		if s.Descent != nil {
			b.Batch.Settings = append(b.Batch.Settings, sqldb.Setting{Name: sqldb.SettingDescent, Text: s.Descent(old.AppliedIndex, *c)})
		}
		b.Batch.AppliedIndex = old.AppliedIndex
		b.Batch.AppliedTerm = old.AppliedTerm
		return raise(b, c.Revision)
	})
	if err == nil {
		err = sqlstore.VerifySnapshot(ctx, stopped.Path, last.GetIndex())
	}
	if err != nil {
		return nil, fmt.Errorf("cannot prepare the recovered store in a temporary copy of %s: %w", stopped.dir.Store(), err)
	}
	state, err := sqldb.Inspect(ctx, stopped.Path)
	if err != nil {
		return nil, err
	}
	snapshot, err := SnapshotOf(&state, zap.NewNop())
	if err != nil {
		return nil, err
	}
	// Removals can't know which changes the store refuses.
	if voters := snapshot.GetMetadata().GetConfState().GetVoters(); !slices.Equal(voters, []uint64{s.MemberID}) {
		return nil, fmt.Errorf("member %x cannot become a single-node cluster. It must be the only voter after its WAL is replayed, "+
			"but the list of voters is %x", s.MemberID, voters)
	}
	return snapshot, nil
}

// install replaces the member's store by the private copy.
func (s *Survivor) install(snapshot *raftpb.Snapshot) error {
	d := s.stopped.dir
	if err := errors.Join(os.WriteFile(d.recovering(), nil, 0o600), syncDir(d.member())); err != nil {
		return err
	}
	received := d.received(snapshot.GetMetadata().GetIndex())
	if err := rename(s.stopped.Path, received); err != nil {
		return err
	}
	log := d.log(zap.NewNop())
	opened, err := log.Open(s.Identity, s.State.AppliedIndex)
	if err != nil {
		return err
	}
	if err := errors.Join(log.SaveReceived(snapshot, stateAt(snapshot, opened.HardState)), log.Close()); err != nil {
		return err
	}
	// Prepare would do, too, but it takes the store for another member's, and notes a gap in the history of objects.
	return sqldb.Replace(d.Store(), received)
}

// finishRecovery lets the server start again, if the marker is there.
func (d Dir) finishRecovery() error {
	if !fileutil.Exist(d.recovering()) {
		return nil
	}
	if err := d.SetAside(zap.NewNop()); err != nil {
		return err
	}
	// The cluster that begins here has not served, and its revision is above those of the other clusters. No entry
	// leads to that revision from a spare snapshot.
	if err := errors.Join(os.RemoveAll(d.Served()), os.RemoveAll(d.Rivals()), d.RemoveSpare(), syncDir(d.Snap()), d.Own()); err != nil {
		return err
	}
	return errors.Join(os.Remove(d.recovering()), syncDir(d.member()))
}
