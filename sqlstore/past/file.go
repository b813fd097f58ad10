// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"keelson.io/keelson/internal/fsutil"
)

// A file has blocks of one compaction, one after the other. Only the catalogue knows where they begin. The file is
// removed with the last of its blocks, so nothing of an expired version has to be erased.
//
// A file for each resource would make 86,400 files a day with 300 resources, and cost a sync each. So the resources
// that have little in a compaction share one file.

const (
	// maxOwnFiles is about the number of files that resources can have for themselves, because each such file takes at
	// least that part of the history. With 1 GiB, a resource needs more than 64 KiB in a compaction.
	maxOwnFiles = 1 << 14
	// diskBlockBytes is the space that the smallest file takes.
	diskBlockBytes = 4 << 10
)

// location says where a block is in the files of its compaction.
type location struct {
	shared           bool
	position, length int64
	crc              uint32
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// fileName returns the name of the file with blocks of a resource. Clients choose the names of resources, so these may
// be unfit for a file.
func fileName(revision int64, resource string, shared bool) string {
	if shared {
		return fmt.Sprintf("%d-shared.zst", revision)
	}
	hash := sha256.Sum256([]byte(resource))
	return fmt.Sprintf("%d-%x.zst", revision, hash[:8])
}

// filer writes the blocks of one compaction to its files.
type filer struct {
	opts     *Options
	revision int64
	sizes    map[string]int64 // of the blocks so far, by resource
	unsynced map[string]bool  // by name
}

func newFiler(opts *Options, revision int64) *filer {
	return &filer{opts: opts, revision: revision, sizes: map[string]int64{}, unsynced: map[string]bool{}}
}

// shares says whether the next blocks of a resource go to the shared file. Secrets never do, because they must be gone
// as soon as they are cut. Neither does a resource that expires at another time than the shared file.
func (f *filer) shares(resource string) bool {
	retention := &f.opts.Retention
	if resource == secrets || retention.Of(resource) != retention.Age {
		return false
	}
	return f.sizes[resource] <= max(retention.Bytes/maxOwnFiles, diskBlockBytes)
}

// write appends the data of blocks to their files, and sets their locations.
func (f *filer) write(blocks []block) error {
	if len(blocks) == 0 {
		return nil
	}
	for i := range blocks {
		f.sizes[blocks[i].resource] += int64(len(blocks[i].data))
	}
	byFile := map[string][]*block{}
	for i := range blocks {
		b := &blocks[i]
		b.location = location{shared: f.shares(b.resource), length: int64(len(b.data)), crc: crc32.Checksum(b.data, castagnoli)}
		name := fileName(f.revision, b.resource, b.shared)
		byFile[name] = append(byFile[name], b)
	}
	if err := os.MkdirAll(Dir(f.opts.Path), 0o700); err != nil {
		return err
	}
	return inDir(f.opts.Path, func(dir *os.Root) error {
		for name, blocks := range byFile {
			f.unsynced[name] = true
			if err := appendBlocks(dir, name, blocks); err != nil {
				return err
			}
		}
		return nil
	})
}

func appendBlocks(dir *os.Root, name string, blocks []*block) (err error) {
	file, err := dir.OpenFile(name, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	position, err := file.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	out := fsutil.PacedUncached(file)
	for _, b := range blocks {
		if _, err := out.Write(b.data); err != nil {
			return err
		}
		b.position = position
		position += b.length
	}
	return nil
}

// sync makes the written blocks durable. Files that have expired meanwhile need no sync.
func (f *filer) sync() error {
	if len(f.unsynced) == 0 {
		return nil
	}
	defer clear(f.unsynced)
	for name := range f.unsynced {
		if err := inFile(f.opts.Path, name, (*os.File).Sync); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	dir := Dir(f.opts.Path)
	return errors.Join(fsutil.Sync(dir), fsutil.Sync(filepath.Dir(dir)))
}

// inFile runs fn with a file of a history. The file is always opened for writing, too, because the member takes a
// reader of its files for a program that copies them (package copywatch).
func inFile(path, name string, fn func(*os.File) error) error {
	return inDir(path, func(dir *os.Root) error {
		file, err := dir.OpenFile(name, os.O_RDWR, 0)
		if err != nil {
			return err
		}
		return errors.Join(fn(file), file.Close())
	})
}

// readBlock returns the compressed block at a location. Errors: errDamaged if the file is missing, too short or has
// other bytes. The other errors of the file may pass.
func readBlock(path, name string, at location) ([]byte, error) {
	if at.length < 0 || at.length > maxBlock {
		return nil, errDamaged
	}
	data := make([]byte, at.length)
	err := inFile(path, name, func(file *os.File) error {
		_, err := file.ReadAt(data, at.position)
		return err
	})
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, io.EOF):
		return nil, fmt.Errorf("%w: %s is missing or too short", errDamaged, name)
	case err != nil:
		return nil, fmt.Errorf("cannot read a file of the object history in %s: %w", Dir(path), err)
	case crc32.Checksum(data, castagnoli) != at.crc:
		return nil, fmt.Errorf("%w: %s has the wrong checksum at byte %d", errDamaged, name, at.position)
	}
	return data, nil
}
