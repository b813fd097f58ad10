// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"runtime"
	"strconv"

	"keelson.io/keelson/sqlstore/sqldb/sqlite"
)

const (
	insertRow     = "INSERT INTO stored VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)"
	upsertSetting = "INSERT INTO setting (name, value) VALUES (?, ?) ON CONFLICT (name) DO UPDATE SET value = excluded.value"
	upsertLease   = "INSERT INTO lease (id, ttl, remaining) VALUES (?, ?, ?) ON CONFLICT (id) DO UPDATE SET ttl = excluded.ttl, remaining = excluded.remaining"
	deleteLease   = "DELETE FROM lease WHERE id = ?"
	upsertMember  = "INSERT INTO member (id, removed, json) VALUES (?, ?, ?) ON CONFLICT (id) DO UPDATE SET removed = excluded.removed, json = excluded.json"
	deleteMember  = "DELETE FROM member WHERE id = ?"
	upsertAlarm   = "INSERT INTO alarm (member, kind) VALUES (?, ?) ON CONFLICT DO NOTHING"
	deleteAlarm   = "DELETE FROM alarm WHERE member = ? AND kind = ?"
)

// rowsPerTurn is the number of rows that the writer writes or deletes before it lets other goroutines run. That takes
// less than a millisecond. Go itself interrupts a goroutine only after 10 ms, and a request would wait several times.
const rowsPerTurn = 64

// apply writes the batches within the open transaction.
func (db *DB) apply(batches []*queued) error {
	insert, err := db.w.Prepare(insertRow)
	if err != nil {
		return err
	}
	counters := map[string]int64{}
	for _, q := range batches {
		b := q.batch
		for i := range b.Rows {
			if b.Rows[i].Seq%rowsPerTurn == 0 {
				runtime.Gosched()
			}
			if err := db.putRow(insert, &b.Rows[i]); err != nil {
				return fmt.Errorf("row %d: %w", b.Rows[i].Seq, err)
			}
			counters[SettingNextSeq] = b.Rows[i].Seq + 1
		}
		if err := db.applyChanges(b); err != nil {
			return err
		}
		if b.AppliedIndex > 0 {
			counters[SettingAppliedIndex] = int64(b.AppliedIndex)
			counters[SettingAppliedTerm] = int64(b.AppliedTerm)
		}
		if b.Revision > 0 {
			counters[SettingRevision] = b.Revision
		}
	}
	if applied, ok := counters[SettingAppliedIndex]; ok {
		db.sum.applied = uint64(applied)
	}
	for _, name := range []string{SettingNextSeq, SettingAppliedIndex, SettingAppliedTerm, SettingRevision} {
		if n, ok := counters[name]; ok {
			if err := db.w.Exec(upsertSetting, name, n); err != nil {
				return err
			}
		}
	}
	return nil
}

func (db *DB) putRow(insert *sqlite.Stmt, r *Row) error {
	var value, time any
	row := RowSum{Row: *r}
	if !r.Tombstone {
		value = notNil(r.Value)
		row.ValueSize, row.ValueSum = len(r.Value), crc32.Checksum(r.Value, castagnoli)
	}
	if r.Time != 0 {
		time = r.Time
	}
	checksum := db.sum.sums.ofRow(&row)
	if db.opts.OnRow != nil {
		row.Value, row.Time = nil, 0
		db.opts.OnRow(row)
	}
	cols := []any{r.Seq, r.Revision, r.Sub, notNil(r.Key), r.CreateRevision, r.Version, r.Lease, value, time, nil, nil, signed(checksum), nil}
	if base, err := db.sharer.share(r); err != nil {
		return err
	} else if d := &db.sharer.delta; base != 0 {
		d.Own = binary.BigEndian.AppendUint32(d.Own, checksum)
		cols[colValue], cols[colPieces] = d.Own, stringOf(d.Pieces)
		cols[colBase], cols[colSize], cols[colChecksum] = base, int64(len(r.Value)), signed(row.ValueSum)
	}
	db.sum.count(tableStored, cols)
	return insert.Exec(cols...)
}

// notNil replaces a nil blob by an empty one, which would otherwise be bound as NULL.
func notNil(b []byte) []byte {
	if b == nil {
		return []byte{}
	}
	return b
}

// applyChanges writes a batch without its rows and counters.
func (db *DB) applyChanges(b *Batch) (err error) {
	run := func(sql string, args ...any) {
		// After some errors SQLite has rolled back by itself. It would commit each later statement on its own.
		if err == nil {
			err = db.w.Exec(sql, args...)
		}
	}
	change := func(op Op, put string, putArgs []any, del string, delArgs []any) {
		if op == Put {
			run(put, putArgs...)
		} else {
			run(del, delArgs...)
		}
	}
	for _, c := range b.Leases {
		l := c.Lease
		change(c.Op, upsertLease, []any{l.ID, l.TTL, l.Remaining}, deleteLease, []any{l.ID})
	}
	for _, c := range b.Alarms {
		args := []any{formatID(c.Alarm.MemberID), c.Alarm.Kind}
		change(c.Op, upsertAlarm, args, deleteAlarm, args)
	}
	for _, c := range b.Members {
		id, removed := formatID(c.Member.ID), int64(0)
		if c.Member.Removed {
			removed = 1
		}
		change(c.Op, upsertMember, []any{id, removed, string(c.Member.JSON)}, deleteMember, []any{id})
	}
	applyAuth(b, run)
	for _, s := range b.Settings {
		run(upsertSetting, s.Name, s.value())
	}
	return err
}

// value returns what SQLite stores.
func (s Setting) value() any {
	switch {
	case s.Text != "":
		return s.Text
	case len(s.Blob) > 0:
		return s.Blob
	default:
		return s.Int
	}
}

// formatID writes a member's id as etcd's tools do.
func formatID(id uint64) string { return fmt.Sprintf("%016x", id) }

func parseID(s string) (uint64, error) {
	id, err := strconv.ParseUint(s, 16, 64)
	if err != nil {
		err = fmt.Errorf("%w: member: %w", ErrCorrupt, err)
	}
	return id, err
}
