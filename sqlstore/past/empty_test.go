// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"fmt"
	"testing"

	"keelson.io/keelson/sqlstore/sqldb"
)

// TestEmptyValues wants an empty value to stay a value, and a deletion a deletion.
func TestEmptyValues(t *testing.T) {
	f := newFixture(t, "24h,1GiB")
	key := []byte("/registry/pods/default/a")
	run := f.Begin(9)
	for _, row := range []sqldb.Row{{Revision: 2, Version: 1, Value: []byte{}}, {Revision: 3, Version: 2}, {Revision: 4, Tombstone: true}} {
		row.Key = key
		run.Add(t.Context(), "pods", &Version{End: row.Revision + 1, Row: row})
	}
	run.Flush(t.Context())
	run.Finish(t.Context())
	for _, q := range []Query{{Key: key}, {Key: []byte("/"), End: []byte{0}}} {
		q.Until = 9
		q.Oldest = 9
		var got string
		err := f.Versions(t.Context(), q, nil, func(v Version) error {
			got += fmt.Sprintf("%d %q %v, ", v.Revision, v.Value, v.Tombstone)
			return nil
		})
		if want := `2 "" false, 3 "" false, 4 "" true, `; err != nil || got != want {
			t.Errorf("from %s: %s%v; want %s", q.Key, got, err, want)
		}
	}
}
