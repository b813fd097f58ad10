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

	"keelson.io/keelson/sqlstore/archive/timeline"
)

const (
	// answerTimeout is how long a promotion waits for a place that does not answer.
	answerTimeout = 3 * time.Second
	// maxWatch is the longest time that a promotion waits for one more file of the old cluster.
	maxWatch    = 6 * time.Second
	watchPeriod = 250 * time.Millisecond
	// recent is the age of the last write below which a cluster may only be electing a leader.
	recent = time.Minute
)

var errNoAnswer = fmt.Errorf("no answer within %s", answerTimeout)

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
	v, err := p.ask(ctx)
	if err != nil {
		p.Warn(fmt.Sprintf("%s can't be read, so %s: %v", p.Place, unknown, err))
		return nil
	}
	own := v.files.Of(k.At.Timeline)
	if len(own) == 0 && (v.newest == nil || v.newest.Timeline != k.At.Timeline) {
		p.Warn(fmt.Sprintf("%s has no log of the standby's timeline %s, so %s", p.Place, k.At.Timeline, unknown))
	}
	k.Highest = max(k.Highest, v.highest())
	var objection error
	if rival := v.rival(&k.state); rival != 0 {
		objection = fmt.Errorf("the timeline %s has newer writes than the standby's: a cluster may run that was restored, forced or founded anew", rival)
	} else if len(own) > 0 {
		objection = p.watch(ctx, &k.state, own)
	}
	if objection != nil && !p.Force {
		return objection
	}
	if end := own.End(); end != nil && end.Last() > k.At.Index && k.Fork == "" {
		if err := p.catchUp(ctx, k); err != nil {
			return errors.Join(objection, fmt.Errorf("the place has writes up to revision %d, which the standby can't reach: %w", end.Revision, err))
		}
	}
	if m := v.ahead(&k.state); m != nil && m.Revision > k.Revision {
		later := fmt.Errorf("the snapshot %s has revision %d, and no log leads there: a restore of it loses fewer writes", m.Name, m.Revision)
		if m.Time.Sub(k.Written) > recent {
			return errors.Join(objection, later)
		}
		p.Warn(later.Error())
	}
	return objection
}

// ask looks at the place. It does not wait for a folder that hangs.
func (p *Promotion) ask(ctx context.Context) (view, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var v view
	answer := make(chan error, 1)
	go func() {
		var err error
		v, err = look(ctx, p.Place)
		answer <- err
	}()
	select {
	case err := <-answer:
		return v, err
	case <-p.Clock.After(answerTimeout):
		return view{}, errNoAnswer
	}
}

// watch returns an error if the old cluster stores one more file. It waits only while the next file is not overdue, so
// it takes no time if the cluster has been down for some seconds.
func (p *Promotion) watch(ctx context.Context, s *state, own timeline.Files) error {
	end := own.End()
	age := p.Clock.Since(end.Time)
	if end.Last() == s.At.Index { // the cluster's clock may be behind
		age = min(age, p.Clock.Since(s.Arrived))
	}
	age, due := max(age, 0), intervalOf(own)*3/2+time.Second
	for begun := p.Clock.Now(); !p.Force && p.Clock.Since(begun) < min(due-age, maxWatch); {
		if err := pause(ctx, p.Clock, watchPeriod); err != nil {
			return err
		}
		v, err := p.ask(ctx)
		if err != nil {
			break
		}
		if now := v.files.Of(s.At.Timeline).End(); now != nil && now.Last() > end.Last() {
			return errors.New("the old cluster still ships its log, and two clusters would accept writes: stop it first")
		}
	}
	if age < max(recent, 2*due) {
		p.Warn(fmt.Sprintf("the old cluster shipped its log %s before this command: make sure that it stays down", age.Round(time.Second)))
	}
	return nil
}

// intervalOf estimates the interval of a cluster from its last files. The median leaves out elections and outages.
func intervalOf(own timeline.Files) time.Duration {
	var distances []time.Duration
	for i := max(1, len(own)-9); i < len(own); i++ {
		if d := own[i].Time.Sub(own[i-1].Time); d > 0 && !own[i].Merged {
			distances = append(distances, d)
		}
	}
	if len(distances) == 0 {
		return maxWatch
	}
	slices.Sort(distances)
	return min(distances[len(distances)/2], recent)
}

// catchUp applies the rest of the log, for as long as the place answers.
func (p *Promotion) catchUp(ctx context.Context, k *keeper) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		for pause(ctx, p.Clock, time.Second) == nil {
			if _, err := p.ask(ctx); err != nil {
				cancel(err)
			}
		}
	}()
	if err := k.catchUp(ctx); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}
