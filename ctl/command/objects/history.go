// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/history"
)

// NewHistoryCommand returns the command history.
func NewHistoryCommand(a *cli.Env) *cobra.Command {
	o := &history.Reader{Warn: a.Warn}
	cmd := &cobra.Command{
		Use:   "history TYPE/NAME",
		Short: "Show who changed an object, when, and which fields",
		Long: `List the writes to one object, oldest first, with their field managers and the changed fields.

A member's --history-retention sets how long it keeps the history. The default is one day, except
that old versions of Events and Leases are discarded at the next compaction.

The store does not record who deletes an object.` + history.SourcesHelp,
		Example: `  # Show the history of a Deployment
  keelsonctl history deploy/web -n shop

  # Show the history of a Node, from the data directory of a stopped member
  keelsonctl history node/n1 --data-dir /var/lib/keelson/data`,
		Args: cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			writes, err := runHistory(cmd.Context(), o, args)
			if err != nil {
				return err
			}
			history.CheckClocks(a.Warn, writes)
			return a.PrintWithin(writes, historyTable(writes))
		},
	}
	o.AddFlags(a, cmd)
	return cmd
}

// runHistory returns the writes of one object, from the oldest.
func runHistory(ctx context.Context, o *history.Reader, args []string) ([]history.Edit, error) {
	references, err := o.References(ctx, args)
	if err != nil {
		return nil, err
	}
	if len(references) != 1 || references[0].Name == "" {
		kind, _, _ := strings.Cut(args[0], "/")
		return nil, fmt.Errorf("history needs exactly one object. Pass its type and name, such as %s/NAME", kind)
	}
	writes, period, err := o.WritesOf(ctx, references[0])
	if err != nil {
		return nil, err
	}
	if len(writes) == 0 {
		return nil, fmt.Errorf("%s does not exist%s, and has not existed since revision %d%s",
			references[0], o.Where(references[0]), max(period.Oldest, 1), o.HintOnNamespaces(ctx, references[0]))
	}
	slices.SortFunc(writes, func(a, b history.Edit) int { return cmp.Compare(a.Revision, b.Revision) })
	return writes, nil
}

func historyTable(writes []history.Edit) cli.Table {
	t := cli.Table{Header: []string{"TIME", "REVISION", "OPERATION", "SIZE", "CHANGED BY", "FIELDS"}}
	for _, w := range writes {
		t.Rows = append(t.Rows, []string{
			w.Clock(), strconv.FormatInt(w.Revision, 10), w.Operation, cli.Size(float64(w.Size)), w.Manager, cmp.Or(w.Summary, "-"),
		})
	}
	return t
}
