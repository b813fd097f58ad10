// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"testing"
	"time"
)

// TestInterruptedPrune lets the deletion of a run of 3 MB fail at its last block.
func TestInterruptedPrune(t *testing.T) {
	f := newFixture(t, "1h,1GiB")
	f.compact("pods", 1, 1001)
	last := f.texts("SELECT max(id) FROM block")[0]
	f.exec("CREATE TEMP TRIGGER fault BEFORE DELETE ON block WHEN old.id = " + last + " BEGIN SELECT raise(FAIL, 'fault'); END")
	f.clock.Advance(2 * time.Hour)
	f.compact("pods", 1001, 1011)
	if left := f.count("pods"); left <= 10 || left > 500 {
		t.Errorf("%d versions are left, want the 10 new ones and those of one small transaction", left)
	}
	if oldest := f.oldest("pods"); oldest != 1001 {
		t.Errorf("the history claims to be complete from revision %d", oldest)
	}

	f.close()
	f.open(Compactions{1011, 1011})
	f.compact("pods", 1011, 1021)
	if left := f.count("pods"); left != 20 {
		t.Errorf("after the next compaction, %d versions are left, want 20", left)
	}
}

func TestReadLastPages(t *testing.T) {
	f := newFixture(t, "1h,1GiB")
	f.compact("pods", 1, 101)
	f.exec("BEGIN; DELETE FROM block")
	want := f.texts("SELECT freelist_count + 1 FROM pragma_freelist_count")[0]
	if got := f.texts(selectLastPages)[0]; got != want || got == "1" {
		t.Errorf("%s pages are read, want %s", got, want)
	}
	f.exec("ROLLBACK")
}
