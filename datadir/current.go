// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/sqlstore/wire"
)

// # Which store is current
//
// The WAL decides. A store belongs to the WAL if the WAL has the store's last entry, and all entries after it. If both
// stores belong to the WAL, either one leads to the same data, and the one that is further counts.
//
// A store that ends before the WAL begins is out of date, and a store of keelson that the WAL contradicts is of an
// abandoned history: the other store counts. A store of etcd that the WAL contradicts decides nothing: somebody has put
// it there. Nor does a store that ends after the WAL. Somebody may have put back an older WAL, or the member's real WAL
// may be in another --wal-dir, and then this store alone has acknowledged writes.

// Reasons why a WAL does not continue a store. The others are *disk.GapError and errors of reading.
var (
	errNoLog     = errors.New("there is no write-ahead log")
	errAhead     = errors.New("the write-ahead log ends before the store")
	errAbandoned = errors.New("the write-ahead log and the store contain different entries")
)

// errUndecided says that the files do not tell which store is current.
var errUndecided = errors.New("cannot determine whether keelson's store or etcd's store is current")

// ownStore is keelson's store as a caller has read it.
type ownStore struct {
	sqldb.State
	// newest returns its last row.
	newest func() (sqldb.Row, error)
}

// readAlone reads the database file at path alone, and changes nothing.
func readAlone(ctx context.Context, path string) (ownStore, error) {
	state, err := sqldb.Inspect(ctx, path)
	return ownStore{state, func() (sqldb.Row, error) { return sqldb.NewestRow(ctx, path, state.Revision) }}, err
}

// readRecovered recovers a store in its place, and reads it.
func readRecovered(ctx context.Context, o sqldb.Options) (ownStore, error) {
	state, err := sqldb.Recover(ctx, o)
	return ownStore{state, func() (sqldb.Row, error) { return sqldb.NewestRecoveredRow(o.Path, state.Revision) }}, err
}

// verdict is the answer of current.
type verdict struct {
	// kind is Etcd also if there is no store at all.
	kind Kind
	// abandoned says that keelson's store has writes that the WAL and etcd's store lack.
	abandoned bool
}

// current decides which store of the directory is current. Nothing else does. read returns keelson's store, and is only
// called if there is a choice. Errors: errUndecided with the causes, boltfile.ErrInUse, and read's.
func (d Dir) current(ctx context.Context, read func() (ownStore, error)) (verdict, error) {
	if d.isRestoring(ctx) {
		return verdict{kind: Keelson}, nil
	}
	if _, err := os.Stat(d.Store()); errors.Is(err, fs.ErrNotExist) {
		return verdict{kind: Etcd}, nil
	}
	content, etcdErr := boltfile.Inspect(d.Backend())
	etcd := Member{State: content.State}
	if errors.Is(etcdErr, fs.ErrNotExist) {
		return verdict{kind: Keelson}, nil
	}
	if etcdErr == nil && etcd.isNew() && !d.hasReceived(&etcd) { // etcd's store is empty, and no snapshot replaces it
		return verdict{kind: Keelson}, nil
	}
	if etcdErr != nil && !errors.Is(etcdErr, boltfile.ErrDamaged) {
		return verdict{}, d.explain(etcdErr)
	}
	own, err := read()
	if err != nil {
		return verdict{}, err
	}
	_, ownErr := d.logAfter(&own.State)
	var log *disk.Recovered
	if etcdErr == nil {
		// Without members: etcd does not keep them up to date in its store.
		log, etcdErr = d.logAfter(&sqldb.State{AppliedIndex: content.AppliedIndex, AppliedTerm: content.AppliedTerm})
	}
	ownIsObsolete := isGap(ownErr) || errors.Is(ownErr, errAbandoned)
	etcdIsUnusable := isGap(etcdErr) || errors.Is(etcdErr, boltfile.ErrDamaged)
	switch {
	case ownErr == nil && etcdErr == nil && content.AppliedIndex > own.AppliedIndex:
		return verdict{kind: Etcd}, nil
	case ownErr == nil && etcdErr == nil:
		if same, err := d.sharesHistory(own, &content.State, log); same || err != nil {
			return verdict{kind: Keelson}, err
		}
		return verdict{kind: Etcd, abandoned: true}, nil
	case ownErr == nil && etcdIsUnusable:
		return verdict{kind: Keelson}, nil
	case ownIsObsolete && etcdErr == nil:
		return verdict{kind: Etcd, abandoned: !isGap(ownErr)}, nil
	case ownIsObsolete && isGap(etcdErr) && d.hasReceived(&etcd): // the received snapshot closes etcd's gap
		return verdict{kind: Etcd, abandoned: !isGap(ownErr)}, nil
	}
	return verdict{}, d.undecided(ownErr, etcdErr)
}

// undecided returns the error for two stores of which the WAL confirms none, or one while the other may have more.
func (d Dir) undecided(ownErr, etcdErr error) error {
	for _, err := range []error{ownErr, etcdErr} {
		if errors.As(err, new(*disk.CorruptError)) {
			return fmt.Errorf("%s: %w: %w", d.Data, errUndecided, err)
		}
	}
	if ownErr != nil && etcdErr != nil {
		return fmt.Errorf("%s: %w, because neither store matches the WAL. keelson's store %s: %w. etcd's store %s: %w. "+
			"Set --wal-dir to the directory that the member used before, or put back the store that belongs to this WAL",
			d.Data, errUndecided, d.Store(), ownErr, d.Backend(), etcdErr)
	}
	path := d.Store()
	cause := ownErr
	if ownErr == nil {
		path = d.Backend()
		cause = etcdErr
	}
	return fmt.Errorf("%s: %w. The store %[3]s does not match the WAL: %[4]w. "+
		"Set --wal-dir to the directory that the member used before. "+
		"If the data directory was restored from a backup and you want to discard the later writes, move %[3]s away instead",
		d.Data, errUndecided, path, cause)
}

