// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
)

// A tool opens the history with KeepAll, so that it deletes nothing. But it must explain a gap as the member would, so
// each compaction records the member's retention. The table needs no new schema version, because earlier releases
// ignore it, and a catalogue without it is valid.

// usual is assumed for a history that does not tell its retention.
var usual, _ = ParseRetention(DefaultRetention)

func (s *Store) isTool() bool { return s.opts.Retention.Age == KeepAll.Age }

// Shorter says whether the member keeps versions of a resource for a shorter time than those of most others.
func (s *Store) Shorter(resource string) bool { return s.ofMember.Shorter(resource) }

// recordRetention is a part of the last transaction of a run.
func (s *Store) recordRetention(ctx context.Context, tx *sql.Tx) error {
	if s.isTool() {
		return nil
	}
	ages, err := json.Marshal(s.opts.Retention.Resources)
	if err != nil {
		return err
	}
	const statements = `CREATE TABLE IF NOT EXISTS retention (id INTEGER PRIMARY KEY, bytes INTEGER NOT NULL, age INTEGER NOT NULL, ages TEXT NOT NULL);
		INSERT OR REPLACE INTO retention VALUES (1, ?, ?, ?)`
	_, err = tx.ExecContext(ctx, statements, s.opts.Retention.Bytes, int64(s.opts.Retention.Age), string(ages))
	return err
}

// memberRetention returns the retention of the member that has written the history.
func (s *Store) memberRetention(ctx context.Context) Retention {
	if !s.isTool() {
		return s.opts.Retention
	}
	var stored Retention
	err := s.read(ctx, func(db *sql.DB) error {
		var tables int
		if err := db.QueryRowContext(ctx, "SELECT count(*) FROM sqlite_schema WHERE name = 'retention'").Scan(&tables); err != nil || tables == 0 {
			return err
		}
		var ages []byte
		err := db.QueryRowContext(ctx, "SELECT bytes, age, ages FROM retention").Scan(&stored.Bytes, &stored.Age, &ages)
		return errors.Join(err, json.Unmarshal(ages, &stored.Resources))
	})
	if err != nil || !stored.On() { // the reads of versions report a file that is corrupt
		return usual
	}
	return stored
}
