// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"hash/crc32"
	"math/rand/v2"
	"testing"

	"keelson.io/keelson/sqlstore/sqldb"
)

// TestDigests compares the hash from digests with the one from the rows themselves.
func TestDigests(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	noise := make([]byte, 17<<20) // a size has up to four bytes
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	want := NewRowHash()
	rows := new(digester)
	got := want.Sum()
	for i := range int64(300) {
		r := sqldb.Row{Seq: i, Revision: i << random.IntN(40), Sub: random.Int64N(3), Key: noise[:1+random.IntN(200)]}
		switch kind := random.IntN(10); kind {
		case 0:
			r.Tombstone = true
		case 1: // a revision mark
			r.Key = nil
			r.Value = []byte{}
		default:
			r.CreateRevision = i
			r.Version = 1 + random.Int64N(300)
			r.Lease = random.Int64N(2) * int64(random.Uint64())
			r.Value = noise[:random.IntN(1<<random.IntN(18))]
			if i%100 == 99 {
				r.Value = noise
			}
		}
		want.Add(r)
		sum := sqldb.RowSum{Row: r, ValueSize: len(r.Value), ValueSum: crc32.Checksum(r.Value, castagnoli)}
		sum.Value = nil
		d := rows.of(&sum)
		if got = ConcatenateCRC(got, d.sum, d.size); got != want.Sum() {
			t.Fatalf("row %d, with a value of %d bytes: the hash is %08x, want %08x", i, len(r.Value), got, want.Sum())
		}
	}
}