func isGap(err error) bool { return errors.As(err, new(*disk.GapError)) }

// isRestoring reports whether keelson has received a snapshot that its next start installs as its store.
func (d Dir) isRestoring(ctx context.Context) bool {
	newest, _, err := disk.NewestSnapshot(d.WAL)
	return err == nil && sqlstore.IsRestoring(ctx, d.Store(), d.received(newest))
}

// hasReceived reports the same of an etcd.
func (d Dir) hasReceived(etcd *Member) bool {
	received, _ := d.uninstalled(etcd) // logAfter reports the errors of the WAL
	return received != ""
}

// logAfter returns the WAL from a store's last entry, or an earlier one, on. An error says why the WAL does not
// continue the store.
func (d Dir) logAfter(store *sqldb.State) (*disk.Recovered, error) {
	log, err := disk.Read(d.WAL, store.AppliedIndex)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w in %s", errNoLog, d.WAL)
	}
	if err != nil {
		return nil, err
	}
	isReplaced, err := replaced(log, store)
	if err != nil {
		return nil, err
	}
	last, term := log.Last()
	ahead := last < store.AppliedIndex
	// Terms never fall, so a WAL that has reached a later term can't go on to the store's entry.
	unreachable := ahead && term > store.AppliedTerm
	if isReplaced || unreachable {
		return nil, d.abandoned(store.AppliedIndex, store.AppliedTerm)
	}
	if ahead {
		return nil, fmt.Errorf("%w (the store contains entries up to %d, but the WAL in %s ends at entry %d)",
			errAhead, store.AppliedIndex, d.WAL, last)
	}
	if err := d.CheckCluster(store.Settings[sqldb.SettingClusterID].Text, log.Identity.ClusterID); err != nil {
		return nil, fmt.Errorf("%w, because %w", errAbandoned, err)
	}
	return log, nil
}

// replaced reports whether the WAL has another entry than the store's last one. An etcd with --force-new-cluster drops
// the entries of which the WAL does not say yet that they are committed, and the store may have them. In their place it
// writes the removal of each other member, with the old term.
func replaced(log *disk.Recovered, state *sqldb.State) (isReplaced bool, err error) {
	if state.AppliedTerm == 0 { // etcd notes the term since 3.5
		return false, nil
	}
	err = log.Each(state.AppliedIndex-1, func(e *raftpb.Entry) error {
		if e.GetIndex() == state.AppliedIndex {
			isReplaced = e.GetTerm() != state.AppliedTerm || slices.ContainsFunc(state.Members, func(m sqldb.Member) bool {
				return !m.Removed && removes(e, m.ID)
			})
		}
		return nil
	})
	return isReplaced, err
}

// sharesHistory reports whether keelson's newest write is in etcd's store, or in the WAL between the two stores. Index
// and term do not prove this: after a backup was put back, the next server uses the same ones for other entries.
func (d Dir) sharesHistory(own ownStore, etcd *sqldb.State, log *disk.Recovered) (bool, error) {
	if own.Revision < etcd.Revision {
		return false, nil
	}
	row, err := own.newest()
	if err != nil || row.Seq == 0 {
		return err == nil, err
	}
	if row.Revision <= etcd.Revision {
		return boltfile.Holds(d.Backend(), &row)
	}
	found := false
	err = log.Each(etcd.AppliedIndex, func(e *raftpb.Entry) error {
		found = found || (e.GetIndex() <= own.AppliedIndex && mayWrite(e, &row))
		return nil
	})
	return found, err
}

// mayWrite reports whether an entry can be the one that wrote a row.
func mayWrite(e *raftpb.Entry, row *sqldb.Row) bool {
	if row.Time > 0 { // of the entry
		return wire.EntryTime(e.GetData()) == row.Time
	}
	if row.Tombstone { // a deletion need not name its keys
		return true
	}
	return bytes.Contains(e.GetData(), row.Key) && bytes.Contains(e.GetData(), row.Value)
}

// CheckEntry returns an error if the WAL contradicts the last entry of keelson's store. It is for the start, which
// reports the other faults of logAfter by itself, and need not read the entries for this.
//
// An entry with which a restore has begun the WAL contradicts nothing: etcdctl 3.4 gives the store its index, but
// leaves the term of the former cluster there.
func (d Dir) CheckEntry(index, term uint64) error {
	if have, err := disk.ReadTerm(d.WAL, index); err == nil && have > foundingTerm && term != 0 && have != term {
		return d.misfit(d.Store(), d.abandoned(index, term))
	}
	return nil
}

func (d Dir) abandoned(index, term uint64) error {
	return fmt.Errorf("%w (the store's entry %d of term %d is not in %s)", errAbandoned, index, term, d.WAL)
}

// misfit adds to an error of logAfter which store it is about, and what to do.
func (d Dir) misfit(store string, err error) error {
	if err == nil || errors.As(err, new(*disk.CorruptError)) {
		return err
	}
	return fmt.Errorf("the store %s does not match the WAL: %w. Set --wal-dir to the directory that the member used before, "+
		"or put back the store that belongs to this WAL", store, err)
}
