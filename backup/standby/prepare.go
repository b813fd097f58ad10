// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"time"

	"github.com/minio/minio-go/v7"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/internal/fsutil"
	"keelson.io/keelson/internal/timer"
)

const (
	// surveyTimeout is how long a promotion waits for all manifests of a backup location that answers.
	surveyTimeout = 30 * time.Second
	// recent is how far a snapshot may be ahead of the WAL archive while that is on its way.
	recent = time.Minute
)

// prepare takes the last writes from the backup location. It returns an error if the promotion is to be refused.
func (p *Promotion) prepare(ctx context.Context, u *updater) error {
	objection := p.checkLocation(ctx, u)
	if err := cmp.Or(u.close(), ctx.Err()); err != nil {
		return err
	}
	if doubt := cmp.Or(u.Fork, u.Diverged); doubt != "" {
		objection = fmt.Errorf("the standby's data may be wrong (%s)", doubt)
	}
	if objection != nil && !p.Force {
		return fmt.Errorf("%w. To promote the standby as it is, at revision %d, pass --force", objection, u.Revision)
	} else if objection != nil {
		p.Warn(objection.Error())
	}
	return nil
}

// checkLocation returns what the backup location says against a promotion. One that does not answer is no objection: it
// may have been lost with the cluster.
func (p *Promotion) checkLocation(ctx context.Context, u *updater) error {
	const unknown = "the old cluster may still be running and may have archived later writes"
	if !p.Place.IsOpen() {
		p.Warn("no backup location was checked, so " + unknown)
		return nil
	}
	u.use(archive.Scheduled(p.Place))
	own, err := p.listArchiveEnd(ctx, u.log, u.At)
	if isRefusal(err) {
		return p.errRefused(err)
	}
	if err != nil {
		p.Warn(fmt.Sprintf("the backup location %s cannot be read, so %s: %v", p.Place, unknown, err))
		return nil
	}
	c, err := fsutil.Within(ctx, p.Clock, surveyTimeout, func(ctx context.Context) (*catalog.Catalog, error) {
		return catalog.ReadRecent(ctx, u.place, p.Clock.Now())
	})
	if isRefusal(err) && !p.Force {
		return p.errRefused(err)
	}
	if err != nil {
		p.Warn(fmt.Sprintf("the snapshots in %s cannot be read, so keelsonctl cannot check whether another cluster has taken over: %v",
			p.Place, err))
		c = new(catalog.Catalog)
	}
	defer p.warnUnfollowed(ctx, u, c)
	u.Highest = max(u.Highest, c.Highest())
	p.known = c
	lag := c.Lag
	c = c.Logged()
	if len(own) == 0 && c.Timeline(u.At.Timeline) == nil {
		p.Warn(fmt.Sprintf("the backup location %s has no WAL archive for the standby's timeline %s, so %s",
			p.Place, u.At.Timeline, unknown))
	}
	var objection error
	if other := competingTimeline(c, &u.state); other != 0 {
		objection = fmt.Errorf("another cluster may be running, for example after a restore, a recovery or a new bootstrap. "+
			"That cluster's timeline %s has replaced the standby's timeline, or both timelines were written at the same time", other)
	} else if len(own) > 0 && !p.Force {
		objection = p.awaitStopped(ctx, u, c, own.End())
	}
	if objection != nil && !p.Force {
		return objection
	}
	if end := own.End(); end != nil && end.Last() > u.At.Index && u.Fork == "" {
		if err := p.catchUp(ctx, u, end.After); err != nil {
			return errors.Join(objection, fmt.Errorf("the backup location has writes up to revision %d, "+
				"but the standby cannot apply them: %w", end.Revision, err))
		}
	}
	if err := lag.Check(walarchive.Edge{Revision: u.Revision, Time: u.Written}); err != nil {
		return errors.Join(objection, fmt.Errorf("%w. Run 'keelsonctl snapshot ls' on each node of the old cluster, "+
			"and restore the newest backups", err))
	}
	if m := snapshotAhead(c, &u.state); m != nil && m.Revision > u.Revision {
		later := fmt.Errorf("the snapshot %s has revision %d, which is newer than anything that the standby can get from the WAL "+
			"archive. Restoring that snapshot loses fewer writes than promoting the standby", m.Name, m.Revision)
		if m.Time.Sub(u.Written) > recent {
			return errors.Join(objection, later)
		}
		p.Warn(later.Error())
	}
	return objection
}

