// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jonboulle/clockwork"
	"go.uber.org/zap"

	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/test/harness"
)

// TestGiveBackRefuses checks that a refused call changes nothing, and that the member can go back to etcd afterwards.
func TestGiveBackRefuses(t *testing.T) {
	ctx, log := t.Context(), zap.NewNop()
	if err := New(t.TempDir(), "").GiveBack(ctx, "3.7", log); !errors.Is(err, ErrNoStore) {
		t.Errorf("an empty directory: %v", err)
	}
	s := harness.Start(t, harness.Keelson, harness.Options{})
	d := New(s.DataDir(), "")
	if err := d.GiveBack(ctx, "3.7", log); !errors.Is(err, disk.ErrHeld) {
		t.Errorf("a running keelson: %v", err)
	}
	s.Stop()
	for _, version := range []string{"3", "newest"} {
		if err := d.GiveBack(ctx, version, log); !errors.Is(err, ErrVersion) {
			t.Errorf("version %q: %v", version, err)
		}
	}
	occupied := t.TempDir()
	if err := os.WriteFile(filepath.Join(occupied, "file"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := copyToEtcd(t, d, New(occupied, "")); !errors.Is(err, ErrNotEmpty) {
		t.Errorf("a target with a file: %v", err)
	}
	whole, err := os.ReadFile(d.Store())
	if err == nil {
		err = os.Truncate(d.Store(), int64(len(whole)/2))
	}
	if err != nil {
		t.Fatal(err)
	}
	if err := d.GiveBack(ctx, "3.7", log); !errors.Is(err, sqldb.ErrCorrupt) {
		t.Errorf("a damaged store: %v", err)
	}
	if err := os.WriteFile(d.Store(), whole, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(d.Backend()); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("etcd's store after refusals: %v", err)
	}
	for range 2 {
		if err := d.GiveBack(ctx, "3.7", log); err != nil {
			t.Fatal(err)
		}
	}
	if err := d.GiveBack(ctx, "3.6", log); !errors.Is(err, ErrVersion) {
		t.Errorf("a directory that etcd 3.7 has: %v", err)
	}
	if _, err := d.Finish(ctx); !errors.Is(err, ErrNoStore) {
		t.Errorf("removal of the only store: %v", err)
	}
	if err := os.Remove(d.KeptStore()); err != nil { // as in the directory of an etcd that keelson has a copy of
		t.Fatal(err)
	}
	if err := d.GiveBack(ctx, "3.7", log); !errors.Is(err, ErrNoStore) {
		t.Errorf("a directory that was never keelson's: %v", err)
	}
}

// TestDowngradeFirst checks which command the error names. A cluster goes back by one minor version at a time.
func TestDowngradeFirst(t *testing.T) {
	m := Member{State: sqldb.State{Members: make([]sqldb.Member, 3), Settings: map[string]sqldb.Setting{
		sqldb.SettingClusterVersion: {Text: "3.7.0"},
	}}}
	for _, version := range []string{"3.6", "3.5"} {
		if err := m.CheckVersion(version); !errors.Is(err, ErrVersion) || !strings.Contains(err.Error(), "'etcdctl downgrade enable 3.6'") {
			t.Errorf("back to etcd %s: %v", version, err)
		}
	}
}

// TestGiveBackAgain covers a directory with both stores: keelson's is kept aside if etcd's is not older, and etcd's is
// only removed if it is not newer.
func TestGiveBackAgain(t *testing.T) {
	s := harness.Start(t, harness.Keelson, harness.Options{})
	d := New(s.DataDir(), "")
	put := func() {
		t.Helper()
		if _, err := s.Client(t).Put(t.Context(), "key", "value"); err != nil {
			t.Fatal(err)
		}
		s.Stop()
	}
	giveBack := func() {
		t.Helper()
		if err := d.GiveBack(t.Context(), "3.7", zap.NewNop()); err != nil {
			t.Fatal(err)
		}
	}
	put()
	giveBack()
	s = harness.Start(t, harness.Etcd, harness.Options{Name: s.Name(), DataDir: s.DataDir()})
	put()
	before, err := boltfile.Inspect(d.Backend())
	if err == nil {
		err = os.Rename(d.KeptStore(), d.Store()) // as after a crash just before the move
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, err := d.Finish(t.Context()); !errors.Is(err, ErrNewer) {
		t.Errorf("removal of the newer store: %v", err)
	}
	if m, err := d.Inspect(t.Context()); err != nil || m.Kind != Etcd || m.State.Revision != before.Revision {
		t.Errorf("the member is %s's, of revision %d: %v", m.Kind, m.State.Revision, err)
	}
	if err := d.GiveBack(t.Context(), "3.6", zap.NewNop()); !errors.Is(err, ErrNewer) {
		t.Errorf("replacement of the newer store by one for an earlier etcd: %v", err)
	}
	if err := copyToEtcd(t, d, New(t.TempDir(), "")); !errors.Is(err, ErrNewer) {
		t.Errorf("a copy of the older store: %v", err)
	}
	stores, err := disk.LockStores(d.Data) // as a GiveBack that is still writing
	if err != nil {
		t.Fatal(err)
	}
	if _, err := d.Finish(t.Context()); !errors.Is(err, disk.ErrHeld) {
		t.Errorf("removal of a store during a GiveBack: %v", err)
	}
	if err := d.GiveBack(t.Context(), "3.7", zap.NewNop()); !errors.Is(err, disk.ErrHeld) {
		t.Errorf("a second GiveBack: %v", err)
	}
	if err := d.TakeOver(t.Context(), clockwork.NewRealClock(), zap.NewNop()); !errors.Is(err, disk.ErrHeld) {
		t.Errorf("a take-over during a GiveBack: %v", err)
	}
	if err := stores.Release(); err != nil {
		t.Fatal(err)
	}
	lock, err := disk.LockDir(d.Data) // as a keelson that has not converted the store yet
	if err != nil {
		t.Fatal(err)
	}
	if _, err := d.Finish(t.Context()); !errors.Is(err, ErrNewer) {
		t.Errorf("removal of the newer store during a take-over: %v", err)
	}
	if err := lock.Release(); err != nil {
		t.Fatal(err)
	}
	giveBack()
	after, err := boltfile.Inspect(d.Backend())
	if err != nil || after.Revision != 3 || after.AppliedIndex != before.AppliedIndex {
		t.Errorf("etcd's store is at entry %d and revision %d, was at %d and %d: %v",
			after.AppliedIndex, after.Revision, before.AppliedIndex, before.Revision, err)
	}
}
