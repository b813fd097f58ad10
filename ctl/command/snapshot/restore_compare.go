// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"context"
	"fmt"

	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/backup/restore"
	"keelson.io/keelson/ctl/source"
)

// compareWithBackups says whether a snapshot or the member's backups are newer. The plan of b then has these backups,
// so that the restore names the writes that it leaves out, and continues above their revisions.
func (a *app) compareWithBackups(ctx context.Context, s *source.Snapshot, b *restore.Builder, r *restoration) {
	beside := b.Catalog
	m := b.Bases[0]
	if own := beside.TimelineOf(m); own != nil && len(own.Files) > 0 {
		return // it lies in its backup location
	}
	warn := func(why string) {
		a.Warn(fmt.Sprintf("%s has rev:%d, and the backups may have later writes, because %s. "+
			`Check "keelsonctl snapshot ls" before you start the member`, s.Arg, m.Revision, why))
	}
	backups, err := s.MemberBackups(ctx)
	if err != nil {
		warn(fmt.Sprint("they can't be read: ", err))
	}
	if backups == nil {
		return
	}
	plan := backups.PlanSnapshot(m)
	highest := backups.Highest()
	allRead := len(backups.Snapshots) > 0 && len(backups.Unusable) == 0
	related := backups.TimelineOf(m) != nil
	areNewer := len(plan.LeftOut(m.Revision)) > 0
	usesPlan := beside.Highest() <= max(highest, m.Revision) // else the files beside the snapshot set the revision
	notShared := backups.Lag.Check(catalog.ChoiceOf(m).Edge)
	switch {
	case areNewer && usesPlan && r.wal != nil:
		// The replay may reach further than the backups. If it does not, the restore reports what it leaves out.
	case areNewer:
		a.Warn(fmt.Sprintf("the backups in %s are newer than %s, which has rev:%d", backups.Place, s.Arg, m.Revision))
	case notShared != nil:
		a.Warn(fmt.Sprintf("%s: %v", backups.Place, notShared))
	case !allRead:
		warn(fmt.Sprint(backups.Place, " has no snapshot, or has a snapshot that can't be read"))
	case !related && highest > m.Revision:
		warn(fmt.Sprintf("%s has rev:%d, which may belong to another store", backups.Place, highest))
	case r.wal == nil: // after a replay, the snapshot's revision in this line would mislead
		_, _ = fmt.Fprintf(a.Err, "%s has rev:%d, and the backups in %s have no later write\n", s.Arg, m.Revision, backups.Place)
	}
	if usesPlan {
		b.Plan = plan
		b.Advise = func(left catalog.LeftOut) string { return r.adviceFor(left, backups, "") }
	}
}
