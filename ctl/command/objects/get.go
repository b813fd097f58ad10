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
	"time"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/render"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry/object/manifest"
)

// get is the command.
type get struct {
	*cli.Env
	*history.Reader
	format        render.Format
	at            string
	selector      string
	managedFields bool
}

// NewGetCommand returns the command get.
func NewGetCommand(a *cli.Env) *cobra.Command {
	g := &get{Env: a, Reader: &history.Reader{Warn: a.Warn}, format: render.Format{Format: cli.FormatTable}}
	cmd := &cobra.Command{
		Use:   "get TYPE[/NAME] [NAME...]",
		Short: "Show objects, now or at a point in time",
		Long: `Show Kubernetes objects as they are now or, with --at, as they were at a point in time.

If several field managers wrote an object in the second of its last change, the column CHANGED BY
lists them all. Use "keelsonctl history" for a more precise answer.` + history.SourcesHelp,
		Example: `  # List the Deployments of all namespaces
  keelsonctl get deployments -A

  # Print a Deployment as it was at 14:05
  keelsonctl get deploy/web -n shop -o yaml --at 14:05

  # List the Pods with a label in the latest snapshot of a backup location
  keelsonctl get pods -l app=web --snapshot /backups/latest`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return g.run(cmd.Context(), args) },
	}
	f := cmd.Flags()
	f.VarP(&g.format, "output", "o", "Output format: table, json, yaml, name or jsonpath=TEMPLATE.")
	f.StringVar(&g.at, "at", "", "Show the objects at this point in time instead of now: "+versions.MomentHelp+".")
	f.StringVarP(&g.selector, "selector", "l", "", "Label selector, such as app=web,tier!=db.")
	f.BoolVar(&g.managedFields, "show-managed-fields", false, "Keep managedFields in the printed objects.")
	_ = cmd.RegisterFlagCompletionFunc("output", cobra.FixedCompletions(render.Formats, cobra.ShellCompDirectiveNoFileComp))
	g.AddFlags(a, cmd)
	return cmd
}

// found is what the command keeps of an object until all are in order.
type found struct {
	key      string
	revision int64
	value    history.Spooled // unless the format is the table
	// resource and row are for the table. The row begins with namespace and name.
	resource string
	row      []string
}

func (g *get) run(ctx context.Context, args []string) error {
	selector, err := labels.Parse(g.selector)
	if err != nil {
		return fmt.Errorf("--selector: %w", err)
	}
	at, err := versions.ParseMoment("at", g.at, versions.Newest)
	if err != nil {
		return err
	}
	if at == versions.Newest {
		g.From.StopCopying()
	}
	references, err := g.References(ctx, args)
	if err != nil {
		return err
	}
	when := ""
	if g.at != "" {
		when = " at " + g.at
	}
	spool := g.NewSpool()
	defer func() { _ = spool.Close() }() // nothing in it is needed then
	var all []found
	var errs, unread []error
	for _, t := range references {
		before := len(all)
		exists := false
		_, err := g.Read(ctx, versions.Query{Selection: g.Selection(t), Since: at, Until: at, Detail: g.detail()}, func(v versions.Version) error {
			exists = true
			if !selector.Empty() {
				o, err := manifest.Metadata(v.Value)
				if err != nil {
					unread = append(unread, g.Unreadable(v, err))
				}
				if err != nil || !selector.Matches(labels.Set(o.Labels)) {
					return nil
				}
			}
			f, err := g.keep(v, spool)
			all = append(all, f)
			return err
		})
		if err != nil {
			return err
		}
		slices.SortFunc(all[before:], func(a, b found) int { return cmp.Compare(a.key, b.key) })
		if t.Name != "" && !exists {
			errs = append(errs, fmt.Errorf("%s does not exist%s%s", t, g.Where(t), when))
		}
	}
	if len(unread) > 0 {
		errs = append(errs, history.JoinFew(unread))
	}
	short, err := g.CheckHistory(ctx, at)
	if err != nil {
		return err
	}
	g.WarnOfShort(short)
	printsEmptyList := !g.format.IsTable() && len(errs) == 0
	if len(all) > 0 || printsEmptyList {
		errs = append(errs, g.show(ctx, all, spool, len(references) == 1 && references[0].Name != ""))
	} else if len(errs) == 0 {
		_, _ = fmt.Fprintf(g.Err, "no objects found%s\n", g.Where(references[0]))
	}
	return errors.Join(errs...)
}

