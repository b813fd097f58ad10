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

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/versions"
)

// Short has the periods of the resources whose histories begin later than those of the others, by resource. Either
// their versions are kept for a shorter time, or they are crowded.
type Short map[string]versions.Period

// Has says whether a resource is among them.
func (s Short) Has(resource string) bool {
	_, has := s[resource]
	return has
}

// CheckHistory returns an error if the history of something that was read begins after since. If since is zero, it
// tells the user where the history begins. Beside other resources, the short ones are no error, unless an object was
// named: it returns them, for WarnOfShort. If the whole history was deleted between two reads, the error is
// versions.ErrDeleted. It is also an error if a time is not exact, or if nothing was found because the namespace is
// unknown.
func (o *Reader) CheckHistory(ctx context.Context, since versions.Moment) (Short, error) {
	periods := o.periods
	o.periods = nil
	if len(periods) == 0 {
		return nil, nil
	}
	parts := slices.Collect(maps.Values(periods))
	first := slices.MinFunc(parts, func(a, b part) int { return cmp.Compare(a.Oldest, b.Oldest) })
	if len(periods) > 1 && !first.OldestTime.IsZero() { // an etcd has no history
		start := versions.Moment{Revision: max(first.Since, 1)}
		nothing := versions.Query{Selection: first.Selection, Since: start, Until: start, Changed: true}
		now, err := o.Source.Read(ctx, nothing, func(versions.Version) error { return nil })
		if err != nil {
			return nil, err
		}
		if now.Oldest > max(first.Since, first.Oldest) {
			return nil, versions.ErrDeleted
		}
	}
	var last, inexact part // whose history begins last, and whose times are not known
	short := Short{}
	for _, resource := range slices.Sorted(maps.Keys(periods)) {
		p := periods[resource]
		isBesideOthers := p.Oldest > first.Oldest && p.Name == ""
		switch {
		case p.Covered():
			if !p.Exact() {
				inexact = p
			}
		case p.Crowded != "" && since == versions.Moment{}:
			o.WarnOfCrowded(p.Period)
		case isBesideOthers && (p.Shorter || p.Crowded != ""):
			short[resource] = p.Period
		case p.Oldest > last.Oldest:
			last = p
		}
	}
	if since != (versions.Moment{}) && last.Oldest != 0 {
		return nil, o.Uncovered(last.Period)
	}
	if !inexact.Exact() {
		return nil, Inexact(inexact.Period)
	}
	if err := o.checkNamespace(ctx, parts); err != nil {
		return nil, err
	}
	if last.Oldest != 0 {
		text := "the history begins at " + Beginning(last.Period) + ", so earlier writes are not known"
		if advice := o.From.EtcdAdvice(); advice != "" {
			text += ". To see them, " + advice
		}
		o.warnOnce(text)
	}
	return short, nil
}

// Uncovered returns the error for a period that begins before the history does.
func (o *Reader) Uncovered(p versions.Period) error {
	if p.Restricted {
		return fmt.Errorf("the history does not go back that far for this user. The user was only granted read permission at %s. "+
			"Pass a later point in time, or run the command as another user", Beginning(p))
	}
	problem := "the history does not go back that far. It begins at " + Beginning(p)
	if p.Crowded != "" {
		problem = Crowding(p)
	}
	return fmt.Errorf("%s. Pass a later point in time, or %s",
		problem, cmp.Or(o.ForOlder, o.From.EtcdAdvice(), "read a backup from that time with --snapshot"))
}

// Crowding says where the history of a crowded resource begins, and why.
func Crowding(p versions.Period) string {
	reason := "the history is full and that resource takes much of the space"
	if p.Corrupt {
		reason = "one of its files was missing or corrupt"
	}
	return fmt.Sprintf("the history of %s only begins at %s, because %s", cli.Printable(p.Crowded), Beginning(p), reason)
}

// Inexact returns the error for a period that is not exact.
func Inexact(p versions.Period) error {
	low := p.Since
	high := p.SinceMax
	if high <= low {
		low = p.Until
		high = p.UntilMax
	}
	return fmt.Errorf("the requested time matches no single revision. The writes from revision %d to %d have no exact timestamps "+
		`(etcd, for example, records none). Pass a revision instead, such as rev:%d. The command "changes" lists the revisions`,
		max(low, 1), high, max(low, 1))
}

// Beginning says where the history begins, such as "revision 24 (2026-12-19 14:05:00)".
func Beginning(p versions.Period) string {
	text := fmt.Sprint("revision ", max(p.Oldest, 1))
	if !p.OldestTime.IsZero() {
		text += p.OldestTime.Local().Format(" (" + time.DateTime + ")")
	}
	return text
}

// WarnOfShort warns of resources of which older versions may be missing.
func (o *Reader) WarnOfShort(short Short) {
	var resources []string
	for _, resource := range slices.Sorted(maps.Keys(short)) {
		if short[resource].Shorter {
			resources = append(resources, resource)
		}
		o.WarnOfCrowded(short[resource])
	}
	if len(resources) > 0 {
		o.warnOnce("the members do not keep older versions of " + strings.Join(resources, ", ") + " (see --history-retention). " +
			"A snapshot may contain those versions")
	}
}

// WarnOfCrowded warns if a period begins before the history of a crowded resource does.
func (o *Reader) WarnOfCrowded(p versions.Period) {
	if p.Crowded != "" && !p.Covered() {
		o.warnOnce(Crowding(p) + ". Its earlier versions are left out")
	}
}

// warnOfEnd warns if a time is after the last write in a snapshot or a stopped member.
func (o *Reader) warnOfEnd(p versions.Period) {
	if !p.Ended.IsZero() {
		o.warnOnce("the last write in this source was at " + p.Ended.Local().Format(time.DateTime) + ", which is before the requested " +
			"point in time, so later writes are not known")
	}
}

// WarnOfGap warns if the WAL archive is interrupted within a period.
func (o *Reader) WarnOfGap(p versions.Period) {
	if p.GapUntil != 0 && o.From.HasWALArchive && o.From.IsBackup() {
		o.warnOnce(fmt.Sprintf("the WAL archive is interrupted between revisions %d and %d by a gap or a restore, "+
			"so writes in that range may be missing",
			p.GapAfter, p.GapUntil))
	}
}

// warnOnce prints a warning, unless the command has printed it. A command reads many times.
func (o *Reader) warnOnce(text string) {
	o.warnLock.Lock()
	defer o.warnLock.Unlock()
	if !slices.Contains(o.warned, text) {
		o.warned = append(o.warned, text)
		o.Warn(text)
	}
}
