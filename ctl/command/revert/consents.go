// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package revert

import (
	"fmt"
	"io"
	"strings"

	"keelson.io/keelson/undo"
)

// This file explains the questions that only the undo of an incident has, for a user without a terminal.

// tellConsents says what the printed commands agree to, and returns their flags for that.
func (c *command) tellConsents(w *work, o *obstacles) (flags []string) {
	isStopped := len(o.helm) > 0
	if isStopped {
		say(c.Err, "First stop Helm, or wait until it has ended. Each command below assumes that Helm no longer runs.")
	}
	switch swap := w.DiskSwap; {
	case !o.asksToSwap:
	case len(swap.Obstacles) > 0:
		c.tellWhyNoSwap(w)
		say(c.Err, "Each command below keeps the new disks instead.")
		flags = append(flags, keepingNewDisks(swap)...)
	default:
		c.tellSwap(swap)
		if swap.MustFinish() {
			say(c.Err, "Each command below ends the interrupted swap, and starts the workloads again.")
		} else {
			say(c.Err, "Each command below swaps the disks. To keep the new disks instead, replace --swap-disks with %s",
				strings.Join(keepingNewDisks(swap), " "))
		}
		if !c.swapsDisks {
			flags = append(flags, "--swap-disks")
		}
		if len(swap.Operators) > 0 {
			say(c.Err, "First stop %s. Each command below assumes that you have done so.", undo.Few(swap.Operators))
			isStopped = true
		}
	}
	if isStopped {
		flags = append(flags, "--assume-stopped")
	}
	switch {
	case !o.asksToPause:
	case w.CanPause():
		c.tellPauses(w)
		say(c.Err, "Each command below pauses them. To let them run, replace --pause with --without-pause.")
		flags = append(flags, "--pause")
	default:
		c.tellWhyNoPause(w)
		say(c.Err, "Each command below goes on without checking that.")
		w.Scope.Pauses = false
		flags = append(flags, "--without-pause")
	}
	return flags
}

func keepingNewDisks(swap *undo.DiskSwap) []string {
	return undo.TargetsFlag("exclude", namesOfAll(swap.Kept()))
}

func (c *command) tellSwap(swap *undo.DiskSwap) {
	lines := []string{"The old disks are retained, and can be swapped back in:"}
	for _, h := range swap.Workloads {
		lines = append(lines, "  "+h.Where()+" is stopped, and is started again at the end.")
	}
	for _, claim := range swap.Claims {
		line := fmt.Sprintf("  %s gets its old PV %s.", claim.Where(), claim.OldVolume)
		if claim.NewVolume != "" {
			line += fmt.Sprintf(" All that was written since the mistake stays on the new PV %s, which is retained.", claim.NewVolume)
		}
		lines = append(lines, line)
	}
	for _, h := range swap.Secrets {
		lines = append(lines, fmt.Sprintf("  %s gets its old content. The new content is kept in %s.", h.Where(), undo.CopyName(h)))
	}
	c.sayOnce(lines...)
}

func (c *command) tellWhyNoSwap(w *work) {
	say(c.Err, "The old disks are retained, but keelsonctl can't swap them back in:")
	for _, obstacle := range w.DiskSwap.Obstacles {
		say(c.Err, "  %s", obstacle)
	}
	for _, line := range w.StepsToSwap() {
		say(c.Err, "%s", line)
	}
}

func (c *command) tellPauses(w *work) {
	lines := []string{"While these deployers are paused, nothing that they manage is updated:"}
	for _, p := range w.Unpaused() {
		lines = append(lines, fmt.Sprintf("  %s manages %s.", p.Where(), p.Manages()))
	}
	c.sayOnce(lines...)
}

func (c *command) tellWhyNoPause(w *work) {
	for _, p := range w.Unpaused() {
		if p.Obstacle != "" {
			say(c.Err, "keelsonctl can't pause %s: %s.", p.Where(), p.Obstacle)
		}
	}
	say(c.Err, "Have it paused with these commands, together with any deployer above it, and wait until no run is in progress:")
	sayCommands(c.Err, w.StepsToPause())
}

// tellResume ends the report of an undo whose deployers are paused.
func (c *command) tellResume(w *work) {
	if lines := w.StepsToResume(); len(lines) > 0 {
		say(c.Err, "The deployers stay paused. Once Git is fixed, fetch the fix, check that it has arrived, and resume them in this order:")
		sayCommands(c.Err, lines)
	}
}

func sayCommands(out io.Writer, lines []string) {
	for _, line := range lines {
		say(out, "    %s", line)
	}
}
