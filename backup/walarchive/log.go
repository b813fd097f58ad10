// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package walarchive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"

	"keelson.io/keelson/backup/archive"
)

// Errors of the WAL archive. The text of an error says more.
var (
	// ErrDamaged says that a file is not what its name says: it is cut, changed, or another one.
	ErrDamaged = errors.New("the WAL archive is corrupt")
	// ErrGap says that entries are missing, although later ones are there.
	ErrGap = errors.New("the WAL archive has a gap")
	// ErrForked says that two files of one timeline disagree.
	ErrForked = errors.New("two machines have written different entries under one timeline, as happens when a machine is cloned")
	// ErrSealed says that a file is encrypted, and no key opens it.
	ErrSealed = archive.ErrNoKey
)

// damaged returns ErrDamaged for a file. what continues a sentence whose subject is the file.
func damaged(f *File, what string) error { return fmt.Errorf("%w: %s %s", ErrDamaged, f, what) }

func undecodable(f *File, err error) error {
	return damaged(f, fmt.Sprintf("cannot be decoded (%v)", err))
}

// Log is the WAL archive of a backup location.
type Log struct {
	folder archive.Place
	// Unseal decrypts files. In sets it to the keys of the location.
	Unseal Unseal
	// seen are the files of the last listing. They tell After where to begin.
	seen atomic.Pointer[Files]
	// expected are those of Expect.
	expected atomic.Pointer[Files]
}

// In returns the WAL archive in a location. It sends no request.
func In(place archive.Place) *Log {
	return &Log{folder: archive.LogOf(place), Unseal: archive.Unseal(place)}
}

// Files are files in the order of their timelines and first entries.
type Files []File

// List returns the files of all timelines. Other objects are ignored.
// The time grows with all files that a bucket with versions has had, so nothing calls List periodically.
func (l *Log) List(ctx context.Context) (Files, error) { return l.list(ctx, l.folder) }

// From returns the files of a timeline that begin with an entry or a later one.
func (l *Log) From(ctx context.Context, timeline archive.ID, first uint64) (Files, error) {
	prefix := fmt.Sprintf("%016x-", uint64(timeline))
	return l.list(ctx, archive.Part(l.folder, prefix, fmt.Sprintf("%s%012d", prefix, first)))
}

// After returns the files of a timeline from the last one that begins by the entry after an index, and perhaps some
// before. It looks further back, eight times as far with each listing, until it has found that file.
func (l *Log) After(ctx context.Context, timeline archive.ID, index uint64) (Files, error) {
	first := max(index, 1)
	if seen := l.seen.Load(); seen != nil {
		for _, f := range seen.Of(timeline).next(first - 1) {
			first = min(first, f.First())
		}
	}
	for back := uint64(4); ; back *= 8 {
		files, err := l.From(ctx, timeline, first)
		if err != nil || first == 1 || files.leadFrom(index) {
			return files, err
		}
		first -= min(back, first-1)
	}
}

// leadFrom says whether files have the entry after an index, or all end before it.
func (all Files) leadFrom(index uint64) bool {
	if len(all) == 0 {
		return false
	}
	return all.End().Last() <= index || len(all.next(index)) > 0
}

func (l *Log) list(ctx context.Context, part archive.Place) (Files, error) {
	objects, err := part.List(ctx)
	var all Files
	for _, o := range objects {
		if f, ok := ParseName(o.Name); ok {
			all = append(all, f)
			all[len(all)-1].Size = o.Size
		}
	}
	all.sort()
	if len(all) > 0 {
		l.seen.Store(new(slices.Clone(all)))
	}
	return all, err
}

func (all Files) sort() {
	slices.SortStableFunc(all, func(a, b File) int {
		return cmp.Or(cmp.Compare(a.After.Timeline, b.After.Timeline), cmp.Compare(a.First(), b.First()), cmp.Compare(a.Last(), b.Last()))
	})
}

// Expect tells l of files that somebody has listed. That saves After its search, and a Reader lists only what
// follows them.
func (l *Log) Expect(files Files) {
	l.seen.Store(&files)
	l.expected.Store(&files)
}

// Of returns the files of a timeline.
func (all Files) Of(timeline archive.ID) Files {
	return slices.DeleteFunc(slices.Clone(all), func(f File) bool { return f.After.Timeline != timeline })
}

// Timelines returns the timelines of the files.
func (all Files) Timelines() (ids []archive.ID) {
	for _, f := range all {
		ids = append(ids, f.After.Timeline)
	}
	return slices.Compact(ids)
}

func (all Files) set() map[File]bool {
	set := make(map[File]bool, len(all))
	for _, f := range all {
		set[f] = true
	}
	return set
}

// End returns the file that reaches furthest among those of one timeline, or nil.
func (all Files) End() (end *File) {
	for i := range all {
		if end == nil || all[i].Last() > end.Last() {
			end = &all[i]
		}
	}
	return end
}

// Stretches splits the files of one timeline at its gaps.
func (all Files) Stretches() (stretches []Files) {
	first := 0
	reach := uint64(0)
	for i, f := range all {
		if i > 0 && f.First() > reach+1 {
			stretches = append(stretches, all[first:i:i])
			first = i
		}
		reach = max(reach, f.Last())
	}
	if len(all) > 0 {
		stretches = append(stretches, all[first:])
	}
	return stretches
}

// Put stores a file of a Packer, reads it back, and compares it.
func (l *Log) Put(ctx context.Context, f File, data []byte) error {
	if err := l.folder.Put(ctx, f.Name(), bytes.NewReader(data)); err != nil {
		return err
	}
	return l.Verify(ctx, f)
}

// Verify compares the stored bytes of a file with its name. It needs no key. Errors: ErrDamaged, or one of the
// location.
func (l *Log) Verify(ctx context.Context, f File) error {
	return l.each(ctx, &f, func(part *File, stored io.Reader) error { return copyChecked(io.Discard, part, stored) })
}

// Remove removes a file.
func (l *Log) Remove(ctx context.Context, f File) error { return l.folder.Remove(ctx, f.Name()) }
