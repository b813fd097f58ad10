// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package boltfile_test

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/sqldb"
)

// benchBytes is the total size of a benchmark's values.
const benchBytes = 256 << 20

// eachSize runs a benchmark on databases with values of several sizes.
func eachSize(b *testing.B, run func(b *testing.B, db *sqldb.DB)) {
	for _, size := range []int{256, 1 << 10, 8 << 10, 256 << 10} {
		b.Run(fmt.Sprint("value=", size), func(b *testing.B) {
			db := open(b, filepath.Join(b.TempDir(), "keelson.db"))
			random := rand.NewChaCha8([32]byte{})
			for seq := int64(1); seq <= benchBytes/int64(size); seq++ {
				value := make([]byte, size)
				if _, err := random.Read(value); err != nil {
					b.Fatal(err)
				}
				row := sqldb.Row{
					Seq: seq, Revision: seq + 1, Key: fmt.Appendf(nil, "/registry/pods/default/pod-%08d", seq%10_000),
					CreateRevision: 2, Version: 1, Value: value,
				}
				if err := db.Write(&sqldb.Batch{Rows: []sqldb.Row{row}, AppliedIndex: uint64(seq), AppliedTerm: 1, Revision: seq + 1}); err != nil {
					b.Fatal(err)
				}
			}
			if err := db.Flush(b.Context()); err != nil {
				b.Fatal(err)
			}
			b.SetBytes(benchBytes)
			run(b, db)
		})
	}
}

// save saves a backend file of a database.
func save(b *testing.B, db *sqldb.DB, path string) {
	b.Helper()
	cp, err := db.Copy(b.Context())
	if err != nil {
		b.Fatal(err)
	}
	if err := errors.Join(boltfile.Save(b.Context(), cp, path), cp.Close()); err != nil {
		b.Fatal(err)
	}
}

func BenchmarkRead(b *testing.B) {
	eachSize(b, func(b *testing.B, db *sqldb.DB) {
		for b.Loop() {
			cp, err := db.Copy(b.Context())
			if err != nil {
				b.Fatal(err)
			}
			f, err := boltfile.Open(b.Context(), cp)
			if err != nil {
				b.Fatal(err)
			}
			_, err = io.Copy(io.Discard, f)
			if err := errors.Join(err, cp.Close()); err != nil {
				b.Fatal(err)
			}
		}
	})
}

func BenchmarkImport(b *testing.B) {
	eachSize(b, func(b *testing.B, db *sqldb.DB) {
		path := filepath.Join(b.TempDir(), "db")
		save(b, db, path)
		for b.Loop() {
			made := filepath.Join(b.TempDir(), "keelson.db")
			if err := boltfile.Import(b.Context(), path, nil, sqldb.Options{Path: made, Clock: clockwork.NewRealClock()}); err != nil {
				b.Fatal(err)
			}
			if err := os.Remove(made); err != nil {
				b.Fatal(err)
			}
		}
	})
}
