// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package history

import (
	"context"

	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/undo"
)

// This file gives the writes to the search for incidents.

// ReadFacts returns what undo.FindIncidents needs of the versions of a query. see gets each version first, and may end
// the read with an error.
func ReadFacts(ctx context.Context, from versions.Source, q versions.Query, see func(*versions.Version) error) (facts []*undo.Write, _ versions.Period, _ error) {
	p := newPairing(func(Edit) {})
	p.Facts = func(w *undo.Write) { facts = append(facts, w) }
	q.Withheld = true
	q.Masked = true
	period, err := from.Read(ctx, q, func(v versions.Version) error {
		if err := see(&v); err != nil {
			return err
		}
		return p.add(v)
	})
	if err != nil {
		return nil, period, err
	}
	p.finish()
	p.passFacts(period)
	return facts, period, CheckGroup(q.Selection, period)
}

// addFacts notes a write. isTimed says that the source has its time. Otherwise its managed fields may have told it.
func (p *pairing) addFacts(w pendingWrite, before *state, isTimed bool) {
	if p.Facts == nil {
		return
	}
	stored := &undo.Stored{
		Object: w.key, Revision: w.Revision, Time: w.Time, Before: before, After: w.after,
		Creates: w.Operation == "create", Removes: w.Operation == "delete", ThroughStatus: w.throughStatus,
	}
	stored.Managers, _ = w.NamedManagers()
	if fact := undo.NewWrite(stored); fact != nil {
		p.facts = append(p.facts, fact)
	} else if !isTimed && !w.Time.IsZero() {
		p.facts = append(p.facts, undo.Tick(w.Revision, w.Time))
	}
}

// addEarlierFacts notes a version from before the period.
func (p *pairing) addEarlierFacts(v versions.Version, after *state) {
	if p.Facts == nil || v.Deleted {
		return
	}
	stored := &undo.Stored{Object: v.Object, Revision: v.Revision, Time: v.Time, Before: &state{}, After: after, IsEarlier: true}
	if fact := undo.NewWrite(stored); fact != nil {
		p.facts = append(p.facts, fact)
	}
}

// passFacts passes the facts of one read. A write from before the history is only known because its version has lasted,
// so it counts as an earlier one.
func (p *pairing) passFacts(period versions.Period) {
	for _, fact := range p.facts {
		fact.IsEarlier = fact.IsEarlier || fact.Revision <= period.Named
		p.Facts(fact)
	}
	p.facts = nil
}
