// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package revert

import (
	"context"
	"errors"
	"fmt"
	"io"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/ctl/cli"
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
	for _, s := range inReadingOrder(w.Open()) {
		s.Result = s.Action.Done()
		if err := c.printDifference(s); ctx.Err() != nil {
			return ctx.Err()
		} else if err != nil {
			s.Fail(err.Error())
		}
	}
	return nil
}

func (c *command) printDifference(s *undo.Step) (err error) {
	// The whole manifests of an incident would push the rest of its plan off the screen.
	isWhole := s.Action != undo.Revert && len(c.ids) > 0
	if c.Output != cli.FormatTable || isWhole {
		return nil
	}
	var both [2]*unstructured.Unstructured
	if s.Action != undo.Create {
		if both[0], err = s.Now(); err != nil {
			return err
		}
	}
	if both[1], err = s.Wanted(); err != nil {
		return err
	}
	names := [2]string{fmt.Sprintf("%s\trevision %d", s.Key, s.Last().Revision), s.Key + "\treverted"}
	for k, o := range both {
		if o == nil {
			names[k] = "/dev/null"
			continue
		}
		delete(o.Object, "status")
		for _, field := range []string{"managedFields", "resourceVersion", "generation"} {
			unstructured.RemoveNestedField(o.Object, "metadata", field)
		}
	}
	text, err := c.Compare(both, names)
	if err == nil {
		_, err = io.WriteString(c.Out, text)
	}
	return err
}
