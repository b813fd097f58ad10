// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/versions"
)

// NewWhoCommand returns the command who.
func NewWhoCommand(a *cli.Env) *cobra.Command {
	o := &history.Reader{Warn: a.Warn}
	var flags whoFlags
	cmd := &cobra.Command{
		Use:   "who [TYPE[/NAME]...]",
		Short: "Count the writes of each field manager",
		Long: `Count writes, written objects and bytes, by resource and field manager. The rows with the most
writes come first. In JSON and YAML, the rows with the most bytes come first. On a terminal, only 20
rows are shown unless you pass --limit.

To see who is writing right now, use "keelsonctl top".` + history.SourcesHelp,
		Example: `  # Find out who writes the most in the cluster
  keelsonctl who -A

  # Count the writes to the ConfigMaps of a namespace in the last hour
  keelsonctl who configmaps -n shop --since 1h`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if !cmd.Flags().Changed("limit") && a.Output == cli.FormatTable && cli.Terminal(a.Out) != nil {
				flags.limit = screenRows
			}
			return runWho(cmd.Context(), a, o, args, flags)
		},
	}
	cmd.Flags().StringVar(&flags.since, "since", "", "Count the writes after this point in time: "+versions.MomentHelp+".")
	cmd.Flags().IntVar(&flags.limit, "limit", 0, "Number of rows to show; 0 for all.")
	o.AddFlags(a, cmd)
	return cmd
}

// whoFlags are the flags that only who has.
type whoFlags struct {
	since string
	limit int
}

// screenRows are as many rows as leave the first ones in sight.
const screenRows = 20

// writeTotals is what a manager has written to a resource.
type writeTotals struct {
	Resource string `json:"resource"`
	Manager  string `json:"manager"`
	Writes   int64  `json:"writes"`
	Objects  int64  `json:"objects"`
	Bytes    int64  `json:"bytes"`
}

func runWho(ctx context.Context, a *cli.Env, o *history.Reader, args []string, flags whoFlags) error {
	if flags.limit < 0 {
		return fmt.Errorf("--limit %d is negative. Pass a number of rows, or 0 to show all rows", flags.limit)
	}
	after, err := versions.ParseMoment("since", flags.since, versions.Moment{})
	if err != nil {
		return err
	}
	totals := map[[2]string]*writeTotals{}
	seen := map[[3]string]bool{}
	_, err = o.EachWrite(ctx, args, after, history.WriteOptions{}, func(w history.Edit) {
		resource, _, _ := strings.Cut(w.Object, "/")
		by := [2]string{resource, w.Manager}
		if totals[by] == nil {
			totals[by] = &writeTotals{Resource: by[0], Manager: by[1]}
		}
		totals[by].Writes++
		totals[by].Bytes += int64(w.Size)
		if object := [3]string{w.Namespace, w.Object, w.Manager}; !seen[object] {
			seen[object] = true
			totals[by].Objects++
		}
	})
	if err != nil {
		return err
	}
	all := slices.SortedFunc(maps.Values(totals), func(a, b *writeTotals) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(b.Writes, a.Writes), cmp.Compare(a.Resource+a.Manager, b.Resource+b.Manager))
	})
	if a.Output == cli.FormatTable { // scripts may rely on the order by bytes
		slices.SortStableFunc(all, func(a, b *writeTotals) int { return cmp.Compare(b.Writes, a.Writes) })
	}
	if len(all) == 0 && a.Output == cli.FormatTable {
		_, _ = fmt.Fprintln(a.Err, "no writes")
		return nil
	}
	total := len(all)
	all = all[:min(total, cmp.Or(flags.limit, total))]
	t := cli.Table{Header: []string{"RESOURCE", "WRITES", "OBJECTS", "SIZE", "CHANGED BY"}}
	for _, s := range all {
		t.Rows = append(t.Rows, []string{
			s.Resource, strconv.FormatInt(s.Writes, 10), strconv.FormatInt(s.Objects, 10), cli.Size(float64(s.Bytes)), s.Manager,
		})
	}
	err = a.PrintFitted(ctx, all, t)
	if err == nil && len(all) < total && a.Output == cli.FormatTable {
		_, err = fmt.Fprintf(a.Err, "showing %d of %d rows. Pass --limit 0 to show all\n", len(all), total)
	}
	return err
}
