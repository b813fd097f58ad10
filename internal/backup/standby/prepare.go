// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"keelson.io/keelson/internal/backup/catalog"
	"keelson.io/keelson/internal/fsutil"
	"keelson.io/keelson/sqlstore/archive"
	"keelson.io/keelson/sqlstore/archive/timeline"
)

const (
	// surveyTimeout is how long a promotion waits for all manifests of a place that answers.
	surveyTimeout = 30 * time.Second
	// recent is how far a snapshot may be ahead of the log while that is on its way.
	recent = time.Minute
)

// prepare takes the last writes from the place, and returns an error if the promotion is to be refused.
func (p *Promotion) prepare(ctx context.Context, k *keeper) error {
	objection := p.consult(ctx, k)
	if err := cmp.Or(k.close(), ctx.Err()); err != nil {
		return err
	}
	if doubt := cmp.Or(k.Fork, k.Diverged); doubt != "" {
		objection = fmt.Errorf("the standby's state is in doubt: %s", doubt)
	}
	if objection != nil && !p.Force {
		return fmt.Errorf("%w; --force promotes the standby as it is, at revision %d", objection, k.Revision)
	} else if objection != nil {
		p.Warn(objection.Error())
	}
	return nil
}

// consult returns what the place says against a promotion. A place that says nothing is no objection: it may have been
// lost with the cluster.
func (p *Promotion) consult(ctx context.Context, k *keeper) error {
	const unknown = "the old cluster may still run, and may have stored later writes"
	if p.Place == nil {
		p.Warn("no place was asked: " + unknown)
		return nil
	}
	err := k.use(archive.Scheduled(p.Place))
	var own timeline.Files
	if err == nil {
		own, err = p.ask(ctx, k.log, k.At)
	}
	if err != nil {
		p.Warn(fmt.Sprintf("%s can't be read, so %s: %v", p.Place, unknown, err))
		return nil
	}
	c, err := fsutil.Within(ctx, p.Clock, surveyTimeout, func(ctx context.Context) (*catalog.Catalog, error) {
		return catalog.ReadRecent(ctx, k.place, p.Clock.Now())
	})
	if err != nil {
		p.Warn(fmt.Sprintf("the snapshots in %s can't be read, so another cluster may have taken over: %v", p.Place, err))
		c = new(catalog.Catalog)
	}
	defer p.tellUnfollowed(ctx, k, c)
	k.Highest, p.known, c = max(k.Highest, c.Highest()), c, c.Logged()
	if len(own) == 0 && c.Timeline(k.At.Timeline) == nil {
		p.Warn(fmt.Sprintf("%s has no log of the standby's timeline %s, so %s", p.Place, k.At.Timeline, unknown))
	}
	var objection error
	if other := rival(c, &k.state); other != 0 {
		objection = fmt.Errorf("the timeline %s has newer writes than the standby's, or has run beside it: "+
			"a cluster may run that was restored, forced or founded anew", other)
	} else if len(own) > 0 && !p.Force {
		objection = p.awaitStopped(ctx, k, c, own.End())
	}
	if objection != nil && !p.Force {
		return objection
	}
	if end := own.End(); end != nil && end.Last() > k.At.Index && k.Fork == "" {
		if err := p.catchUp(ctx, k, end.After); err != nil {
			return errors.Join(objection, fmt.Errorf("the place has writes up to revision %d, which the standby can't reach: %w", end.Revision, err))
		}
	}
	if m := ahead(c, &k.state); m != nil && m.Revision > k.Revision {
		later := fmt.Errorf("the snapshot %s has revision %d, and no log leads there: a restore of it loses fewer writes", m.Name, m.Revision)
		if m.Time.Sub(k.Written) > recent {
			return errors.Join(objection, later)
		}
		p.Warn(later.Error())
	}
	return objection
}

// tellUnfollowed warns of later writes that no standby can follow, and notes their revision: those of a snapshot that
// names no timeline, and those of a log without a snapshot. Only a listing of the whole log shows the latter, and a
// promotion does not wait long for that.
func (p *Promotion) tellUnfollowed(ctx context.Context, k *keeper, c *catalog.Catalog) {
	place := k.place
	whole, err := fsutil.Within(ctx, p.Clock, catalog.AnswerTimeout, func(ctx context.Context) (*catalog.Catalog, error) {
		return catalog.Read(ctx, place, p.Clock.Now())
	})
	if err != nil {
		p.Warn(fmt.Sprintf("not all of %s was listed, so a cluster may have been restored a moment ago: %v", p.Place, err))
	} else {
		k.Highest = max(k.Highest, whole.Highest())
		p.known = whole
		c = whole
	}
	for _, f := range c.Orphans() {
		if f.Revision > k.Revision {
			p.Warn(fmt.Sprintf("the timeline %s has a log up to revision %d, and no snapshot: a cluster may run that was just restored", f.After.Timeline, f.Revision))
		}
	}
	for _, t := range c.Heads() {
		if m := t.Newest(); t.ID == 0 && m.Revision > k.Revision {
			p.Warn(fmt.Sprintf("the snapshot %s has revision %d, and no log leads there: a restore of it loses fewer writes", m.Name, m.Revision))
		}
	}
}

// ask lists the end of the standby's log.
func (p *Promotion) ask(ctx context.Context, log *timeline.Log, at timeline.Position) (timeline.Files, error) {
	return fsutil.Within(ctx, p.Clock, catalog.AnswerTimeout, func(ctx context.Context) (timeline.Files, error) {
		return log.After(ctx, at.Timeline, at.Index)
	})
}

// awaitStopped returns an error if the old cluster still runs. It takes no time if the follower has seen it stop.
func (p *Promotion) awaitStopped(ctx context.Context, k *keeper, c *catalog.Catalog, end *timeline.File) error {
	w := catalog.Watch{Log: k.log, Clock: p.Clock, End: end, Tell: p.Warn}
	if end.Last() == k.At.Index {
		w.Quiet = max(p.Clock.Since(k.Arrived), 0)
	}
	err := c.AwaitStopped(ctx, w)
	if errors.Is(err, catalog.ErrRuns) {
		return fmt.Errorf("%w, and two clusters would accept writes: stop it first", err)
	}
	return err
}

// catchUp applies the rest of the log, for as long as the place answers.
func (p *Promotion) catchUp(ctx context.Context, k *keeper, end timeline.Position) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		for pause(ctx, p.Clock, time.Second) == nil {
			if _, err := p.ask(ctx, k.log, end); err != nil {
				cancel(err)
			}
		}
	}()
	if err := k.catchUp(ctx); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}
