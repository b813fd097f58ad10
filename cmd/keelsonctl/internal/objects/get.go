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

	"keelson.io/keelson/cmd/keelsonctl/internal/cli"
	"keelson.io/keelson/cmd/keelsonctl/internal/history"
	"keelson.io/keelson/cmd/keelsonctl/internal/moment"
	"keelson.io/keelson/cmd/keelsonctl/internal/render"
	"keelson.io/keelson/cmd/keelsonctl/internal/writer"
	"keelson.io/keelson/cmd/keelsonctl/versions"
	"keelson.io/keelson/registry/object/manifest"
)

// get is the command.
type get struct {
	*history.Reader
	format        render.Format
	at            string
	selector      string
	managedFields bool
}

// NewGetCommand returns the command get.
func NewGetCommand(a *cli.Env) *cobra.Command {
	g := &get{Reader: &history.Reader{Env: a}, format: render.Format{Format: cli.FormatTable}}
	cmd := &cobra.Command{
		Use:   "get TYPE[/NAME] [NAME...]",
		Short: "Show objects as they are, or as they were",
		Long: `Show objects as they are, or with --at as they were.

If several managers wrote an object in the second of its last change, the column CHANGED BY
names them all. "keelsonctl history" is more exact.` + history.SourcesHelp,
		Example: `  keelsonctl get deployments -A
  keelsonctl get deploy/web -n shop -o yaml --at 14:05
  keelsonctl get pods -l app=web --snapshot /backups/latest`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return g.run(cmd.Context(), args) },
	}
	f := cmd.Flags()
	f.VarP(&g.format, "output", "o", "Output format: table, json, yaml, name or jsonpath=TEMPLATE.")
	f.StringVar(&g.at, "at", "", "When: "+moment.Help+".")
	f.StringVarP(&g.selector, "selector", "l", "", "Only objects with these labels, such as app=web,tier!=db.")
	f.BoolVar(&g.managedFields, "show-managed-fields", false, "Print the managed fields, too.")
	_ = cmd.RegisterFlagCompletionFunc("output", cobra.FixedCompletions(render.Formats, cobra.ShellCompDirectiveNoFileComp))
	g.AddFlags(cmd)
	return cmd
}

// found is an object of the result.
type found struct {
	versions.Version
	*metav1.PartialObjectMetadata // nil if the value can't be read
}

func (g *get) run(ctx context.Context, args []string) error {
	selector, err := labels.Parse(g.selector)
	if err != nil {
		return fmt.Errorf("--selector: %w", err)
	}
	at, err := moment.Parse("at", g.at, versions.Newest)
	if err != nil {
		return err
	}
	references, err := g.References(ctx, args)
	if err != nil {
		return err
	}
	when := ""
	if g.at != "" {
		when = " at " + g.at
	}
	var all []found
	var errs, unread []error
	for _, t := range references {
		before, exists := len(all), false
		_, err := g.Read(ctx, versions.Query{Selection: g.Selection(t), Since: at, Until: at}, func(v versions.Version) error {
			exists = true
			o, err := manifest.Metadata(v.Value)
			if err != nil && !selector.Empty() {
				unread = append(unread, history.Unreadable(v, err))
			} else if selector.Empty() || selector.Matches(labels.Set(o.Labels)) {
				all = append(all, found{v, o})
			}
			return nil
		})
		if err != nil {
			return err
		}
		slices.SortFunc(all[before:], func(a, b found) int { return cmp.Compare(a.Key, b.Key) })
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
	if len(all) > 0 || !g.format.IsTable() && len(errs) == 0 {
		errs = append(errs, g.show(all, len(references) == 1 && references[0].Name != ""))
	} else if len(errs) == 0 {
		fmt.Fprintf(g.Err, "no objects found%s\n", g.Where(references[0]))
	}
	return errors.Join(errs...)
}

// show prints the objects: one that was asked for by name as itself, others as a list.
func (g *get) show(all []found, single bool) error {
	if g.format.IsTable() {
		return g.table(all).Write(g.Out)
	}
	items := make([]any, 0, len(all))
	var errs []error
	for _, f := range all {
		object, err := g.Decode(f.Version)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		if !g.Reveal {
			manifest.Mask(object, nil)
		}
		if !g.managedFields {
			object.SetManagedFields(nil)
		}
		items = append(items, object.Object)
	}
	result := map[string]any{"apiVersion": "v1", "kind": "List", "metadata": map[string]any{"resourceVersion": ""}, "items": items}
	if single && len(all) == 1 {
		if len(items) == 0 {
			return errs[0]
		}
		result = items[0].(map[string]any)
	}
	return errors.Join(g.format.Print(g.Out, result), history.JoinFew(errs))
}

// table has the columns that a store can fill for every resource.
func (g *get) table(all []found) cli.Table {
	t := cli.Table{Header: []string{"NAME", "REVISION", "SIZE", "AGE", "CHANGED", "CHANGED BY"}}
	if g.AllNamespaces {
		t.Header = append([]string{"NAMESPACE"}, t.Header...)
	}
	several := false
	for _, f := range all {
		several = several || f.Object.Resource != all[0].Object.Resource || f.Object.Group != all[0].Object.Group
	}
	for _, f := range all {
		name := f.Object.Name
		if several {
			name = cli.ResourceName(f.Object.Group, f.Object.Resource) + "/" + name
		}
		row := []string{
			cli.Printable(name), strconv.FormatInt(f.Revision, 10), cli.Size(float64(len(f.Value))), "-", "-", cli.Printable(writer.WriteOf(f.Version).Manager),
		}
		if f.PartialObjectMetadata != nil {
			row[3], row[4] = ago(f.CreationTimestamp.Time), ago(changed(f))
		}
		if g.AllNamespaces {
			row = append([]string{cmp.Or(f.Object.Namespace, "-")}, row...)
		}
		t.Rows = append(t.Rows, row)
	}
	return t
}

// changed returns when an object was written. An etcd does not know it, and then the managed fields count.
func changed(f found) time.Time {
	at := f.Time
	for _, m := range f.ManagedFields {
		if f.Time.IsZero() && m.Time != nil && m.Time.After(at) {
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
