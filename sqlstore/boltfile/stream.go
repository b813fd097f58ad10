// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package boltfile

import (
	"bufio"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/sqlstore/sqldb"
)

// Stream is the content of a copy for a reader of any speed. While the copy is open, the database's -wal file grows
// with each write. If it grows too much before the end, Stream moves the rest to a file on disk and closes the copy.
//
// The rest is moved in parts, and a Read waits for one of them at most. It takes what is on disk first, then the next
// pages of the copy.
//
// The bytes are hashed on their way to the disk, and again on their way back. If the disk has changed them, the reader
// gets an error in place of the last ones, so it never has the whole content.
type Stream struct {
	copy    *sqldb.Copy
	size    int64 // of the content, in bytes
	disk    *Disk
	closed  chan struct{}
	given   prefix                 // what Read has given of the file on disk
	synced  atomic.Pointer[prefix] // what Read may give of it
	dropped atomic.Bool            // its space was freed

	mu    sync.Mutex    // held for rest, and while a part is moved
	rest  *bufio.Reader // the content that was not moved
	moved *os.File      // has no name in its directory; nil: nothing was moved
	sum   hash.Hash32   // of what was moved
	lost  error         // why a part that was moved can't be read
	err   error         // of moving the rest
}

// prefix describes the first bytes of a file.
type prefix struct {
	size int64
	sum  uint32
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// copyTime is how long a reader may keep the copy open. A quiet store takes days to fill the -wal file, and can't erase
// deleted rows while a copy is open.
const copyTime = 5 * time.Minute

// Disk is where a Stream may move its rest.
type Disk struct {
	Dir          string
	ReserveBytes uint64 // stay free
	// Short returns a channel that is closed when the store needs the space. The reader then gets sqldb.ErrDiskShort.
	Short func() <-chan struct{}
	// Clock may be nil. With a clock, the rest is also moved if the reader takes more than five minutes.
	Clock clockwork.Clock
}

// NewStream returns the content of a copy: the copy itself, which is a keelson database, or its File. The content has
// size bytes. Close closes the copy. If disk is nil, the rest is not moved, and a slow reader gets
// sqldb.ErrCopyTooSlow.
func NewStream(cp *sqldb.Copy, content io.Reader, size int64, disk *Disk) *Stream {
	s := &Stream{
		copy: cp, size: size, disk: disk, closed: make(chan struct{}),
		rest: bufio.NewReaderSize(content, readBytes), sum: crc32.New(castagnoli),
	}
	s.synced.Store(&prefix{})
	if disk == nil {
		return s
	}
	go func() {
		if s.awaitSlowReader() {
			s.move()
			s.keep(s.disk.Short())
		}
	}()
	return s
}

// awaitSlowReader returns true when the rest must be moved, and false after Close.
func (s *Stream) awaitSlowReader() bool {
	var timeout <-chan time.Time
	if s.disk.Clock != nil {
		timer := s.disk.Clock.NewTimer(copyTime)
		defer timer.Stop()
		timeout = timer.Chan()
	}
	select {
	case <-s.copy.Late():
		return true
	case <-timeout:
		return true
	case <-s.closed:
		return false
	}
}

// Read implements io.Reader. It returns the errors of the copy, and that of a disk that has lost or changed a part of
// the rest.
func (s *Stream) Read(p []byte) (int, error) {
	if s.given.size == s.synced.Load().size {
		s.mu.Lock()
		defer s.mu.Unlock()
	}
	if synced := *s.synced.Load(); s.given.size < synced.size {
		return s.readMoved(p, synced)
	}
	if s.lost != nil {
		return 0, s.lost
	}
	n, err := s.rest.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		err = errors.Join(err, s.err)
	}
	return n, err
}

// readMoved reads from the file on disk, and compares the sums when it reaches the end of what is synced.
func (s *Stream) readMoved(p []byte, synced prefix) (int, error) {
	p = p[:min(int64(len(p)), synced.size-s.given.size)]
	_, err := s.moved.ReadAt(p, s.given.size)
	if s.dropped.Load() {
		return 0, sqldb.ErrDiskShort
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return 0, err
	}
	given := prefix{s.given.size + int64(len(p)), crc32.Update(s.given.sum, castagnoli, p)}
	isCutShort := err != nil
	isChanged := given.size == synced.size && given.sum != synced.sum
	if isCutShort || isChanged {
		return 0, fmt.Errorf("a temporary file of the snapshot returned other bytes than were written. Check the disk of %s", s.disk.Dir)
	}
	s.given = given
	return len(p), nil
}

// move moves the rest. After an error, what could not be moved is still read from the copy.
func (s *Stream) move() {
	f, err := os.CreateTemp(s.disk.Dir, "snapshot-*.tmp")
	if err == nil {
		err = os.Remove(f.Name())
	}
	if !s.own(f) {
		_ = f.Close() // nobody reads it
		return
	}
	for err == nil {
		err = s.movePart()
	}
	if errors.Is(err, io.EOF) {
		err = s.copy.Close()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = noSpace(err)
}

// own takes the file for the rest. It returns false after Close, which would not close the file any more.
func (s *Stream) own(f *os.File) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-s.closed:
		return false
	default:
		s.moved = f
		return true
	}
}

// movePart moves the next part, and returns io.EOF after the last.
func (s *Stream) movePart() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	size, err := writePart(s.moved, s.sum, s.rest, s.size, s.disk.ReserveBytes)
	if syncErr := s.moved.Sync(); syncErr != nil {
		// The kernel drops data that it could not write, so the part is lost.
		s.lost = fmt.Errorf("backend: %w", syncErr)
		return s.lost
	}
	s.synced.Store(&prefix{s.synced.Load().size + size, s.sum.Sum32()})
	return err
}

// keep returns after Close. If short is closed before, it frees the space of what was moved.
func (s *Stream) keep(short <-chan struct{}) {
	select {
	case <-s.closed:
	case <-short:
		s.dropped.Store(true)
		_ = s.moved.Truncate(0) // fails if there is no file, or no longer
	}
}

// Close closes the copy and frees the space on the disk. It may be called again, and beside Read.
func (s *Stream) Close() error {
	err := s.copy.Close() // ends a move
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-s.closed:
		return nil
	default:
		close(s.closed)
	}
	if s.moved != nil {
		err = errors.Join(err, s.moved.Close())
	}
	return err
}
