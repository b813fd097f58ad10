// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package walarchive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/backup/archive"
)

// lockedPause is the time for which nothing is removed or merged after the location has refused a removal.
const lockedPause = time.Hour

// Keeper merges and removes the files of a cluster. It may be interrupted anywhere, and several may work in one
// location: a file goes only if a merged file that was just read has it, or if a snapshot that was read back is past
// it. One goroutine uses a Keeper. It remembers what it has read, so one should be kept for all calls.
type Keeper struct {
	Place archive.Place
	Clock clockwork.Clock
	// Timeline is the cluster's present one.
	Timeline  archive.ID
	Retention Retention
	// DryRun makes Expire remove nothing.
	DryRun bool
	// Surveyor remembers the files between two calls. Without it, each call lists the whole WAL archive.
	Surveyor *Surveyor

	verified  string           // the snapshot that was read back last
	corrupt   map[string]error // by name: snapshots and files that were found corrupt
	notMerged map[File]bool    // files that overlap a merged one, and are not in it
	refusal   error            // of the last removal
	refused   time.Time
}

// Tidied says what a Keeper has done.
type Tidied struct {
	// Merged are the new files. Removed are those that the retention does not keep.
	Merged, Removed Files
	// Left says why something stays that a person should know of.
	Left []string
	// Others are the other timelines whose WAL archive stays in the location.
	Others []archive.ID
	// Contents are those of the location, without Removed. They are from before the merges.
	Contents Contents
}

// Tidy is Expire, and then merges small files. Errors: ctx's, or one of the location. The result is valid with them.
func (k *Keeper) Tidy(ctx context.Context) (Tidied, error) {
	done, err := k.survey(ctx)
	if err != nil {
		return done, err
	}
	err = k.expire(ctx, &done)
	if ctx.Err() == nil { // old files that can't go are no reason to let small ones pile up
		err = cmp.Or(err, k.merge(ctx, &done))
	}
	if k.locked() {
		// A location with object lock is healthy. To merge there would only store everything twice.
		done.Left = append(done.Left, fmt.Sprintf("the WAL archive is not being merged or pruned, "+
			"because the backup location refuses to remove a file: %v", k.refusal))
		if errors.Is(err, k.refusal) {
			err = nil
		}
	}
	return done, err
}

// Expire removes the files that the retention does not keep. These are the timeline's up to its newest snapshot that is
// older than the retention, and all files of a timeline that the cluster had left before that snapshot. The WAL archive
// of other clusters stays.
func (k *Keeper) Expire(ctx context.Context) (Tidied, error) {
	done, err := k.survey(ctx)
	if err == nil {
		err = k.expire(ctx, &done)
	}
	return done, err
}

func (k *Keeper) survey(ctx context.Context) (done Tidied, err error) {
	if k.corrupt == nil {
		k.corrupt = map[string]error{}
		k.notMerged = map[File]bool{}
	}
	done.Contents, err = k.surveyor().Survey(ctx, k.Place)
	return done, err
}

func (k *Keeper) surveyor() *Surveyor { return cmp.Or(k.Surveyor, new(Surveyor)) }

func (k *Keeper) expire(ctx context.Context, done *Tidied) error {
	c := &done.Contents
	old, err := k.expired(ctx, done)
	if err == nil {
		done.Removed, err = k.remove(ctx, old)
	}
	gone := done.Removed.set()
	c.Files = slices.DeleteFunc(c.Files, func(f File) bool { return gone[f] })
	for _, id := range c.Files.Timelines() {
		if id == k.Timeline {
			continue
		}
		why := "Nothing shows that this cluster descends from that timeline. " +
			"Compare the two with keelsonctl doctor or keelsonctl snapshot ls"
		if k.cameFrom(c, id) {
			why = "This cluster descends from that timeline, so the files are removed once this cluster has run for the retention period"
		}
		done.Others = append(done.Others, id)
		done.Left = append(done.Left, fmt.Sprintf("the WAL archive of the timeline %s is kept, including its Secrets. %s", id, why))
	}
	return err
}

