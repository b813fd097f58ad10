// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"encoding/binary"
	"errors"
	"testing"

	"go.etcd.io/bbolt"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/test/harness"
)

// writeEtcdStore writes a store of etcd that has only an applied index and its term.
func writeEtcdStore(t *testing.T, path string, state *sqldb.State) {
	t.Helper()
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true})
	succeed(t, err)
	err = db.Update(func(tx *bbolt.Tx) error {
		if _, err := tx.CreateBucket([]byte("key")); err != nil {
			return err
		}
		meta, err := tx.CreateBucket([]byte("meta"))
		if err != nil {
			return err
		}
		return errors.Join(
			meta.Put([]byte("consistent_index"), binary.BigEndian.AppendUint64(nil, state.AppliedIndex)),
			meta.Put([]byte("term"), binary.BigEndian.AppendUint64(nil, state.AppliedTerm)))
	})
	succeed(t, errors.Join(err, db.Close()))
}

// TestWhichStoreIsCurrent has a WAL with a snapshot at entry 10, and the entries 11 and 12 of term 2.
func TestWhichStoreIsCurrent(t *testing.T) {
	at := func(index, term uint64) *sqldb.State {
		return &sqldb.State{AppliedIndex: index, AppliedTerm: term, Revision: 1}
	}
	empty, old, behind, last, ahead, contradicted := at(0, 0), at(5, 2), at(11, 2), at(12, 2), at(20, 2), at(11, 1)
	lacksWrites := &sqldb.State{AppliedIndex: 12, AppliedTerm: 2}
	own, etcd, abandoned := verdict{kind: Keelson}, verdict{kind: Etcd}, verdict{kind: Etcd, abandoned: true}
	for name, test := range map[string]struct {
		own, etcd *sqldb.State // nil: corrupt
		received  bool         // etcd has not installed the snapshot yet
		want      verdict
		err       error
	}{
		"etcd's is further":                {own: behind, etcd: last, want: etcd},
		"keelson's is further":             {own: last, etcd: behind, want: own},
		"keelson's lacks etcd's writes":    {own: lacksWrites, etcd: behind, want: abandoned},
		"etcd's is empty":                  {own: old, etcd: empty, want: own},
		"etcd's is old":                    {own: last, etcd: old, want: own},
		"etcd's is corrupt":                {own: last, want: own},
		"etcd's is ahead":                  {own: last, etcd: ahead, err: errUndecided},
		"etcd's is contradicted":           {own: last, etcd: contradicted, err: errUndecided},
		"keelson's is old":                 {own: old, etcd: last, want: etcd},
		"keelson's is contradicted":        {own: contradicted, etcd: last, want: abandoned},
		"keelson's is ahead":               {own: ahead, etcd: last, err: errUndecided},
		"both are old":                     {own: old, etcd: old, err: errUndecided},
		"received, both are old":           {own: old, etcd: old, received: true, want: etcd},
		"received, etcd's is empty":        {own: old, etcd: empty, received: true, want: etcd},
		"received, etcd's is corrupt":      {own: old, received: true, err: errUndecided},
		"received, keelson's contradicted": {own: contradicted, etcd: old, received: true, want: abandoned},
		"received, keelson's is ahead":     {own: ahead, etcd: old, received: true, err: errUndecided},
	} {
		d := New(t.TempDir(), "")
		start := Start{Identity: etcdMember().Identity, Snapshot: snapshotAt(10, 2)}
		for _, index := range []uint64{11, 12} {
			start.Entries = append(start.Entries, &raftpb.Entry{Index: new(index), Term: new(uint64(2))})
		}
		succeed(t, start.writeLog(d, zap.NewNop()))
		harness.WriteFile(t, d.Store(), nil)
		if test.etcd == nil {
			harness.WriteFile(t, d.Backend(), make([]byte, 1<<16))
		} else {
			writeEtcdStore(t, d.Backend(), test.etcd)
		}
		if test.received {
			writeEtcdStore(t, d.received(10), at(10, 2))
		}
		got, err := d.current(t.Context(), func() (ownStore, error) {
			return ownStore{*test.own, func() (sqldb.Row, error) { return sqldb.Row{}, nil }}, nil
		})
		if got != test.want || !errors.Is(err, test.err) {
			t.Errorf("%s: got %+v and %v, want %+v and %v", name, got, err, test.want, test.err)
		}
	}
}
