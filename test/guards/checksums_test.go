// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package guards

import (
	"database/sql"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/test/harness"
)

// checkScrub wants a member that has started on a recorded directory to take none of its rows for corrupt, and to add
// the checksums that the release did not write.
func checkScrub(t *testing.T, r release, s *harness.Server) {
	t.Helper()
	said := func(text string) bool { return strings.Contains(s.Log(), text) }
	await(t, "a scrub", func() bool { return said("the scrub has found no corruption") })
	if added := said("all rows of the store have a checksum"); added == r.atLeast(checksumsSince) {
		t.Errorf("checksums were added: %v, want %v", added, !added)
	}
}

// checkRowChecksums wants a recorded store to have all checksums. To show that the checkout reads them, it changes
// nothing but one checksum in a copy.
func checkRowChecksums(t *testing.T, store string) {
	copyStore := func(t *testing.T) string { return filepath.Join(copyOf(t, filepath.Dir(store)), filepath.Base(store)) }
	t.Run("checksums", func(t *testing.T) {
		db := must(sqldb.Open(t.Context(), sqldb.Options{Path: copyStore(t), Clock: clockwork.NewRealClock()}))(t)
		if !db.HasChecksums() {
			t.Error("the store has rows without a checksum")
		}
		check(t, db.Close(t.Context()))
	})
	for name, change := range map[string]struct{ set, where string }{
		"whole":  {"checksum = ~checksum", "base IS NULL"},
		"shared": {"value = unhex(hex(substr(value, 1, length(value) - 4)) || '00000000')", "base IS NOT NULL"},
	} {
		t.Run("checksum of a "+name+" value", func(t *testing.T) {
			copied := copyStore(t)
			db := must(sql.Open("sqlite", copied))(t)
			update := fmt.Sprintf("UPDATE stored SET %s WHERE seq = (SELECT max(seq) FROM stored WHERE %s) RETURNING seq", change.set, change.where)
			var seq int64
			err := db.QueryRowContext(t.Context(), update).Scan(&seq)
			check(t, errors.Join(err, db.Close()))

			out, err := exec.CommandContext(t.Context(), harness.Build(t, harness.Keelsonctl), "snapshot", "verify", copied).CombinedOutput()
			if err == nil || !strings.Contains(string(out), "is corrupt") {
				t.Errorf("the wrong checksum of row %d is not noticed: %v\n%s", seq, err, out)
			}
		})
	}
}