// detail returns how much of each object the format shows.
func (g *get) detail() versions.Detail {
	if g.format.IsTable() || g.format.Format == render.FormatName {
		return versions.Metadata
	}
	return versions.Whole
}

// keep returns what the format needs of a version.
func (g *get) keep(v versions.Version, spool *history.Spool) (f found, err error) {
	f = found{key: v.Key, revision: v.Revision}
	if g.format.IsTable() {
		f.resource = cli.ResourceName(v.Object.Group, v.Object.Resource)
		f.row = rowOf(v)
	} else {
		f.value, err = spool.Put(v.Value)
	}
	return f, err
}

// show prints the objects: one that was asked for by name as itself, others as a list. An object that can't be printed
// does not hold up the others.
func (g *get) show(ctx context.Context, all []found, spool *history.Spool, single bool) error {
	if g.format.IsTable() {
		return g.table(all).Write(cli.Interruptible(ctx, g.Out))
	}
	failed := make([]error, len(all)) // by object, because a template may go through them several times
	items := func(fn func(map[string]any) error) error {
		for i, f := range all {
			value, err := spool.Get(f.value)
			if err := cmp.Or(context.Cause(ctx), err); err != nil {
				return err
			}
			v := versions.Version{Key: f.key, Revision: f.revision, Value: value}
			object, err := g.manifestOf(v)
			if err != nil {
				failed[i] = err
			} else if err := fn(object); errors.Is(err, render.ErrUnprintable) {
				failed[i] = g.Unreadable(v, err)
			} else if err != nil {
				return err
			}
		}
		return nil
	}
	var err error
	if single && len(all) == 1 {
		err = items(func(object map[string]any) error { return g.format.Print(g.Out, object) })
	} else {
		err = g.format.PrintList(g.Out, items)
	}
	return errors.Join(err, history.JoinFew(slices.DeleteFunc(failed, func(err error) bool { return err == nil })))
}

// manifestOf returns an object without what the flags hide.
func (g *get) manifestOf(v versions.Version) (map[string]any, error) {
	object, err := g.Decode(v)
	if err != nil {
		return nil, err
	}
	if !g.Reveal {
		manifest.Mask(object, nil)
	}
	if !g.managedFields {
		object.SetManagedFields(nil)
	}
	return object.Object, nil
}

// table has the columns that a store can fill for every resource.
func (g *get) table(all []found) cli.Table {
	first := 1
	if g.AllNamespaces {
		first = 0
	}
	t := cli.Table{Header: []string{"NAMESPACE", "NAME", "REVISION", "SIZE", "AGE", "CHANGED", "CHANGED BY"}[first:]}
	several := slices.ContainsFunc(all, func(f found) bool { return f.resource != all[0].resource })
	for _, f := range all {
		if several {
			f.row[1] = f.resource + "/" + f.row[1]
		}
		t.Rows = append(t.Rows, f.row[first:])
	}
	return t
}

func rowOf(v versions.Version) []string {
	age := "-"
	change := "-"
	if o, err := manifest.Metadata(v.Value); err == nil {
		age = ago(o.CreationTimestamp.Time)
		change = ago(changed(v, o))
	}
	return []string{
		cmp.Or(v.Object.Namespace, "-"), v.Object.Name, strconv.FormatInt(v.Revision, 10), cli.Size(float64(v.Size())),
		age, change, history.WriteOf(v).Manager,
	}
}

// changed returns when an object was written. An etcd does not know it, and then the managed fields count.
func changed(v versions.Version, o *metav1.PartialObjectMetadata) time.Time {
	at := v.Time
	for _, m := range o.ManagedFields {
		if v.Time.IsZero() && m.Time != nil && m.Time.After(at) {
			at = m.Time.Time
		}
	}
	return at
}

// ago is age for a time that may be unknown.
func ago(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return cli.Age(t)
}
