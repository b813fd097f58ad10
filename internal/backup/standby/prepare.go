// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"keelson.io/keelson/internal/backup/catalog"
	"keelson.io/keelson/internal/fsutil"
	"keelson.io/keelson/sqlstore/archive"
	"keelson.io/keelson/sqlstore/archive/timeline"
)

const (
	// answerTimeout is how long a promotion waits for a place that does not answer.
	answerTimeout = 3 * time.Second
	// surveyTimeout is how long it waits for all manifests of one that does.
	surveyTimeout = 30 * time.Second
	// usualInterval stands for the interval of a cluster that has told none, and has stored too few files to show it.
	usualInterval = 30 * time.Second
	watchPeriod   = 250 * time.Millisecond
	// recent is the age of the last write below which a cluster may only be electing a leader.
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
	k.Highest, p.known, c = max(k.Highest, c.Highest()), c.IDs(), c.Logged()
	if len(own) == 0 && c.Timeline(k.At.Timeline) == nil {
		p.Warn(fmt.Sprintf("%s has no log of the standby's timeline %s, so %s", p.Place, k.At.Timeline, unknown))
	}
	var objection error
	if other := rival(c, &k.state); other != 0 {
		objection = fmt.Errorf("the timeline %s has newer writes than the standby's, or has run beside it: "+
			"a cluster may run that was restored, forced or founded anew", other)
	} else if len(own) > 0 {
		objection = p.watch(ctx, k, own.End(), intervalOf(c, k.At.Timeline))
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
	whole, err := fsutil.Within(ctx, p.Clock, answerTimeout, func(ctx context.Context) (*catalog.Catalog, error) {
		return catalog.Read(ctx, place, p.Clock.Now())
	})
	if err != nil {
		p.Warn(fmt.Sprintf("not all of %s was listed, so a cluster may have been restored a moment ago: %v", p.Place, err))
	} else {
		k.Highest, p.known, c = max(k.Highest, whole.Highest()), whole.IDs(), whole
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
	return fsutil.Within(ctx, p.Clock, answerTimeout, func(ctx context.Context) (timeline.Files, error) {
		return log.After(ctx, at.Timeline, at.Index)
	})
}

// watch returns an error if the old cluster stores one more file before that is overdue. Only this machine's clock
// counts, from the moment at which it saw the last file. So it takes no time if the follower has seen the cluster stop.
func (p *Promotion) watch(ctx context.Context, k *keeper, end *timeline.File, interval time.Duration) error {
	var age time.Duration
	if end.Last() == k.At.Index {
		age = max(p.Clock.Since(k.Arrived), 0)
	}
	due := interval*3/2 + time.Second
	if !p.Force && due-age > 10*time.Second {
		p.Warn(fmt.Sprintf("waiting %s, until the next file of the old cluster is overdue; --force does not wait", (due - age).Round(time.Second)))
	}
	for begun := p.Clock.Now(); !p.Force && p.Clock.Since(begun) < due-age; {
		if err := pause(ctx, p.Clock, max(watchPeriod, interval/20)); err != nil {
			return err
		}
		own, err := p.ask(ctx, k.log, end.After)
		if err != nil {
			return fmt.Errorf("repeat the command: the backup location has stopped answering, so the old cluster may still run: %w", err)
		}
		if now := own.End(); now != nil && now.Last() > end.Last() {
			return errors.New("the old cluster still ships its log, and two clusters would accept writes: stop it first")
		}
	}
	if age = max(min(age, p.Clock.Since(end.Time)), 0); age < max(recent, 2*due) {
		p.Warn(fmt.Sprintf("the old cluster shipped its log %s before this command: make sure that it stays down", age.Round(time.Second)))
	}
	return nil
}

// intervalOf returns the interval at which a timeline stores its log. If its snapshots do not tell, the last files do:
// their median leaves out elections and outages.
func intervalOf(c *catalog.Catalog, id archive.ID) time.Duration {
	if t := c.Timeline(id); t != nil {
		for _, m := range slices.Backward(t.Snapshots) {
			if m.LogInterval > 0 {
				return m.LogInterval
			}
		}
	}
	var distances []time.Duration
	own := c.Files.Of(id)
	for i := max(1, len(own)-9); i < len(own); i++ {
		if d := own[i].Time.Sub(own[i-1].Time); d > 0 && !own[i].Merged {
			distances = append(distances, d)
		}
	}
	if len(distances) == 0 {
		return usualInterval
	}
	slices.Sort(distances)
	return min(distances[len(distances)/2], recent)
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
