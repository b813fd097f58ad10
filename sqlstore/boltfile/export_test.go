// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package boltfile

import "os"

// Move does what a Stream does when the -wal file has grown too much.
func (s *Stream) Move() { s.move() }

// Moved returns the file to which the rest was moved.
func (s *Stream) Moved() *os.File { return s.moved }

// Keep does what a Stream does after Move. It returns the size of the file that is left.
func (s *Stream) Keep(short <-chan struct{}) (int64, error) {
	s.keep(short)
	info, err := s.moved.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}
