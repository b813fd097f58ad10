// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"errors"
	"fmt"
	"os"

	"keelson.io/keelson/cmd/keelsonctl/internal/etcdwal"
	"keelson.io/keelson/cmd/keelsonctl/versions"
	"keelson.io/keelson/internal/backup/catalog"
	"keelson.io/keelson/internal/backup/restore"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/archive"
	"keelson.io/keelson/sqlstore/past"
)

// Undo says what undelete and revert need of the files of an etcd.
type Undo struct {
	// NeedsPresent refuses files without the running etcd.
	NeedsPresent bool
	// OtherCluster says that the running etcd may have another history.
	OtherCluster bool
	// Partial accepts a WAL whose end can't be read, or is out of step.
	Partial bool
}

// openEtcdWAL returns the snapshot, rolled forward. For an undo, the running etcd continues it to the present.
func (o *Flags) openEtcdWAL(ctx context.Context) (Source, error) {
	store, hash, err := o.replayEtcdWAL(ctx)
	if err != nil {
		return nil, err
	}
	o.ofEtcd = true
	o.HasWALArchive = true
	if o.readsFilesAlone() {
		return o.withLeaseTimes(store, false), nil
	}
	var joined Source
	if err = hash.Absent; err == nil {
		joined, err = o.withPresent(ctx, store)
	}
	switch {
	case err == nil:
		return joined, nil
	case o.Undo.NeedsPresent:
		return nil, errors.Join(fmt.Errorf("give --endpoints of the running cluster, which tells what objects are now: %w", err), store.Close())
	case hash.Absent == nil:
		o.env.Warn(fmt.Sprint("the running etcd is not asked what exists, so all objects count as deleted: ", err))
	}
	return o.withLeaseTimes(store, false), nil
}

func (o *Flags) readsFilesAlone() bool {
	return o.Undo == nil || (o.Undo.OtherCluster && !o.Undo.NeedsPresent)
}

// judge prints the result of a replay, and returns why the store is not exact, unless a flag of the undo accepts that.
func (o *Flags) judge(r etcdwal.Result) error {
	var differs error
	if r.Hash.Verdict == etcdwal.Differs {
		differs = errors.New("check that the files are those of this etcd, and that it was not restored since: " + r.Hash.Text)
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
		return errors.New("the result may be wrong or incomplete: see the warning about the WAL")
	case differs != nil && !o.readsFilesAlone():
		return fmt.Errorf("%w. With --other-cluster, undelete uses the files all the same", differs)
	case r.Damage != nil && !o.Undo.Partial:
		return fmt.Errorf("%w. --partial goes on without them", r.Damage)
	}
	o.env.Warn(faults.Error())
	return nil
}

// replayEtcdWAL returns the store. If it is not exact, an undo stops. Other commands show what there is, and fail when
// they close it.
func (o *Flags) replayEtcdWAL(ctx context.Context) (_ *versions.Store, hash etcdwal.Comparison, err error) {
	if o.Snapshot == "" || o.dataDir != "" {
		return nil, hash, errors.New("--etcd-wal needs --snapshot with a snapshot from before the mistake, and no --data-dir: see " + etcdwal.Guide)
	}
	wal, err := etcdwal.Open(o.etcdWAL.Value.String()) // first, because etcd deletes its oldest segments
	if err != nil {
		return nil, hash, err
	}
	defer func() { _ = wal.Close() }() // it was only read
	var result etcdwal.Result
	file, err := temporaryStore(ctx, o.TempDir, func(dir, path string) error {
		return o.s3.WithSnapshot(ctx, o.Snapshot, Reading{TempDir: dir}, func(s *Snapshot) (err error) {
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
func (o *Flags) rollForward(ctx context.Context, s *Snapshot, wal *etcdwal.WAL, path string) (none etcdwal.Result, _ error) {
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
