// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/backup/restore"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/sqlstore/past"
)

// maxWindows bounds the replayed stores that are kept in temporary files. A diff needs two. A query that spans gaps of
// the WAL archive needs one more for each.
const maxWindows = 3

// replayed is the Source in a backup location. It replays the part of the WAL archive that a query needs.
type replayed struct {
	flags   *Flags
	backups *catalog.Catalog
	windows []*window // the one that was used last is the last
	gaps    int       // the most that a query has spanned
	// broken has the first snapshots of the earlier parts of the WAL archive that can't be replayed.
	broken []*archive.Manifest
}

// window is a store that was replayed.
type window struct {
	*versions.Store
	plan  *catalog.Plan
	built *restore.Built
}

// namesLocation says whether the argument of --snapshot is a backup location. In S3, that is a prefix with snapshots.
func (o *Flags) namesLocation(ctx context.Context) bool {
	if info, err := os.Stat(o.Snapshot); err == nil || !strings.HasPrefix(strings.ToLower(o.Snapshot), s3Scheme) {
		return err == nil && info.IsDir()
	}
	if strings.HasSuffix(o.Snapshot, "/"+archive.LatestName) {
		return false
	}
	place, err := o.s3.Open(ctx, o.Snapshot)
	if err != nil {
		return false
	}
	snapshots, _ := archive.List(ctx, place) // the search for a snapshot has the same error, or needs no listing
	return len(snapshots) > 0
}

func (o *Flags) openLocation(ctx context.Context) (Opened, error) {
	backups, err := o.s3.Survey(ctx, o.Snapshot)
	if err != nil {
		return Opened{}, err
	}
	return Opened{Source: &replayed{flags: o, backups: backups}, Kind: Location, HasWALArchive: len(backups.Files) > 0}, nil
}

// openWindow builds the store of a plan in a temporary directory.
func (o *Flags) openWindow(ctx context.Context, plan *catalog.Plan) (*window, error) {
	w := &window{plan: plan}
	file, err := temporaryStore(ctx, o.TempDir, func(_, path string) (err error) {
		w.built, err = (&restore.Builder{Plan: plan, History: &past.KeepAll}).Build(ctx, path)
		return err
	})
	for _, text := range plan.Warnings {
		o.env.Warn(text)
	}
	if err != nil {
		return nil, withMoments(err)
	}
	if w.Store, err = file.versions(ctx); err != nil {
		return nil, err
	}
	return w, nil
}

// window returns a store that has what a plan asks for.
func (r *replayed) window(ctx context.Context, plan *catalog.Plan) (w *window, err error) {
	includes := func(w *window) bool { return w.plan.Includes(plan, w.built.Base, w.built.Index, w.built.Revision) }
	if i := slices.IndexFunc(r.windows, includes); i >= 0 {
		w = r.windows[i]
		r.windows = slices.Delete(r.windows, i, i+1)
	} else if w, err = r.flags.openWindow(ctx, plan); err != nil {
		return nil, err
	}
	r.windows = append(r.windows, w)
	if len(r.windows) > maxWindows+r.gaps {
		err = r.windows[0].Close()
		r.windows = r.windows[1:]
	}
	return w, err
}

// Read implements Source.
func (r *replayed) Read(ctx context.Context, q versions.Query, fn func(versions.Version) error) (versions.Period, error) {
	var since *catalog.Moment
	var until catalog.Moment
	if q.Since != versions.Newest {
		since = new(q.Since.InBackups())
	}
	if q.Until != versions.Newest {
		until = q.Until.InBackups()
	}
	var w *window
	plan, err := r.backups.Window(since, until, r.flags.timeline)
	if err == nil {
		w, err = r.window(ctx, plan)
	} else if w = r.snapshotAfter(ctx, q, err); w != nil {
		err = nil
	}
	if err != nil {
		return versions.Period{}, withMoments(err)
	}
	return r.withEarlier(w, 0).Read(ctx, q, fn)
}

