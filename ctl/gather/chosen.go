// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package gather

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/undo"
)

// This file finds the incidents that the user has chosen by their IDs, and reads their objects.

// Found is what the search for the chosen incidents has found.
type Found struct {
	// Incidents are from the oldest. Lost are those whose beginning the history may lack.
	Incidents, Lost []*undo.Incident
	// Neighbours are the other incidents that are next to them in time.
	Neighbours []*undo.Incident
	// short has the resources that have lost their writes from the time of the incidents.
	short history.Short
	// Newest is the source's last revision.
	Newest int64
}

// errTooOld is for an ID from before the history.
var errTooOld = errors.New("the history does not go back that far")

// findChosen finds the incidents, and sets the period and the scope from them.
func (p *Input) findChosen(ctx context.Context, ids []int64, backups *fallback) (err error) {
	p.Found, err = p.findIncidents(ctx, ids, 0)
	if errors.Is(err, errTooOld) || (err == nil && len(p.Found.Lost)+len(p.Found.short) > 0) {
		if floor := backups.firstWrite(ctx); floor > 0 {
			backups.extendSource(versions.Moment{Revision: max(slices.Min(ids)-1, floor)}, true)
			p.Found, err = p.findIncidents(ctx, ids, floor)
		}
	}
	if errors.Is(err, errTooOld) {
		return fmt.Errorf("%w. To go back further, %s", err, p.Objects.Backups.Advice())
	} else if err != nil {
		return err
	}
	maps.Copy(p.Short, p.Found.short) // the incidents may have had such writes
	p.Scope.Chosen = undo.Choose(ids, p.Found.Incidents)
	p.Scope.HasPoint = true
	p.Since = versions.Moment{Revision: p.Scope.Chosen.Since}
	p.Until = versions.Moment{Revision: p.Scope.Chosen.Until}
	return nil
}

// findIncidents looks in the user's namespace first, as the list has done. That is quick, and most incidents end there.
func (p *Input) findIncidents(ctx context.Context, ids []int64, floor int64) (*Found, error) {
	found, err := p.findIn(ctx, p.Namespace, ids, floor)
	if p.Namespace == "" || p.Scope.IsConfined {
		return found, err
	}
	if _, isUnknown := errors.AsType[unknownID](err); isUnknown {
		return p.findElsewhere(ctx, ids, floor, err)
	}
	if err != nil || !slices.ContainsFunc(found.Incidents, func(i *undo.Incident) bool { return i.MayReachFurther(p.Namespace) }) {
		return found, err
	}
	var revisions []int64
	for _, i := range found.Incidents {
		revisions = append(revisions, i.RevisionsIn(p.Namespace)...)
	}
	if len(revisions) == 0 {
		revisions = ids
	}
	whole, err := p.findIn(ctx, "", revisions, floor)
	if _, isUnknown := errors.AsType[unknownID](err); isUnknown || errors.Is(err, rpctypes.ErrPermissionDenied) {
		return found, nil
	}
	return whole, err
}

// findElsewhere looks in the whole cluster for IDs that are of no write in the user's namespace.
func (p *Input) findElsewhere(ctx context.Context, ids []int64, floor int64, unknown error) (*Found, error) {
	found, err := p.findIn(ctx, "", ids, floor)
	if errors.Is(err, rpctypes.ErrPermissionDenied) {
		return nil, unknown
	}
	return found, err
}

// unknownID is a revision that is of no incident.
type unknownID struct {
	id      int64
	program string
}

func (u unknownID) Error() string {
	return fmt.Sprintf(`revision %d is no write of an incident that you can see. Run "%s" to list the incidents with their IDs`, u.id, u.program)
}

