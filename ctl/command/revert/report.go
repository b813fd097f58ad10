// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package revert

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"keelson.io/keelson/ctl/apply"
	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/explain"
	"keelson.io/keelson/undo"
)

// row is an object in a report.
type row struct {
	Object    string      `json:"object"`
	Namespace string      `json:"namespace,omitempty"`
	Result    undo.Result `json:"result"`
	Reason    string      `json:"reason,omitempty"`
	// Fields are those that were read back with other values.
	Fields []string `json:"fields,omitempty"`
	// Differences name what a successful step does not restore, such as the status.
	Differences []string `json:"differences,omitempty"`
	// Question is what the user must decide before anything is written.
	Question undo.Question `json:"question,omitempty"`
}

// report prints what becomes of the objects. The error says whether something is still to do.
func report(ctx context.Context, env *cli.Env, steps []*undo.Step, columns ...undo.Result) error {
	failed := 0
	unmet := 0
	for _, s := range steps {
		if s.IsOpen() || s.Result == apply.Unfinished {
			s.Fail("the command was interrupted")
		}
		if s.Result == undo.Failed {
			failed++
		} else if s.Unmet {
			unmet++
		}
	}
	err := printTables(ctx, env, steps, columns)
	tellGroups(env, steps)
	tellDifferences(env, steps)
	tellAfterwards(env, steps)
	switch {
	case err != nil:
		return err
	case ctx.Err() != nil:
		return errors.New("the command was interrupted. Run it again to finish")
	case failed > 0:
		return fmt.Errorf("%d of %d objects failed. Fix the causes that the report lists, and run the command again", failed, len(steps))
	case unmet > 0:
		return fmt.Errorf("%d of %d objects could not be fully restored. The report lists the reason for each, and what to do",
			unmet, len(steps))
	}
	return nil
}

func rowsOf(steps []*undo.Step) []row {
	rows := make([]row, len(steps))
	for k, s := range steps {
		rows[k] = row{s.Name(), s.Object.Namespace, s.Result, s.Reason, s.Fields, s.Differences.Names(), s.Question}
	}
	return rows
}

// reportStop is report for a plan that stops. A preview shows the plan, because the user decides by it. Otherwise the
// table has only the objects that stop the plan.
func (c *command) reportStop(ctx context.Context, env *cli.Env, w *work, columns []undo.Result) error {
	if !c.apply || c.kube.DryRun() {
		err := printTables(ctx, env, w.Steps, columns)
		tellDifferences(env, w.Steps)
		return err
	}
	causes := slices.DeleteFunc(explain.InReadingOrder(w.Steps), func(s *undo.Step) bool {
		return !s.Trouble && s.Question == "" && !slices.Contains(w.Incomplete, s.KeyHistory)
	})
	if env.Output == cli.FormatTable && len(causes) == 0 {
		return nil
	}
	return env.PrintWithin(rowsOf(w.Steps), namesOf(causes))
}

// smallPlan is the number of objects up to which people can count for themselves.
const smallPlan = 20

// printTables names all objects of a small plan. Of a larger one, it names those that are written or need a look, and
// then counts all. The objects in groups are left to tellGroups.
func printTables(ctx context.Context, env *cli.Env, steps []*undo.Step, columns []undo.Result) error {
	named := slices.DeleteFunc(explain.InReadingOrder(steps), func(s *undo.Step) bool { return s.Group != "" })
	isSmall := len(named) <= smallPlan && ctx.Err() == nil
	named = slices.DeleteFunc(named, func(s *undo.Step) bool {
		isInterrupted := ctx.Err() != nil && s.Result == undo.Failed
		isAsItWas := s.Result == undo.Existed && s.Reason == ""
		return !isSmall && (isInterrupted || isAsItWas)
	})
	if env.Output == cli.FormatTable && len(named) > 0 {
		if err := env.PrintWithin(nil, namesOf(named)); err != nil || isSmall {
			return err
		}
		say(env.Out, "")
	}
	return env.Print(rowsOf(steps), sumsOf(steps, columns))
}

// namesOf returns the table with a row for each step.
func namesOf(steps []*undo.Step) cli.Table {
	named := cli.Table{Header: []string{"NAMESPACE", "OBJECT", "RESULT", "REASON"}}
	for _, s := range steps {
		named.Rows = append(named.Rows, []string{cmp.Or(s.Object.Namespace, "-"), s.Name(), string(s.Result), cmp.Or(explain.Reason(s), "-")})
	}
	return named
}

// sumsOf returns the table of the results by resource. Objects that existed get a column if there are any.
func sumsOf(steps []*undo.Step, columns []undo.Result) cli.Table {
	counts := map[string]map[undo.Result]int{}
	totals := map[undo.Result]int{}
	for _, s := range steps {
		if counts[s.Resource()] == nil {
			counts[s.Resource()] = map[undo.Result]int{}
		}
		counts[s.Resource()][s.Result]++
		totals[s.Result]++
	}
	if totals[undo.Existed] > 0 && !slices.Contains(columns, undo.Existed) {
		columns = slices.Insert(columns, slices.Index(columns, undo.Created)+1, undo.Existed)
	}
	line := func(name string, numbers map[undo.Result]int) []string {
		cells := []string{name}
		for _, column := range columns {
			cells = append(cells, strconv.Itoa(numbers[column]))
		}
		return cells
	}
	sums := cli.Table{Header: []string{"RESOURCE"}}
	for _, column := range columns {
		sums.Header = append(sums.Header, strings.ToUpper(string(column)))
	}
	for _, resource := range slices.Sorted(maps.Keys(counts)) {
		sums.Rows = append(sums.Rows, line(resource, counts[resource]))
	}
	sums.Rows = append(sums.Rows, line("total", totals))
	return sums
}

func tellGroups(env *cli.Env, steps []*undo.Step) {
	for _, line := range explain.Groups(steps) {
		say(env.Err, "%s", line)
	}
}

func tellDifferences(env *cli.Env, steps []*undo.Step) {
	for _, line := range undo.DescribeDifferences(steps) {
		say(env.Err, "warning: %s", line)
	}
}

// tellAfterwards prints the commands that finish the undo. They stand outside the table, which wraps its lines.
func tellAfterwards(env *cli.Env, steps []*undo.Step) {
	for _, s := range steps {
		if s.Afterwards != "" && s.Result != undo.Failed {
			say(env.Err, "Once %s is restored, finish the undo with:", s.Where())
			say(env.Err, "    %s", s.Afterwards)
		}
	}
}

// tellInclude says how to get the deleted objects that are left out by name.
func tellInclude(env *cli.Env, steps []*undo.Step) {
	isNamed := func(s *undo.Step) bool { return s.Result == undo.LeftOut && s.Group == "" && !s.Unmet }
	if slices.ContainsFunc(steps, isNamed) {
		say(env.Err, "To restore an object that was left out, pass it as an argument or with --include TYPE[/NAME].")
	}
}
