// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"errors"
	"fmt"
	"os"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/backup/restore"
	"keelson.io/keelson/ctl/etcdwal"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/past"
)

// openEtcdWAL returns the snapshot, rolled forward. For an undo, the running etcd continues it to the present.
func (o *opener) openEtcdWAL(ctx context.Context) (Opened, error) {
	store, hash, err := o.replayWAL(ctx)
	if err != nil {
		return Opened{}, err
	}
	alone := Opened{Source: o.withLeaseTimes(store, false), Kind: EtcdWAL, HasWALArchive: true}
	if o.readsFilesAlone() {
		return alone, nil
	}
	var joined Opened
	if err = hash.Absent; err == nil {
		joined, err = o.withPresent(ctx, store)
	}
	switch {
	case err == nil:
		joined.HasWALArchive = true
		return joined, nil
	case o.Undo.NeedsPresent:
		return Opened{}, errors.Join(fmt.Errorf("can't read the current state of the objects from the running cluster: %w. "+
			"Pass the cluster's address with --endpoints", err), store.Close())
	case hash.Absent == nil:
		o.env.Warn(fmt.Sprint("can't check which objects still exist in the running etcd, so all objects are treated as deleted: ", err))
	}
	return alone, nil
}

func (o *opener) readsFilesAlone() bool {
	return o.Undo == nil || (o.Undo.OtherCluster && !o.Undo.NeedsPresent)
}

// judge prints the result of a replay, and returns why the store is not exact, unless a flag of the undo accepts that.
func (o *opener) judge(r etcdwal.Result) error {
	var differs error
	if r.Hash.Verdict == etcdwal.Differs {
		differs = fmt.Errorf("%s. Check that the snapshot and the WAL belong to this etcd cluster, and that the cluster has not "+
			"been restored since", r.Hash.Text)
	} else {
		_, _ = fmt.Fprintln(o.env.Err, r.Hash.Text)
		_, _ = fmt.Fprintln(o.env.Err, r.Checked)
	}
	faults := errors.Join(differs, r.Damage)
	switch {
	case faults == nil:
		return nil
	case o.Undo == nil:
		o.env.Warn(faults.Error()) // ui and serve end much later
		return errors.New("the result may be wrong or incomplete. See the warning about the WAL above")
	case differs != nil && !o.readsFilesAlone():
		return fmt.Errorf("%w. To make undelete use these files anyway, pass --other-cluster", differs)
	case r.Damage != nil && !o.Undo.Partial:
		return fmt.Errorf("%w. To continue without the missing writes, pass --partial", r.Damage)
	}
	o.env.Warn(faults.Error())
	return nil
}

// replayWAL returns the store. If it is not exact, an undo stops. Other commands show what there is, and fail when
// they close it.
func (o *opener) replayWAL(ctx context.Context) (_ *versions.Store, hash etcdwal.Comparison, err error) {
	if o.Snapshot == "" || o.dataDir != "" {
		return nil, hash, errors.New("--etcd-wal needs --snapshot, and can't be combined with --data-dir. " +
			"Pass a snapshot from before the changes that you want to read or undo. See " + etcdwal.Guide)
	}
	wal, err := etcdwal.Open(o.etcdWAL.Value.String()) // first, because etcd deletes its oldest segments
	if err != nil {
		return nil, hash, err
	}
	defer func() { _ = wal.Close() }() // it was only read
	var result etcdwal.Result
	file, err := temporaryStore(ctx, o.TempDir, func(dir, path string) error {
		base := Base{Arg: o.Snapshot, WAL: wal, Reading: Reading{TempDir: dir, AllowUnchecked: o.allowUnchecked}}
		return o.s3.WithBase(ctx, base, func(s *Snapshot) (err error) {
			result, err = o.rollForward(ctx, s, wal, path)
			return err
		})
	})
	if err != nil {
		return nil, hash, err
	}
	inexact := o.judge(result)
	remove := file.Close
	file.Close = func() error { return errors.Join(inexact, remove()) }
	if inexact != nil && o.Undo != nil {
		return nil, hash, file.Close()
	}
	store, err := file.versions(ctx)
	return store, result.Hash, err
}

// rollForward writes the store with all its versions to path.
func (o *opener) rollForward(ctx context.Context, s *Snapshot, wal *etcdwal.WAL, path string) (none etcdwal.Result, _ error) {
	m, err := s.Describe(ctx)
	if err != nil {
		return none, err
	}
	replay, err := wal.After(ctx, o.env, m)
	if err != nil {
		return none, err
	}
	if err := CheckRoom(o.TempDir, m.DatabaseSize+replay.Bytes()); err != nil {
		return none, err
	}
	b := restore.Builder{Plan: new(catalog.Catalog).PlanSnapshot(m), History: &past.KeepAll, EtcdWAL: replay.Apply}
	b.Write = func(ctx context.Context, _ *archive.Manifest, path string) error { return s.WriteStore(ctx, path) }
	replay.AllowUnchecked = o.allowUnchecked
	replay.BaseIsSalvaged = s.Salvaged.HasRows()
	_, err = b.Build(ctx, path)
	if _, isOutOfStep := errors.AsType[*etcdwal.OutOfStepError](err); isOutOfStep {
		if err := errors.Join(os.Remove(path), past.Remove(sqlstore.HistoryPath(path))); err != nil {
			return none, err
		}
		replay.EndAtConfirmed()
		_, err = b.Build(ctx, path)
	}
	return replay.Result, err
}
