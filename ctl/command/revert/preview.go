// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package revert

import (
	"context"
	"errors"
	"io"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/explain"
	"keelson.io/keelson/undo"
)

// This file shows a plan that is not written.

// show prints the differences that --apply would make, and the plan.
func (c *command) show(ctx context.Context, w *work) error {
	stops := c.stops(w)
	obstacles := c.obstaclesOf(w)
	c.tell(w)
	if err := c.printDifferences(ctx, w); err != nil {
		return err
	}
	env := *c.Env
	if env.Output == cli.FormatTable {
		env.Out = env.Err // the differences are the result
	}
	if stops {
		return errors.Join(c.reportStop(ctx, &env, w, revertColumns), c.explainStop(w, obstacles))
	}
	c.judge(w)
	err := report(ctx, &env, w.Steps, revertColumns...)
	say(env.Err, "Nothing is changed without --apply.")
	return err
}

// printDifferences prints what the open steps would write, and marks them as done.
func (c *command) printDifferences(ctx context.Context, w *work) error {
	for _, s := range explain.InReadingOrder(w.Open()) {
		s.Result = s.Action.Done()
		if err := c.printDifference(s); ctx.Err() != nil {
			return ctx.Err()
		} else if err != nil {
			s.Fail(err.Error())
		}
	}
	return nil
}

func (c *command) printDifference(s *undo.Step) error {
	// The whole manifests of an incident would push the rest of its plan off the screen.
	isWhole := s.Action != undo.Revert && len(c.ids) > 0
	if c.Output != cli.FormatTable || isWhole {
		return nil
	}
	text, err := explain.Difference(c.Reader, s)
	if err == nil {
		_, err = io.WriteString(c.Out, text)
	}
	return err
}