// expired returns the files to remove, the oldest of each timeline first.
func (k *Keeper) expired(ctx context.Context, done *Tidied) (Files, error) {
	c := &done.Contents
	if _, err := c.Files.Of(k.Timeline).Fork(); err != nil {
		done.Left = append(done.Left, fmt.Sprintf("the WAL archive is not being merged or pruned: %v", err))
		return nil, nil
	}
	for _, base := range k.Retention.expiredSnapshots(c, k.Timeline, k.Clock.Now()) {
		old := c.Files.Of(k.Timeline)
		if end := old.End(); end != nil { // a new leader continues the chain from the last file
			last := min(base.RaftIndex, end.Last()-1)
			old = slices.DeleteFunc(old, func(f File) bool { return f.Last() > last })
		}
		for _, id := range c.Files.Timelines() {
			// A timeline that is still written is that of the original, and this cluster is a copy.
			if files := c.Files.Of(id); id != k.Timeline && k.cameFrom(c, id) && c.lastTime(id).Before(base.Time) {
				old = append(old, files...)
			}
		}
		if len(old) == 0 || k.locked() {
			return nil, nil
		}
		err := k.readBack(ctx, base)
		if own := c.of(k.Timeline); errors.Is(err, archive.ErrCold) {
			// The files after it stay, since S3 can bring it back. Those before it go if a newer one is whole.
			err = k.readBack(ctx, own[len(own)-1])
		}
		switch {
		case err == nil:
			return old, nil
		case errors.Is(err, archive.ErrDamaged), archive.IsUnreadable(err):
			done.Left = append(done.Left, fmt.Sprintf("the WAL archive before the snapshot %s is kept: %v", base.Name, err))
		case !errors.Is(err, fs.ErrNotExist): // else pruned since
			return nil, err
		}
	}
	return nil, nil
}

// readBack compares a snapshot with its manifest, unless the result is known.
func (k *Keeper) readBack(ctx context.Context, m *archive.Manifest) error {
	if err := k.corrupt[m.Name]; err != nil || k.verified == m.Name {
		return err
	}
	err := m.ReadBack(ctx, k.Place)
	if err == nil {
		k.verified = m.Name
	} else if errors.Is(err, archive.ErrDamaged) {
		k.corrupt[m.Name] = err
	}
	return err
}

// cameFrom says whether the cluster has taken over from another timeline. That is not so if the two have run side by
// side: then only a person knows which one counts.
func (k *Keeper) cameFrom(c *Contents, other archive.ID) bool {
	own := c.of(k.Timeline)
	earlier := c.of(other)
	if d := DescentOf(own); d != nil {
		last, tookOver := d.Ends[other]
		if tookOver && c.Files.Of(other).End().Last() > last {
			return false
		}
		if tookOver && d.Parent.Timeline == other {
			return true
		}
	}
	if DescentOf(earlier).Knows(k.Timeline) {
		return false
	}
	return slices.ContainsFunc(own, func(m *archive.Manifest) bool { return slices.ContainsFunc(earlier, m.GrewFrom) })
}

// DescentOf returns what the snapshots of one timeline say of its descent, or nil.
func DescentOf(snapshots []*archive.Manifest) *archive.Descent {
	for _, m := range slices.Backward(snapshots) {
		if m.Descent != nil {
			return m.Descent
		}
	}
	return nil
}

func (k *Keeper) locked() bool {
	return k.refusal != nil && k.Clock.Since(k.refused).Abs() < lockedPause
}

// remove removes files in their order, up to the first error, and returns those that are gone.
func (k *Keeper) remove(ctx context.Context, files Files) (Files, error) {
	log := In(k.Place)
	for i := 0; i < len(files) && !k.DryRun; i++ {
		err := ctx.Err()
		if err == nil {
			err = log.Remove(ctx, files[i])
		}
		if errors.Is(err, fs.ErrPermission) || archive.IsDenied(err) {
			k.refusal = err
			k.refused = k.Clock.Now()
		}
		if err != nil {
			k.surveyor().note(nil, files[:i])
			return files[:i], err
		}
	}
	if !k.DryRun {
		k.surveyor().note(nil, files)
	}
	return files, nil
}

// Drop removes the whole WAL archive of the timeline, and returns the files that are gone. Its snapshots stay.
func (k *Keeper) Drop(ctx context.Context) (Files, error) {
	log := In(k.Place)
	all, err := log.List(ctx)
	if err != nil {
		return nil, err
	}
	return k.remove(ctx, all.Of(k.Timeline))
}
