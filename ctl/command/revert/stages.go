// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package revert

import (
	"context"
	"slices"
	"strings"

	"keelson.io/keelson/undo"
)

// stage says when a step is written. An object that is put back may need a deleted one, and no longer needs a new one.
type stage int

const (
	// early changes decide how kube-apiserver treats the other objects.
	early stage = iota
	creations
	// webhooks go back after the creations, because an old webhook may need a deleted server.
	webhooks
	patches
	prunes
)

func stageOf(s *undo.Step) stage {
	isLimit := s.Is("limitranges", "resourcequotas")
	isAdmission := s.Object.Group == undo.AdmissionGroup
	deletesAdmission := s.Action == undo.Prune && isAdmission
	revertsContainer := s.Action == undo.Revert && s.Is(undo.CRDs, undo.Namespaces)
	switch {
	case s.Action == undo.Create:
		return creations
	case isLimit, deletesAdmission, revertsContainer:
		return early
	case s.Action == undo.Prune:
		return prunes
	case isAdmission:
		return webhooks
	}
	return patches
}

// stages writes the steps of a plan.
type stages struct {
	*applier
	plan    *undo.Plan
	dryRuns []*dryRunStep
	partial bool
}

// run writes stage after stage, and reads all back. Unless the user has said otherwise, it stops after a failure: the
// later stages rely on the earlier ones.
func (s *stages) run(ctx context.Context, title string) {
	open := s.plan.Open()
	creator := newCreator(s.applier, s.plan)
	s.begin(title, len(open))
	for now := early; now <= prunes; now++ {
		steps := slices.DeleteFunc(slices.Clone(open), func(step *undo.Step) bool { return stageOf(step) != now })
		if now == patches && !s.mustStop(open, now) {
			s.checkAgain(ctx, s.plan, s.dryRuns)
		}
		switch {
		case ctx.Err() != nil:
		case s.mustStop(open, now):
			halt(steps)
		case now == creations:
			creator.createAll(ctx, steps)
		default:
			s.finish(ctx, tasksOf(steps, s.change))
			s.noteChangedCRDs(steps)
		}
	}
	s.finish(ctx, s.readBacks(s.plan.Steps))
	s.end()
}

// mustStop says whether an earlier step has failed. Nothing is deleted, either, if kube-apiserver has stored something
// else for one: the object may still need the new ones.
func (s *stages) mustStop(steps []*undo.Step, next stage) bool {
	return !s.partial && slices.ContainsFunc(steps, func(step *undo.Step) bool {
		isAltered := next == prunes && len(s.alteredIn(step)) > 0
		return step.Result == undo.Failed || isAltered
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
