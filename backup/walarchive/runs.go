// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package walarchive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"time"

	"keelson.io/keelson/backup/archive"
)

const (
	// mergeSpan is the time whose files become one. Two days are then one page of an S3 listing.
	mergeSpan = 30 * time.Minute
	// smallBytes is the size up to which a file is merged.
	smallBytes = 4 << 20
	// mergedBytes bounds the files that become one.
	mergedBytes = 64 << 20
)

// merge merges the small files of the timeline, except those of the last span.
func (k *Keeper) merge(ctx context.Context, done *Tidied) error {
	files := done.Contents.Files.Of(k.Timeline)
	if _, err := files.Fork(); err != nil || k.locked() {
		return nil // Expire and Tidy say so
	}
	log := In(k.Place)
	files, err := k.finishMerges(ctx, log, files)
	if err != nil {
		return err
	}
	span := mergeSpan
	if k.Retention > 0 {
		span = min(span, k.Retention.maxStep())
	}
	whole := slices.DeleteFunc(slices.Clone(files), func(f File) bool { return k.corrupt[f.Name()] != nil })
	for _, run := range whole.runs(span) {
		merged, err := log.Merge(ctx, run)
		switch {
		case err == nil:
			done.Merged = append(done.Merged, merged)
			k.surveyor().note(Files{merged}, nil)
			_, err = k.remove(ctx, run)
		case errors.Is(err, fs.ErrNotExist): // another leader was faster
			err = nil
		case errors.Is(err, ErrDamaged), archive.IsUnreadable(err):
			err = k.findCorrupt(ctx, log, run, err)
		}
		if err != nil {
			return err
		}
	}
	for _, f := range files {
		if err := k.corrupt[f.Name()]; err != nil {
			done.Left = append(done.Left, err.Error())
		}
	}
	return nil
}

// findCorrupt notes the corrupt files of a run, so that the next call merges around them. If there is none, it returns
// the error of the merge.
func (k *Keeper) findCorrupt(ctx context.Context, log *Log, run Files, failure error) error {
	for _, f := range run {
		if err := log.Verify(ctx, f); errors.Is(err, ErrDamaged) || archive.IsUnreadable(err) {
			k.corrupt[f.Name()] = err
			failure = nil
		}
	}
	return failure
}

// finishMerges removes the files that an interrupted merge has left, and returns the others. It trusts no name: the
// merged file is read.
func (k *Keeper) finishMerges(ctx context.Context, log *Log, all Files) (Files, error) {
	left := all.set()
	maps.DeleteFunc(k.notMerged, func(f File, _ bool) bool { return !left[f] })
	for _, merged := range all {
		if !merged.Merged {
			continue
		}
		within := slices.DeleteFunc(slices.Clone(all), func(f File) bool {
			outside := f.First() < merged.First() || f.Last() > merged.Last()
			return f.Merged || outside || !left[f] || k.notMerged[f]
		})
		if len(within) == 0 {
			continue
		}
		held := map[string]bool{}
		err := log.each(ctx, &merged, func(part *File, stored io.Reader) error {
			held[part.Name()] = true
			return copyChecked(io.Discard, part, stored)
		})
		if errors.Is(err, ErrDamaged) || errors.Is(err, fs.ErrNotExist) || archive.IsUnreadable(err) {
			continue // its parts are merged again
		} else if err != nil {
			return nil, err
		}
		within = slices.DeleteFunc(within, func(f File) bool {
			stays := !held[f.Name()]
			k.notMerged[f] = stays
			left[f] = stays
			return stays
		})
		if _, err := k.remove(ctx, within); err != nil {
			return nil, fmt.Errorf("cannot remove the files that were merged into %s: %w", &merged, err)
		}
	}
	return slices.DeleteFunc(all, func(f File) bool { return !left[f] }), nil
}

// runs returns the files of one timeline that are to become one. The cuts depend on names and sizes alone, so two
// leaders mostly make the same files. A run of the last span waits, unless it is full.
func (all Files) runs(span time.Duration) (runs []Files) {
	type run struct {
		files Files
		bytes int64
		full  bool
	}
	var found []*run
	open := map[Position]*run{} // by its end
	spanOf := func(f *File) time.Time { return f.Time.Truncate(span) }
	for _, f := range all {
		if f.Merged || f.Size > smallBytes {
			continue
		}
		r := open[f.Before]
		if r != nil && r.bytes+f.Size > mergedBytes {
			r.full = true
		}
		if r == nil || r.full || !spanOf(&r.files[0]).Equal(spanOf(&f)) {
			r = new(run)
			found = append(found, r)
		}
		delete(open, f.Before)
		r.files = append(r.files, f)
		r.bytes += f.Size
		open[f.After] = r
	}
	end := all.End()
	for _, r := range found {
		complete := r.full || !spanOf(&r.files[0]).Equal(spanOf(end))
		if complete && len(r.files) > 1 {
			runs = append(runs, r.files)
		}
	}
	return runs
}
