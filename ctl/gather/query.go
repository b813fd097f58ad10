// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package gather

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/undo"
)

// This file sends queries to the source, and caches their results.

// queryKey is a versions.Query that can be a key.
type queryKey struct {
	resource        registry.Resource
	group, keys     string
	namespace, name string
	since           versions.Moment
	facts           bool
}

func keyOf(s versions.Selection, since versions.Moment) queryKey {
	id := queryKey{group: fmt.Sprint(s.Group), keys: fmt.Sprint(s.Keys), namespace: s.Namespace, name: s.Name, since: since, facts: s.Facts}
	if s.Resource != nil {
		id.resource = *s.Resource
	}
	return id
}

// queryResult has the objects that were read for a query.
type queryResult struct {
	versions.Selection
	versions.Period
	since     versions.Moment
	histories map[string]*undo.KeyHistory
	// found has the objects that a search has found, by their keys. Only those that the plan needs get histories.
	found map[string]*links
	// then and until find the revisions of the point in time and of --until. Each is nil if there is none.
	then, until *resolved
	// tried is how many backups were asked for what the history lacks, and filled the oldest one that was added.
	tried  int
	filled *backup
}

// resource returns the resource as an argument names it, or "" for a group. No resource of a group is crowded.
func (res *queryResult) resource() string {
	if res.Resource == nil {
		return ""
	}
	return cli.ResourceName(res.Resource.Group, res.Resource.Plural)
}

// covered says whether every write of the period is known by name. The first revision has no write.
func (res *queryResult) covered() bool { return isCovered(res.Period) }

// lacksCrowded says whether writes of the period are missing because their resource is crowded.
func (res *queryResult) lacksCrowded() bool {
	return !res.covered() && history.ByName(res.Period).Crowded != ""
}

func isCovered(p versions.Period) bool { return max(p.Since, 1) >= p.Named }

// search finds the selected objects that were deleted after a point in time, or whose deletion has begun.
func (p *Input) search(ctx context.Context, s versions.Selection, since versions.Moment) (*queryResult, error) {
	id := keyOf(s, since)
	if res := p.results[id]; res != nil {
		return res, nil
	}
	res := &queryResult{Selection: s, since: since, histories: map[string]*undo.KeyHistory{}, found: map[string]*links{}}
	AssumesAll := p.AssumesAll()
	q := p.queryOf(res, versions.Links)
	q.OnlyDeletions = !AssumesAll
	q.OnlyPending = !AssumesAll
	var err error
	res.Period, err = p.Source.Read(ctx, q, func(v versions.Version) error {
		if res.found[v.Key] == nil {
			res.found[v.Key] = &links{name: v.Object.Name}
		}
		res.found[v.Key].add(v)
		return nil
	})
	if err == nil {
		err = history.CheckGroup(s, res.Period)
	}
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(res.found, func(_ string, l *links) bool { return !l.isDeleted && !l.isPending && !AssumesAll })
	p.WarnOfGap(res.Period)
	p.WarnOfCreation(q, res.Period)
	if res.covered() && !res.Exact() {
		return nil, history.Inexact(res.Period)
	}
	p.results[id] = res
	return res, p.finishResult(ctx, res)
}

// queryOf returns the query for the versions of a search.
func (p *Input) queryOf(res *queryResult, detail versions.Detail) versions.Query {
	isChanged := !p.AssumesAll() && res.Name == ""
	return versions.Query{Selection: res.Selection, Since: res.since, Changed: isChanged, Withheld: true, Detail: detail, Masked: p.masks(res.Selection)}
}

// AssumesAll says whether all objects count as deleted, because a snapshot does not tell what exists now. With a point
// in time, only the deletions in a WAL archive count.
func (p *Input) AssumesAll() bool {
	usesWAL := p.From.HasWALArchive && p.Scope.HasPoint
	return p.From.IsBackup() && !usesWAL
}

// fetchAll adds the versions of all objects that some searches have found.
func (p *Input) fetchAll(ctx context.Context, results ...*queryResult) error {
	for _, res := range results {
		if err := p.fetch(ctx, res, func(*links) bool { return true }); err != nil {
			return err
		}
	}
	return nil
}