// isRefusal says whether an error is about this machine's keys or settings, and so shows no loss of the location.
func isRefusal(err error) bool {
	if answer, answered := errors.AsType[minio.ErrorResponse](err); answered {
		return answer.StatusCode < http.StatusInternalServerError && answer.Code != minio.NoSuchBucket
	}
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return untrusted || errors.Is(err, fs.ErrPermission) || archive.Reason(err) == "credentials"
}

func (p *Promotion) errRefused(err error) error {
	return fmt.Errorf("cannot access the backup location %s, which may have writes that the standby is missing: %w. "+
		"Make the location accessible, and retry the command", p.Place, err)
}

// warnUnfollowed warns of later writes that no standby can follow, and notes their revision: those of a snapshot that
// names no timeline, and those of a WAL archive without a snapshot. Only a listing of the whole archive shows the
// latter, and a promotion does not wait long for that.
func (p *Promotion) warnUnfollowed(ctx context.Context, u *updater, c *catalog.Catalog) {
	place := u.place
	whole, err := fsutil.Within(ctx, p.Clock, catalog.AnswerTimeout, func(ctx context.Context) (*catalog.Catalog, error) {
		return catalog.Read(ctx, place, p.Clock.Now())
	})
	if err != nil {
		p.Warn(fmt.Sprintf("the backup location %s could not be listed completely, "+
			"so a cluster that was just restored may have gone unnoticed: %v", p.Place, err))
	} else {
		u.Highest = max(u.Highest, whole.Highest())
		p.known = whole
		c = whole
	}
	for _, f := range c.Orphans() {
		if f.Revision > u.Revision {
			p.Warn(fmt.Sprintf("the timeline %s has a WAL archive up to revision %d but no snapshot, "+
				"so a cluster that was just restored may be running", f.After.Timeline, f.Revision))
		}
	}
	for _, t := range c.Heads() {
		if m := t.Newest(); t.ID == 0 && m.Revision > u.Revision {
			p.Warn(fmt.Sprintf("the snapshot %s has revision %d, which is newer than anything that the standby can get from the WAL "+
				"archive. Restoring that snapshot loses fewer writes than promoting the standby", m.Name, m.Revision))
		}
	}
}

// listArchiveEnd lists the end of the WAL archive of the standby's timeline.
func (p *Promotion) listArchiveEnd(ctx context.Context, log *walarchive.Log, at walarchive.Position) (walarchive.Files, error) {
	return fsutil.Within(ctx, p.Clock, catalog.AnswerTimeout, func(ctx context.Context) (walarchive.Files, error) {
		return log.After(ctx, at.Timeline, at.Index)
	})
}

// awaitStopped returns an error if the old cluster still runs. It takes no time if the follower has seen it stop.
func (p *Promotion) awaitStopped(ctx context.Context, u *updater, c *catalog.Catalog, end *walarchive.File) error {
	w := catalog.Watch{Log: u.log, Clock: p.Clock, End: end, Tell: p.Warn}
	if end.Last() == u.At.Index {
		w.Quiet = max(p.Clock.Since(u.Arrived), 0)
	}
	err := c.AwaitStopped(ctx, w)
	if errors.Is(err, catalog.ErrRuns) {
		return fmt.Errorf("%w. If the standby were promoted now, two clusters would accept writes. Stop the old cluster first", err)
	}
	return err
}

// catchUp applies the rest of the WAL archive, for as long as the backup location answers.
func (p *Promotion) catchUp(ctx context.Context, u *updater, end walarchive.Position) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		for timer.Sleep(ctx, p.Clock, time.Second) == nil {
			if _, err := p.listArchiveEnd(ctx, u.log, end); err != nil {
				cancel(err)
			}
		}
	}()
	if err := u.catchUp(ctx); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}
