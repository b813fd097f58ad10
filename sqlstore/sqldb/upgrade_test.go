// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
)

// writtenAs is written for an older version of the schema, with its pages of 16 KiB.
func writtenAs(t *testing.T, version, n int) Options {
	t.Helper()
	o := testOptions(t)
	c, err := openConn(o.Path, modeCreate, "page_size=16384", "auto_vacuum=INCREMENTAL",
		fmt.Sprint("application_id=", ApplicationID), fmt.Sprint("user_version=", version))
	must(t, err)
	defer c.Close()
	must(t, c.Script("BEGIN;"+strings.Join(schemaSteps[:version], "\n")))
	for _, r := range batchOf(1, n).Rows {
		var value any
		if !r.Tombstone {
			value = notNil(r.Value)
		}
		must(t, c.Exec("INSERT INTO history ("+leadColumns+"value) VALUES (?, ?, ?, ?, ?, ?, ?, ?)",
			r.Seq, r.Revision, r.Sub, r.Key, r.CreateRevision, r.Version, r.Lease, value))
	}
	must(t, c.Exec(upsertSetting, SettingAppliedIndex, int64(n)))
	sum := contentSum{applied: uint64(n), erased: true}
	must(t, sum.read(t.Context(), c))
	must(t, c.Exec(upsertSetting, settingContentSum, sum.String()))
	must(t, c.Script("COMMIT; PRAGMA journal_mode=WAL"))
	must(t, notePlace(o.Path))
	return o
}

// TestUpgradeOfVersion3 checks that the upgrade neither reads nor writes rows, and that new rows join the old ones.
func TestUpgradeOfVersion3(t *testing.T) {
	const rows = 2000
	o := writtenAs(t, 3, rows)
	alter(t, o.Path, "CREATE VIEW theirs AS SELECT sum(length(value)) AS bytes FROM history")
	seen := 0
	old, err := Verify(t.Context(), o.Path, func(RowMeta) error { seen++; return nil })
	if must(t, err); seen != rows || !old.HasSum() {
		t.Fatalf("%d rows, and the state %+v", seen, old)
	}
	before, err := os.ReadFile(o.Path)
	must(t, err)
	must(t, open(t, o).Close(context.Background()))
	after, err := os.ReadFile(o.Path)
	must(t, err)
	changed := 0
	for at := 0; at < len(before); at += 16384 {
		if string(before[at:at+16384]) != string(after[at:at+16384]) {
			changed++
		}
	}
	if changed > 5 {
		t.Errorf("the upgrade has changed %d pages", changed)
	}
	state, err := Verify(t.Context(), o.Path, nil)
	if must(t, err); state.Settings[settingContentSum].Text != old.Settings[settingContentSum].Text {
		t.Errorf("the sum has become %+v", state.Settings[settingContentSum])
	}

	db := open(t, o)
	must(t, db.Write(batchOf(rows+1, 200)))
	must(t, db.Delete(t.Context(), []int64{1, 2, 3, rows + 50}))
	verify(t, db, func(seq int64) bool { return seq <= 3 || seq == rows+50 })
	if got, want := count(t, db, "SELECT bytes FROM theirs"), count(t, db, "SELECT sum(size) FROM changes"); got != want {
		t.Errorf("a view that was added to the file counts %d bytes, want %d", got, want)
	}
	must(t, db.Close(context.Background()))
	if state, err = Verify(t.Context(), o.Path, nil); err != nil || !state.HasSum() || state.SavedBytes() == 0 {
		t.Errorf("after new rows: %+v, %v", state, err)
	}
}

// TestUpgradeBesideTakenName checks that a table of another program is neither summed nor lost.
func TestUpgradeBesideTakenName(t *testing.T) {
	o := writtenAs(t, 3, 10)
	alter(t, o.Path, "CREATE TABLE base (x); INSERT INTO base VALUES (1)")
	if _, err := Open(t.Context(), o); err == nil || !strings.Contains(err.Error(), "base already exists") ||
		!strings.Contains(err.Error(), "rename it") {
		t.Fatalf("Open: %v", err)
	}
	_, err := Verify(t.Context(), o.Path, nil)
	must(t, err)
	alter(t, o.Path, "ALTER TABLE base RENAME TO theirs")
	verify(t, open(t, o), none)
}