// fetch adds the versions of the found objects that are wanted.
func (p *Input) fetch(ctx context.Context, res *queryResult, wanted func(*links) bool) error {
	q := p.queryOf(res, versions.Whole)
	q.Keys = res.keys(func(l *links) bool { return !l.isFetched && wanted(l) })
	if len(q.Keys) == 0 {
		return nil
	}
	again, err := p.Source.Read(ctx, q, func(v versions.Version) error { return p.addToResult(res, v) })
	if err != nil {
		return err
	}
	if again.Oldest > max(res.Since, res.Oldest) {
		return versions.ErrDeleted
	}
	for _, key := range q.Keys {
		res.found[key].isFetched = true
		if h := res.histories[key]; h != nil && p.AssumesAll() && !h.Last().Deleted {
			h.Add(&undo.Version{Revision: res.Until + 1, Deleted: true, Assumed: true})
		}
	}
	res.setPeriod()
	return nil
}

// keys returns the keys of the found objects that pass a test, in order.
func (res *queryResult) keys(passes func(*links) bool) (keys []string) {
	for key, l := range res.found {
		if passes(l) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

func (p *Input) addToResult(res *queryResult, v versions.Version) error {
	h, err := p.add(v, nil)
	if err == nil {
		res.histories[h.Key] = h // v.Key is another copy
	}
	return err
}

// finishResult notes what a result says about the source, and sets the period of its key histories.
func (p *Input) finishResult(ctx context.Context, res *queryResult) error {
	p.newest = res.Until
	p.Objects.Backups.Scheduled = res.HasBackups
	p.Objects.Backups.None = res.NoBackups
	isSecrets := res.resource() == undo.Secrets
	if isSecrets && res.Crowded != "" {
		p.CrowdedSecrets = res.Period
		p.Objects.SecretsAreCrowded = true
	}
	if isSecrets && res.Shorter && p.From.Runs() {
		// An earlier point in time may only tell of an earlier retention.
		now, err := source.PeriodAt(ctx, p.ownSource(), versions.Query{Selection: res.Selection}, versions.Newest)
		if err != nil {
			return err
		}
		p.DropsSecretsEarly = now.Shorter
	}
	if p.Scope.HasPoint {
		res.then = &resolved{p.Since, res.Period}
	}
	mayGetHistories := len(res.histories)+len(res.found) > 0 || !res.covered()
	if p.Until != (versions.Moment{}) && mayGetHistories {
		period, err := source.PeriodAt(ctx, p.Source, versions.Query{Selection: res.Selection, Withheld: true}, p.Until)
		switch {
		case err != nil:
			return fmt.Errorf("can't use --until: %w", err)
		case isCovered(period) && !period.Exact():
			return fmt.Errorf("can't use --until: %w", history.Inexact(period))
		case p.Scope.HasPoint && period.Since < res.Since:
			return errors.New("--until is before the point in time that you passed with --to or --since. " +
				"Set --until to the end of the incident")
		}
		res.until = &resolved{p.Until, period}
	}
	res.setPeriod()
	return nil
}

// resolved is a point in time, with what the source knows of it.
type resolved struct {
	at     versions.Moment
	period versions.Period
}

// revisionFor returns the revision of the point in time. Before the history, only the versions from backups tell it.
func (r *resolved) revisionFor(h *undo.KeyHistory) (revision int64) {
	switch {
	case r.at.Time.IsZero():
		return r.at.Revision
	case isCovered(r.period):
		return r.period.Since
	}
	for _, v := range h.Versions {
		if !v.Assumed && v.Seconds <= r.at.Time.Unix() {
			revision = v.Revision
		}
	}
	return revision
}

// setPeriod tells the key histories of a result where the incident begins and ends.
func (res *queryResult) setPeriod() {
	for _, h := range res.histories {
		if res.until != nil {
			h.Until = max(res.until.revisionFor(h), 1)
		}
		if res.then == nil {
			continue
		}
		if res.lacksCrowded() && res.filled == nil { // no step writes such an object, but a prune must know its age
			h.Then = res.SinceMax
			continue
		}
		h.Then = res.then.revisionFor(h)
		// Nothing shows that such an object is younger than the point in time.
		if first := h.Versions[0]; !res.covered() && first.Created != first.Revision && !first.Deleted {
			h.Then = max(h.Then, first.Revision)
		}
	}
}
