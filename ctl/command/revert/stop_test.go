// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package revert

import (
	"strings"
	"testing"

	"keelson.io/keelson/ctl/apply"
	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/gather"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/undo"
)

// TestAStoppedPlanKeepsItsCause has a Secret that could come back, but only from an older backup.
func TestAStoppedPlanKeepsItsCause(t *testing.T) {
	const cause = "without its later write at revision 8"
	secret := &undo.Step{Action: undo.Create, Outcome: undo.Outcome{Reason: cause, Trouble: true}}
	settings := &undo.Step{KeyHistory: &undo.KeyHistory{Object: registry.Key{Resource: undo.ConfigMaps}}, Action: undo.Revert, Outcome: undo.Outcome{Reason: "a note"}}
	w := &work{Plan: &undo.Plan{Steps: []*undo.Step{secret, settings}}}
	w.Input = &gather.Input{}
	var errs strings.Builder
	c := &command{Env: &cli.Env{Streams: cli.Streams{Err: &errs}}, options: options{apply: true}}
	obstacles := c.obstaclesOf(w)
	apply.Halt(w.Open())
	if secret.Result != undo.LeftOut || !strings.HasPrefix(secret.Reason, cause) || !apply.IsHalted(settings) {
		t.Errorf("the verdicts are %+v and %+v", secret.Outcome, settings.Outcome)
	}
	if err := c.explainStop(w, obstacles); err == nil || !strings.Contains(errs.String(), "1 step can't be done") {
		t.Errorf("the error is %v: %s", err, &errs)
	}
}
