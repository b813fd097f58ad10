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

	"keelson.io/keelson/cmd/keelsonctl/internal/source"
	"keelson.io/keelson/sqlstore/archive"
)

func (a *app) snapshotPrune(p *source.Places) *cobra.Command {
	var keep, cluster string
	var dryRun bool
	cmd := &cobra.Command{
		Use: "prune PLACE", Short: "Remove old snapshots", Args: cobra.ExactArgs(1),
		Long: `Remove the snapshots that a retention policy does not keep, and list them.

The policy 24h,7d,4w keeps the newest snapshot of each of the last 24 hours, 7 days
and 4 weeks that have one. A number alone keeps that many of the newest. The newest
snapshot always stays, and nothing is removed unless it can be read back.

Only manifests and the files that they name are removed. All other files are
reported, and stay.`,
		Example: "  keelsonctl snapshot prune /backups --keep 24h,7d,4w --dry-run",
		RunE: func(cmd *cobra.Command, args []string) error {
			if keep == "" {
				return errors.New("--keep is missing, for example --keep 24h,7d,4w")
			}
			policy, err := archive.ParsePolicy(keep)
			if err != nil {
				return err
			}
			place, err := p.OpenExisting(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			removed, left, err := prune(cmd.Context(), place, policy, cluster, dryRun)
			defer a.reportLeft(cmd.Context(), place, left)
			if err != nil && len(removed) == 0 {
				return err
			}
			title := "REMOVED"
			if dryRun {
				title = "WOULD BE REMOVED"
			}
			return errors.Join(err, a.printSnapshots(removed, title, "nothing to remove"))
		},
	}
	cmd.Flags().StringVar(&keep, "keep", "", "Retention policy, such as 24h,7d,4w.")
	cmd.Flags().StringVar(&cluster, "cluster", "", "Id of the cluster. Needed if the place has snapshots of several clusters.")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "List what would be removed, and remove nothing.")
	return cmd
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
		a.Warn(fmt.Sprint("the other files of the place can't be listed: ", err))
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

func prune(ctx context.Context, place archive.Place, policy archive.Policy, cluster string, dryRun bool) (removed []archive.Snapshot, left []string, err error) {
	all, err := archive.List(ctx, place)
	if err != nil || len(all) == 0 {
		return nil, nil, err
	}
	clusters := map[string]bool{}
	for _, s := range all {
		clusters[s.ClusterID.String()] = true
	}
	ids := strings.Join(slices.Sorted(maps.Keys(clusters)), ", ")
	id := all[0].ClusterID
	if cluster != "" {
		if err := id.UnmarshalText([]byte(cluster)); err != nil {
			return nil, nil, fmt.Errorf("--cluster %q: %w", cluster, err)
		}
		if !clusters[id.String()] {
			left = append(left, fmt.Sprintf("%s has no snapshot of the cluster %s, only of %s", place, id, ids))
			return nil, left, nil
		}
	} else if len(clusters) > 1 {
		return nil, nil, fmt.Errorf("%s has snapshots of several clusters: choose one of them by --cluster: %s", place, ids)
	}
	return archive.PruneAndReport(ctx, place, archive.PruneOptions{
		ClusterID: id, Policy: policy, Clock: clockwork.NewRealClock(), DryRun: dryRun,
	})
}
