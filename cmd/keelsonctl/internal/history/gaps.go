// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package history

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"keelson.io/keelson/cmd/keelsonctl/versions"
)

// CheckHistory returns an error if the history of something that was read begins after since, which may be zero. Beside
// other resources, those whose versions are kept for a shorter time are no error: it returns them, for WarnOfShort. If
// the whole history was deleted between two reads, the error is versions.ErrDeleted.
func (o *Reader) CheckHistory(ctx context.Context, since versions.Moment) (short []string, err error) {
	periods := o.periods
	o.periods = nil
	first := slices.MinFunc(slices.Collect(maps.Values(periods)), func(a, b part) int { return cmp.Compare(a.Oldest, b.Oldest) })
	if len(periods) > 1 && !first.OldestTime.IsZero() { // an etcd has no history
		nothing := versions.Query{Selection: first.Selection, Since: versions.Newest, Changed: true}
		now, err := o.Source.Read(ctx, nothing, func(versions.Version) error { return nil })
		if err != nil {
			return nil, err
		}
		if now.Oldest > max(first.Since, first.Oldest) {
			return nil, versions.ErrDeleted
		}
	}
	var last part // whose history begins last
	for _, resource := range slices.Sorted(maps.Keys(periods)) {
		switch p := periods[resource]; {
		case p.Since >= p.Oldest:
		case p.Shorter && p.Oldest > first.Oldest:
			short = append(short, resource)
		case p.Oldest > last.Oldest:
			last = p
		}
	}
	if since != (versions.Moment{}) && last.Oldest != 0 {
		at := ""
		if !last.OldestTime.IsZero() {
			at = last.OldestTime.Local().Format(", " + time.DateTime)
		}
		return nil, fmt.Errorf("the history does not go back that far: it begins at revision %d%s: "+
			"name a later time with --at, --from or --since, or try a snapshot of that time with --snapshot",
			last.Oldest, at)
	}
	return short, nil
}

// WarnOfShort warns of resources of which older versions may be missing.
func (o *Reader) WarnOfShort(resources []string) {
	if len(resources) > 0 {
		fmt.Fprintf(o.Err, "warning: the members do not keep older versions of %s (--history-retention): a snapshot may have them\n", strings.Join(resources, ", "))
	}
}
