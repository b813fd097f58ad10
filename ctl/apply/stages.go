// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package apply

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	"keelson.io/keelson/undo"
)

// A plan is written in these stages:
//
//  1. The early changes, which decide how kube-apiserver treats the other objects: the reverts of CRDs and
//     namespaces, the reverts and prunes of LimitRanges and ResourceQuotas, and the prunes of webhooks.
//  2. The creations, and with them the reverts of what a new workload may read.
//  3. The reverts of webhooks, because an old webhook may need a deleted server.
//  4. The other reverts, whatever had to wait for a webhook, and then the deployers.
//  5. The prunes, beginning with the deployers. An object that is put back no longer needs a new one.
//
// The second and the fourth stage follow the one order of the plan (undo.Step.Stage).
//
// A dry run can't check a revert that depends on earlier steps, such as one that needs a webhook which the plan
// restores. Such a revert is checked just before the fourth stage, and is written in that stage. A deleted workload
// that needs its object waits until then, too.

func isEarly(s *undo.Step) bool {
	isLimit := s.Action != undo.Create && s.Is("limitranges", "resourcequotas")
	deletesAdmission := s.Action == undo.Prune && s.Object.Group == undo.AdmissionGroup
	revertsContainer := s.Action == undo.Revert && s.Is(undo.CRDs, undo.Namespaces)
	return isLimit || deletesAdmission || revertsContainer
}

func revertsWebhook(s *undo.Step) bool {
	return s.Action == undo.Revert && s.Object.Group == undo.AdmissionGroup
}

// WriteOptions say how a plan is written.
type WriteOptions struct {
	// Title names the work in the status line.
	Title string
	// DryRuns are those of Check, or nil.
	DryRuns []*DryRunStep
	// Partial is the flag --partial.
	Partial bool
}

// stages writes the steps of a plan.
type stages struct {
	*Applier
	WriteOptions
	plan *undo.Plan

	creator  *creator
	swapping sync.Mutex
	// open are the steps that were open at first, and stopsAtFailure says that they rely on each other.
	open           []*undo.Step
	stopsAtFailure bool
}

// Write writes the open steps of a plan, and reads them back. The steps get their own errors. The returned one is of
// the writes that are no steps.
func (a *Applier) Write(ctx context.Context, plan *undo.Plan, options WriteOptions) error {
	s := &stages{Applier: a, WriteOptions: options, plan: plan}
	if plan.DiskSwap == nil {
		s.run(ctx)
	} else if err := a.writeWithSwap(ctx, plan, func() { s.run(ctx) }); err != nil {
		return err
	}
	return a.restoreStatuses(ctx, plan)
}

// run writes stage after stage, and reads all back.
func (s *stages) run(ctx context.Context) {
	s.creator = newCreator(s.Applier, s.plan)
	s.open = s.plan.Open()
	s.stopsAtFailure = s.plan.Changes() && !s.Partial
	isInput := setOf(s.plan.Inputs())
	var early, first, webhooks, rest, prunes []*undo.Step
	for _, step := range s.open {
		switch {
		case isEarly(step):
			early = append(early, step)
		case step.Action == undo.Prune:
			prunes = append(prunes, step)
		case revertsWebhook(step):
			webhooks = append(webhooks, step)
		case step.Action == undo.Create && step.Stage < undo.DeployerStage, isInput[step]:
			first = append(first, step)
		default:
			rest = append(rest, step)
		}
	}
	s.begin(s.Title, len(s.open))
	s.writeAll(ctx, early)
	s.noteChangedCRDs(early)
	rest = append(rest, s.writeWhatIsReady(ctx, first)...)
	s.writeAll(ctx, webhooks)
	if !s.mustStop() {
		s.checkAgain(ctx, s.plan, s.DryRuns)
	}
	for _, group := range byStage(rest) {
		s.writeAll(ctx, group)
	}
	s.creator.addOwners(ctx, s.open)
	s.prune(ctx, prunes)
	s.finish(ctx, s.readBacks(s.plan.Steps))
	s.end()
}

// prune writes the last stage. A deployer that is still there would create its objects again.
func (s *stages) prune(ctx context.Context, prunes []*undo.Step) {
	// If kube-apiserver has stored something else for an object, that object may still need the new ones.
	if !s.Partial && slices.ContainsFunc(s.open, func(step *undo.Step) bool { return len(s.alteredIn(step).spoiled()) > 0 }) {
		Halt(prunes)
		return
	}
	if !s.mustStop() {
		keepRivals(s.open)
	}
	s.writeAll(ctx, slices.DeleteFunc(slices.Clone(prunes), func(step *undo.Step) bool { return !step.IsOpen() || !step.IsDeployer() }))
	s.writeAll(ctx, slices.DeleteFunc(prunes, func(step *undo.Step) bool { return !step.IsOpen() }))
}

