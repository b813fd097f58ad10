// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package harness

import (
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	_ "modernc.org/sqlite" // the driver that counts rows
)

// SharingBytes is the size from which on values share bases.
const SharingBytes = 2048

// Similar returns a JSON object of just over size bytes. Two such values differ only where they have their ids, as the
// Pods of one Deployment do. So the store lets them share a base, from SharingBytes on.
func Similar(id string, size int) string {
	const fieldsPerID = 16
	var value strings.Builder
	fmt.Fprintf(&value, `{"id":%q`, id)
	for field := uint32(1); value.Len() < size; field++ {
		if field%fieldsPerID == 0 {
			fmt.Fprintf(&value, `,"field-%d":%q`, field, id)
		} else { // each field has other text, so that a piece from a wrong offset is noticed
			fmt.Fprintf(&value, `,"field-%d":"%08x"`, field, field*2654435761)
		}
	}
	return value.String() + "}"
}

// Noise returns size random bytes. They take their whole size in the store, and so can fill a file or a disk.
func Noise(size int) string {
	value := make([]byte, size)
	_, _ = rand.Read(value) // never fails
	return string(value)
}

// PodKey returns the key of one of many Pods of a Deployment.
func PodKey(number int) string { return fmt.Sprint("/registry/pods/shop/web-x-", number) }

// PutSimilar writes similar values to the first count keys of PodKey, and waits until rows share a base.
func (s *Server) PutSimilar(t testing.TB, count, size int) {
	t.Helper()
	c := s.Client(t)
	for i := range count {
		if _, err := c.Put(t.Context(), PodKey(i), Similar(PodKey(i), size)); err != nil {
			t.Fatalf("harness: put %s: %v", PodKey(i), err)
		}
	}
	s.AwaitSharing(t)
}

// SharedRows returns how many rows in the store of a data directory share a base. A server may run on it.
func SharedRows(t testing.TB, dataDir string) (count int) {
	t.Helper()
	path := filepath.Join(dataDir, "member", "snap", "keelson.db")
	db, err := sql.Open("sqlite", "file:"+path+"?mode=ro&_pragma=busy_timeout(10000)")
	if err == nil {
		err = db.QueryRowContext(t.Context(), "SELECT count(*) FROM stored WHERE base IS NOT NULL").Scan(&count)
		err = errors.Join(err, db.Close())
	}
	if err != nil {
		t.Fatalf("harness: count the rows of %s that share a base: %v", path, err)
	}
	return count
}

// AwaitSharing ends the test unless rows of the store share a base soon. Rows reach SQLite a moment after their writes.
// It does nothing for an etcd, which has no bases.
func (s *Server) AwaitSharing(t testing.TB) {
	t.Helper()
	if s.kind != Keelson && s.kind != PreviousKeelson {
		return
	}
	for deadline := time.Now().Add(30 * time.Second); SharedRows(t, s.DataDir()) == 0; <-time.After(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("harness: no row of %s shares a base", s.Name())
		}
	}
}
