// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/versions"
)

// NewDiffCommand returns the command diff.
func NewDiffCommand(a *cli.Env) *cobra.Command {
	o := &history.Reader{Warn: a.Warn}
	var flags diffFlags
	cmd := &cobra.Command{
		Use:   "diff [TYPE[/NAME]...] --from TIME [--to TIME]",
		Short: "Compare objects between two points in time",
		Long: `Compare objects between two points in time, and print a unified diff as "kubectl diff" does.
Without TYPE, compare everything in the namespace except Events and Leases.

The exit code is 0 if the objects are equal, 1 if they differ, and 2 after an error.` + history.SourcesHelp,
		Example: `  # Show how a Deployment has changed in the last two hours
  keelsonctl diff deploy/web -n shop --from -2h

  # Show what changed in a namespace between 14:05 and 14:10
  keelsonctl diff -n shop --from 14:05 --to 14:10`,
		RunE: func(cmd *cobra.Command, args []string) error { return runDiff(cmd.Context(), a, o, args, flags) },
	}
	f := cmd.Flags()
	f.StringVar(&flags.from, "from", "", "Point in time to compare from: "+versions.MomentHelp+".")
	f.StringVar(&flags.to, "to", "", "Point in time to compare to, if not now: "+versions.MomentHelp+".")
	o.AddFlags(a, cmd)
	a.Needs(cmd).Compares = true
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return cli.ComparisonError(run(cmd, args)) }
	return cmd
}

// diffFlags are the two points in time, as the user has typed them.
type diffFlags struct{ from, to string }

// runDiff prints the objects that differ between two points in time.
func runDiff(ctx context.Context, a *cli.Env, o *history.Reader, args []string, flags diffFlags) error {
	if a.Output != cli.FormatTable {
		return fmt.Errorf("diff does not support --output %s, because it always prints a unified diff", a.Output)
	}
	if flags.from == "" {
		return errors.New("--from is missing. Pass the point in time to compare from, such as --from -1h")
	}
	first, err := versions.ParseMoment("from", flags.from, versions.Moment{})
	if err != nil {
		return err
	}
	second, err := versions.ParseMoment("to", flags.to, versions.Newest)
	if err != nil {
		return err
	}
	selections, err := o.Selections(ctx, args, first)
	if err != nil {
		return err
	}
	if len(args) == 0 {
		selections = history.WithoutEventsAndLeases(selections)
	}
	c := comparison{Reader: o, out: a.Out, spool: o.NewSpool(), objects: map[string]*sides{}}
	defer func() { _ = c.spool.Close() }() // nothing in it is needed then
	short, err := c.read(ctx, selections, first, 0)
	if err != nil {
		return fmt.Errorf("--from %s: %w", flags.from, err)
	}
	// Objects whose older versions are missing would look new.
	selections = slices.DeleteFunc(selections, func(s versions.Selection) bool {
		return s.Resource != nil && short.Has(cli.ResourceName(s.Resource.Group, s.Resource.Plural))
	})
	if _, err := c.read(ctx, selections, second, 1); err != nil {
		return fmt.Errorf("--to %s: %w", flags.to, err)
	}
	return c.print(ctx)
}

// comparison has the objects at two points in time, by their keys.
type comparison struct {
	*history.Reader
	out     io.Writer
	spool   *history.Spool
	objects map[string]*sides
	maskID  uint64 // of the Secrets that were read, if they are masked
}

// sides are the versions of an object at both points in time. The revision is 0 if it does not exist.
type sides struct {
	resource string
	revision [2]int64
	value    [2]history.Spooled
}

// read adds the objects at a point in time as one side. short are the resources that are left out, since their versions
// of that time are missing.
func (c *comparison) read(ctx context.Context, selections []versions.Selection, at versions.Moment, side int) (short history.Short, err error) {
	for _, s := range selections {
		hasMasks := false
		period, err := c.Read(ctx, versions.Query{Selection: s, Since: at, Until: at}, func(v versions.Version) (err error) {
			hasMasks = hasMasks || v.IsPartial()
			o := c.objects[v.Key]
			if o == nil {
				o = &sides{resource: cli.ResourceName(v.Object.Group, v.Object.Resource)}
				c.objects[v.Key] = o
			}
			o.revision[side] = v.Revision
			if o.revision[0] != o.revision[1] {
				o.value[side], err = c.spool.Put(v.Value)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
		if !hasMasks {
			continue
		}
		// Another member has answered, or the member has restarted. Equal values would look different.
		if c.maskID = cmp.Or(c.maskID, period.MaskID); c.maskID != period.MaskID {
			return nil, versions.ErrDeleted
		}
	}
	short, err = c.CheckHistory(ctx, at)
	c.WarnOfShort(short)
	maps.DeleteFunc(c.objects, func(_ string, o *sides) bool { return short.Has(o.resource) })
	return short, err
}

// print prints the differences, object by object.
func (c *comparison) print(ctx context.Context) error {
	equal := true
	var errs []error
	for _, key := range slices.Sorted(maps.Keys(c.objects)) {
		o := c.objects[key]
		if o.revision[0] == o.revision[1] {
			continue
		}
		var both [2]versions.Version
		for side, revision := range o.revision {
			value, err := c.spool.Get(o.value[side])
			if err := cmp.Or(context.Cause(ctx), err); err != nil {
				return err
			}
			if revision != 0 {
				both[side] = versions.Version{Key: key, Revision: revision, Value: value}
			}
		}
		text, err := c.Difference(both[0], both[1])
		if err != nil {
			errs = append(errs, err)
		}
		if text == "" {
			continue
		}
		equal = false
		if _, err := io.WriteString(c.out, text); err != nil {
			return err
		}
	}
	if !equal && errs == nil {
		return cli.ErrDifferent
	}
	return history.JoinFew(errs)
}