func setOf(steps []*undo.Step) map[*undo.Step]bool {
	set := map[*undo.Step]bool{}
	for _, s := range steps {
		set[s] = true
	}
	return set
}

// byStage returns the groups of steps that can be written at the same time, in their order.
func byStage(steps []*undo.Step) (groups [][]*undo.Step) {
	slices.SortStableFunc(steps, func(a, b *undo.Step) int { return cmp.Compare(a.Stage, b.Stage) })
	for i, s := range steps {
		if i == 0 || s.Stage != steps[i-1].Stage {
			groups = append(groups, nil)
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], s)
	}
	return groups
}

func (s *stages) write(ctx context.Context, step *undo.Step) error {
	if step.HoldBackWithoutPrerequisites() {
		return nil
	}
	err := s.writeAlone(ctx, step)
	if step.Swaps && step.IsOpen() && isRefusal(err) {
		return s.swap(ctx, step)
	}
	return explainRivals(step, err)
}

func (s *stages) writeAlone(ctx context.Context, step *undo.Step) error {
	if step.Action == undo.Create {
		return s.creator.create(ctx, step)
	}
	return s.change(ctx, step)
}

// writeAll gives some steps their last try, unless the plan has stopped.
func (s *stages) writeAll(ctx context.Context, steps []*undo.Step) {
	switch {
	case ctx.Err() != nil:
	case s.mustStop():
		Halt(steps)
	default:
		s.finish(ctx, tasksOf(steps, s.write))
	}
}

// writeWhatIsReady writes steps in their order. It returns those that have to wait, because the server of a webhook may
// be among the last objects. A workload waits with its prerequisites, and with the reverts of what it needs.
func (s *stages) writeWhatIsReady(ctx context.Context, steps []*undo.Step) (later []*undo.Step) {
	isDoubtful := s.doubtfulReverts()
	for _, group := range byStage(steps) {
		reverts := slices.DeleteFunc(slices.Clone(later), func(step *undo.Step) bool { return step.Action != undo.Revert })
		hasStopped := s.mustStop()
		var ready, withStatus []*undo.Step
		for _, step := range group {
			switch {
			case step.RestoresStatus: // no workload may overtake it
				withStatus = append(withStatus, step)
			case hasStopped, isDoubtful[step], slices.ContainsFunc(reverts, step.MayNeed), slices.ContainsFunc(step.Prerequisites(), isOpen):
				later = append(later, step)
			default:
				ready = append(ready, step)
			}
		}
		s.writeAll(ctx, withStatus)
		for _, t := range s.try(ctx, tasksOf(ready, s.write)) {
			later = append(later, t.Step)
		}
	}
	return later
}

func isOpen(s *undo.Step) bool { return s.IsOpen() }

// doubtfulReverts returns the reverts that kube-apiserver may reject or alter until other steps are done.
func (s *stages) doubtfulReverts() map[*undo.Step]bool {
	if s.DryRuns == nil && slices.ContainsFunc(s.open, revertsWebhook) { // nothing tells which objects the webhook sees
		return setOf(s.plan.Inputs())
	}
	doubtful := map[*undo.Step]bool{}
	for _, d := range s.DryRuns {
		doubtful[d.step] = d.needsRecheck && d.Action == undo.Revert
	}
	return doubtful
}

// mustStop says whether an earlier step has failed, on which the later ones rely. Even with --partial, no operator may
// start while a custom resource lacks the status that the user has asked for.
func (s *stages) mustStop() bool {
	return slices.ContainsFunc(s.open, func(step *undo.Step) bool {
		return step.Result == undo.Failed && (s.stopsAtFailure || step.RestoresStatus)
	})
}

// noteChangedCRDs notes the CRDs that have changed.
func (s *stages) noteChangedCRDs(steps []*undo.Step) {
	for _, step := range steps {
		if step.Is(undo.CRDs) && step.Result == undo.Reverted {
			_, group, _ := strings.Cut(step.Object.Name, ".")
			s.Forget(group)
			s.changedCRDs[step.Object.Name] = true
		}
	}
}

// Halt leaves out the steps of a plan that has stopped.
func Halt(steps []*undo.Step) {
	for _, s := range steps {
		if !s.IsOpen() {
			continue
		}
		if !s.Trouble && s.Question == "" { // otherwise the reason is why the plan stops
			s.Reason = ""
		}
		s.Result = undo.LeftOut
		s.Unmet = true
		s.Afterwards = ""
		s.Note(haltedReason(s))
	}
}

// IsHalted says whether a step was left out only because the plan has stopped.
func IsHalted(s *undo.Step) bool { return s.Reason == haltedReason(s) }

func haltedReason(s *undo.Step) string {
	return "not " + string(s.Action.Done()) + ", because the plan has stopped"
}
