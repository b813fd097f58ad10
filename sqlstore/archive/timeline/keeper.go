// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package timeline

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/sqlstore/archive"
)

// lockedPause is the time for which nothing is removed or merged after the place has refused a removal.
const lockedPause = time.Hour

// Keeper merges and removes the files of a cluster. It may be interrupted anywhere, and several may work in one place:
// a file goes only if a merged file that was just read has it, or if a snapshot that was read back is past it. One
// goroutine uses a Keeper. It remembers what it has read, so one should be kept for all calls.
type Keeper struct {
	Place archive.Place
	Clock clockwork.Clock
	// Timeline is the cluster's present one.
	Timeline  archive.ID
	Retention Retention
	// DryRun makes Expire remove nothing.
	DryRun bool

	manifests map[string]*archive.Manifest // by name
	whole     string                       // the snapshot that was read back last
	broken    map[string]error             // by name: snapshots and files that were found damaged
	apart     map[File]bool                // files that overlap a merged one, and are not in it
	refusal   error                        // of the last removal
	refused   time.Time
}

// Tidied says what a Keeper has done.
type Tidied struct {
	// Merged are the new files. Removed are those that the retention does not keep.
	Merged, Removed Files
	// Left says why something stays that a person should know of.
	Left []string
	// Others are the other timelines whose log stays in the place.
	Others []archive.ID
	// Contents are those of the place, without Removed. They are from before the merges.
	Contents Contents
}

// Tidy is Expire, and then merges small files. Errors: ctx's, or one of the place. The result is valid with them.
func (k *Keeper) Tidy(ctx context.Context) (Tidied, error) {
	done, err := k.Expire(ctx)
	if err == nil {
		err = k.merge(ctx, &done)
	}
	if k.locked() {
		// A place with object lock is healthy. To merge there would only store everything twice.
		done.Left = append(done.Left, fmt.Sprintf("the log is neither merged nor shortened, because the place refuses to remove a file: %v", k.refusal))
		if errors.Is(err, k.refusal) {
			err = nil
		}
	}
	return done, err
}

// Expire removes the files that the retention does not keep. These are the timeline's up to its newest snapshot that is
// older than the retention, and all files of a timeline that the cluster had left before that snapshot. The log of
// other clusters stays.
func (k *Keeper) Expire(ctx context.Context) (done Tidied, err error) {
	if k.manifests == nil {
		k.manifests, k.broken, k.apart = map[string]*archive.Manifest{}, map[string]error{}, map[File]bool{}
	}
	if done.Contents, err = survey(ctx, k.Place, k.manifests); err != nil {
		return done, err
	}
	c := &done.Contents
	old, err := k.expired(ctx, &done)
	if err == nil {
		done.Removed, err = k.remove(ctx, old)
	}
	gone := done.Removed.set()
	c.Files = slices.DeleteFunc(c.Files, func(f File) bool { return gone[f] })
	for _, id := range c.Files.Timelines() {
		if id == k.Timeline {
			continue
		}
		why := "nothing shows that this cluster has come from it: if nobody needs it, remove it by keelsonctl snapshot prune PLACE --drop-log " + id.String()
		if k.cameFrom(c, id) {
			why = "this cluster has come from it: it goes when the cluster has run for the retention"
		}
		done.Others, done.Left = append(done.Others, id), append(done.Left, fmt.Sprintf("the log of the timeline %s stays, with its Secrets; %s", id, why))
	}
	return done, err
}

// expired returns the files to remove, the oldest of each timeline first.
func (k *Keeper) expired(ctx context.Context, done *Tidied) (Files, error) {
	c := &done.Contents
	if _, err := c.Files.Of(k.Timeline).Fork(); err != nil {
		done.Left = append(done.Left, fmt.Sprintf("the log is neither merged nor shortened: %v", err))
		return nil, nil
	}
	for _, base := range k.Retention.outlived(c, k.Timeline, k.Clock.Now()) {
		old := c.Files.Of(k.Timeline)
		if end := old.End(); end != nil { // a new leader continues the chain from the last file
			last := min(base.RaftIndex, end.Last()-1)
			old = slices.DeleteFunc(old, func(f File) bool { return f.Last() > last })
		}
		for _, id := range c.Files.Timelines() {
			// A timeline that is still written is that of the original, and this cluster is a copy.
			if files := c.Files.Of(id); id != k.Timeline && k.cameFrom(c, id) && c.lastSign(id).Before(base.Time) {
				old = append(old, files...)
			}
		}
		if len(old) == 0 || k.locked() {
			return nil, nil
		}
		err := k.broken[base.Name]
		if err == nil && k.whole != base.Name {
			err = base.ReadBack(ctx, k.Place)
		}
		switch {
		case err == nil:
			k.whole = base.Name
			return old, nil
		case errors.Is(err, archive.ErrDamaged):
			k.broken[base.Name] = err
			done.Left = append(done.Left, fmt.Sprintf("the log before the snapshot %s stays: %v", base.Name, err))
		case !errors.Is(err, fs.ErrNotExist): // else pruned since
			return nil, err
		}
	}
	return nil, nil
}

// cameFrom says whether snapshots prove that the cluster's store has grown out of that of another timeline.
func (k *Keeper) cameFrom(c *Contents, other archive.ID) bool {
	earlier := c.of(other)
	return slices.ContainsFunc(c.of(k.Timeline), func(m *archive.Manifest) bool { return slices.ContainsFunc(earlier, m.GrewFrom) })
}

func (k *Keeper) locked() bool {
	return k.refusal != nil && k.Clock.Since(k.refused).Abs() < lockedPause
}

// remove removes files in their order, up to the first error, and returns those that are gone.
func (k *Keeper) remove(ctx context.Context, files Files) (Files, error) {
	log, err := In(k.Place)
	if err != nil {
		return nil, err
	}
	for i := 0; i < len(files) && !k.DryRun; i++ {
		if err = ctx.Err(); err == nil {
			err = log.Remove(ctx, files[i])
		}
		if errors.Is(err, fs.ErrPermission) || archive.IsDenied(err) {
			k.refusal, k.refused = err, k.Clock.Now()
		}
		if err != nil {
			return files[:i], err
		}
	}
	return files, nil
}

// Drop removes the whole log of the timeline, and returns the files that are gone. Its snapshots stay.
func (k *Keeper) Drop(ctx context.Context) (Files, error) {
	log, err := In(k.Place)
	if err != nil {
		return nil, err
	}
	all, err := log.List(ctx)
	if err != nil {
		return nil, err
	}
	return k.remove(ctx, all.Of(k.Timeline))
}
