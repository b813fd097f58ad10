// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package gather

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/undo"
)

// This file reads the past: what the arguments cover, and then what the planner asks for. It decides nothing.

// selectChanges selects the objects that a revert may change.
func (p *Input) selectChanges(ctx context.Context, args []string) ([]versions.Selection, error) {
	if p.Scope.Chosen != nil {
		return p.chosenSelections(), nil
	}
	selections, err := p.Selections(ctx, args, p.Since)
	if len(args) == 0 {
		selections = history.WithoutEventsAndLeases(selections)
	}
	return selections, err
}

// explain says for which flag an error is. The incidents of an undo have no such flag.
func (since Point) explain(err error) error {
	if since.Text == "" {
		return err
	}
	return fmt.Errorf("can't revert with --%s %s: %w", since.Flag, since.Text, err)
}

// readChanges reads all versions that the arguments of revert have had since the point in time.
func (p *Input) readChanges(ctx context.Context, args []string, since Point) error {
	selections, err := p.selectChanges(ctx, args)
	if err != nil {
		return err
	}
	for _, s := range selections {
		res := &queryResult{Selection: s, since: p.Since, histories: map[string]*undo.KeyHistory{}}
		q := versions.Query{Selection: s, Since: p.Since, Changed: s.Name == "", Withheld: true, Masked: p.masks(s)}
		res.Period, err = p.Read(ctx, q, func(v versions.Version) error { return p.addToResult(res, v) })
		if err != nil {
			return err
		}
		if err := history.CheckCreated(s.Namespace, res.Period); err != nil {
			return since.explain(err)
		}
		if p.Scope.Manager != "" && res.GapUntil != 0 {
			return fmt.Errorf("--by needs a record of every write after the --since time, "+
				"but writes between revisions %d and %d are missing from both the history and the backups. "+
				"Pass a later --since, or use --to instead of --by",
				res.GapAfter, res.GapUntil)
		}
		if err := p.finishResult(ctx, res); err != nil {
			return err
		}
	}
	p.ForOlder = p.Objects.Backups.Advice() // the member has told by now whether it has backups
	short, err := p.CheckHistory(ctx, p.Since)
	if err != nil {
		return since.explain(err)
	}
	maps.Copy(p.Short, short)
	// These objects would look new. So would those of a crowded resource, but checkCrowded lets no plan write them.
	maps.DeleteFunc(p.Objects.Histories, func(_ string, h *undo.KeyHistory) bool { return p.Short[h.Resource()].Shorter })
	histories := slices.Collect(maps.Values(p.Objects.Histories))
	for _, r := range p.Arguments {
		if r.Name != "" && !slices.ContainsFunc(histories, func(h *undo.KeyHistory) bool { return selects(p.Selection(r), h.Object) }) {
			return fmt.Errorf("%s does not exist%s, and did not exist at %s either%s", r, p.Where(r), since.Text, p.HintOnNamespaces(ctx, r))
		}
	}
	return nil
}

// readPast reads deletions from the history, and then from as many backups as it takes.
func (p *Input) readPast(ctx context.Context, backups *fallback) error {
	for {
		missing, err := p.readDeletions(ctx)
		if err != nil {
			return err
		}
		if b, err := backups.next(ctx, missing, p.gaps); b == nil || err != nil {
			return err
		}
		for _, res := range p.results {
			res.setPeriod()
		}
	}
}

// readDeletions asks the history until the planner needs nothing more of it. It returns what only a backup can have,
// and notes the gaps.
func (p *Input) readDeletions(ctx context.Context) ([]undo.MissingContent, error) {
	p.gaps = nil
	p.Remarks = nil
	if !p.Scope.Reverts {
		if err := p.readArguments(ctx); err != nil {
			return nil, err
		}
	}
	isRead := map[undo.Area]bool{}
	for {
		size := p.size()
		needs := undo.PastNeeds(&p.Objects, p.Scope)
		// The deletion of a namespace or a CRD tells from when on the rest is of interest.
		if err := p.readContainers(ctx, needs.Containers); err != nil {
			return nil, err
		}
		if p.size() > size {
			continue
		}
		if err := p.readAround(ctx, needs, isRead); err != nil || p.size() == size {
			return needs.Missing, err
		}
	}
}

