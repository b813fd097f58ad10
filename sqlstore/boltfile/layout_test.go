// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package boltfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"go.etcd.io/bbolt"
)

// fileOf returns a bbolt file with one bucket, "b".
func fileOf(t *testing.T, content pairs) []byte {
	t.Helper()
	made, counted := pages{next: metaPages}, pages{next: metaPages}
	full, measured := newTree(&made), newTree(&counted)
	measured.measured = true
	for _, p := range content {
		full.put(p, 0)
		measured.add(0, element{key: len(p.key), value: len(p.value)})
	}
	root := full.finish()
	if got := measured.finish(); got != root || counted.next != made.next {
		t.Fatalf("measured: root %d of %d pages, want %d of %d", got, counted.next, root, made.next)
	}
	buckets := newTree(&made)
	buckets.put(pair{key: []byte("b"), value: bucketValue(root)}, bucketElement)
	buckets.finish()
	return append(meta(made.next), made.bytes...)
}

// sized returns pairs with keys in order and random bytes.
func sized(random *rand.Rand, n, maxKey, maxValue int) pairs {
	content := make(pairs, n)
	for i := range content {
		key := binary.BigEndian.AppendUint32(nil, uint32(i))
		for range random.IntN(maxKey) {
			key = append(key, byte(random.Uint32()))
		}
		value := make([]byte, random.IntN(maxValue+1))
		for i := range value {
			value[i] = byte(random.Uint32())
		}
		content[i] = pair{key: key, value: value}
	}
	return content
}

// checkFile has bbolt check a file, compares its content, and then changes it as an etcd would: by deletions in random
// order and by new keys at the end.
func checkFile(t *testing.T, path string, content pairs, random *rand.Rand) {
	t.Helper()
	if err := os.WriteFile(path, fileOf(t, content), 0o600); err != nil {
		t.Fatal(err)
	}
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true, NoFreelistSync: true})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	}()
	checkContent(t, db, content)
	kept := content[:0:0]
	err = db.Update(func(tx *bbolt.Tx) error {
		b := tx.Bucket([]byte("b"))
		deleted := map[int]bool{}
		for _, i := range random.Perm(len(content))[:len(content)*random.IntN(5)/4] {
			deleted[i] = true
			if err := b.Delete(content[i].key); err != nil {
				return err
			}
		}
		for i, p := range content {
			if !deleted[i] {
				kept = append(kept, p)
			}
		}
		added := pair{key: bytes.Repeat([]byte{0xff}, 20), value: []byte("new")}
		kept = append(kept, added)
		return b.Put(added.key, added.value)
	})
	if err != nil {
		t.Fatal(err)
	}
	checkContent(t, db, kept)
}

func checkContent(t *testing.T, db *bbolt.DB, want pairs) {
	t.Helper()
	err := db.View(func(tx *bbolt.Tx) (err error) {
		for problem := range tx.Check() {
			err = errors.Join(err, problem)
		}
		i := 0
		return errors.Join(err, tx.Bucket([]byte("b")).ForEach(func(k, v []byte) error {
			if i >= len(want) || !bytes.Equal(k, want[i].key) || !bytes.Equal(v, want[i].value) {
				t.Fatalf("pair %d of %d differs", i, len(want))
			}
			i++
			return nil
		}))
	})
	if err != nil {
		t.Fatal(err)
	}
}

// Trees of every size, of few and of many levels, pass bbolt's check, are complete, and can be changed. Long keys make
// small nodes, and thereby many levels.
func TestLayout(t *testing.T) {
	path := filepath.Join(t.TempDir(), "db")
	for n := range 70 {
		random := rand.New(rand.NewPCG(uint64(n), 1))
		checkFile(t, path, sized(random, n, 1500, 3), random)
		checkFile(t, path, sized(random, n, 1, 40), random)
		checkFile(t, path, sized(random, n, 14, 1100), random)
	}
	random := rand.New(rand.NewPCG(1, 2))
	checkFile(t, path, sized(random, 9, 14, 5<<20), random)
	checkFile(t, path, sized(random, 60_000, 14, 20), random)
}

func FuzzLayout(f *testing.F) {
	f.Add(uint64(1), uint16(200), uint16(1500), uint16(10))
	f.Add(uint64(2), uint16(2000), uint16(14), uint16(1200))
	f.Fuzz(func(t *testing.T, seed uint64, n, maxKey, maxValue uint16) {
		random := rand.New(rand.NewPCG(seed, 3))
		checkFile(t, filepath.Join(t.TempDir(), "db"), sized(random, int(n%3000), 1+int(maxKey), int(maxValue)), random)
	})
}
