// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pmezard/go-difflib/difflib"
	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"keelson.io/keelson/cmd/keelsonctl/internal/cli"
	"keelson.io/keelson/cmd/keelsonctl/versions"
	"keelson.io/keelson/registry/object/manifest"
)

// NewDiffCommand returns the command diff.
func NewDiffCommand(a *cli.Env) *cobra.Command {
	o := &objects{Env: a}
	from, to := "", ""
	cmd := &cobra.Command{
		Use:   "diff [TYPE[/NAME]...] --from MOMENT [--to MOMENT]",
		Short: "Compare objects with what they were",
		Long: `Compare objects with what they were, and print the differences as kubectl diff does.
Without TYPE, compare everything in the namespace except Events and Leases.

The exit code is 0 if the objects are equal, 1 if they differ, and 2 after an error.` + sourcesHelp,
		Example: `  keelsonctl diff deploy/web -n shop --from -2h
  keelsonctl diff -n shop --from 14:05 --to 14:10`,
		RunE: func(cmd *cobra.Command, args []string) error { return o.diff(cmd.Context(), args, from, to) },
	}
	f := cmd.Flags()
	f.StringVar(&from, "from", "", "First moment: "+momentHelp+".")
	f.StringVar(&to, "to", "", "Second moment, if not now: "+momentHelp+".")
	o.addFlags(cmd)
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return cli.ComparisonError(run(cmd, args)) }
	return cmd
}

// diff prints the objects that differ between two moments.
func (o *objects) diff(ctx context.Context, args []string, from, to string) error {
	if o.Output != cli.FormatTable {
		return fmt.Errorf("--output %s: diff has only one format", o.Output)
	}
	if from == "" {
		return errors.New("--from is missing: say with what to compare, such as --from -1h")
	}
	first, err := moment("from", from, versions.Moment{})
	if err != nil {
		return err
	}
	second, err := moment("to", to, versions.Newest)
	if err != nil {
		return err
	}
	selections, err := o.selections(ctx, args, first)
	if err != nil {
		return err
	}
	if len(args) == 0 {
		selections = lasting(selections)
	}
	before, short, err := o.state(ctx, selections, first)
	if err != nil {
		return fmt.Errorf("--from %s: %w", from, err)
	}
	// Objects whose older versions are missing would look new.
	selections = slices.DeleteFunc(selections, func(s versions.Selection) bool {
		return s.Resource != nil && slices.Contains(short, cli.ResourceName(s.Resource.Group, s.Resource.Plural))
	})
	after, _, err := o.state(ctx, selections, second)
	if err != nil {
		return fmt.Errorf("--to %s: %w", to, err)
	}
	equal, errs := true, []error(nil)
	keys := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))
	slices.Sort(keys)
	for _, key := range slices.Compact(keys) {
		text, err := o.difference(before[key], after[key])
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
	return joinFew(errs)
}

// state returns the selected objects at a moment by their keys. short are the resources that are left out, since their
// versions of that time are missing.
func (o *objects) state(ctx context.Context, selections []versions.Selection, at versions.Moment) (all map[string]versions.Version, short []string, err error) {
	all = map[string]versions.Version{}
	for _, s := range selections {
		_, err := o.read(ctx, versions.Query{Selection: s, Since: at, Until: at}, func(v versions.Version) error {
			all[v.Key] = v
			return nil
		})
		if err != nil {
			return nil, nil, err
		}
	}
	short, err = o.checkHistory(ctx, at)
	o.warnOfShort(short)
	maps.DeleteFunc(all, func(_ string, v versions.Version) bool {
		return slices.Contains(short, cli.ResourceName(v.Object.Group, v.Object.Resource))
	})
	return all, short, err
}

// difference returns the lines that differ between two versions of an object, or nothing. A version without a key
// stands for a missing object.
func (o *objects) difference(before, after versions.Version) (string, error) {
	if before.Revision == after.Revision {
		return "", nil
	}
	lines, names := [2][]string{}, [2]string{"/dev/null", "/dev/null"}
	var both [2]*unstructured.Unstructured
	for i, v := range []versions.Version{before, after} {
		if v.Key == "" {
			continue
		}
		object, err := manifest.DecodeContent(v.Value)
		if err != nil {
			return "", unreadable(v, err)
		}
		both[i] = object
		names[i] = fmt.Sprintf("%s\trevision %d", v.Key, v.Revision)
	}
	if !o.reveal {
		manifest.Mask(both[0], both[1])
	}
	for i, object := range both {
		if object != nil {
			text, err := yaml.Marshal(object.Object)
			if err != nil {
				return "", err
			}
			lines[i] = slices.Collect(strings.Lines(string(text)))
		}
	}
	return difflib.GetUnifiedDiffString(difflib.UnifiedDiff{
		A: lines[0], B: lines[1], FromFile: names[0], ToFile: names[1], Context: 3,
	})
}
