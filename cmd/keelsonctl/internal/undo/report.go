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
}

func rowOf(l *life, v verdict) row {
	if v.result == "" || v.result == unfinished {
		v.settle(failed, "the command was interrupted")
	}
	return row{l.name(), l.object.Namespace, v.result, v.reason}
}

// report prints what has become of the objects: those with a reason by name, and then the numbers. The error says
// whether something is still to do.
func report(ctx context.Context, env *cli.Env, rows []row, columns ...result) error {
	named := cli.Table{Header: []string{"NAMESPACE", "OBJECT", "RESULT", "REASON"}}
	counts, totals := map[string]map[result]int{}, map[result]int{}
	for _, r := range rows {
		resource, _, _ := strings.Cut(r.Object, "/")
		if counts[resource] == nil {
			counts[resource] = map[result]int{}
		}
		counts[resource][r.Result]++
		if totals[r.Result]++; r.Reason != "" && (ctx.Err() == nil || r.Result != failed) {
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
	switch err := env.Print(rows, sums); {
	case err != nil:
		return err
	case ctx.Err() != nil:
		return errors.New("interrupted: repeat the command to finish")
	case totals[failed] > 0:
		return fmt.Errorf("%d of %d objects have failed: mend the cause, and repeat the command", totals[failed], len(rows))
	}
	return nil
}