// size grows with each object and each content that is read.
func (p *Input) size() int { return len(p.Objects.Histories) + len(p.contents.values) }

// readAround follows the edges of the graph from the objects that were read so far.
func (p *Input) readAround(ctx context.Context, needs undo.Past, isRead map[undo.Area]bool) error {
	if err := p.readContents(ctx, needs.Contents, isRead); err != nil {
		return err
	}
	if needs.Dependents != nil {
		if err := p.readDeletedDependents(ctx, *needs.Dependents, needs.Deployers); err != nil {
			return err
		}
	}
	if err := p.readWorkloads(ctx, needs.Workloads); err != nil {
		return err
	}
	if err := p.readDeletedNeeds(ctx, needs); err != nil {
		return err
	}
	switch {
	case !needs.Volumes, p.Scope.Manifests && p.From.IsBackup():
		return nil
	case p.Scope.Manifests: // only the verdict looks at the PVs
		return p.unlessDenied(undo.PVs, p.readNeeded(ctx, p.facts(undo.PVs)))
	}
	return p.readNeeded(ctx, p.facts(undo.PVs))
}

// readDeletedDependents reads the deleted objects in an area that the objects read so far have owned or deployed.
func (p *Input) readDeletedDependents(ctx context.Context, area undo.Area, deployers []undo.ID) error {
	results, err := p.searchArea(ctx, area)
	if errors.Is(err, rpctypes.ErrPermissionDenied) {
		p.remark(fmt.Sprintf("can't search for deleted dependents: %v", err))
		return nil
	} else if err != nil {
		return err
	}
	if err := p.fetchLinked(ctx, results); err != nil {
		return err
	}
	return p.fetchDeployed(ctx, results, deployers)
}

// readContents reads all deletions in those of some areas that were not read before.
func (p *Input) readContents(ctx context.Context, areas []undo.Area, isRead map[undo.Area]bool) error {
	for _, area := range areas {
		if isRead[area] {
			continue
		}
		isRead[area] = true
		if area.Resource == "" {
			p.WarnOfClosed(area.Namespace)
		}
		results, err := p.searchArea(ctx, area)
		if err != nil {
			return err
		}
		if err := p.fetchAll(ctx, results...); err != nil {
			return err
		}
	}
	return nil
}

// readArguments reads the deletions that the arguments of undelete cover.
func (p *Input) readArguments(ctx context.Context) error {
	if p.Scope.IsWide() {
		p.WarnOfClosed(p.Namespace)
		results, err := p.searchNamespace(ctx, p.Namespace, p.Since)
		if err != nil {
			return err
		}
		return p.fetchAll(ctx, results...)
	}
	for _, r := range p.Arguments {
		since := p.Since
		if r.Name == "" {
			since = p.sinceForTypes()
		}
		res, err := p.searchCounting(ctx, p.Selection(r), since)
		if err != nil {
			return err
		}
		if err := p.fetchAll(ctx, res); err != nil {
			return err
		}
		// An object may have been deleted before the history began.
		mayBeOlder := r.Name != "" && !p.Scope.HasPoint && !p.From.IsBackup()
		if mayBeOlder && len(res.histories) == 0 && !res.covered() {
			p.gaps = append(p.gaps, res)
		}
	}
	return nil
}

// sinceForTypes leaves out the few old deletions that a snapshot happens to have.
func (p *Input) sinceForTypes() versions.Moment {
	if !p.Scope.HasPoint && p.From.IsBackup() && !p.From.HasWALArchive {
		return versions.Newest
	}
	return p.Since
}