// snapshotAfter returns the snapshot that follows a point in time that the WAL archive lacks, if its versions since the
// last compaction cover that point. refusal is the catalog's error for it.
func (r *replayed) snapshotAfter(ctx context.Context, q versions.Query, refusal error) *window {
	offer, ok := errors.AsType[*catalog.OfferError](refusal)
	if !ok || q.Until == versions.Newest || q.Until == (versions.Moment{}) {
		return nil
	}
	next := offer.Choices[len(offer.Choices)-1]
	if next.Revision < q.Until.Revision || next.Time.Before(q.Until.Time) {
		return nil
	}
	plan, err := r.backups.Window(nil, catalog.Moment{Revision: next.Revision}, next.Timeline)
	if err != nil {
		return nil
	}
	compacted := q.Until.Revision != 0 && q.Until.Revision < plan.Bases[0].CompactRevision
	if compacted {
		return nil
	}
	w, err := r.window(ctx, plan)
	if err != nil {
		return nil
	}
	if p, err := PeriodAt(ctx, w, q, q.Until); err != nil || !p.Covered() {
		return nil
	}
	return w
}

// withEarlier continues a window with the archived WAL before its gap or its restore. gaps is the number of those after
// it.
func (r *replayed) withEarlier(w *window, gaps int) versions.Source {
	earlier := func(ctx context.Context, q versions.Query, _ versions.Period) (_ versions.Source, end versions.Moment, _ error) {
		plan := w.plan.Before(q.Since.InBackups())
		if plan == nil || slices.Contains(r.broken, plan.Bases[0]) {
			return nil, end, nil
		}
		r.gaps = max(r.gaps, gaps+1)
		before, err := r.window(ctx, plan)
		if err != nil && ctx.Err() == nil { // the later writes are still worth an answer
			r.broken = append(r.broken, plan.Bases[0])
			r.flags.env.Warn(fmt.Sprintf("skipping an earlier part of the WAL archive that can't be replayed: %v", err))
		}
		if err != nil {
			return nil, end, ctx.Err()
		}
		source := r.withEarlier(before, gaps+1)
		p, err := PeriodAt(ctx, source, q, q.Since)
		if err != nil {
			return nil, end, ctx.Err()
		}
		// The point in time may be before that part, too, or among the writes that a restore has dropped.
		if q.Since != (versions.Moment{}) && !p.Covered() {
			return nil, end, ctx.Err()
		}
		return source, versions.Moment{Revision: plan.Until.Revision}, nil
	}
	return &Joined{Source: w, Earlier: earlier}
}

// withMoments rewords an error that offers points in time to restore. Commands that read take no entries, and few take
// --at.
func withMoments(err error) error {
	offer, ok := errors.AsType[*catalog.OfferError](err)
	if !ok {
		return err
	}
	var moments []string
	for _, c := range offer.Choices {
		moments = append(moments, fmt.Sprintf("rev:%d (%s)", c.Revision, catalog.ShowTime(c.Time)))
	}
	return fmt.Errorf("%w. Pass a point in time that the backups cover, such as %s",
		withMoments(offer.Err), strings.Join(slices.Compact(moments), " or "))
}

// Prefixes implements Source. It asks the newest snapshot, which needs no replay. If that is empty or can't be read, it
// leaves the error to the query itself.
func (r *replayed) Prefixes(ctx context.Context, expected string) ([]string, error) {
	for _, m := range slices.Backward(r.backups.Snapshots) {
		otherTimeline := r.flags.timeline != 0 && r.flags.timeline != m.Timeline
		if m.Objects() == 0 || otherTimeline {
			continue
		}
		if plan, err := r.backups.Plan(ctx, catalog.Moment{Index: m.RaftIndex}, m.Timeline); err == nil {
			if w, err := r.window(ctx, plan); err == nil {
				return w.Prefixes(ctx, expected)
			}
		}
		break
	}
	return []string{expected}, ctx.Err()
}

// Follow implements Source.
func (r *replayed) Follow(context.Context, versions.Selection, int64, func(versions.Version) error) error {
	return versions.ErrStopped
}

// Close implements Source.
func (r *replayed) Close() (err error) {
	for _, w := range r.windows {
		err = errors.Join(err, w.Close())
	}
	r.windows = nil
	return err
}
