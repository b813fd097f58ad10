// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package walarchive

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/internal/cmdline"
)

// Retention is the time for which the WAL archive is kept at least. The zero value keeps all.
//
// It is time in which the cluster ran. A long pause between two files or snapshots counts as an eighth of the
// retention, and so does a jump of a clock. So a cluster that was stopped for a month still has the WAL archive of its
// last hours, and a leader whose clock is a year ahead does not remove it.
type Retention time.Duration

// DefaultRetention is the retention if nobody has chosen one.
const DefaultRetention = Retention(48 * time.Hour)

// ParseRetention reads an age as package cmdline does, or "all".
func ParseRetention(text string) (Retention, error) {
	if strings.EqualFold(strings.TrimSpace(text), "all") {
		return 0, nil
	}
	d, err := cmdline.ParseAge(strings.TrimSpace(text))
	if err != nil || d <= 0 {
		return 0, fmt.Errorf("the WAL archive retention %q is invalid. Pass a positive duration such as 48h or 7d, or \"all\"", text)
	}
	return Retention(d), nil
}

// maxStep is the most that the time between two files or snapshots counts.
func (r Retention) maxStep() time.Duration {
	return max(time.Duration(r)/8, min(time.Duration(r)/2, time.Minute))
}

// Needs implements archive.LogNeeds. The WAL archive needs the snapshot with which a period begins. It can only be
// shortened up to a later one, so the first snapshot of each quarter of the retention stays, too.
func (r Retention) Needs(ctx context.Context, place archive.Place, snapshots []*archive.Manifest) ([]string, error) {
	if !slices.ContainsFunc(snapshots, func(m *archive.Manifest) bool { return m.Timeline != 0 }) {
		return nil, nil // the keys of a cluster without a WAL archive may have no right to its directory
	}
	log := In(place)
	// A listing beside a merge may miss both the parts and the merged file, and the snapshot before such a hole would
	// go. A part is removed only after the merged file is stored, so the next listing has that one.
	first, err := log.List(ctx)
	if err != nil {
		return nil, err
	}
	second, err := log.List(ctx)
	files := slices.Concat(first, second)
	files.sort()
	return r.Needed(snapshots, files), err
}

// Needed is Needs for files that were listed.
func (r Retention) Needed(snapshots []*archive.Manifest, files Files) (names []string) {
	c := Contents{Snapshots: snapshots, Files: files}
	quarter := func(m *archive.Manifest) time.Time { return m.Time.Truncate(time.Duration(r) / 4) }
	awaited := map[archive.ID]bool{}
	for _, p := range c.Periods() {
		end := files.Of(p.Timeline()).End()
		if p.Files == nil {
			// The entries after a snapshot at the end of the WAL archive may be on their way, and then its period goes
			// on.
			atEnd := end != nil && p.From().Index >= end.Last()
			if atEnd && !awaited[p.Timeline()] {
				names = append(names, p.Snapshots[0].Name)
				awaited[p.Timeline()] = true
			}
			continue
		}
		names = append(names, p.Snapshots[0].Name)
		for i := 1; i < len(p.Snapshots); i++ {
			if r > 0 && !quarter(p.Snapshots[i]).Equal(quarter(p.Snapshots[i-1])) {
				names = append(names, p.Snapshots[i].Name)
			}
		}
	}
	return names
}

// expiredSnapshots returns the snapshots of a timeline that are older than the retention, the newest first.
func (r Retention) expiredSnapshots(c *Contents, timeline archive.ID, now time.Time) (old []*archive.Manifest) {
	type moment struct {
		Edge
		snapshot *archive.Manifest
	}
	var all []moment
	for _, f := range c.Files.Of(timeline) {
		all = append(all, moment{Edge: f.edge()})
	}
	for _, m := range c.of(timeline) {
		all = append(all, moment{edgeOf(m), m})
	}
	slices.SortStableFunc(all, func(a, b moment) int { return cmp.Or(cmp.Compare(b.Index, a.Index), b.Time.Compare(a.Time)) })
	var age time.Duration
	for i, m := range all {
		if i > 0 {
			// Steps back count, too: leaders whose clocks differ may take turns.
			age += min(max(all[i-1].Time.Sub(m.Time), -r.maxStep()), r.maxStep())
		}
		if m.snapshot != nil && r > 0 && min(age, now.Sub(m.Time)) >= time.Duration(r) {
			old = append(old, m.snapshot)
		}
	}
	return old
}
