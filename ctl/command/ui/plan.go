// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"keelson.io/keelson/ctl/explain"
	"keelson.io/keelson/ctl/gather"
	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/undo"
)

// planRequest has the arguments of the command undo.
type planRequest struct {
	ids       []int64
	namespace string // empty for -A
}

func (r planRequest) query() string {
	return url.Values{"incident": {strings.Trim(fmt.Sprint(r.ids), "[]")}, "namespace": {visible(r.namespace)}}.Encode()
}

// plan is what the command undo shows without --apply.
type plan struct {
	Revision int64     `json:"revision"` // with which the plan compares
	Steps    []stepRow `json:"steps"`
	Problem  string    `json:"problem"` // why --apply would not undo everything at once
	Warnings []string  `json:"warnings"`
	Notes    []string  `json:"notes"`
	// Commands are those that the user may need besides the offered one.
	Commands []command `json:"commands"`
}

// stepRow is what becomes of one object.
type stepRow struct {
	Namespace string      `json:"namespace"`
	Object    string      `json:"object"`
	Result    undo.Result `json:"result"`
	Reason    string      `json:"reason"`
	NeedsLook bool        `json:"needsLook"`
	Diff      string      `json:"diff"`
}

// maxDiffs keeps the answer for a large plan small.
const maxDiffs = 200

// makePlan takes the steps of the command undo, up to where that would turn to kube-apiserver.
func (b commandBuilder) makePlan(ctx context.Context, o *history.Reader, r planRequest) (_ *plan, err error) {
	o.Namespace = r.namespace
	o.AllNamespaces = r.namespace == ""
	if o.From.Access.IsConfined && o.AllNamespaces {
		return nil, errors.New("through the history service, you can undo in only one namespace at a time. Start ui with -n")
	}
	if err := o.From.CopyEtcd(ctx, o.Prefix); err != nil {
		return nil, err
	}
	contents := gather.NewContents(o)
	defer func() { err = errors.Join(err, contents.Close()) }()
	input := gather.New(o, contents)
	input.Scope = undo.Scope{Reverts: true, Prunes: true, IsConfined: o.From.Access.IsConfined, Commands: b.Commands}
	incomplete, err := input.Gather(ctx, gather.Request{IDs: r.ids, Fallback: new("")})
	if err != nil {
		return nil, err
	}
	made := undo.Make(&input.Objects, input.Scope)
	o.WarnOfShort(input.Short)
	p := &plan{Revision: input.Found.Newest, Steps: []stepRow{}, Notes: slices.Concat(made.Notes, input.Remarks)}
	p.addObstacles(made, &b.Commands)
	p.addSteps(o, made)
	p.addLimits(made, input.Found)
	if outside := made.Outside(); len(outside) > 0 {
		p.Commands = append(p.Commands, b.forUndo("Also undo what is outside of the namespace", planRequest{ids: r.ids},
			"The incident has also written "+undo.Few(outside)+"."))
	}
	if incomplete != nil {
		o.Warn(incomplete.Error())
	}
	return p, nil
}

// addObstacles says why a plan stops. It needs the steps while they are still open.
func (p *plan) addObstacles(made *undo.Plan, commands *undo.Commands) {
	switch {
	case made.HasQuestions():
		p.Problem = "The command needs a decision from you before it writes. On a terminal, it asks when you add --apply."
	case made.Stops():
		p.Problem = "--apply can't carry out this plan yet. Run the command to see what to do."
	}
	for _, disk := range made.EndangeredDisks {
		p.Commands = append(p.Commands, command{
			Title: "First save the disk", Line: commands.Retain(disk.Volume),
			Note: disk.PVC.Where() + " is being deleted, and the reclaim policy of its PV will then delete the data.",
		})
	}
	if made.AsksToPause() {
		for _, pause := range made.Unpaused() {
			p.Notes = append(p.Notes, fmt.Sprintf("%s must be paused, because the writes would be made again. It manages %s.", pause.Where(), pause.Manages()))
		}
	}
	if len(made.Steps) == 0 && made.DiskSwap == nil && made.HasWork() {
		p.Notes = append(p.Notes, "The command still has to restore the status of a paused deployer.")
	}
	if made.DiskSwap != nil {
		p.Notes = append(p.Notes, "New disks have taken the place of the old ones, which are retained. The command says how to swap them back in.")
	}
}

// addSteps completes the steps as if they had been written, and adds the verdict.
func (p *plan) addSteps(o *history.Reader, made *undo.Plan) {
	stops := made.Stops()
	diffs := map[*undo.Step]string{}
	for _, s := range explain.InReadingOrder(made.Open()) {
		s.Result = s.Action.Done()
		if len(diffs) == maxDiffs {
			continue
		}
		var err error
		if diffs[s], err = explain.Difference(o, s); err != nil {
			s.Fail(err.Error())
		}
	}
	if !stops {
		p.Notes = append(p.Notes, made.Judge()...)
	}
	for _, s := range explain.InReadingOrder(made.Steps) {
		isUnmet := s.Result == undo.Failed || s.Unmet
		if isUnmet && !stops {
			p.Problem = "The plan does not restore everything. The marked objects say why."
		}
		if s.Group == "" {
			p.Steps = append(p.Steps, stepRow{
				Namespace: visible(s.Object.Namespace), Object: visible(s.Name()), Result: s.Result, Reason: withZones(explain.Reason(s)),
				NeedsLook: isUnmet || s.Question != "", Diff: diffs[s],
			})
		}
	}
	for _, line := range undo.DescribeDifferences(made.Steps) {
		o.Warn(line)
	}
}

// addLimits says what the plan leaves out, and what else the user may have meant.
func (p *plan) addLimits(made *undo.Plan, found *gather.Found) {
	if len(found.Lost) > 0 {
		p.Problem = fmt.Sprintf("The history may have lost the beginning of the incident %d. "+
			"To undo only the part that is left, add --partial to the command.", found.Lost[0].ID())
	}
	if lines := explain.Groups(made.Steps); len(lines) > 0 {
		p.Notes = append(p.Notes, strings.Join(lines, "\n"))
	}
	var neighbours []string
	for _, i := range found.Neighbours {
		neighbours = append(neighbours, fmt.Sprint(i.ID()))
	}
	if len(neighbours) > 0 {
		p.Notes = append(p.Notes, "These incidents happened at nearly the same time, and are not undone: "+undo.Few(neighbours))
	}
}
