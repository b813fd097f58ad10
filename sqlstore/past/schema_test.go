// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import "testing"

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

// TestUnusableSchema wants a new history in place of a file that no start could use, and the gap to be known.
func TestUnusableSchema(t *testing.T) {
	for name, statements := range map[string]string{
		"tables without a version": "PRAGMA user_version = 0",
		"a negative version":       "PRAGMA user_version = -1",
		"version 1":                "ALTER TABLE block DROP COLUMN hashes; PRAGMA user_version = 1",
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
