// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package history

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"keelson.io/keelson/ctl/render"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object/manifest"
	"keelson.io/keelson/undo"
)

// clockTolerance is how much earlier than the write before a write may be requested. It can wait for a while in a
// member.
const clockTolerance = 5 * time.Second

// CheckClocks warns if the times of writes, which are in the order of their revisions, go back. A write has the time of
// the member that got the request.
func CheckClocks(warn func(string), writes []Edit) {
	var newest time.Time
	back := time.Duration(0)
	for _, w := range writes {
		if w.Approximate {
			continue
		}
		if w.Time.After(newest) {
			newest = w.Time
		} else if !w.Time.IsZero() {
			back = max(back, newest.Sub(w.Time))
		}
	}
	if back > clockTolerance {
		warn(fmt.Sprintf("the clocks of the members differ by %v, so the times are not exact. "+
			"The writes are still listed in the correct order.", back.Round(time.Second)))
	}
}

// WriteOptions are the options of EachWrite.
type WriteOptions struct {
	Labels  *Labels // that an object must have before or after a write
	Details bool    // of each write are needed
	// Facts, unless it is nil, gets what undo.FindIncidents needs of the writes.
	Facts func(*undo.Write)
}

// EachWrite passes the writes since a point in time to fn, in no order, and returns the revision up to which it has
// seen all. Later writes may be among them, too. It warns of writes whose labels are needed and not known.
func (o *Reader) EachWrite(ctx context.Context, args []string, since versions.Moment, options WriteOptions, fn func(Edit)) (until int64, err error) {
	selections, err := o.Selections(ctx, args, since)
	if err != nil {
		return 0, err
	}
	if len(args) == 0 && o.Namespace == "" {
		if selections, err = o.withUndefined(ctx, selections, since); err != nil {
			return 0, err
		}
	}
	p := newPairing(fn)
	p.WriteOptions = options
	for _, s := range selections {
		// The metadata is not enough, because sometimes only the changed fields tell the writer.
		period, err := o.Read(ctx, versions.Query{Selection: s, Since: since, Changed: true, Withheld: true}, p.add)
		if err != nil {
			return 0, err
		}
		p.finish()
		p.passFacts(period)
		if until == 0 || period.Until < until {
			until = period.Until
		}
	}
	if p.undecided > 0 {
		o.Warn(fmt.Sprintf("--selector skips writes whose labels are not known, "+
			"because the object is encrypted or the history does not keep that version (writes skipped: %d)", p.undecided))
	}
	short, err := o.CheckHistory(ctx, since)
	if since != (versions.Moment{}) { // otherwise everything that is known was asked for
		o.WarnOfShort(short)
	}
	return until, err
}

// withUndefined adds the other resources that were written since a point in time. The store has no CRD for them, as for
// those of an aggregated API server.
func (o *Reader) withUndefined(ctx context.Context, selections []versions.Selection, since versions.Moment) ([]versions.Selection, error) {
	others := versions.Selection{Prefix: o.Prefix}
	for _, s := range selections {
		others.Except = append(others.Except, s.Group...)
		if s.Resource != nil {
			others.Except = append(others.Except, *s.Resource)
		}
	}
	isSelected := func(group, plural string) bool {
		return slices.ContainsFunc(selections, func(s versions.Selection) bool { return s.Has(group, plural) })
	}
	q := versions.Query{Selection: others, Since: since, Changed: true, Withheld: true, Detail: versions.NoValue}
	period, err := o.Source.Read(ctx, q, func(v versions.Version) error {
		if k := v.Object; !isSelected(k.Group, k.Resource) {
			r := registry.Resource{Group: k.Group, Plural: k.Resource, Namespaced: k.Namespace != ""}
			selections = append(selections, versions.Selection{Prefix: o.Prefix, Resource: &r})
		}
		return nil
	})
	if plural, group, _ := strings.Cut(period.Crowded, "."); !isSelected(group, plural) {
		o.WarnOfCrowded(period) // no write may be left that tells of the resource
	}
	return selections, unlessDenied(err)
}

// WritesOf returns all writes of one object with their changed fields, in no order.
func (o *Reader) WritesOf(ctx context.Context, r Reference) (writes []Edit, period versions.Period, err error) {
	p := newPairing(func(w Edit) { writes = append(writes, w) })
	p.fields = true
	if period, err = o.Read(ctx, versions.Query{Selection: o.Selection(r), Withheld: true}, p.add); err != nil {
		return nil, period, err
	}
	p.finish()
	_, err = o.CheckHistory(ctx, versions.Moment{})
	return writes, ByName(period), err
}

// pairing compares each version with the one before. Versions come in no order, but most come after the one before, so
// that little has to wait.
type pairing struct {
	WriteOptions
	fields  bool                       // find the changed fields, too
	before  map[versionID]*state       // after a write, by the next version
	waiting map[versionID]pendingWrite // writes whose previous version has not come yet
	fn      func(Edit)

	facts     []*undo.Write // that Facts has not got yet
	undecided int           // writes that were left out because their labels are not known
}

func newPairing(fn func(Edit)) *pairing {
	return &pairing{before: map[versionID]*state{}, waiting: map[versionID]pendingWrite{}, fn: fn}
}

// versionID identifies a version in the store.
type versionID struct {
	key      string
	revision int64
}

// pendingWrite is a write with the state after it.
type pendingWrite struct {
	Edit
	key   registry.Key
	after *state
}

// add adds a version. It passes a write to fn when the versions before and after it are known.
func (p *pairing) add(v versions.Version) error {
	w := editOf(v)
	after := newState(v.Value)
	after.match = p.Labels.match(v.Value)
	if next := (versionID{v.Key, v.Next}); v.Next != 0 {
		if pending, ok := p.waiting[next]; ok {
			delete(p.waiting, next)
			p.pass(pending, after)
		} else {
			p.before[next] = after
		}
	}
	here := versionID{v.Key, v.Revision}
	before, known := p.before[here]
	delete(p.before, here)
	// Only a selector, the details and the facts need the version before a deletion.
	plainDeletion := v.Deleted && p.Labels == nil && !p.Details && p.Facts == nil
	switch {
	case v.Assumed:
	case v.Earlier:
		p.addEarlierFacts(v, after)
	case known:
		p.pass(pendingWrite{w, v.Object, after}, before)
	case v.Created || plainDeletion:
		p.pass(pendingWrite{w, v.Object, after}, &state{})
	default:
		p.waiting[here] = pendingWrite{w, v.Object, after}
	}
	return nil
}

// finish passes the writes whose previous versions have not come.
func (p *pairing) finish() {
	for _, pending := range p.waiting {
		p.pass(pending, &state{})
	}
	clear(p.waiting)
}

// pass compares the states before and after a write, and passes the write to fn.
func (p *pairing) pass(w pendingWrite, before *state) {
	if best := max(before.match, w.after.match); best != matches {
		if best == unknown {
			p.undecided++
		}
		return
	}
	isTimed := !w.Time.IsZero()
	w.attribute(before, w.after)
	p.addFacts(w, before, isTimed)
	if p.fields && w.Operation == "update" {
		w.Fields = before.changesTo(w.after, manifest.Changes)
		w.Summary = strings.Join(before.changesTo(w.after, render.Changes), ", ")
	}
	if p.Details {
		w.Details = describe(w.key, &w.Edit, before, w.after)
	}
	p.fn(w.Edit)
}
