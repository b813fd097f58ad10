// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"
	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/backup/walarchive"
)

// expireLog applies a retention to the WAL archive of a cluster. The cluster's present timeline is that of its newest
// snapshot with one.
func (a *app) expireLog(ctx context.Context, place archive.Place, cluster archive.ID, r walarchive.Retention, dryRun bool) error {
	c, err := walarchive.Survey(ctx, place)
	if err != nil {
		return err
	}
	k := walarchive.Keeper{Place: place, Clock: clockwork.NewRealClock(), Retention: r, DryRun: dryRun}
	for _, m := range c.Snapshots {
		if m.ClusterID == cluster && m.Timeline != 0 && !m.Time.After(k.Clock.Now()) {
			k.Timeline = m.Timeline
		}
	}
	done, err := k.Expire(ctx)
	for _, text := range done.Left {
		a.Warn(text)
	}
	a.reportRemoved(done.Removed, dryRun)
	return err
}

// dropLog removes the whole WAL archive of a timeline.
func (a *app) dropLog(ctx context.Context, place archive.Place, o pruning) error {
	k := walarchive.Keeper{Place: place, Clock: clockwork.NewRealClock(), DryRun: o.dryRun}
	c, err := catalog.Read(ctx, place, time.Now())
	if err != nil {
		return err
	}
	if err := k.Timeline.UnmarshalText([]byte(o.dropLog)); err != nil || !slices.Contains(c.Files.Timelines(), k.Timeline) {
		return fmt.Errorf("the backup location %s has no WAL archive of the timeline %q. "+
			`Pass a timeline that "keelsonctl snapshot ls" lists to --drop-log`, place, o.dropLog)
	}
	if !o.force {
		if err := a.checkStopped(ctx, c, k.Timeline); err != nil {
			return fmt.Errorf("%w. Stop the cluster that is writing to the timeline %s. "+
				"If that cluster is already stopped, pass --force. Once the WAL archive is deleted, "+
				"only the timeline's snapshots can be restored", err, k.Timeline)
		}
	}
	for _, t := range c.Heads() {
		if t.ID == k.Timeline && len(c.Heads()) > 1 {
			a.Warn("several timelines could be the latest, and --drop-log discards the writes of one of them:" + catalog.Describe(c.Heads()))
		}
	}
	removed, err := k.Drop(ctx)
	a.reportRemoved(removed, o.dryRun)
	return err
}

// checkStopped says why the cluster of a timeline that has files may still run. It does not if another one has taken
// over.
func (a *app) checkStopped(ctx context.Context, c *catalog.Catalog, id archive.ID) error {
	if t := c.Timeline(id); t != nil {
		if !t.Cluster().IsClone() && !slices.Contains(c.Heads(), t) {
			return nil
		}
		if err := c.CheckClosed(ctx, t); err != nil {
			return fmt.Errorf("the timeline's cluster may still run: %w", err)
		}
	}
	// A URL such as localhost means another machine here, so the files decide.
	return c.AwaitStopped(ctx, catalog.Watch{Log: c.Log, Clock: clockwork.NewRealClock(), End: c.Files.Of(id).End(), Tell: a.Warn})
}

// reportRemoved writes to the standard error, because the output of prune is a list of snapshots.
func (a *app) reportRemoved(files walarchive.Files, dryRun bool) {
	verb := "removed"
	if dryRun {
		verb = "would remove"
	}
	for _, id := range files.Timelines() {
		of := files.Of(id)
		_, _ = fmt.Fprintf(a.Err, "%s %s of the WAL archive of the timeline %s (entries %d to %d)\n",
			verb, english.Plural(len(of), "file", ""), id, of[0].First(), of.End().Last())
	}
}
