// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/klauspost/compress/zstd"

	"keelson.io/keelson/sqlstore/sqldb"
)

// Version is a write of a key, and the revision at which the next write of the key replaced it. End is 0 if there was
// no next write: the key stayed deleted.
type Version struct {
	sqldb.Row
	End int64
	// Withheld says that the content is not kept. Value is nil then, although the version is no deletion.
	Withheld bool
}

// errDamaged says that a block is not what was written.
var errDamaged = errors.New("a block of the object history is corrupt")

const (
	// blockBytes is the size at which a block is complete, before compression. To read one version, the whole block is
	// decompressed.
	blockBytes = 64 << 10
	// blockVersions is the number of versions for which a block may grow to largeBlockBytes. Most of the space and the
	// time goes into the first version of a block, and six Pods fill blockBytes.
	blockVersions   = 48
	largeBlockBytes = 512 << 10
	// blockWindow is how far back zstd looks for repetitions.
	blockWindow = 256 << 10
	// maxBlock bounds the memory that a damaged block can claim. No version is larger than the largest request.
	maxBlock = 1 << 30
)

// packer encodes and compresses versions. It is used by one goroutine at a time.
type packer struct {
	encoder  *zstd.Encoder
	raw      []byte
	versions int // in raw
}

func newPacker() *packer {
	// One goroutine and small tables: compaction is in no hurry, and memory matters.
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithLowerEncoderMem(true),
		zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(blockWindow))
	if err != nil {
		panic(fmt.Sprintf("past: zstd refuses constant options: %v", err)) // the options never change
	}
	return &packer{encoder: encoder, raw: make([]byte, 0, largeBlockBytes+largeBlockBytes/2)}
}

// size returns the bytes in the open block.
func (p *packer) size() int { return len(p.raw) }

// full says whether the open block is complete.
func (p *packer) full() bool {
	return len(p.raw) >= blockBytes && p.versions >= blockVersions || len(p.raw) >= largeBlockBytes
}

// add appends a version to the open block. The block has its own copy afterwards.
func (p *packer) add(v *Version) {
	p.versions++
	b := p.raw
	b = binary.AppendUvarint(b, uint64(len(v.Key)))
	b = append(b, v.Key...)
	for _, n := range []int64{v.Revision, v.Sub, v.End, v.CreateRevision, v.Version, v.Lease, v.Time} {
		b = binary.AppendVarint(b, n)
	}
	if v.Tombstone {
		p.raw = binary.AppendUvarint(b, 0)
		return
	}
	b = binary.AppendUvarint(b, uint64(len(v.Value))+1)
	p.raw = append(b, v.Value...)
}

// pack appends the compressed block to data, and begins the next one.
func (p *packer) pack(data []byte) []byte {
	data = p.encoder.EncodeAll(p.raw, data)
	p.raw, p.versions = p.raw[:0], 0
	return data
}

// unpack passes the versions of a block to fn. They refer to the memory of the whole block. Errors: errDamaged.
func unpack(decoder *zstd.Decoder, data []byte, fn func(v Version)) error {
	raw, err := decoder.DecodeAll(data, nil)
	if err != nil {
		return fmt.Errorf("%w: %w", errDamaged, err)
	}
	for len(raw) > 0 {
		r := reader{rest: raw}
		v := Version{Row: sqldb.Row{Key: r.bytes(r.uvarint())}}
		for _, n := range []*int64{&v.Revision, &v.Sub, &v.End, &v.CreateRevision, &v.Row.Version, &v.Lease, &v.Time} {
			*n = r.varint()
		}
		if size := r.uvarint(); size > 0 {
			v.Value = r.bytes(size - 1)
		} else {
			v.Tombstone = true
		}
		if r.failed {
			return errDamaged
		}
		fn(v)
		raw = r.rest
	}
	return nil
}

// reader reads the fields of a version.
type reader struct {
	rest   []byte
	failed bool
}

func (r *reader) uvarint() uint64 {
	n, size := binary.Uvarint(r.rest)
	return took(r, n, size)
}

func (r *reader) varint() int64 {
	n, size := binary.Varint(r.rest)
	return took(r, n, size)
}

// took moves past a number of size bytes, or records that there was none.
func took[T uint64 | int64](r *reader, n T, size int) T {
	if size <= 0 {
		r.failed, r.rest = true, nil
		return 0
	}
	r.rest = r.rest[size:]
	return n
}

func (r *reader) bytes(n uint64) []byte {
	if n > uint64(len(r.rest)) {
		r.failed, r.rest = true, nil
		return nil
	}
	b := r.rest[:n:n]
	r.rest = r.rest[n:]
	return b
}

// hashBytes is the size of a key's hash. A block has about 60 keys, so that one in a thousand lookups finds a key that
// the block lacks.
const hashBytes = 2

// appendHash adds the hash of a key to the hashes of a block. A lookup uses them to skip blocks without the key, whose
// data it then need not decompress.
func appendHash(hashes, key []byte) []byte {
	return binary.LittleEndian.AppendUint16(hashes, uint16(crc32.ChecksumIEEE(key)))
}

// mayHave says whether a block with these hashes can have a key.
func mayHave(hashes, key []byte) bool {
	hash := appendHash(nil, key)
	for chunk := range slices.Chunk(hashes, hashBytes) {
		if bytes.Equal(chunk, hash) {
			return true
		}
	}
	return false
}
