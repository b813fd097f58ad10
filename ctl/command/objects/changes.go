// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/versions"
)

// changes is the command.
type changes struct {
	*cli.Env
	*history.Reader
	since, by string
	watch     bool
	selector  string
	labels    *history.Labels

	hideControllers bool
}

// NewChangesCommand returns the command changes.
func NewChangesCommand(a *cli.Env) *cobra.Command {
	c := &changes{Env: a, Reader: &history.Reader{Warn: a.Warn}}
	cmd := &cobra.Command{
		Use:   "changes [TYPE[/NAME]...]",
		Short: "List the writes in a namespace or in the whole cluster",
		Long: `List the writes to objects, oldest first. To see which fields of an object have changed, use
"keelsonctl history".

With --selector, a write is listed if the object has the labels before or after it.

--hide-controllers leaves out what the web UI hides by default: status updates, Events, Leases, and
the routine writes of Kubernetes' control plane. An operator's other writes are still listed.` + history.SourcesHelp,
		Example: `  # List the writes of the last ten minutes in a namespace
  keelsonctl changes -n shop --since 10m

  # Look for a mistake in the whole cluster, without the routine writes of controllers
  keelsonctl changes -A --since 1h --hide-controllers

  # Watch what "kubectl edit" writes to Deployments and ConfigMaps in all namespaces
  keelsonctl changes deployments,configmaps -A --by kubectl-edit -w`,
		RunE: func(cmd *cobra.Command, args []string) error { return c.run(cmd.Context(), args) },
	}
	f := cmd.Flags()
	f.StringVar(&c.since, "since", "", "List the writes after this point in time: "+versions.MomentHelp+".")
	f.StringVar(&c.by, "by", "", "List only the writes of this field manager.")
	f.StringVarP(&c.selector, "selector", "l", "", "Label selector, such as app=web,tier!=db.")
	f.BoolVar(&c.hideControllers, "hide-controllers", false, "Leave out the routine writes of controllers.")
	f.BoolVarP(&c.watch, "watch", "w", false, "Watch for new writes.")
	c.AddFlags(a, cmd)
	return cmd
}

func (c *changes) run(ctx context.Context, args []string) error {
	since, err := versions.ParseMoment("since", c.since, versions.Moment{})
	if err != nil {
		return err
	}
	if c.labels, err = history.ParseLabels(c.selector); err != nil {
		return fmt.Errorf("--selector: %w", err)
	}
	if c.watch {
		c.ForOlder = "omit --watch and pass --snapshot with a backup from that time"
	}
	if c.watch && c.since == "" {
		since = versions.Newest
		c.From.StopCopying()
	}
	var writes []history.Edit
	options := history.WriteOptions{Labels: c.labels, Details: c.hideControllers}
	until, err := c.EachWrite(ctx, args, since, options, func(w history.Edit) {
		if c.passes(w) {
			writes = append(writes, w)
		}
	})
	if err != nil {
		return err
	}
	slices.SortFunc(writes, func(a, b history.Edit) int {
		return cmp.Or(cmp.Compare(a.Revision, b.Revision), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Object, b.Object))
	})
	history.CheckClocks(c.Reader.Warn, writes)
	switch {
	case c.watch:
		return c.From.WhileAllowed(ctx, func(ctx context.Context) error { return c.follow(ctx, args, writes, until) })
	case len(writes) == 0 && c.Output == cli.FormatTable:
		_, _ = fmt.Fprintln(c.Err, "no writes")
		return nil
	}
	t := cli.Table{Header: c.header()}
	if c.Output == cli.FormatTable {
		for _, w := range writes {
			t.Rows = append(t.Rows, c.row(w))
		}
	}
	return c.PrintFitted(ctx, writes, t)
}

// passes says whether a write passes --by and --hide-controllers.
func (c *changes) passes(w history.Edit) bool {
	if c.hideControllers && w.ByController {
		return false
	}
	return c.by == "" || w.MayBeBy(c.by)
}

func (c *changes) header() []string {
	header := []string{"TIME", "REVISION", "OPERATION", "CHANGED BY", "OBJECT"}
	if c.Namespace == "" {
		return slices.Insert(header, 4, "NAMESPACE")
	}
	return header
}

func (c *changes) row(w history.Edit) []string {
	row := []string{w.Clock(), strconv.FormatInt(w.Revision, 10), w.Operation, w.Manager, w.Object}
	if c.Namespace == "" {
		return slices.Insert(row, 4, cmp.Or(w.Namespace, "-"))
	}
	return row
}

// follow prints writes, and then the others after a revision as they happen, until the user ends it.
func (c *changes) follow(ctx context.Context, args []string, writes []history.Edit, after int64) error {
	selections := []versions.Selection{{Prefix: c.Prefix, Namespace: c.Namespace}}
	if len(args) > 0 {
		var err error
		if selections, err = c.Selections(ctx, args, versions.Newest); err != nil {
			return err
		}
	}
	var mu sync.Mutex // for the output
	show := func(w history.Edit) error {
		mu.Lock()
		defer mu.Unlock()
		if c.Output == cli.FormatTable {
			return followWidths.WriteFitted(c.Out, c.row(w), c.Width())
		}
		return c.Print(w, cli.Table{})
	}
	if c.Output == cli.FormatTable {
		if err := followWidths.WriteFitted(c.Out, c.header(), c.Width()); err != nil {
			return err
		}
	}
	shown := map[string]bool{}
	id := func(w history.Edit) string { return fmt.Sprint(w.Revision, " ", w.Namespace, " ", w.Object) }
	for _, w := range writes {
		if ctx.Err() != nil {
			return nil
		}
		if err := show(w); err != nil {
			return err
		}
		if w.Revision > after {
			shown[id(w)] = true
		}
	}
	group, ctx := errgroup.WithContext(ctx)
	for _, s := range selections {
		group.Go(func() error {
			return c.Source.Follow(ctx, s, after, func(v versions.Version) error {
				c.WarnOfPlugin(ctx, v)
				v.Time = time.Now() // an event tells no time, and comes at once
				w := history.WriteOf(v)
				if c.hideControllers {
					w.Details = history.Describe(v.Object, &w, v.Before, v.Value)
				}
				if shown[id(w)] || !c.passes(w) || !c.labels.Selects(v) {
					return nil
				}
				return show(w)
			})
		})
	}
	if err := group.Wait(); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

// followWidths are the widths of the columns while the rows are not known yet.
var followWidths = cli.Widths{8, 8, 9, 16, 11, 0}
