// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package salvage

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io/fs"
	"os"
	"slices"
	"syscall"

	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/sqldb"
)

const (
	maxPageBytes = 64 << 10
	// maxCopies bounds the copies of a top page that are tried, because each try may read the whole file.
	maxCopies = 32
)

// File is an open bbolt file, which may be corrupt.
type File struct {
	// Highest is the highest revision on any page.
	Highest int64

	pages
	file *os.File
	meta *meta // the one that bbolt would take, or nil
	// first is the lowest key of a row on any page. tops begin with it, and the one that reaches furthest is first.
	first []byte
	tops  []top
	// copies are from all pages that are or were the top of the buckets, the newest first.
	copies  []*parts
	extents []extent // once they are needed
}

// top is a page that may be the top of the rows.
type top struct {
	page   uint64
	reach  int64 // the revision of its last key
	isLeaf bool
}

// meta is a meta page with a right checksum.
type meta struct {
	pageBytes               int
	root, pages, generation uint64
}

// Open reads all pages of a file. A missing file counts as empty. Errors: boltfile.ErrInUse, and those of ctx and of
// the file system.
func Open(ctx context.Context, path string) (*File, error) {
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return new(File), nil
	} else if err != nil {
		return nil, err
	}
	f := &File{file: file, pages: pages{from: file}}
	info, err := file.Stat()
	if errors.Is(syscall.Flock(int(file.Fd()), syscall.LOCK_SH|syscall.LOCK_NB), syscall.EWOULDBLOCK) {
		err = fmt.Errorf("can't read the bbolt file %s: %w. Stop etcd first, or pass a snapshot instead", path, boltfile.ErrInUse)
	}
	if err == nil {
		err = f.survey(ctx, info.Size())
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// Close lets an etcd open the file.
func (f *File) Close() { _ = f.file.Close() } // it was only read

func (f *File) survey(ctx context.Context, size int64) error {
	f.findMeta()
	f.count = uint64(size) / uint64(f.size)
	var roots []uint64
	err := f.eachNode(ctx, func(id uint64, n *node) {
		first := n.elements[0].key
		if string(first) == firstBucket && len(roots) < maxCopies*maxCopies {
			roots = append(roots, id)
		}
		if reach := revisionOf(n.elements[len(n.elements)-1].key); reach > 0 && revisionOf(first) > 0 {
			f.Highest = max(f.Highest, reach)
			f.addTop(first, top{id, reach, n.isLeaf})
		}
	})
	if err != nil {
		return err
	}
	for _, root := range roots {
		p, err := f.readParts(ctx, root)
		if IsDamage(err) {
			continue
		} else if err != nil {
			return err
		}
		f.copies = append(f.copies, p)
		slices.SortStableFunc(f.copies, func(a, b *parts) int { return cmp.Compare(b.AppliedIndex, a.AppliedIndex) })
		f.copies = f.copies[:min(len(f.copies), maxCopies)]
	}
	return nil
}

// preferCopiesOf drops the copies that don't know a member, unless none does. After a restore, a free page may still be
// that of the former cluster, whose higher index would make it look like the newest copy.
func (f *File) preferCopiesOf(member uint64) {
	own := slices.DeleteFunc(slices.Clone(f.copies), func(p *parts) bool {
		return !slices.ContainsFunc(p.Members, func(m sqldb.MemberChange) bool { return m.Member.ID == member })
	})
	if len(own) > 0 {
		f.copies = own
	}
}

func (f *File) addTop(first []byte, t top) {
	if f.first == nil || bytes.Compare(first, f.first) < 0 {
		f.first = bytes.Clone(first)
		f.tops = nil
	}
	if bytes.Equal(first, f.first) {
		f.tops = append(f.tops, t)
		slices.SortStableFunc(f.tops, func(a, b top) int { return cmp.Compare(b.reach, a.reach) })
		f.tops = f.tops[:min(len(f.tops), maxCopies)]
	}
}

// findMeta sets the meta page, and the size of pages, which is that of the machine that has made the file.
func (f *File) findMeta() {
	f.meta = f.readMeta(0)
	for at := blockBytes; at <= maxPageBytes; at *= 2 {
		second := f.readMeta(at)
		if second == nil || second.pageBytes != at {
			continue
		}
		if f.meta == nil || second.generation > f.meta.generation {
			f.meta = second
		}
	}
	f.size = blockBytes
	if f.meta != nil {
		f.size = f.meta.pageBytes
	}
}

func (f *File) readMeta(at int) *meta {
	const summed = 56
	b := make([]byte, summed+8)
	if _, err := f.from.ReadAt(b, int64(at+headerBytes)); err != nil {
		return nil
	}
	sum := fnv.New64a()
	sum.Write(b[:summed])
	m := &meta{pageBytes: int(little.Uint32(b[8:])), root: little.Uint64(b[16:]), pages: little.Uint64(b[40:]), generation: little.Uint64(b[48:])}
	if sum.Sum64() != little.Uint64(b[summed:]) || m.pageBytes < blockBytes || m.pageBytes > maxPageBytes {
		return nil
	}
	return m
}

// eachNode passes all nodes with elements to fn, also those on free pages.
func (f *File) eachNode(ctx context.Context, fn func(id uint64, n *node)) error {
	for id := uint64(metaPages); id < f.count && ctx.Err() == nil; id++ {
		switch n, err := f.node(id); {
		case IsDamage(err):
		case err != nil:
			return err
		case len(n.elements) > 0:
			fn(id, n)
		}
	}
	return ctx.Err()
}

// revisionOf returns the revision in the key of a row, or 0 for another key. The zero after the underscore
// tells it from the name of a user.
func revisionOf(key []byte) int64 {
	const plain, tombstone = 17, 18
	hasLength := len(key) == plain || len(key) == tombstone
	if !hasLength || key[8] != '_' || key[9] != 0 {
		return 0
	}
	return int64(binary.BigEndian.Uint64(key))
}