func (p *Input) findIn(ctx context.Context, namespace string, ids []int64, floor int64) (*Found, error) {
	s, err := newSearch(ctx, p.Reader, namespace, floor)
	if err != nil {
		return nil, err
	}
	unknown := unknownID{slices.Max(ids), p.Scope.Commands.List(p.Namespace)}
	if unknown.id > s.newest {
		return nil, unknown
	}
	if first := slices.Min(ids); first <= s.oldest && s.isShortened {
		return nil, fmt.Errorf("%w. It begins at revision %d, after the incident %d", errTooOld, s.oldest, first)
	}
	s.begin(slices.Min(ids) - 1)
	all, chosen, err := s.complete(ctx, ids)
	if err != nil {
		return nil, err
	}
	for _, unknown.id = range ids {
		if !hasRevision(chosen, unknown.id) {
			return nil, unknown
		}
	}
	lost := slices.DeleteFunc(slices.Clone(chosen), func(i *undo.Incident) bool { return !s.isLost(i) })
	// A short history needs no warning if it begins before the incidents. Nor does that of a resource whose objects
	// controllers create again, because the plan checks those objects itself if it needs them.
	maps.DeleteFunc(s.short, func(resource string, period versions.Period) bool {
		return period.Named < chosen[0].ID() || slices.Contains(recreated, resource)
	})
	return &Found{Incidents: chosen, Lost: lost, Neighbours: neighbours(all, chosen), short: s.short, Newest: s.newest}, nil
}

// complete widens the window until it has the whole incidents of some revisions, and as far as it can quickly, their
// neighbours. It returns all incidents, and those of the revisions.
func (s *search) complete(ctx context.Context, ids []int64) (all, chosen []*undo.Incident, err error) {
	// A deployer's first write is only an ID once the window has what that deployer went on to do.
	covered := min(slices.Max(ids)+firstStep, s.newest)
	for isNew := true; isNew && err == nil; {
		all = s.incidents()
		chosen = slices.DeleteFunc(slices.Clone(all), func(i *undo.Incident) bool { return !slices.ContainsFunc(ids, i.Has) })
		lacksID := slices.ContainsFunc(ids, func(id int64) bool { return !hasRevision(chosen, id) })
		wantsLater := lacksID || slices.ContainsFunc(chosen, func(i *undo.Incident) bool { return s.latest.Sub(i.Ended()) <= nextTo })
		wantsEarlier := lacksID || slices.ContainsFunc(chosen, func(i *undo.Incident) bool { return i.Began().Sub(s.earliest) <= nextTo })
		switch {
		case s.until < covered, slices.ContainsFunc(chosen, s.mayEndLater):
			err = s.grow(ctx, forwards, false)
		case slices.ContainsFunc(chosen, s.mayBeginEarlier):
			err = s.grow(ctx, backwards, false)
		case wantsEarlier && s.since > s.oldest && !s.isTired():
			err = s.grow(ctx, backwards, true)
		case wantsLater && s.until < s.newest && !s.isTired():
			err = s.grow(ctx, forwards, true)
		default:
			isNew, err = s.readContext(ctx, chosen)
		}
	}
	return all, chosen, err
}

func hasRevision(incidents []*undo.Incident, revision int64) bool {
	return slices.ContainsFunc(incidents, func(i *undo.Incident) bool { return i.Has(revision) })
}

// nextTo is how far apart two incidents may be, and still count as neighbours.
const nextTo = 15 * time.Second

// neighbours returns the incidents of people and tools that are next to a chosen one, from the nearest.
func neighbours(all, chosen []*undo.Incident) []*undo.Incident {
	distances := map[*undo.Incident]time.Duration{}
	for _, other := range all {
		distances[other] = math.MaxInt64
		for _, i := range chosen {
			distances[other] = min(distances[other], max(other.Began().Sub(i.Ended()), i.Began().Sub(other.Ended())))
		}
	}
	near := slices.DeleteFunc(all, func(other *undo.Incident) bool {
		return distances[other] > nextTo || other.Program() != "" || other.IsUndo() || slices.Contains(chosen, other)
	})
	slices.SortStableFunc(near, func(a, b *undo.Incident) int { return cmp.Compare(distances[a], distances[b]) })
	return near
}

// chosenSelections selects the objects of the incidents that the scope covers.
func (p *Input) chosenSelections() []versions.Selection {
	return selectionsOfKeys(p.Reader, slices.DeleteFunc(p.Scope.Chosen.Objects(), func(id undo.ID) bool {
		return !p.Scope.Has(id.Namespace, undo.Target{Resource: id.Resource, Name: id.Name})
	}))
}
