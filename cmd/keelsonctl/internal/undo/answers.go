// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"context"
	"errors"
	"fmt"

	"keelson.io/keelson/cmd/keelsonctl/internal/history"
	"keelson.io/keelson/cmd/keelsonctl/internal/source"
	"keelson.io/keelson/cmd/keelsonctl/versions"
	"keelson.io/keelson/internal/undo"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object/manifest"
)

// This file asks the source one question at a time, and keeps the answers.

// question is a versions.Query that can be a key.
type question struct {
	resource        registry.Resource
	namespace, name string
	since           versions.Moment
}

// answer has the objects that were read for a question.
type answer struct {
	versions.Selection
	versions.Period
	since versions.Moment
	lives map[string]*undo.Life
	// then and until find the revisions of the point in time and of --until. Each is nil if there is none.
	then, until *resolved
	// tried is how many backups were asked for what the history lacks, and filled the oldest one that was added.
	tried  int
	filled *backup
}

// covered says whether every write of the period is known by name. The first revision has no write.
func (a *answer) covered() bool { return isCovered(a.Period) }

func isCovered(p versions.Period) bool { return max(p.Since, 1) >= p.Named }

// deleted returns the selected objects that were deleted after a moment, or whose deletion has begun. It reads twice,
// because most versions are of objects that still exist.
func (p *pool) deleted(ctx context.Context, s versions.Selection, since versions.Moment) (*answer, error) {
	id := question{*s.Resource, s.Namespace, s.Name, since}
	if a := p.asked[id]; a != nil {
		return a, nil
	}
	a := &answer{Selection: s, since: since, lives: map[string]*undo.Life{}}
	keys := map[string]bool{}
	// A snapshot does not tell what exists now. With a point in time, only the deletions in a WAL archive count.
	isLogged := p.From.HasLog && p.scope.HasPoint
	assumesAll := p.From.Snapshot != "" && !isLogged
	q := versions.Query{Selection: s, Since: since, Changed: !assumesAll && s.Name == "", Withheld: true}
	var err error
	a.Period, err = p.Source.Read(ctx, q, func(v versions.Version) error {
		if v.Deleted || assumesAll || isPending(v) {
			keys[v.Key] = true
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	p.WarnOfGap(a.Period)
	if a.covered() && !a.Exact() {
		return nil, history.Inexact(a.Period)
	}
	if len(keys) > 0 {
		if err := p.readAgain(ctx, a, q, keys); err != nil {
			return nil, err
		}
	}
	for _, l := range a.lives {
		if assumesAll && !l.Last().Deleted {
			l.Add(&undo.Version{Revision: a.Until + 1, Deleted: true, Assumed: true})
		}
	}
	p.asked[id] = a
	return a, p.finishAnswer(ctx, a)
}

// readAgain adds the versions of some keys to an answer.
func (p *pool) readAgain(ctx context.Context, a *answer, q versions.Query, keys map[string]bool) error {
	again, err := p.Source.Read(ctx, q, func(v versions.Version) error {
		if !keys[v.Key] {
			return nil
		}
		return p.addToAnswer(a, v)
	})
	if err == nil && again.Oldest > max(a.Since, a.Oldest) {
		return versions.ErrDeleted
	}
	return err
}

func (p *pool) addToAnswer(a *answer, v versions.Version) error {
	l, err := p.add(v, nil)
	if err == nil {
		a.lives[l.Key] = l // v.Key is another copy
	}
	return err
}

// isPending says whether a version is the last one of an object that is being deleted.
func isPending(v versions.Version) bool {
	if v.Next != 0 || v.Value == nil {
		return false
	}
	o, err := manifest.Metadata(v.Value)
	return err == nil && o.DeletionTimestamp != nil
}

// finishAnswer notes what an answer says about the source, and gives its lives their period.
func (p *pool) finishAnswer(ctx context.Context, a *answer) error {
	p.newest = a.Until
	if a.Resource.Group == "" && a.Resource.Plural == undo.Secrets {
		p.forgetsSecrets = a.Shorter
	}
	if p.scope.HasPoint {
		a.then = &resolved{p.since, a.Period}
	}
	mayGetLives := len(a.lives) > 0 || !a.covered()
	if p.until != (versions.Moment{}) && mayGetLives {
		period, err := source.PeriodAt(ctx, p.Source, versions.Query{Selection: a.Selection, Withheld: true}, p.until)
		switch {
		case err != nil:
			return fmt.Errorf("--until: %w", err)
		case isCovered(period) && !period.Exact():
			return fmt.Errorf("--until: %w", history.Inexact(period))
		case p.scope.HasPoint && period.Since < a.Since:
			return errors.New("--until is before the point in time: give the end of the incident")
		}
		a.until = &resolved{p.until, period}
	}
	a.setPeriod()
	return nil
}

// resolved is a moment, with what the source knows of it.
type resolved struct {
	moment versions.Moment
	period versions.Period
}

// revisionFor returns the revision of the moment. Before the history, only the versions from backups tell it.
func (r *resolved) revisionFor(l *undo.Life) (revision int64) {
	switch {
	case r.moment.Time.IsZero():
		return r.moment.Revision
	case isCovered(r.period):
		return r.period.Since
	}
	for _, v := range l.Versions {
		if !v.Assumed && v.Seconds <= r.moment.Time.Unix() {
			revision = v.Revision
		}
	}
	return revision
}

// setPeriod tells the lives of an answer where the incident begins and ends.
func (a *answer) setPeriod() {
	for _, l := range a.lives {
		if a.until != nil {
			l.Until = max(a.until.revisionFor(l), 1)
		}
		if a.then == nil {
			continue
		}
		l.Then = a.then.revisionFor(l)
		// Nothing shows that such an object is younger than the point in time.
		if first := l.Versions[0]; !a.covered() && !first.Created && !first.Deleted {
			l.Then = max(l.Then, first.Revision)
		}
	}
}
