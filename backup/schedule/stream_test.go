// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package schedule

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"keelson.io/keelson/backup/archive"
)

// await returns the next element of a channel.
func await[T any](t *testing.T, c <-chan T) (element T) {
	t.Helper()
	select {
	case element = <-c:
	case <-time.After(time.Minute):
		t.Fatal("nothing has happened for a minute")
	}
	return element
}

// eventually waits for a condition.
func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !holds(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("gave up waiting until", what)
		}
	}
}

// stalling is a folder whose Put of a snapshot's data stands still until resume is closed, whatever its context says.
type stalling struct {
	archive.Backend
	begun, resume chan struct{}
}

// Put implements archive.Backend.
func (s stalling) Put(ctx context.Context, name string, r io.Reader) error {
	if strings.HasSuffix(name, ".db") {
		close(s.begun)
		<-s.resume
	}
	return s.Backend.Put(ctx, name, r)
}

// spillFile returns the path of the nameless file that holds the rest of a snapshot, or "".
func spillFile(t *testing.T) string {
	t.Helper()
	open, err := filepath.Glob("/proc/self/fd/*")
	if err != nil || len(open) == 0 {
		t.Skip("this system does not list open files")
	}
	for _, link := range open {
		if name, err := os.Readlink(link); err == nil && strings.HasSuffix(name, ".tmp (deleted)") {
			return link
		}
	}
	return ""
}

// stalledSnapshot is a snapshot in etcd's format whose location hangs.
type stalledSnapshot struct {
	*fixture
	place  archive.Place
	folder stalling
	ended  chan error
}

const lastValue = "password=tangerine0"

// stall begins a snapshot, and returns when its location hangs.
func (f *fixture) stall() *stalledSnapshot {
	f.Helper()
	f.Format = archive.FormatEtcd
	f.put("large", make([]byte, 1<<20)) // more than is buffered on the way
	f.put("secret", []byte(lastValue))
	place, err := f.Location.Open(f.Context(), f.Clock)
	if err != nil {
		f.Fatal(err)
	}
	s := &stalledSnapshot{f, place, stalling{place, make(chan struct{}), make(chan struct{})}, make(chan error, 1)}
	go func() {
		_, err := Once(f.Context(), f.Options, place.With(s.folder))
		s.ended <- err
	}()
	await(f.T, s.folder.begun)
	return s
}

// writeMuch writes more than a snapshot may keep in the -wal file, and waits until that file is emptied again.
func (s *stalledSnapshot) writeMuch() {
	s.Helper()
	value := append([]byte("k8s:enc:"), make([]byte, 1<<20)...) // stays whole
	for range 140 {
		s.put("noise", value)
	}
	eventually(s.T, "the -wal file is emptied", func() bool {
		if _, err := s.Store.Persist(s.Context()); err != nil {
			s.Fatal(err)
		}
		stats := s.Store.Stats().DB
		return !stats.WALKept && stats.WALBytes < 100<<20
	})
}

// finish lets the location go on, and returns the snapshot's error.
func (s *stalledSnapshot) finish() error {
	s.Helper()
	close(s.folder.resume)
	return await(s.T, s.ended)
}

// TestStreamNeedsNoSpace looks at the disk while a snapshot is stored.
func TestStreamNeedsNoSpace(t *testing.T) {
	f := newFixture(t)
	f.free = 100_000
	s := f.stall()
	if used := f.size(f.Options.TempDir); used > 0 || spillFile(t) != "" {
		t.Errorf("there is a temporary file, and %d bytes are in TempDir", used)
	}
	if err := s.finish(); err != nil {
		t.Error(err)
	}
	f.want(1)
}

// TestStreamOnShortDisk must name the data's disk as the cause, and not the location.
func TestStreamOnShortDisk(t *testing.T) {
	f := newFixture(t)
	f.Format, f.free, f.ReserveBytes = archive.FormatEtcd, 1<<20, 2<<20
	if _, err := f.try(t.Context()); archive.Reason(err) != "no_space" {
		t.Errorf("the attempt ends with %v", err)
	}
}

// TestWritesBesideHungLocation checks that writes pass, that the -wal file does not keep them, and that the snapshot
// is whole when the location is back.
func TestWritesBesideHungLocation(t *testing.T) {
	s := newFixture(t).stall()
	s.writeMuch()
	if err := s.finish(); err != nil {
		t.Fatal(err)
	}
	all, err := archive.List(t.Context(), s.place)
	if err != nil || len(all) != 1 {
		t.Fatalf("the list is %+v: %v", all, err)
	}
	source, err := archive.Find(t.Context(), s.place, all[0].Name)
	if err != nil {
		t.Fatal(err)
	}
	file, err := source.Open(t.Context(), archive.OpenOptions{TempDir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	m, err := file.Verify(t.Context())
	if err := errors.Join(err, file.Close()); err != nil || m.Objects() != 2 {
		t.Errorf("the snapshot is %+v: %v", m, err)
	}
}

// TestBitFlipsInSpilledRest changes the file in which the rest of a snapshot waits for a hung location.
func TestBitFlipsInSpilledRest(t *testing.T) {
	s := newFixture(t).stall()
	s.writeMuch()
	path := spillFile(t)
	data, err := os.ReadFile(path)
	if err != nil || !bytes.Contains(data, []byte(lastValue)) {
		t.Fatalf("the file %q lacks the value: %v", path, err)
	}
	data[bytes.Index(data, []byte(lastValue))] ^= 1
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := s.finish(); err == nil || !strings.Contains(err.Error(), "other bytes than were written") {
		t.Errorf("the snapshot ends with %v", err)
	}
	if left := s.size(s.Location.Dir); left > 0 {
		t.Errorf("%d bytes are left in the location", left)
	}
	if err := s.Store.Corruption(); err != nil {
		t.Errorf("the store counts as corrupt: %v", err)
	}
}

// TestReserveDuringHungStream fills the disk while the location hangs. The snapshot must give back its space at once.
func TestReserveDuringHungStream(t *testing.T) {
	f, full := newFixture(t), make(chan struct{})
	f.fillDisk(full)
	s := f.stall()
	s.writeMuch()
	if spillFile(t) == "" {
		t.Error("the rest was not moved")
	}
	close(full)
	eventually(t, "the temporary file is gone", func() bool { return spillFile(t) == "" })
	if err := s.finish(); !errors.Is(err, archive.ErrNoSpace) {
		t.Errorf("the snapshot ends with %v", err)
	}
}
