// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package apply

import (
	"context"
	"errors"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"keelson.io/keelson/undo"
)

// A step whose rival holds its port, its host name or its place in a quota is refused until that rival is pruned. So
// the rival goes first, and is put back if the step fails all the same. See undo/rivals.go.

// releaseDelay is how long a quota or a webhook may take to notice that a rival is gone.
const releaseDelay = 15 * time.Second

// isRefusal says whether kube-apiserver has answered a write, and would answer the same again.
func isRefusal(err error) bool {
	_, isAnswer := errors.AsType[*apierrors.StatusError](err)
	return isAnswer && !isTransient(err) && !apierrors.IsNotFound(err)
}

func namesOf(steps []*undo.Step) string {
	var names []string
	for _, s := range steps {
		names = append(names, s.Name())
	}
	return undo.Few(names)
}

// explainRivals adds the way out to the refusal of a step whose rivals can't be swapped.
func explainRivals(s *undo.Step, refusal error) error {
	if len(s.Rivals) == 0 || s.Swaps || !isRefusal(refusal) {
		return refusal
	}
	return fmt.Errorf("%w. It needs the place of %s, which has data, dependents or finalizers. "+
		"If that object may go, delete it first", refusal, namesOf(s.Rivals))
}

// swap prunes the rivals of a step that was refused, and writes the step again. An interrupt must not leave neither of
// the two, so the swap goes on after one.
func (s *stages) swap(ctx context.Context, step *undo.Step) (err error) {
	s.swapping.Lock() // two steps may have the same rival
	defer s.swapping.Unlock()
	ctx = context.WithoutCancel(ctx)
	var pruned []*undo.Step
	for _, rival := range step.Rivals {
		if err == nil && rival.IsOpen() {
			if err = s.change(ctx, rival); err == nil {
				pruned = append(pruned, rival)
			}
		}
	}
	if err == nil {
		err = repeat(ctx, min(releaseDelay, s.wait), func() error { return s.writeAlone(ctx, step) })
	}
	if err == nil {
		step.Note("it has taken the place of " + namesOf(step.Rivals))
		return nil
	}
	if step.IsOpen() {
		for _, rival := range pruned {
			s.putBack(ctx, rival, step)
		}
	}
	step.Swaps = false
	step.Fail(s.explain(err))
	return nil
}

// putBack creates a pruned rival again.
func (s *stages) putBack(ctx context.Context, rival, failed *undo.Step) {
	reversal := rival.Reversal()
	if err := repeat(ctx, s.wait, func() error { return s.creator.create(ctx, reversal) }); err != nil {
		rival.Fail(fmt.Sprintf("it was deleted to make room for %s, and can't be put back: %s. Restore one of the two with undelete",
			failed.Name(), s.explain(err)))
		return
	}
	rival.Outcome = undo.Outcome{Result: undo.LeftOut, Unmet: true, Reason: "it was deleted and put back, because " + failed.Name() + " has failed"}
}

// repeat calls fn until it succeeds, for some time at most.
func repeat(ctx context.Context, limit time.Duration, fn func() error) error {
	for deadline := time.Now().Add(limit); ; {
		err := fn()
		if err == nil || time.Now().After(deadline) || pause(ctx, 250*time.Millisecond) != nil {
			return err
		}
	}
}

// keepRivals leaves out the prunes that would take the only one of two rivals away, as they would with --partial.
func keepRivals(steps []*undo.Step) {
	for _, s := range steps {
		for _, rival := range s.Rivals {
			if rival.IsOpen() && s.Result != s.Action.Done() && s.Result != undo.Existed {
				rival.Outcome = undo.Outcome{Result: undo.LeftOut, Unmet: true, Reason: "not pruned, because " + s.Name() + " has not taken its place"}
			}
		}
	}
}
