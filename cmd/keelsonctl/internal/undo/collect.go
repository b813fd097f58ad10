// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"keelson.io/keelson/cmd/keelsonctl/internal/history"
	"keelson.io/keelson/cmd/keelsonctl/internal/moment"
	"keelson.io/keelson/cmd/keelsonctl/versions"
	"keelson.io/keelson/registry/object/manifest"
)

// momentFlag returns the flag that names the moment, and its value.
func (r *revert) momentFlag() (flag, text string) {
	if r.by != "" {
		return "since", r.since
	}
	return "to", r.to
}

// openMoment lets the source reach back to the moment. It comes before any name is read, because only the backups may
// know the type.
func (v *reverser) openMoment(ctx context.Context) (f *fallback, err error) {
	flag, text := v.momentFlag()
	if v.moment, err = moment.Parse(flag, text, versions.Moment{}); err != nil {
		return nil, err
	}
	if f, err = openFallback(ctx, v.pool, &v.options); err != nil {
		return nil, err
	}
	f.reachBack(v.moment, v.by != "")
	return f, nil
}

// collect reads the versions since the moment.
func (v *reverser) collect(ctx context.Context, f *fallback, args []string) error {
	since := v.moment
	flag, text := v.momentFlag()
	selections, err := v.pool.Selections(ctx, args, since)
	if err != nil {
		return err
	}
	if len(args) == 0 {
		selections = history.Lasting(selections)
	}
	for _, s := range selections {
		if s.Name != "" && len(args) > 0 {
			v.named = append(v.named, s)
		}
		read := map[*life]bool{}
		q := versions.Query{Selection: s, Since: since, Changed: s.Name == "", Withheld: true}
		period, err := v.pool.Read(ctx, q, func(w versions.Version) error {
			l, err := v.add(w, nil)
			read[l] = true
			return err
		})
		if err != nil {
			return err
		}
		if v.by != "" && period.GapUntil != 0 {
			return fmt.Errorf("name a later moment, or use --to: neither the history nor the backups have all writes between the revisions %d and %d",
				period.GapAfter, period.GapUntil)
		}
		for l := range read {
			l.then = period.Since
		}
	}
	short, err := v.pool.CheckHistory(ctx, since)
	if err != nil {
		return fmt.Errorf("--%s %s: %w", flag, text, err)
	}
	v.pool.WarnOfShort(short)
	maps.DeleteFunc(v.lives, func(_ string, l *life) bool { return l.is(short...) }) // they would look new
	for _, s := range v.named {
		if !slices.ContainsFunc(slices.Collect(maps.Values(v.lives)), func(l *life) bool { return selects(s, l.object) }) {
			r := history.Reference{Type: manifest.Type{Resource: *s.Resource}, Name: s.Name}
			return fmt.Errorf("%s does not exist%s, and did not at %s", r, v.pool.Where(r), text)
		}
	}
	return v.addLacking(ctx, f)
}

// addLacking takes the content that objects had at the moment from backups, if the history lacks it.
func (v *reverser) addLacking(ctx context.Context, f *fallback) (err error) {
	for b := (&backup{}); err == nil && b != nil; {
		var lacks []lack
		for _, l := range v.lives {
			if then := l.at(l.then); then != nil && then.withheld && then != l.last() {
				next, _ := l.index(then.revision + 1)
				lacks = append(lacks, lack{l, then.revision, l.versions[next].revision})
			}
		}
		b, err = f.next(ctx, lacks, nil)
	}
	return err
}
