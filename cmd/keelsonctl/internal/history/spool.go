// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package history

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"os"

	"keelson.io/keelson/cmd/keelsonctl/internal/source"
)

// spoolBytes is how much a Spool keeps in memory.
const spoolBytes = 16 << 20

// Spool holds values until a command has put them into order, in memory that does not grow with their size. The rest
// goes to a file without a name, under a key that only this process has: the values may be decrypted Secrets.
//
// Get may be called by several goroutines, but not while Put runs.
type Spool struct {
	dir   string
	held  int
	file  *os.File
	size  int64
	block cipher.Block
}

// Spooled is a value in a Spool.
type Spooled struct {
	value  []byte // nil: it is in the file
	offset int64
	// Size of the value, in bytes.
	Size int
}

// NewSpool returns a Spool whose file will be in --temp-dir. The caller closes it.
func (o *Reader) NewSpool() *Spool { return &Spool{dir: o.From.TempDir} }

// Put adds a value.
func (s *Spool) Put(value []byte) (Spooled, error) {
	if len(value) == 0 || s.held+len(value) <= spoolBytes {
		s.held += len(value)
		return Spooled{value: bytes.Clone(value), Size: len(value)}, nil // or it would hold its whole message
	}
	if s.file == nil {
		if err := s.create(); err != nil {
			return Spooled{}, fmt.Errorf("make a file in --temp-dir: %w", err)
		}
	}
	at, sealed := Spooled{offset: s.size, Size: len(value)}, make([]byte, len(value))
	s.stream(at).XORKeyStream(sealed, value)
	if _, err := s.file.WriteAt(sealed, at.offset); err != nil {
		return Spooled{}, source.SpaceError(err)
	}
	s.size += int64(len(value))
	return at, nil
}

func (s *Spool) create() (err error) {
	key := make([]byte, 32)
	_, _ = rand.Read(key) // never fails
	if s.block, err = aes.NewCipher(key); err != nil {
		return err
	}
	file, err := os.CreateTemp(s.dir, "keelsonctl-spool-")
	if err != nil {
		return err
	}
	if err := os.Remove(file.Name()); err != nil {
		return errors.Join(err, file.Close())
	}
	s.file = file
	return nil
}

// stream returns the cipher of a value. No two values have the same offset, and the counter has the other half.
func (s *Spool) stream(at Spooled) cipher.Stream {
	var iv [aes.BlockSize]byte
	binary.BigEndian.PutUint64(iv[:], uint64(at.offset))
	return cipher.NewCTR(s.block, iv[:])
}

// Get returns a value, which the caller must not change.
func (s *Spool) Get(at Spooled) ([]byte, error) {
	if at.value != nil || at.Size == 0 {
		return at.value, nil
	}
	value := make([]byte, at.Size)
	if _, err := s.file.ReadAt(value, at.offset); err != nil {
		return nil, err
	}
	s.stream(at).XORKeyStream(value, value)
	return value, nil
}

// Close frees the file.
func (s *Spool) Close() error {
	if s.file == nil {
		return nil
	}
	return s.file.Close()
}
