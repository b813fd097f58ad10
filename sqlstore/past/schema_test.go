// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"slices"
	"testing"
)

// toVersion1 turns a file into what version 1 wrote.
const toVersion1 = "ALTER TABLE block DROP COLUMN hashes; UPDATE block SET size = length(data); PRAGMA user_version = 1"

func (f *fixture) exec(statements string) {
	f.t.Helper()
	if _, err := f.writer.Exec(statements); err != nil {
		f.t.Fatal(err)
	}
}

// texts returns the only column of a query's rows.
func (f *fixture) texts(query string) (all []string) {
	f.t.Helper()
	rows, err := f.writer.Query(query)
	if err != nil {
		f.t.Fatal(err)
	}
	for rows.Next() {
		var text string
		if err := rows.Scan(&text); err != nil {
			f.t.Fatal(err)
		}
		all = append(all, text)
	}
	if err := rows.Err(); err != nil {
		f.t.Fatal(err)
	}
	return all
}

// layout returns the file's version, columns and indexes, and all that a block has besides its data.
func (f *fixture) layout() []string {
	f.t.Helper()
	return slices.Concat(f.texts("PRAGMA user_version"),
		f.texts(`SELECT concat_ws(' ', t.name, c.name, c.type, c."notnull", c.pk) FROM sqlite_schema t, pragma_table_info(t.name) c ORDER BY t.name, c.cid`),
		f.texts("SELECT concat_ws(' ', t.name, c.name) FROM sqlite_schema t, pragma_index_info(t.name) c ORDER BY t.name, c.seqno"),
		f.texts("SELECT concat_ws(' ', id, run, first_key, last_key, resource, oldest, size, hex(hashes)) FROM block"))
}

// TestUpgrade wants an upgraded file to be what this release would have written.
func TestUpgrade(t *testing.T) {
	for name, statements := range map[string]string{"version 1": toVersion1, "only the number of version 1": "PRAGMA user_version = 1"} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, DefaultRetention)
			f.compact("pods", 0, 200)
			want := f.layout()
			f.exec(statements)
			f.close()

			f.open(Compactions{200, 200})
			if got := f.layout(); !slices.Equal(got, want) {
				t.Errorf("the file has\n%q\nwant\n%q", got, want)
			}
			f.compact("pods", 200, 300)
			n := f.count("pods")
			oldest := f.oldest("pods")
			if n != 300 || oldest > 0 || f.logs.Len() > 0 {
				t.Errorf("%d versions from revision %d on, want all 300; logged: %v", n, oldest, f.logs.All())
			}
		})
	}
}

// TestImpossibleUpgrade wants a new history in place of a file that no start could upgrade, and the gap to be known.
func TestImpossibleUpgrade(t *testing.T) {
	for name, statements := range map[string]string{
		"tables without a version": "PRAGMA user_version = 0",
		"a negative version":       "PRAGMA user_version = -1",
		"a missing table":          toVersion1 + "; DROP TABLE block",
		"a damaged block":          toVersion1 + "; UPDATE block SET data = x'00' WHERE id = 2",
		"an empty block":           toVersion1 + "; UPDATE block SET data = x'' WHERE id = 2",
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, DefaultRetention)
			f.compact("pods", 0, 200)
			f.exec(statements)
			f.close()

			f.open(Compactions{200, 200})
			f.compact("pods", 200, 300)
			n := f.count("pods")
			oldest := f.oldest("pods")
			if n != 100 || oldest != 200 || f.logs.Len() != 1 {
				t.Errorf("%d versions from revision %d on, want 100 from 200 on; logged: %v", n, oldest, f.logs.All())
			}
		})
	}
}
