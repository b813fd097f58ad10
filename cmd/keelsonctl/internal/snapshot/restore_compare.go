// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"keelson.io/keelson/cmd/keelsonctl/internal/cli"
	"keelson.io/keelson/cmd/keelsonctl/internal/source"
	"keelson.io/keelson/internal/backup/catalog"
	"keelson.io/keelson/internal/backup/restore"
)

// compareWithBackups says whether a snapshot or the member's backups are newer. The plan of b then has these backups,
// so that the restore names the writes that it leaves out, and continues above their revisions.
func (a *app) compareWithBackups(ctx context.Context, s *source.Snapshot, b *restore.Builder, r *restoration) {
	beside, m := b.Catalog, b.Bases[0]
	if own := beside.TimelineOf(m); own != nil && len(own.Files) > 0 {
		return // it lies in its backup location
	}
	warn := func(why string) {
		a.Warn(fmt.Sprintf(`look at "keelsonctl snapshot ls" before you start the member: %s has rev:%d, `+
			"and the backups may have later writes: %s", s.Arg, m.Revision, why))
	}
	backups, err := s.MemberBackups(ctx)
	if err != nil {
		warn(fmt.Sprint("they can't be read: ", err))
	}
	if backups == nil {
		return
	}
	plan, highest := backups.PlanSnapshot(m), backups.Highest()
	allRead := len(backups.Snapshots) > 0 && len(backups.Unusable) == 0
	related := backups.TimelineOf(m) != nil
	switch {
	case len(plan.LeftOut(m.Revision)) > 0:
		a.Warn(fmt.Sprintf("the backups in %s are newer than %s, which has rev:%d", backups.Place, s.Arg, m.Revision))
	case !allRead:
		warn(fmt.Sprint(backups.Place, " has no snapshot, or one that can't be read"))
	case !related && highest > m.Revision:
		warn(fmt.Sprintf("%s has rev:%d, perhaps of another store", backups.Place, highest))
	default:
		_, _ = fmt.Fprintf(a.Err, "%s has rev:%d, and the backups in %s have no later write\n", s.Arg, m.Revision, backups.Place)
	}
	if beside.Highest() <= max(highest, m.Revision) { // else the files beside it set the revision
		b.Plan = plan
		b.Advise = func(left catalog.LeftOut) string { return r.adviceFor(left, backups) }
	}
}

// Flags that a restore of the member's backups shares with that of a snapshot. None has a secret.
var (
	sharedPaths = []string{"settings", "data-dir", "wal-dir", "temp-dir", "identity", "s3-ca-file", "s3-credentials-file"}
	sharedTexts = []string{
		"name", "initial-advertise-peer-urls", "initial-cluster", "initial-cluster-token",
		"s3-endpoint", "s3-region", "s3-bucket-lookup-type", "s3-role", "s3-role-endpoint",
	}
)

// adviceFor returns catalog.LeftOut.How with a whole command, which takes the backup location from the settings. It
// names the timeline, because "latest" is the restored cluster as soon as that runs.
func (r *restoration) adviceFor(left catalog.LeftOut, backups *catalog.Catalog) string {
	command := fmt.Sprintf("keelsonctl snapshot restore --timeline %s --at latest", left.Timeline)
	if left.Timeline == 0 {
		command = fmt.Sprintf("keelsonctl snapshot restore --at rev:%d", left.Revision)
	}
	r.flags.Visit(func(f *pflag.Flag) {
		for _, value := range sharedValues(f) {
			command += " --" + f.Name + " " + cli.Quote(value)
		}
	})
	how := "the backups into an empty data directory"
	encrypted := len(backups.Snapshots[len(backups.Snapshots)-1].Recipients) > 0
	if encrypted && !r.flags.Changed("identity") {
		how += ", and add their private key by --identity"
	}
	return how + ": " + command
}

// sharedValues returns the values of a flag for adviceFor, as they read in any working directory.
func sharedValues(f *pflag.Flag) []string {
	values := []string{f.Value.String()}
	list, isList := f.Value.(pflag.SliceValue)
	if isList {
		values = slices.Clone(list.GetSlice())
	}
	switch {
	case slices.Contains(sharedTexts, f.Name):
		return []string{strings.Join(values, ",")}
	case !slices.Contains(sharedPaths, f.Name):
		return nil
	}
	for i, path := range values {
		if whole, err := filepath.Abs(path); err == nil && path != "" {
			values[i] = whole
		}
	}
	return values
}
