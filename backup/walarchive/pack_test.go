// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package walarchive

import (
	"encoding/binary"
	"errors"
	"math"
	"os"
	"path/filepath"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/backup/archive"
)

// TestFilesThatWereWrittenWrong has files whose bytes match the sum in their name. Each holds the entries 11 and 12,
// and one fault. The reader must stop before it passes on a wrong entry.
func TestFilesThatWereWrittenWrong(t *testing.T) {
	m := newMachine(t)
	addEntry := func(p *Packer, index uint64) { p.record(kindEntry, [3]uint64{index, 2, 0}, m.entry(index).GetData()) }
	addBytes := func(p *Packer, data []byte) { _, p.err = p.encoder.Write(data) }
	beginWith := func(p *Packer, start string, kind byte) {
		p.stored.Reset()
		p.encoder.Reset(&p.stored)
		addBytes(p, []byte(start))
		p.record(kind, [3]uint64{7, 11, 10}, make([]byte, len(Hash{})))
		addEntry(p, 11)
		addEntry(p, 12)
	}
	for name, test := range map[string]struct {
		spoil func(p *Packer)
		last  uint64
		err   error
	}{
		"no fault":                   {func(p *Packer) { beginWith(p, magic, kindHead) }, 12, nil},
		"a later format":             {func(p *Packer) { beginWith(p, "keelson log 2\n", kindHead) }, 10, archive.ErrNewer},
		"no head":                    {func(p *Packer) { beginWith(p, magic, kindCheck) }, 10, ErrDamaged},
		"another origin in the name": {func(p *Packer) { p.file.Before.Origin, p.file.After.Origin = 5, 5 }, 10, ErrDamaged},
		"another first hash":         {func(p *Packer) { p.file.Before.Hash[0]++ }, 10, ErrDamaged},
		"another last hash":          {func(p *Packer) { p.file.After.Hash[0]++ }, 11, ErrDamaged},
		"fewer entries than named":   {func(p *Packer) { p.file.After.Index++ }, 12, ErrDamaged},
		"more entries than named":    {func(p *Packer) { addEntry(p, 13) }, 12, nil},
		"a skipped entry":            {func(p *Packer) { addEntry(p, 14); p.file.After.Add(m.entry(14)) }, 12, ErrDamaged},
		"a record of an absurd size": {func(p *Packer) {
			addBytes(p, binary.AppendUvarint([]byte{kindCheck, 0, 0, 0}, math.MaxUint64))
			p.Add(m.entry(13))
		}, 12, ErrDamaged},
	} {
		p := NewPacker(nil)
		p.Begin(Begin(7, 10))
		p.Add(m.entry(11))
		p.Add(m.entry(12))
		test.spoil(p)
		f, data, err := p.End(12, noon)
		if err := errors.Join(err, m.Put(t.Context(), f, data)); err != nil {
			t.Fatal(err)
		}
		passed := uint64(10)
		if _, err := m.read(10, func(index uint64) { passed = index }); passed != test.last || !errors.Is(err, test.err) {
			t.Errorf("%s: read up to %d with %v, want %d with %v", name, passed, err, test.last, test.err)
		}
		if err := m.Remove(t.Context(), f); err != nil {
			t.Fatal(err)
		}
	}
}

// The file that led the reader to its position is gone, so no name contradicts the clone's file.
func TestReaderDoesNotContinueInAClone(t *testing.T) {
	m := newMachine(t)
	own, _ := m.pack(7, 1, 15)
	m.fork = 12
	m.put(11, 20)
	r := Reader{Log: m.Log, At: own.After, Entry: func(*raftpb.Entry, *File) error { return nil }}
	if err := r.Read(t.Context()); !errors.Is(err, ErrForked) || r.At != own.After {
		t.Errorf("read up to %d: %v", r.At.Index, err)
	}
}

// Each part has its own sum, so only the name of the merged file shows that they are the right parts.
func TestMergedFileMustMatchItsName(t *testing.T) {
	for name, change := range map[string]func(*File){
		"another beginning": func(f *File) { f.Before.Hash[0]++ },
		"another end":       func(f *File) { f.After.Index++ },
		"other parts":       func(f *File) { f.Sum[0]++ },
	} {
		m := newMachine(t)
		merged := m.merge(m.put(1, 10), m.put(11, 20))
		renamed := merged
		change(&renamed)
		if err := os.Rename(filepath.Join(m.dir, merged.Name()), filepath.Join(m.dir, renamed.Name())); err != nil {
			t.Fatal(err)
		}
		if err := m.Verify(t.Context(), renamed); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: got %v, want %v", name, err, ErrDamaged)
		}
	}
}
