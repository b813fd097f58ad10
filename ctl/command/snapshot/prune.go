// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/jonboulle/clockwork"
	"github.com/spf13/cobra"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/ctl/source"
)

// pruning has the flags of snapshot prune.
type pruning struct {
	keep, keepLog, dropLog, cluster string
	dryRun, force                   bool
}

func (a *app) snapshotPrune(p *source.Locations) *cobra.Command {
	var o pruning
	cmd := &cobra.Command{
		Use:   "prune LOCATION",
		Short: "Remove the backups that a retention policy does not keep",
		Long: `The policy 24h,7d,4w keeps the newest snapshot of each of the last 24 hours, 7 days and 4 weeks
that have a snapshot. A plain number, such as 10, keeps that many of the newest snapshots. The
newest snapshot is always kept, and nothing is removed unless that snapshot can be read back.

Only manifests and the files that they list are removed. Other files are reported and kept.

By default, the WAL archive and the snapshots that it needs are kept. --keep-log shortens the WAL
archive, as the members do with --snapshot-log-retention. --drop-log removes the WAL archive of one
timeline, unless its cluster may still be running. See docs/reference/backups.md.`,
		Example: `  # List the snapshots that a policy would remove
  keelsonctl snapshot prune /backups --keep 24h,7d,4w --dry-run

  # Keep the 10 newest snapshots, and two days of the WAL archive
  keelsonctl snapshot prune /backups --keep 10 --keep-log 48h`,
		Args: cobra.ExactArgs(1), // the command removes backups, so their location never comes from the settings
		RunE: func(cmd *cobra.Command, args []string) error { return a.prune(cmd.Context(), p, args[0], o) },
	}
	cmd.Flags().StringVar(&o.keep, "keep", "", "Retention policy for snapshots, such as 24h,7d,4w.")
	cmd.Flags().StringVar(&o.keepLog, "keep-log", "", "Retention period of the WAL archive, such as 48h or 7d.")
	cmd.Flags().StringVar(&o.dropLog, "drop-log", "", "Timeline whose whole WAL archive is removed.")
	cmd.Flags().StringVar(&o.cluster, "cluster", "", "ID of the cluster. Required if the backup location has snapshots of several clusters.")
	cmd.Flags().BoolVar(&o.dryRun, "dry-run", false, "List what would be removed, and remove nothing.")
	cmd.Flags().BoolVar(&o.force, "force", false, "With --drop-log, skip the check that the timeline's cluster is stopped.")
	return cmd
}

// parse returns the policy, which keeps all without --keep, and the retention of the WAL archive.
func (o *pruning) parse() (policy archive.Policy, log walarchive.Retention, err error) {
	switch {
	case o.dropLog != "" && o.keep+o.keepLog+o.cluster != "":
		return policy, log, errors.New("--drop-log can't be combined with --keep, --keep-log or --cluster. Run two separate commands")
	case o.keep+o.keepLog+o.dropLog == "":
		return policy, log, errors.New("--keep is missing. Pass a retention policy, such as --keep 24h,7d,4w")
	case o.keep != "":
		policy, err = archive.ParsePolicy(o.keep)
	}
	if log = walarchive.DefaultRetention; err == nil && o.keepLog != "" {
		log, err = walarchive.ParseRetention(o.keepLog)
	}
	return policy, log, err
}

func (a *app) prune(ctx context.Context, p *source.Locations, arg string, o pruning) error {
	policy, log, err := o.parse()
	if err != nil {
		return err
	}
	place, err := p.OpenExisting(ctx, arg)
	if err != nil {
		return err
	}
	if o.dropLog != "" {
		return a.dropLog(ctx, place, o)
	}
	var removed []archive.Snapshot
	id, found, left, err := chooseCluster(ctx, place, o.cluster)
	if found && o.keepLog != "" {
		err = a.expireLog(ctx, place, id, log, o.dryRun)
	}
	if found && err == nil {
		removed, left, err = archive.Prune(ctx, place, archive.PruneOptions{
			ClusterID: id, Policy: policy, Clock: clockwork.NewRealClock(), DryRun: o.dryRun, Log: log,
		})
	}
	defer a.reportLeft(ctx, place, left)
	if err != nil && len(removed) == 0 {
		return err
	}
	title := "REMOVED"
	if o.dryRun {
		title = "WOULD BE REMOVED"
	}
	none := "nothing to remove"
	if o.keepLog != "" {
		none = "no snapshot to remove"
	}
	return errors.Join(err, a.printSnapshots(removed, nil, nil, title, none))
}

// reportLeft names the files that pruning leaves alone: those in left, and those that belong to no snapshot.
func (a *app) reportLeft(ctx context.Context, place archive.Place, left []string) {
	for _, text := range left {
		a.Warn(text)
	}
	a.reportOthers(ctx, place, "These files belong to no snapshot with a manifest, and are never pruned:")
}

// reportOthers names the files that belong to no listed snapshot. The result of the command does not depend on them.
func (a *app) reportOthers(ctx context.Context, place archive.Place, title string) {
	others, err := archive.Others(ctx, place)
	if err != nil {
		a.Warn(fmt.Sprint("the other files of the backup location can't be listed: ", err))
	}
	if len(others) == 0 {
		return
	}
	for i, name := range others {
		if strings.ContainsFunc(name, unicode.IsControl) {
			others[i] = strconv.Quote(name)
		}
	}
	_, _ = fmt.Fprintf(a.Err, "%s\n  %s\n", title, strings.Join(others, "\n  "))
}

// chooseCluster returns the cluster that --cluster names, or the only one in a backup location.
func chooseCluster(ctx context.Context, place archive.Place, cluster string) (id archive.ID, found bool, left []string, err error) {
	all, err := archive.List(ctx, place)
	if err != nil || len(all) == 0 {
		return 0, false, nil, err
	}
	clusters := map[string]bool{}
	for _, s := range all {
		clusters[s.ClusterID.String()] = true
	}
	ids := strings.Join(slices.Sorted(maps.Keys(clusters)), ", ")
	id = all[0].ClusterID
	if cluster != "" {
		if err := id.UnmarshalText([]byte(cluster)); err != nil {
			return 0, false, nil, fmt.Errorf("--cluster %q is not valid: %w", cluster, err)
		}
		if !clusters[id.String()] {
			left = append(left, fmt.Sprintf("%s has no snapshot of the cluster %s, only of %s", place, id, ids))
			return 0, false, left, nil
		}
	} else if len(clusters) > 1 {
		return 0, false, nil, fmt.Errorf("the backup location %s has snapshots of several clusters (%s). Choose one with --cluster", place, ids)
	}
	return id, true, nil, nil
}
