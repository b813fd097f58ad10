// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package history

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"

	"keelson.io/keelson/ctl/source"
)

// spoolBytes is how much a Spool keeps in memory.
const spoolBytes = 4 << 20

// Spool holds values until a command has put them into order, in memory that does not grow with their size. The rest
// goes to a file without a name, under a key that only this process has: the values may be decrypted Secrets.
//
// Get may be called by several goroutines, but not while Put runs.
type Spool struct {
	dir   string
	held  []byte
	file  *os.File
	size  int64
	block cipher.Block
}

// Spooled is a value in a Spool.
type Spooled struct {
	offset int64 // in the memory, or spoolBytes more than that in the file
	// Size of the value, in bytes.
	Size int
}

// NewSpool returns a Spool whose file will be in --temp-dir. The caller closes it.
func (o *Reader) NewSpool() *Spool { return &Spool{dir: o.SourceFlags.TempDir} }

// Put adds a value.
func (s *Spool) Put(value []byte) (Spooled, error) {
	if len(s.held)+len(value) < spoolBytes {
		s.held = append(s.held, value...)
		return Spooled{offset: int64(len(s.held) - len(value)), Size: len(value)}, nil
	}
	if s.file == nil {
		if err := s.create(); err != nil {
			return Spooled{}, fmt.Errorf("can't create a temporary file in --temp-dir: %w", err)
		}
	}
	at := Spooled{offset: spoolBytes + s.size, Size: len(value)}
	encrypted := make([]byte, len(value))
	s.stream(at).XORKeyStream(encrypted, value)
	if _, err := s.file.WriteAt(encrypted, s.size); err != nil {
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
	if at.Size == 0 {
		return nil, nil
	} else if at.offset < spoolBytes {
		return slices.Clip(s.held[at.offset:][:at.Size]), nil
	}
	value := make([]byte, at.Size)
	if _, err := s.file.ReadAt(value, at.offset-spoolBytes); err != nil {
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
