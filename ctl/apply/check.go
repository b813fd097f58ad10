// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package apply

import (
	"context"
	"time"

	"keelson.io/keelson/undo"
)

// kube-apiserver checks a step against the cluster as it is, and earlier steps of the plan may change the answer: they
// create the namespace, or the server of a webhook. A refusal that they may fix is no failure yet. Such a change is
// checked again when they are done, and still before the first of its stage is written.

// DryRunStep is the dry run of a step, on a copy of it.
type DryRunStep struct {
	undo.Step
	step *undo.Step
	// needsRecheck says that earlier steps may fix the cause of the refusal.
	needsRecheck bool
	// isAltered says that kube-apiserver would store something else.
	isAltered bool
}

// Check lets kube-apiserver check the open steps, and fails those that it will refuse.
func (a *Applier) Check(ctx context.Context, plan *undo.Plan) []*DryRunStep {
	steps := plan.Open()
	earlier := preparationOf(steps)
	dryRuns := a.dryRun(ctx, plan, steps, func(d *DryRunStep, err error) error {
		switch {
		case d.Swaps && isRefusal(err):
			d.Note("not checked, because it takes the place of " + namesOf(d.Rivals))
		case earlier.mayCure(d.step, err):
			d.needsRecheck = true
			d.Note("not checked, because it depends on earlier steps that a dry run does not perform")
		default:
			return explainRivals(d.step, err)
		}
		d.Result = d.Action.Done()
		return nil
	})
	for _, d := range dryRuns {
		if d.isAltered && earlier.changesAdmissionOf(d.step) { // the plan may put that webhook right
			d.needsRecheck = true
		}
	}
	for _, d := range dryRuns { // they are in the order of the plan
		if d.step.HoldBackWithoutPrerequisites() {
			d.Outcome = d.step.Outcome
		}
	}
	return dryRuns
}

// cacheDelay is how long admission may take to see a write.
const cacheDelay = 5 * time.Second

// checkAgain checks the changes whose dry runs depended on earlier steps. These are done, so a refusal is final.
func (a *Applier) checkAgain(ctx context.Context, plan *undo.Plan, dryRuns []*DryRunStep) {
	var steps []*undo.Step
	for _, d := range dryRuns {
		if d.needsRecheck && d.Action != undo.Create && d.step.IsOpen() {
			steps = append(steps, d.step)
		}
	}
	if len(steps) == 0 {
		return
	}
	began := time.Now()
	a.dryRun(ctx, plan, steps, func(_ *DryRunStep, err error) error {
		if time.Since(began) < cacheDelay {
			return temporary{err}
		}
		return err
	})
}

// dryRun tries some steps. filter gets each error, and returns the one that counts.
func (a *Applier) dryRun(ctx context.Context, plan *undo.Plan, steps []*undo.Step, filter func(*DryRunStep, error) error) []*DryRunStep {
	dry := a.forDryRun()
	creator := newCreator(dry, plan)
	dryRuns := make([]*DryRunStep, len(steps))
	tasks := make([]task, len(steps))
	for i, s := range steps {
		d := &DryRunStep{Step: *s, step: s}
		dryRuns[i] = d
		tasks[i] = task{&d.Step, func(ctx context.Context) error {
			write := dry.change
			if d.Action == undo.Create {
				write = creator.create
			}
			switch err := write(ctx, &d.Step); {
			case a.scope.IsConfined && isRefusedByRBAC(err):
				d.NeedAdministrator("you lack a permission (" + oneLine(err) + ")")
			case err != nil:
				return filter(d, err)
			}
			return nil
		}}
	}
	dry.begin("dry run", len(tasks))
	dry.finish(ctx, tasks)
	dry.end()
	for _, d := range dryRuns {
		d.isAltered = len(dry.alteredIn(&d.Step).all) > 0
		if d.Result == undo.Failed || d.NeedsAdministrator {
			d.step.Outcome = d.Outcome
		}
		if d.NeedsAdministrator { // the user's answer would not help
			d.step.Question = ""
		}
	}
	return dryRuns
}

// Adopt gives the steps the outcomes of their dry runs, for a command that writes nothing.
func Adopt(dryRuns []*DryRunStep) {
	for _, d := range dryRuns {
		d.step.Outcome = d.Outcome
	}
}
