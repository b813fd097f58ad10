// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package schedule

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/internal/space"
	"keelson.io/keelson/internal/timer"
)

// checkSpace returns archive.ErrNoSpace if so many more bytes on the data's disk would take from the reserve.
func (r *runner) checkSpace(more uint64) error {
	free, err := r.FreeBytes()
	if err != nil {
		return err
	}
	if need := more + r.ReserveBytes; free < need {
		return fmt.Errorf("%w: a snapshot needs %d free bytes on the disk of %s, but only %d are free",
			archive.ErrNoSpace, need, r.TempDir, free)
	}
	return nil
}

// sparing returns a place that spares the reserve of the data's disk. copied is the path of the temporary copy that
// will be stored, if there is one.
func (r *runner) sparing(place archive.Place, copied string) archive.Place {
	if r.Location.Dir == "" {
		return place
	}
	return place.With(folder{place, r.checkSpace, copied})
}

// watchSpace cancels ctx when others have used more than space.OthersShare of the reserve. With a little less free
// space, the server would delete the history of objects, and then refuse writes. Both check the space every 100 ms.
// A slow place takes hours, so the snapshot must be given up before writes need the space that it holds.
func (r *runner) watchSpace(ctx context.Context, cancel context.CancelCauseFunc) {
	timer.Every(ctx, r.Clock, 100*time.Millisecond, func() {
		if free, err := r.FreeBytes(); err == nil && free+space.OthersShare < r.ReserveBytes {
			cancel(fmt.Errorf("%w: only %d bytes are free on the disk of %s, so the snapshot was aborted",
				archive.ErrNoSpace, free, r.TempDir))
		}
	})
}

// folder is a backend that may be on the data's disk. A Put ends before it takes from the reserve. How much it needs is
// not known before, because the data is compressed on the way.
type folder struct {
	archive.Backend
	checkSpace func(more uint64) error
	copied     string // path of the copy that is stored, or empty
}

// emptyAfter empties the copy when ctx ends. If the server of a network file system is gone, a call may hang after that
// and keep the copy open, so that removing the copy would free no space. The emptied copy can't become a snapshot,
// because each further step needs ctx.
func (f folder) emptyAfter(ctx context.Context) {
	if f.copied != "" {
		context.AfterFunc(ctx, func() { _ = os.Truncate(f.copied, 0) }) // fails if it was removed
	}
}

// Select implements archive.Backend.
func (f folder) Select(ctx context.Context, q archive.Query) ([]archive.Object, error) {
	f.emptyAfter(ctx)
	return f.Backend.Select(ctx, q)
}

// Put implements archive.Backend.
func (f folder) Put(ctx context.Context, name string, r io.Reader) error {
	f.emptyAfter(ctx)
	return f.Backend.Put(ctx, name, reader{r, f.checkSpace})
}

// reader checks the space before each read.
type reader struct {
	io.Reader
	checkSpace func(more uint64) error
}

// Read implements io.Reader.
func (r reader) Read(p []byte) (int, error) {
	if err := r.checkSpace(uint64(len(p))); err != nil {
		return 0, err
	}
	return r.Reader.Read(p)
}
