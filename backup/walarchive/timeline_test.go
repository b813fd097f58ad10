// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package walarchive

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/backup/archive"
)

var noon = time.Date(2026, 12, 19, 12, 0, 0, 0, time.UTC)

// machine writes files of the timeline 7. Its entries from fork on are its own.
type machine struct {
	testing.TB
	*Log
	dir  string
	fork uint64
}

func newMachine(t testing.TB) machine {
	dir := t.TempDir()
	place, err := archive.Location{Dir: dir}.Open(t.Context(), clockwork.NewRealClock())
	if err != nil {
		t.Fatal(err)
	}
	log := In(place)
	return machine{t, log, filepath.Join(dir, archive.LogFolder), 1 << 60}
}

func (m machine) entry(index uint64) *raftpb.Entry {
	return &raftpb.Entry{Index: new(index), Term: new(uint64(2)), Data: fmt.Append(nil, index, index >= m.fork)}
}

func (m machine) pack(timeline archive.ID, first, last uint64) (File, []byte) {
	at := Begin(timeline, 0)
	p := NewPacker(nil)
	for at.Index+1 < first {
		at.Add(m.entry(at.Index + 1))
	}
	p.Begin(at)
	for i := first; i <= last; i++ {
		p.Add(m.entry(i))
	}
	p.AddCheck(Check{Revision: int64(last), CompactRevision: -1, HashKV: 9})
	f, data, err := p.End(int64(last), noon.Add(time.Duration(last)*time.Second))
	if err != nil {
		m.Fatal(err)
	}
	return f, data
}

func (m machine) put(first, last uint64) File {
	f, data := m.pack(7, first, last)
	if err := m.Put(m.Context(), f, data); err != nil {
		m.Fatal(err)
	}
	return f
}

func (m machine) write(f File, data []byte) {
	if err := os.WriteFile(filepath.Join(m.dir, f.Name()), data, 0o600); err != nil {
		m.Fatal(err)
	}
}

func (m machine) merge(parts ...File) File {
	merged, err := m.Merge(m.Context(), parts)
	for _, f := range parts {
		err = errors.Join(err, m.Remove(m.Context(), f))
	}
	if err != nil {
		m.Fatal(err)
	}
	return merged
}

// read returns the last index that was read. during is called at each entry.
func (m machine) read(after uint64, during func(index uint64)) (uint64, error) {
	r := Reader{Log: m.Log, At: Position{Timeline: 7, Index: after}}
	r.Entry = func(e *raftpb.Entry, _ *File) error {
		if after++; e.GetIndex() != after || !bytes.HasPrefix(e.GetData(), fmt.Append(nil, after, " ")) {
			m.Errorf("entry %d is %v", after, e)
		}
		if during != nil {
			during(after)
		}
		return nil
	}
	err := r.Read(m.Context())
	return r.At.Index, err
}

// TestOverlaps has leaders that cut the same entries at random places, and merge some files.
func TestOverlaps(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for range 10 {
		m := newMachine(t)
		reach := uint64(0)
		for reach < 40 {
			first := reach + 1 - rng.Uint64N(min(reach, 5)+1)
			middle := first + rng.Uint64N(5)
			a := m.put(first, middle)
			b := m.put(middle+1, max(reach, middle)+1+rng.Uint64N(5))
			if reach = b.Last(); rng.IntN(2) == 0 {
				m.merge(a, b)
			}
		}
		if last, err := m.read(rng.Uint64N(40), nil); err != nil || last != reach {
			t.Fatalf("read up to %d of %d: %v", last, reach, err)
		}
	}
}

// TestBadFiles spoils the second of three files.
func TestBadFiles(t *testing.T) {
	for name, test := range map[string]struct {
		spoil func(m machine, f File, data []byte)
		last  uint64
		err   error
	}{
		"missing": {func(m machine, f File, _ []byte) { _ = m.Remove(m.Context(), f) }, 10, ErrGap},
		"cut":     {func(m machine, f File, data []byte) { m.write(f, data[:len(data)-1]) }, 10, ErrDamaged},
		"empty":   {func(m machine, f File, _ []byte) { m.write(f, nil) }, 10, ErrDamaged},
		"twice":   {func(m machine, f File, data []byte) { m.write(f, append(data, data...)) }, 10, ErrDamaged},
		"changed": {func(m machine, f File, data []byte) { m.write(f, append([]byte{1}, data[1:]...)) }, 10, ErrDamaged},
		"changed, beside another leader's": {func(m machine, f File, _ []byte) {
			m.write(f, nil)
			m.put(9, 15)
			m.put(16, 22)
		}, 30, nil},
		"of another timeline, with its sum": {func(m machine, f File, _ []byte) {
			_ = m.Remove(m.Context(), f)
			other, data := m.pack(8, 11, 20)
			f.Sum = other.Sum
			m.write(f, data)
		}, 10, ErrDamaged},
		"beside a clone's that is not read": {func(m machine, _ File, _ []byte) {
			m.fork = 12
			m.put(11, 14)
		}, 13, ErrForked},
		"cut after its merge": {func(m machine, f File, _ []byte) {
			merged := m.merge(f, m.put(21, 30))
			_ = os.Truncate(filepath.Join(m.dir, merged.Name()), 2100)
		}, 20, ErrDamaged},
	} {
		m := newMachine(t)
		m.put(1, 10)
		m.put(11, 20)
		m.put(21, 30)
		f, data := m.pack(7, 11, 20)
		test.spoil(m, f, data)
		if last, err := m.read(0, nil); last != test.last || !errors.Is(err, test.err) {
			t.Errorf("%s: read up to %d: %v", name, last, err)
		}
	}
}

func TestMergeWhileReading(t *testing.T) {
	m := newMachine(t)
	files := []File{m.put(1, 10), m.put(11, 20), m.put(21, 30)}
	if last, err := m.read(0, func(index uint64) {
		if index == 5 {
			m.merge(files...)
		}
	}); last != 30 || err != nil {
		t.Errorf("read up to %d: %v", last, err)
	}
}

func TestPeriods(t *testing.T) {
	m := newMachine(t)
	c := Contents{}
	for _, span := range [][2]uint64{{1, 10}, {11, 20}, {31, 40}, {51, 60}} {
		f, _ := m.pack(7, span[0], span[1])
		c.Files = append(c.Files, f)
	}
	for _, index := range []uint64{5, 15, 25, 30} {
		s := &archive.Manifest{Timeline: 7}
		s.RaftIndex = index
		s.Time = noon.Add(time.Duration(index) * time.Second)
		c.Snapshots = append(c.Snapshots, s)
	}
	var got []uint64
	for _, p := range c.Periods() {
		got = append(got, p.From().Index, p.To().Index)
	}
	if fmt.Sprint(got) != "[5 20 25 25 30 40]" {
		t.Errorf("the periods are %v", got)
	}
}

func FuzzFile(f *testing.F) {
	file, data := newMachine(f).pack(7, 1, 3)
	f.Add(file.Name(), data)
	f.Fuzz(func(t *testing.T, name string, data []byte) {
		file, ok := ParseName(name)
		if ok && file.Name() != name {
			t.Errorf("%s is read as %s", name, file.Name())
		}
		if err := unpack(&file, bytes.NewReader(data), func(record) error { return nil }); err != nil && !errors.Is(err, ErrDamaged) && !errors.Is(err, archive.ErrNewer) {
			t.Error(err)
		}
	})
}
