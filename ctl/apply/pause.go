// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/undo"
)

// This file pauses the deployers of a plan. See undo/pause.go.

// pollEvery is the pace at which the command looks at an object that it waits for.
const pollEvery = 250 * time.Millisecond

// settleTime is how long the deployers must be idle. One that began a run just before its pause reports that a moment
// later.
const settleTime = time.Second

// pauseOne pauses a deployer, and returns it.
func (a *Applier) pauseOne(ctx context.Context, p *undo.Pause) (*unstructured.Unstructured, error) {
	live, err := a.edit(ctx, p.KeyHistory, undo.Pauser, undo.Pausing)
	if err == nil && undo.Pausing(live) != nil {
		return nil, errors.New("kube-apiserver does not store the field that pauses it. Argo CD has that field since version 3.1")
	}
	return live, err
}

// CheckPauses finds the deployers that the user can't pause.
func (a *Applier) CheckPauses(ctx context.Context, plan *undo.Plan) {
	for _, p := range plan.Unpaused() {
		if p.Obstacle != "" {
			continue
		}
		if _, err := a.forDryRun().pauseOne(ctx, p); err != nil {
			p.Obstacle = oneLine(err)
		}
	}
}

// Pause pauses the deployers from the top, and waits until none of them is in the middle of a run. A run of a parent
// may lift the pause of its child once more, so each look repeats the pause.
func (a *Applier) Pause(ctx context.Context, plan *undo.Plan) error {
	defer a.env.Waiting("the running reconciliations to end")()
	deadline := time.Now().Add(a.wait)
	for idleSince := time.Now(); ; {
		running := ""
		for _, p := range plan.Pauses {
			live, err := a.pauseOne(ctx, p)
			if err != nil {
				return fmt.Errorf("can't pause %s: %w", p.Where(), err)
			}
			if undo.IsReconciling(live) || live.GetGeneration() != p.Now.GetGeneration() {
				running = p.Where()
				idleSince = time.Now()
			}
			p.Now = live
		}
		switch {
		case time.Since(idleSince) >= settleTime:
			return nil
		case running != "" && time.Now().After(deadline.Add(settleTime)):
			return fmt.Errorf("nothing is undone yet, because %s is paused, but is still in the middle of a run that would overwrite the undo. "+
				"Run the command again when that run has ended, or pass a longer --wait. "+
				"If its controller is not running, pass --without-pause instead of --pause", running)
		}
		if err := pause(ctx, pollEvery); err != nil {
			return err
		}
	}
}

// restoreStatuses gives the HelmReleases the statuses that fit their restored records.
func (a *Applier) restoreStatuses(ctx context.Context, plan *undo.Plan) error {
	if slices.ContainsFunc(plan.Steps, func(s *undo.Step) bool { return s.Result == undo.Failed || s.IsOpen() || IsHalted(s) }) {
		return nil // the next run does it
	}
	for _, p := range plan.Pauses {
		if p.OldStatus == nil {
			continue
		}
		r, err := a.Resource(ctx, p.Last().Kind())
		if err == nil {
			err = a.PatchStatus(ctx, r, p.Now, p.OldStatus, a.reverter())
		}
		if err != nil {
			return fmt.Errorf("can't give %s its old status, so Flux will upgrade the release when it is resumed, "+
				"which may change a generated password: %w. Fix the cause, and run the command again", p.Where(), err)
		}
	}
	return nil
}
