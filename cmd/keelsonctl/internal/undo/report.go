// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"keelson.io/keelson/cmd/keelsonctl/internal/cli"
)

// result is what has become of an object.
type result string

const (
	created  result = "created"
	existed  result = "existed"
	reverted result = "reverted"
	pruned   result = "pruned"
	leftOut  result = "left out"
	failed   result = "failed"
	// unfinished is an object that exists, but lacks an owner or its field managers.
	unfinished result = "unfinished"
)

// row is an object in a report.
type row struct {
	Object    string `json:"object"`
	Namespace string `json:"namespace,omitempty"`
	Result    result `json:"result"`
	Reason    string `json:"reason,omitempty"`
	// Fields are those that were read back with other values.
	Fields []string `json:"fields,omitempty"`

	spared spared
	unmet  bool
}

func rowOf(l *life, v verdict) row {
	if v.result == "" || v.result == unfinished {
		v.settle(failed, "the command was interrupted")
	}
	return row{l.name(), l.object.Namespace, v.result, v.reason, v.fields, v.spared, v.unmet}
}

// report prints what has become of the objects: those with a reason by name, and then the numbers. The error says
// whether something is still to do.
func report(ctx context.Context, env *cli.Env, rows []row, columns ...result) error {
	named := cli.Table{Header: []string{"NAMESPACE", "OBJECT", "RESULT", "REASON"}}
	counts, totals := map[string]map[result]int{}, map[result]int{}
	unmet := 0
	for _, r := range rows {
		resource, _, _ := strings.Cut(r.Object, "/")
		if counts[resource] == nil {
			counts[resource] = map[result]int{}
		}
		counts[resource][r.Result]++
		totals[r.Result]++
		if r.unmet {
			unmet++
		}
		if r.Reason != "" && r.spared == "" && (ctx.Err() == nil || r.Result != failed) {
			named.Rows = append(named.Rows, []string{cmp.Or(r.Namespace, "-"), r.Object, string(r.Result), r.Reason})
		}
	}
	line := func(name string, numbers map[result]int) []string {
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
	if env.Output == cli.FormatTable && len(named.Rows) > 0 {
		if err := env.PrintWithin(nil, named); err != nil {
			return err
		}
		say(env.Out, "")
	}
	err := env.Print(rows, sums)
	tellSpared(env, rows)
	switch {
	case err != nil:
		return err
	case ctx.Err() != nil:
		return errors.New("interrupted: repeat the command to finish")
	case totals[failed] > 0:
		return fmt.Errorf("%d of %d objects have failed: mend the cause, and repeat the command", totals[failed], len(rows))
	case unmet > 0:
		return fmt.Errorf("%d of %d objects are not as they were: the table says what to do", unmet, len(rows))
	}
	return nil
}

// tellSpared counts the objects that were left out because of their nature, and says how to get them.
func tellSpared(env *cli.Env, rows []row) {
	for _, why := range []spared{isRecord, isUnproven} {
		counts := map[string]int{}
		for _, r := range rows {
			if resource, _, _ := strings.Cut(r.Object, "/"); r.spared == why {
				counts[resource]++
			}
		}
		if len(counts) > 0 {
			say(env.Err, "Left out, because %s:", why)
		}
		for _, resource := range slices.Sorted(maps.Keys(counts)) {
			say(env.Err, "  %d %s: --include %[2]s takes them", counts[resource], resource)
		}
	}
}
