// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"errors"
	"io/fs"
	"net/http"
	"testing"
	"time"
)

// rehearseAt stores a receipt whose revision is its number of days after an epoch.
func rehearseAt(t *testing.T, place Place, day int) {
	t.Helper()
	r := Receipt{Time: time.Date(2026, 1, day, 0, 0, 0, 0, time.UTC), Revision: int64(day)}
	if err := r.Store(t.Context(), place); err != nil {
		t.Fatal(err)
	}
}

func wantReceipt(t *testing.T, place Place, when string, day int) {
	t.Helper()
	if r, err := ReadReceipt(t.Context(), place); err != nil || r.Revision != int64(day) {
		t.Fatalf("%s: the receipt is %+v, want that of day %d: %v", when, r, day, err)
	}
}

func TestReceiptsInLockedBucket(t *testing.T) {
	m := &memoryBucket{objects: map[string]string{}, locked: true}
	place := provider(t, m.ServeHTTP)
	if _, err := ReadReceipt(t.Context(), place); !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("without a rehearsal: %v", err)
	}
	for _, day := range []int{9000, 1, 2, 8000, 3, 3, 4, 5, 6, 7, 8, 9} { // two clocks are wrong
		rehearseAt(t, place, day)
		before := m.listed
		wantReceipt(t, place, "under the lock", day)
		if listed := m.listed - before; listed > 1 {
			t.Errorf("a reader has listed %d names", listed)
		}
	}
	if others, err := Others(t.Context(), place); err != nil || len(others) > 0 {
		t.Errorf("these count as objects of other programs: %q, %v", others, err)
	}

	delete(m.objects, receiptName)
	wantReceipt(t, place, "when the first one has expired", 9)
	rehearseAt(t, place, 10)
	wantReceipt(t, place, "when its name is taken again", 10)
	rehearseAt(t, place, 11)
	wantReceipt(t, place, "after that", 11)
	m.objects[receiptName] = "rot"
	rehearseAt(t, place, 12)
	wantReceipt(t, place, "when the first one is corrupt", 12)
}

// TestReceiptOfEarlierReleases checks that a bucket without a lock has only the file that they read and write.
func TestReceiptOfEarlierReleases(t *testing.T) {
	m := &memoryBucket{objects: map[string]string{receiptName: `{"time": "2026-01-01T00:00:00Z", "revision": 1}`}}
	place := provider(t, m.ServeHTTP)
	wantReceipt(t, place, "at first", 1)
	rehearseAt(t, place, 2)
	const want = "{\n  \"time\": \"2026-01-02T00:00:00Z\",\n  \"revision\": 2\n}"
	if len(m.objects) != 1 || m.objects[receiptName] != want {
		t.Errorf("the bucket has %q", m.objects)
	}
}

// TestReceiptsWithFewRights has a key that may only read objects.
func TestReceiptsWithFewRights(t *testing.T) {
	m := &memoryBucket{objects: map[string]string{receiptName: `{"time": "2026-01-01T00:00:00Z", "revision": 1}`}}
	place := provider(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet || r.URL.Path == "/bkt/" {
			refuseWith(w, http.StatusForbidden, "AccessDenied")
			return
		}
		m.ServeHTTP(w, r)
	})
	wantReceipt(t, place, "without the right to list", 1)
	if err := (&Receipt{Time: time.Now()}).Store(t.Context(), place); !IsDenied(err) {
		t.Errorf("without the right to write: %v", err)
	}
}

// TestReceiptsOfTwoMachines lets another rehearsal end between the listing and the write.
func TestReceiptsOfTwoMachines(t *testing.T) {
	m := &memoryBucket{objects: map[string]string{}, locked: true}
	other := provider(t, m.ServeHTTP)
	rehearseAt(t, other, 1)
	place := provider(t, func(w http.ResponseWriter, r *http.Request) {
		m.ServeHTTP(w, r)
		if r.URL.Path == "/bkt/" {
			if err := (&Receipt{Time: time.Now()}).Store(t.Context(), other); err != nil {
				t.Error(err)
			}
		}
	})
	rehearseAt(t, place, 3)
	wantReceipt(t, other, "after both", 3)
}
