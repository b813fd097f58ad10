// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package walarchive

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"filippo.io/age"
	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/test/agekey"
)

const foreignBytes = 16 * trustedBytes

func (m machine) check(err error) {
	m.Helper()
	if err != nil {
		m.Fatal(err)
	}
}

// writeForeign stores some bytes, and foreignBytes of zeros after them, under the name of a file.
func (m machine) writeForeign(f File, beginning []byte) {
	m.write(f, beginning)
	m.check(os.Truncate(filepath.Join(m.dir, f.Name()), int64(len(beginning)+foreignBytes)))
}

// TestForeignFiles counts the memory that the readers of a huge file ask for.
func TestForeignFiles(t *testing.T) {
	read := func(m machine, _ Files) error {
		_, err := m.read(0, nil)
		return err
	}
	replace := func(m machine, f File) { m.writeForeign(f, nil) }
	for name, test := range map[string]struct {
		store func(m machine, second File)
		use   func(m machine, both Files) error
	}{
		"read": {replace, read},
		"merged": {replace, func(m machine, both Files) error {
			_, err := m.Merge(m.Context(), both)
			return err
		}},
		"verified": {replace, func(m machine, both Files) error { return m.Verify(m.Context(), both[1]) }},
		"with its own sum": {func(m machine, f File) {
			sum := sha256.New()
			zeros := make([]byte, 1<<20)
			for range foreignBytes / len(zeros) {
				sum.Write(zeros)
			}
			f.Sum = [8]byte(sum.Sum(nil))
			m.writeForeign(f, nil)
		}, read},
		"in a merged file": {func(m machine, f File) {
			var header bytes.Buffer
			m.check(tar.NewWriter(&header).WriteHeader(&tar.Header{Name: f.Name(), Size: foreignBytes}))
			f.Merged = true
			m.writeForeign(f, header.Bytes())
		}, read},
	} {
		m := newMachine(t)
		second, _ := m.pack(7, 11, 20)
		both := Files{m.put(1, 10), second}
		test.store(m, second)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		err := test.use(m, both)
		runtime.ReadMemStats(&after)
		if used := after.TotalAlloc - before.TotalAlloc; !errors.Is(err, ErrDamaged) || used > foreignBytes/2 {
			t.Errorf("%s: %d bytes were allocated for a file of %d: %v", name, used, foreignBytes, err)
		}
	}
}

// TestHugeRequests reads an entry that is larger than trustedBytes, also when it is compressed.
func TestHugeRequests(t *testing.T) {
	key, err := agekey.Generate()
	if err != nil {
		t.Fatal(err)
	}
	huge := make([]byte, trustedBytes+1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(huge) // it never fails
	for name, seal := range map[string]Seal{
		"plain":     nil,
		"encrypted": func(w io.Writer) (io.WriteCloser, error) { return age.Encrypt(w, key.Recipient()) },
	} {
		m := newMachine(t)
		m.Unseal = func(r io.Reader) (io.Reader, error) { return age.Decrypt(r, key) }
		first := m.put(1, 10)
		p := NewPacker(seal)
		p.Begin(first.After)
		p.Add(&raftpb.Entry{Index: new(uint64(11)), Data: huge})
		second, data, err := p.End(11, noon)
		m.check(errors.Join(err, m.Put(t.Context(), second, data)))
		wantHuge := func(how string) {
			var got []byte
			r := Reader{Log: m.Log, At: first.After, Entry: func(e *raftpb.Entry, _ *File) error {
				got = e.GetData()
				return nil
			}}
			if err := r.Read(t.Context()); err != nil || !bytes.Equal(got, huge) {
				t.Errorf("%s, %s: the entry has %d of %d bytes: %v", name, how, len(got), len(huge), err)
			}
		}
		wantHuge("alone")
		m.merge(first, second)
		wantHuge("merged")
	}
}
