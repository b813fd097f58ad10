// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package salvage

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"go.etcd.io/bbolt"

	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/sqldb"
)

const testRows = 400

var bucketNames = []string{"key", "meta", "lease", "alarm", "cluster", "members", "members_removed", "auth", "authUsers", "authRoles"}

// soundFile has several levels, large values, and the free pages of several commits.
func soundFile(t testing.TB, pageBytes int) []byte {
	path := filepath.Join(t.TempDir(), "db")
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{PageSize: pageBytes, NoSync: true, NoFreelistSync: true, NoGrowSync: true})
	must(t, err)
	for i := range int64(testRows) {
		must(t, db.Update(func(tx *bbolt.Tx) error {
			for _, name := range bucketNames {
				_, err := tx.CreateBucketIfNotExists([]byte(name))
				must(t, err)
			}
			r := &sqldb.Row{Revision: i + 2, CreateRevision: i + 2, Version: 1, Key: fmt.Append(nil, i), Value: bytes.Repeat([]byte{'v'}, 800)}
			if i%100 == 0 {
				r.Value = bytes.Repeat(r.Value, 12)
			}
			return tx.Bucket([]byte("key")).Put(boltfile.AppendKey(nil, r), boltfile.AppendValue(nil, r))
		}))
	}
	must(t, db.Close())
	content, err := os.ReadFile(path)
	must(t, err)
	return content
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// countingReader ends a test that reads much more than the file has.
type countingReader struct {
	*bytes.Reader
	t    *testing.T
	left int
}

func (r *countingReader) ReadAt(p []byte, at int64) (int, error) {
	if r.left -= len(p); r.left < 0 {
		r.t.Fatal("the walk loops")
	}
	return r.Reader.ReadAt(p, at)
}

func openBytes(t *testing.T, content []byte) *File {
	f := &File{pages: pages{from: &countingReader{bytes.NewReader(content), t, 4*maxCopies*len(content) + 1<<20}}}
	must(t, f.survey(t.Context(), int64(len(content))))
	return f
}

func TestPageSizes(t *testing.T) {
	for _, size := range []int{4 << 10, 16 << 10, 64 << 10} {
		sound, err := openBytes(t, soundFile(t, size)).Check(t.Context(), nil)
		if err != nil || sound.Revision != testRows+1 {
			t.Errorf("pages of %d bytes: %+v, %v", size, sound, err)
		}
	}
}

// TestLoop makes each branch its own first child.
func TestLoop(t *testing.T) {
	content := soundFile(t, blockBytes)
	must(t, openBytes(t, content).eachNode(t.Context(), func(id uint64, n *node) {
		if !n.isLeaf {
			little.PutUint64(content[id*blockBytes+headerBytes+8:], id)
		}
	}))
	if _, err := openBytes(t, content).Check(t.Context(), nil); !IsDamage(err) {
		t.Error(err)
	}
}

// FuzzFile gives a page the content of another one, and changes bytes in it. No walk may skip a row, or repeat one.
func FuzzFile(f *testing.F) {
	sound := soundFile(f, blockBytes)
	for page := range uint16(12) {
		f.Add(page, page, page*2, []byte{255, 255, 255, 127})
		f.Add(page, page+1, uint16(0), []byte{})
	}
	f.Fuzz(func(t *testing.T, from, to, at uint16, over []byte) {
		content := bytes.Clone(sound)
		count := len(sound) / blockBytes
		page := content[int(to)%count*blockBytes:]
		copy(page[8:blockBytes], sound[int(from)%count*blockBytes+8:])
		copy(page[at%blockBytes:], over)
		file := openBytes(t, content)
		if _, err := file.Check(t.Context(), nil); err != nil && !IsDamage(err) {
			t.Fatal(err)
		}
		for _, bucket := range file.candidates() {
			var last position
			err := (&Base{file: file, bucket: bucket}).eachRow(t.Context(), func(r row) bool {
				if last.revision > 1 && !r.position().follows(last) {
					t.Fatalf("the row %v follows %v", r.position(), last)
				}
				last = r.position()
				return true
			})
			if err != nil && !IsDamage(err) {
				t.Fatal(err)
			}
		}
	})
}

// FuzzPages walks any bytes, as pages that are small enough for the fuzzer to build trees of them.
func FuzzPages(f *testing.F) {
	const size = 64
	seed := make([]byte, 4*size)
	copy(seed[2*size:], "\x02\x00\x00\x00\x00\x00\x00\x00\x01\x00\x01\x00\x00\x00\x00\x00"+
		"\x10\x00\x00\x00\x01\x00\x00\x00\x03\x00\x00\x00\x00\x00\x00\x00k") // a branch
	copy(seed[3*size:], "\x03\x00\x00\x00\x00\x00\x00\x00\x02\x00\x01\x00\x00\x00\x00\x00"+
		"\x00\x00\x00\x00\x10\x00\x00\x00\x01\x00\x00\x00\x01\x00\x00\x00kv") // its leaf
	f.Add(seed)
	f.Fuzz(func(t *testing.T, content []byte) {
		reader := &countingReader{bytes.NewReader(content), t, 2 * maxDepth * len(content)}
		p := pages{from: reader, size: size, count: uint64(len(content) / size)}
		var last []byte
		err := p.walk(t.Context(), metaPages, func(e element) error {
			if bytes.Compare(last, e.key) >= 0 {
				t.Fatalf("the key %q follows %q", e.key, last)
			}
			last = e.key
			return nil
		})
		if err != nil && (!IsDamage(err) || bytes.Equal(content, seed)) {
			t.Fatal(err)
		}
	})
}