// readContainers reads the deletions of the namespaces and the CRDs that the deleted objects were in.
func (p *Input) readContainers(ctx context.Context, areNeeded bool) error {
	if !areNeeded {
		return nil
	}
	namespaces := map[string]bool{}
	crds := map[string]bool{}
	for _, h := range p.Objects.Histories {
		if h.Object.Namespace != "" {
			namespaces[h.Object.Namespace] = true
		}
		if h.IsCustom() {
			crds[h.Resource()] = true
		}
	}
	for resource, names := range map[string]map[string]bool{undo.Namespaces: namespaces, undo.CRDs: crds} {
		if len(names) == 0 {
			continue
		}
		s := p.facts(resource)
		for _, name := range slices.Sorted(maps.Keys(names)) {
			s.Keys = append(s.Keys, registry.Key{Prefix: p.Prefix, Group: s.Resource.Group, Resource: s.Resource.Plural, Name: name}.String())
		}
		if err := p.readNeeded(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

// readNeeded reads the deletions of namespaces, CRDs or PVs that other objects need. A gap is no loss here: an object
// is deleted before its namespace and its CRD, and none of these resources is ever crowded.
func (p *Input) readNeeded(ctx context.Context, s versions.Selection) error {
	res, err := p.search(ctx, s, p.sinceForTypes())
	if err != nil {
		return err
	}
	return p.fetchAll(ctx, res)
}

// searchArea finds the deletions in an area.
func (p *Input) searchArea(ctx context.Context, area undo.Area) ([]*queryResult, error) {
	since := p.Since
	switch {
	case p.Scope.HasPoint:
	case area.After >= p.newest:
		since = versions.Newest
	default:
		since.Revision = area.After
	}
	if area.Resource == "" {
		return p.searchNamespace(ctx, p.within(area.Namespace), since)
	}
	res, err := p.searchCounting(ctx, p.objectsOfCRD(area.Resource), since)
	if err != nil {
		return nil, err
	}
	return []*queryResult{res}, nil
}

// searchNamespace finds the deletions in a namespace after a point in time. An empty name stands for all namespaces.
func (p *Input) searchNamespace(ctx context.Context, name string, since versions.Moment) (results []*queryResult, _ error) {
	resources, err := p.Resources(ctx, since)
	if err != nil {
		return nil, err
	}
	if resources, err = p.withDeletedCRDs(ctx, resources, since); err != nil {
		return nil, err
	}
	selections, err := p.Grouped(ctx, resources, name)
	if err != nil {
		return nil, err
	}
	for _, s := range history.WithoutEventsAndLeases(selections) {
		res, err := p.searchCounting(ctx, s, since)
		if err != nil {
			return nil, err
		}
		results = append(results, res)
	}
	return results, nil
}

// searchCounting is search for a selection in which a gap of the history counts.
func (p *Input) searchCounting(ctx context.Context, s versions.Selection, since versions.Moment) (*queryResult, error) {
	res, err := p.search(ctx, s, since)
	if err != nil {
		return nil, err
	}
	isUnbounded := since == versions.Moment{}
	switch {
	case res.lacksCrowded() && !p.Scope.Needs(s.Resource.Group, s.Resource.Plural): // no backup is read for it
		p.Short[res.resource()] = res.Period
	case res.lacksCrowded() && isUnbounded && s.Name == "":
		p.Short[res.resource()] = res.Period
		p.isUnbounded = true
	case !isUnbounded && !res.covered() && !res.filled.precedes(since):
		if !slices.Contains(p.gaps, res) {
			p.gaps = append(p.gaps, res)
		}
		return res, p.fetchAll(ctx, res) // the owners that tell which objects matter may be in a backup
	}
	return res, nil
}

// checkGaps refuses a search that the history does not cover. If backups were asked, too, there is nothing more to try:
// what was found comes back, and the error is incomplete. The gaps of crowded resources are left to checkCrowded.
func (p *Input) checkGaps() (incomplete, err error) {
	var widest *queryResult
	for _, res := range p.gaps {
		switch {
		case res.lacksCrowded():
			p.Short[res.resource()] = res.Period
		case res.since == versions.Moment{}: // nothing says that the object has ever existed
		case res.Shorter && res.Name == "":
			p.Short[res.resource()] = res.Period
		case widest == nil || res.Named > widest.Named:
			widest = res
		}
	}
	switch {
	case widest == nil:
		return nil, nil
	case p.Objects.Backups.Asked:
		return fmt.Errorf("some deleted objects may not have been found, because the history only begins at revision %d and no backup is "+
			"older than the deletion that you are undoing", widest.Named), nil
	}
	return nil, fmt.Errorf("some deleted objects would not be found, because the history only begins at revision %d. "+
		"Pass --since rev:%[1]d to restore only what was deleted after that revision, or %s", widest.Named, p.Objects.Backups.Advice())
}
