// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package walarchive

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/klauspost/compress/zstd"
	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/backup/archive"
)

// The content of a .log file is magic, and then records. A record is a kind, three numbers, and the length and the
// bytes of its data. All numbers are unsigned varints. A reader skips the kinds that it does not know; a change that it
// must not skip gets another magic.
const magic = "keelson log 1\n"

const (
	kindHead  = iota + 1 // timeline, origin, index before the first entry; data: the hash there
	kindEntry            // index, term, raft's type; data: the entry's
	kindCheck            // revision, compacted revision + 1, HashKV
)

const (
	// FullBytes is the size of the entries from which on a file is full.
	FullBytes = 8 << 20
	// maxBytes bounds a record, and a file as it is stored. No request is larger.
	maxBytes = 1<<30 + FullBytes
	// window is how far back zstd looks for repetitions.
	window = 1 << 20
)

// Check is a hash that the cluster has computed at a compaction, as in sqlstore.HashResult.
type Check struct {
	Revision, CompactRevision int64
	HashKV                    uint32
}

// Seal encrypts what is written to its result, and Unseal decrypts.
type (
	Seal   func(io.Writer) (io.WriteCloser, error)
	Unseal func(io.Reader) (io.Reader, error)
)

// Packer makes files, one after the other, in memory. One goroutine uses it.
type Packer struct {
	seal    Seal
	encoder *zstd.Encoder
	sealed  io.WriteCloser // nil: not encrypted
	stored  bytes.Buffer
	file    File
	bytes   int
	err     error
}

// NewPacker returns a Packer. seal is nil for files that are not encrypted.
func NewPacker(seal Seal) *Packer {
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(window))
	if err != nil {
		panic(fmt.Sprintf("timeline: zstd refuses constant options: %v", err)) // the options never change
	}
	return &Packer{seal: seal, encoder: encoder}
}

// Begin begins a file whose first entry follows a position. The bytes of the last file are overwritten.
func (p *Packer) Begin(before Position) {
	p.stored.Reset()
	p.file = File{Before: before, After: before, Encrypted: p.seal != nil}
	p.bytes = 0
	p.err = nil
	p.sealed = nil
	p.encoder.Reset(&p.stored)
	if p.seal != nil {
		if p.sealed, p.err = p.seal(&p.stored); p.err != nil {
			return
		}
		p.encoder.Reset(p.sealed)
	}
	_, p.err = io.WriteString(p.encoder, magic)
	p.record(kindHead, [3]uint64{uint64(before.Timeline), before.Origin, before.Index}, before.Hash[:])
}

func (p *Packer) record(kind byte, numbers [3]uint64, data []byte) {
	head := append(make([]byte, 0, 1+4*binary.MaxVarintLen64), kind)
	for _, n := range append(numbers[:], uint64(len(data))) {
		head = binary.AppendUvarint(head, n)
	}
	for _, part := range [][]byte{head, data} {
		if p.err == nil {
			_, p.err = p.encoder.Write(part)
		}
	}
	p.bytes += len(head) + len(data)
}

// Add adds the next entry. End returns the errors.
func (p *Packer) Add(e *raftpb.Entry) {
	if e.GetIndex() != p.file.Last()+1 && p.err == nil {
		p.err = fmt.Errorf("cannot archive the WAL entry %d, because it does not follow entry %d", e.GetIndex(), p.file.Last())
	}
	p.record(kindEntry, [3]uint64{e.GetIndex(), e.GetTerm(), uint64(e.GetType())}, e.GetData())
	p.file.After.Add(e)
}

// AddCheck adds a hash, after the entry of its compaction or in a later file.
func (p *Packer) AddCheck(c Check) {
	p.record(kindCheck, [3]uint64{uint64(c.Revision), uint64(c.CompactRevision + 1), uint64(c.HashKV)}, nil)
}

// Full says whether the file should end.
func (p *Packer) Full() bool { return p.bytes >= FullBytes }

// End ends a file that has an entry. The arguments are those of File. The bytes are valid until the next Begin.
func (p *Packer) End(revision int64, at time.Time) (File, []byte, error) {
	err := errors.Join(p.err, p.encoder.Close())
	if err == nil && p.sealed != nil {
		err = p.sealed.Close()
	}
	if err == nil && p.file.Last() < p.file.First() {
		err = errors.New("a WAL archive file must contain at least one entry")
	}
	p.file.Revision = revision
	p.file.Time = at.UTC().Truncate(time.Millisecond)
	p.file.Sum = sumOf(p.stored.Bytes())
	p.file.Size = int64(p.stored.Len())
	return p.file, p.stored.Bytes(), err
}

// record is a record that was read.
type record struct {
	kind    byte
	numbers [3]uint64
	data    []byte
}

// unpack passes the records of a .log file to fn, after its head. fn may keep them.
func unpack(f *File, content io.Reader, fn func(record) error) error {
	return afterHead(f, content, func(r *bufio.Reader) error {
		for {
			rec, err := readRecord(r)
			if errors.Is(err, io.EOF) {
				return nil
			} else if err != nil {
				return undecodable(f, err)
			}
			if err := fn(rec); err != nil {
				return err
			}
		}
	})
}

// afterHead compares the head of a .log file with its name, and passes the rest to fn.
func afterHead(f *File, content io.Reader, fn func(rest *bufio.Reader) error) error {
	decoder, err := zstd.NewReader(content, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(window))
	if err != nil {
		return err
	}
	defer decoder.Close()
	r := bufio.NewReader(decoder)
	start := make([]byte, len(magic))
	if _, err := io.ReadFull(r, start); err != nil {
		return undecodable(f, err)
	} else if string(start) != magic {
		return fmt.Errorf("%s has an unknown format: %w", f, archive.ErrNewer)
	}
	rec, err := readRecord(r)
	switch b := f.Before; {
	case err != nil:
		return undecodable(f, err)
	case rec.kind != kindHead || rec.numbers[0] != uint64(b.Timeline):
		return damaged(f, fmt.Sprintf("belongs to the timeline %s", archive.ID(rec.numbers[0])))
	case rec.numbers != [3]uint64{uint64(b.Timeline), b.Origin, b.Index} || !bytes.Equal(rec.data, b.Hash[:]):
		return damaged(f, fmt.Sprintf("has the content of another file, which follows entry %d", rec.numbers[2]))
	}
	return fn(r)
}

// readRecord returns io.EOF only between two records.
func readRecord(r *bufio.Reader) (rec record, err error) {
	if rec.kind, err = r.ReadByte(); err != nil {
		return rec, err
	}
	var size uint64
	for _, n := range []*uint64{&rec.numbers[0], &rec.numbers[1], &rec.numbers[2], &size} {
		if err == nil {
			*n, err = binary.ReadUvarint(r)
		}
	}
	switch {
	case err != nil:
	case size > maxBytes:
		err = fmt.Errorf("a record has the impossible size of %d bytes", size)
	case size <= FullBytes:
		rec.data = make([]byte, size)
		_, err = io.ReadFull(r, rec.data)
	default: // the size alone claims no memory
		var data bytes.Buffer
		_, err = io.CopyN(&data, r, int64(size))
		rec.data = data.Bytes()
	}
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return rec, err
}
