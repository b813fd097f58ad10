// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"keelson.io/keelson/cmd/keelsonctl/internal/cli"
	"keelson.io/keelson/cmd/keelsonctl/internal/history"
	"keelson.io/keelson/cmd/keelsonctl/internal/moment"
	"keelson.io/keelson/cmd/keelsonctl/versions"
)

// NewDiffCommand returns the command diff.
func NewDiffCommand(a *cli.Env) *cobra.Command {
	o := &history.Reader{Env: a}
	from, to := "", ""
	cmd := &cobra.Command{
		Use:   "diff [TYPE[/NAME]...] --from MOMENT [--to MOMENT]",
		Short: "Compare objects with what they were",
		Long: `Compare objects with what they were, and print the differences as kubectl diff does.
Without TYPE, compare everything in the namespace except Events and Leases.

The exit code is 0 if the objects are equal, 1 if they differ, and 2 after an error.` + history.SourcesHelp,
		Example: `  keelsonctl diff deploy/web -n shop --from -2h
  keelsonctl diff -n shop --from 14:05 --to 14:10`,
		RunE: func(cmd *cobra.Command, args []string) error { return runDiff(cmd.Context(), o, args, from, to) },
	}
	f := cmd.Flags()
	f.StringVar(&from, "from", "", "First moment: "+moment.Help+".")
	f.StringVar(&to, "to", "", "Second moment, if not now: "+moment.Help+".")
	o.AddFlags(cmd)
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return cli.ComparisonError(run(cmd, args)) }
	return cmd
}

// runDiff prints the objects that differ between two moments.
func runDiff(ctx context.Context, o *history.Reader, args []string, from, to string) error {
	if o.Output != cli.FormatTable {
		return fmt.Errorf("--output %s: diff has only one format", o.Output)
	}
	if from == "" {
		return errors.New("--from is missing: say with what to compare, such as --from -1h")
	}
	first, err := moment.Parse("from", from, versions.Moment{})
	if err != nil {
		return err
	}
	second, err := moment.Parse("to", to, versions.Newest)
	if err != nil {
		return err
	}
	selections, err := o.Selections(ctx, args, first)
	if err != nil {
		return err
	}
	if len(args) == 0 {
		selections = history.Lasting(selections)
	}
	before, short, err := o.State(ctx, selections, first)
	if err != nil {
		return fmt.Errorf("--from %s: %w", from, err)
	}
	// Objects whose older versions are missing would look new.
	selections = slices.DeleteFunc(selections, func(s versions.Selection) bool {
		return s.Resource != nil && slices.Contains(short, cli.ResourceName(s.Resource.Group, s.Resource.Plural))
	})
	after, _, err := o.State(ctx, selections, second)
	if err != nil {
		return fmt.Errorf("--to %s: %w", to, err)
	}
	equal, errs := true, []error(nil)
	keys := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))
	slices.Sort(keys)
	for _, key := range slices.Compact(keys) {
		text, err := o.Difference(before[key], after[key])
		if err != nil {
			errs = append(errs, err)
		}
		if equal = equal && text == ""; text != "" {
			fmt.Fprint(o.Out, text)
		}
	}
	if !equal && errs == nil {
		return cli.ErrDifferent
	}
	return history.JoinFew(errs)
}
