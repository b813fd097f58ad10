// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package walarchive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/backup/archive"
)

// Marks are the positions that the names of files state.
type Marks map[Position]mark // by a position without its hash

type mark struct {
	hashes []Hash
	files  []*File
}

// Marks returns both ends of each file.
func (all Files) Marks() Marks {
	marks := Marks{}
	for i := range all {
		for _, p := range []Position{all[i].Before, all[i].After} {
			hash := p.Hash
			p.Hash = Hash{}
			marks[p] = mark{append(marks[p].hashes, hash), append(marks[p].files, &all[i])}
		}
	}
	return marks
}

// Check returns ErrForked if a name states another hash for a position.
func (m Marks) Check(p Position) error {
	hash := p.Hash
	p.Hash = Hash{}
	for i, stated := range m[p].hashes {
		if stated != hash {
			return fmt.Errorf("%w: at entry %d, %s conflicts with the other files", ErrForked, p.Index, m[p].files[i])
		}
	}
	return nil
}

// Reader reads the entries of a timeline in order. Read may be called again, for files that have come since.
type Reader struct {
	Log *Log
	// At is the last entry that was passed on. Before the first, only Timeline and Index are set. It may be saved, to
	// go on in another process.
	At Position
	// Entry gets each entry with the .log file that has it. It may keep both. An error ends Read before At moves.
	Entry func(e *raftpb.Entry, in *File) error
	// Check gets the hashes that the cluster has recorded. It may be nil. A hash may come twice.
	Check func(Check) error
	// Skipped gets the error of a file whose entries another file has, too. It may be nil.
	Skipped func(error)
}

// Read passes on the entries after At, up to the end of the files. Errors: ErrGap, ErrDamaged, ErrForked, ErrSealed,
// those of the callbacks, or one of the location.
func (r *Reader) Read(ctx context.Context) error {
	// A listing has all later files, and most readers need few of them.
	if expected := r.Log.expected.Load(); expected != nil {
		err := r.readFiles(ctx, expected.Of(r.At.Timeline))
		if err != nil && !mayBeMerged(err) && !isAboutFile(err) {
			return err
		}
	}
	for {
		all, err := r.Log.After(ctx, r.At.Timeline, r.At.Index)
		if err != nil {
			return err
		}
		err = r.readFiles(ctx, all)
		if !mayBeMerged(err) {
			return err
		}
		again, failed := r.Log.After(ctx, r.At.Timeline, r.At.Index)
		if failed != nil || !slices.ContainsFunc(again.next(r.At.Index), func(f File) bool { return !slices.Contains(all, f) }) {
			return err
		}
	}
}

// mayBeMerged says whether another listing may find missing entries. A leader merges files, and then removes them.
func mayBeMerged(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, ErrGap) }

// isAboutFile says whether another file with the same entries may be read after an error.
func isAboutFile(err error) bool {
	return errors.Is(err, ErrDamaged) || errors.Is(err, fs.ErrNotExist) || archive.IsUnreadable(err)
}

// next returns the files that have the entry after an index, the one that reaches furthest first.
func (all Files) next(after uint64) (found Files) {
	for _, f := range all {
		if f.First() <= after+1 && f.Last() > after {
			found = append(found, f)
		}
	}
	slices.SortStableFunc(found, func(a, b File) int { return cmp.Compare(b.Last(), a.Last()) })
	return found
}

// cursor walks through the files of one timeline. It looks at a file only while that may have the next entry.
type cursor struct {
	// current have the next entry, the one that reaches furthest first. later begin after it.
	current, later Files
}

// advance moves the cursor to the entry after an index.
func (c *cursor) advance(index uint64) {
	for len(c.later) > 0 && c.later[0].First() <= index+1 {
		c.current = append(c.current, c.later[0])
		c.later = c.later[1:]
	}
	c.current = c.current.next(index)
}

func (r *Reader) readFiles(ctx context.Context, all Files) error {
	marks := all.Marks()
	files := cursor{later: all}
	var problems []error // since the last file that was whole
	for end := all.End(); end != nil && r.At.Index < end.Last(); {
		files.advance(r.At.Index)
		if len(files.current) == 0 && problems != nil {
			return problems[0]
		} else if len(files.current) == 0 {
			return fmt.Errorf("%w: the entries %d to %d of the timeline %s are missing",
				ErrGap, r.At.Index+1, files.later[0].First()-1, r.At.Timeline)
		}
		next := &files.current[0]
		err := r.Log.each(ctx, next, func(part *File, stored io.Reader) error { return r.readPart(ctx, next, part, stored, marks) })
		if isAboutFile(err) {
			files.current = files.current[1:]
			problems = append(problems, err)
			continue
		} else if err != nil {
			return err
		}
		for _, problem := range problems {
			if r.Skipped != nil && errors.Is(problem, ErrDamaged) {
				r.Skipped(problem)
			}
		}
		problems = nil
	}
	return nil
}

func (r *Reader) readPart(ctx context.Context, holder, f *File, stored io.Reader, marks Marks) error {
	if f.Last() <= r.At.Index {
		return nil
	}
	content, err := r.Log.content(ctx, holder, f, stored)
	if err != nil {
		return err
	}
	at := f.Before
	compare := func() error {
		if at.Index == r.At.Index && at.Origin == r.At.Origin && at != r.At {
			return fmt.Errorf("%w: at entry %d, %s conflicts with the files before it", ErrForked, at.Index, f)
		}
		return cmp.Or(marks.Check(at), ctx.Err())
	}
	err = unpack(f, content, func(rec record) error {
		switch n := rec.numbers; {
		case rec.kind == kindCheck && r.Check != nil:
			return r.Check(Check{Revision: int64(n[0]), CompactRevision: int64(n[1]) - 1, HashKV: uint32(n[2])})
		case rec.kind != kindEntry:
			return nil
		case n[0] != at.Index+1 || n[0] > f.Last():
			return damaged(f, fmt.Sprintf("has the unexpected entry %d after entry %d", n[0], at.Index))
		case at == f.Before:
			if err := compare(); err != nil {
				return err
			}
		}
		e := &raftpb.Entry{Index: new(rec.numbers[0]), Term: new(rec.numbers[1]), Type: raftpb.EntryType(rec.numbers[2]).Enum(), Data: rec.data}
		if at.Add(e); at.Index == f.Last() && at != f.After {
			return damaged(f, "contains entries that do not match the hash in its name")
		}
		if err := compare(); err != nil || at.Index <= r.At.Index {
			return err
		}
		if err := r.Entry(e, f); err != nil {
			return err
		}
		r.At = at
		return nil
	})
	if err == nil && at != f.After {
		err = damaged(f, fmt.Sprintf("ends too early, at entry %d", at.Index))
	}
	return err
}

// Of returns the position from which on a snapshot needs the WAL archive.
func Of(m *archive.Manifest) Position { return Position{Timeline: m.Timeline, Index: m.RaftIndex} }
