// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/test/harness"
)

func TestFlags(t *testing.T) {
	type write struct {
		key          string
		bytes, times int
	}
	for name, test := range map[string]struct {
		writes []write
		entry  int
		file   int64
		want   []string
	}{
		"a small store":          {writes: []write{{"a", mib, 100}}, file: 200 * mib},
		"a large file":           {file: 4096 * mib, want: []string{"--quota-backend-bytes=5368709120"}},
		"a long history":         {writes: []write{{"a", 10_000, 200_000}}, want: []string{"--quota-backend-bytes=2516582400"}},
		"rows of half a page":    {writes: []write{{"a", 8300, 110_000}}},
		"a large object":         {writes: []write{{"a", 1_800_000, 1}, {"b", 1, 1}}, want: []string{"--max-request-bytes=3145728"}},
		"a value that just fits": {writes: []write{{"a", 1536<<10 - 10, 1}}, want: []string{"--max-request-bytes=2097152"}},
		"a deleted large object": {writes: []write{{"a", 1_800_000, 1}, {"a", 0, 1}}},
		"a large entry":          {entry: 1_800_000, want: []string{"--max-request-bytes=3145728"}},
	} {
		var m Meter
		for _, w := range test.writes {
			for range w.times {
				m.Write([]byte(w.key), w.bytes)
			}
		}
		m.Request(test.entry)
		if got := m.Limits(test.file).Flags(); !slices.Equal(got, test.want) {
			t.Errorf("%s: %q, want %q", name, got, test.want)
		}
	}
}

// TestSpace compares the estimates with what the quota counts in a real store, and with the size of etcd's file.
func TestSpace(t *testing.T) {
	for _, size := range []int{500, 2700, 4100, 5500, 8200, 16_300, 16_400, 25_000, 100_000} {
		var m Meter
		o := sqldb.Options{Path: filepath.Join(t.TempDir(), "keelson.db"), Clock: clockwork.NewRealClock()}
		err := sqldb.Build(t.Context(), o, func(b *sqldb.Builder) error {
			for i := range int64(4 * mib / size) {
				value := []byte(harness.Noise(size))
				row := sqldb.Row{Revision: i + 2, CreateRevision: i + 2, Version: 1, Key: fmt.Append(nil, "key", i), Value: value}
				m.Write(row.Key, size)
				if err := b.Add(row); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		used, etcd := measure(t, o)
		if used > m.rows || used < m.rows-m.rows/10 {
			t.Errorf("values of %d bytes: the estimate is %d bytes, and the quota counts %d", size, m.rows, used)
		}
		const emptyBytes = 64 << 10 // the other buckets, and the last pages
		if etcd > m.EtcdBytes()+emptyBytes {
			t.Errorf("values of %d bytes: the estimate is %d bytes, and etcd's file has %d", size, m.EtcdBytes(), etcd)
		}
	}
}

// measure returns the logical size of a store, and its size in etcd's format.
func measure(t *testing.T, o sqldb.Options) (used, etcd int64) {
	t.Helper()
	store, err := sqlstore.Open(t.Context(), sqlstore.Options{DB: o})
	if err != nil {
		t.Fatal(err)
	}
	used = store.Stats().UsedBytes
	snapshot, err := store.OpenBackend(t.Context())
	if err == nil {
		err = snapshot.Body.Close()
	}
	if err := errors.Join(err, store.Close(t.Context())); err != nil {
		t.Fatal(err)
	}
	return used, snapshot.Size
}
