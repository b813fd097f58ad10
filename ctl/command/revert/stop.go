// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package revert

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/undo"
)

// This file tells the user what to do about a plan that can't be finished now. What is about to be lost comes first.

// stops says whether the command writes nothing, or would not.
func (c *command) stops(w *work) bool {
	if c.partial {
		return w.HasQuestions()
	}
	return w.Stops()
}

// tell prints all that comes before the report.
func (c *command) tell(w *work) {
	c.tellWhatToSave(w)
	c.tellFinalizers(w.Pending())
	c.WarnOfShort(w.Short)
	c.tellCrowdedSecrets(w)
	for _, note := range w.Notes {
		c.sayOnce(note)
	}
	for _, note := range w.Remarks {
		c.sayOnce(note)
	}
}

// sayOnce prints some lines, unless the command has printed them before a wait.
func (c *command) sayOnce(lines ...string) {
	text := strings.Join(lines, "\n")
	if c.told[text] {
		return
	}
	c.told[text] = true
	for _, line := range lines {
		say(c.Err, "%s", line)
	}
}

// rescueDirectory is where the advice puts a snapshot.
const rescueDirectory = "keelson-rescue"

// tellWhatToSave says how to save what goes by itself: a disk with the last Pod that holds its PVC, and old Secrets
// with the next compaction.
func (c *command) tellWhatToSave(w *work) {
	var things, commands, reasons, volumes []string
	for _, r := range w.EndangeredDisks {
		volumes = append(volumes, r.Volume)
		reasons = append(reasons, fmt.Sprintf("  %s is being deleted, and the reclaim policy of its PV will then delete the data.",
			r.PVC.Where()))
	}
	if len(volumes) > 0 {
		things = append(things, "the disk")
		commands = append(commands, w.Scope.Commands.Retain(volumes...))
	}
	if secrets := c.endangeredSecrets(w); len(secrets) > 0 && !c.told[rescueDirectory] {
		c.told[rescueDirectory] = true
		things = append(things, "the Secrets")
		// A snapshot has the versions since the last compaction.
		commands = append(commands, w.Scope.Commands.Save(rescueDirectory))
		reasons = append(reasons,
			"  The next compaction, within five minutes, may remove the old content of "+undo.Few(secrets)+".",
			"  If a later run can't find that content, pass --fallback "+rescueDirectory+
				". Delete that directory afterwards, because it contains the whole store.")
	}
	if len(reasons) > 0 && w.Scope.IsConfined {
		reasons = append(reasons, "  That command needs an administrator, so ask one now.")
	}
	isNew := slices.ContainsFunc(reasons, func(reason string) bool { return !c.told[reason] })
	if !isNew {
		return
	}
	say(c.Err, "first save %s by running: %s", strings.Join(things, " and "), strings.Join(commands, "; "))
	for _, reason := range reasons {
		c.sayOnce(reason)
	}
}

// endangeredSecrets returns the Secrets that the command can't write now, and whose wanted content is only on the
// member.
func (c *command) endangeredSecrets(w *work) (names []string) {
	if !w.DropsSecretsEarly {
		return nil
	}
	stops := c.stops(w) || w.isUnreachable
	for _, s := range w.Steps {
		isOnlyOnMember := s.Is(undo.Secrets) && s.Base != nil && s.Base.Backup == nil
		isUnprinted := w.Scope.Manifests && s.Result == undo.LeftOut
		isToDo := s.IsOpen() || isUnprinted
		isStopped := isToDo && stops
		isHeldBack := s.Result == undo.LeftOut && s.Unmet
		isUnwritten := isStopped || isHeldBack || s.Result == undo.Failed
		if isOnlyOnMember && isUnwritten {
			names = append(names, s.Where())
		}
	}
	return names
}

// tellFinalizers explains the first pending deletions. Those that wait for a program come first: the others wait for
// them.
func (c *command) tellFinalizers(pending []*undo.Step) {
	const few = 5
	var first, rest []*undo.Step
	for _, s := range pending {
		if s.Pending.NeedsProgram {
			first = append(first, s)
		} else if len(s.Pending.Advice) > 0 {
			rest = append(rest, s)
		}
	}
	all := append(first, rest...)
	for _, s := range all[:min(len(all), few)] {
		c.sayOnce(s.Pending.Advice...)
	}
	if len(all) > few {
		c.sayOnce(fmt.Sprintf("More objects are waiting for finalizers (%d not shown). The table lists them all.", len(all)-few))
	}
}

func count(n int, one, several string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, several)
}

// errAgain says that the command begins again, because it has waited, paused a deployer, or got an answer.
var errAgain = errors.New("the cluster has changed since the objects were read. Run the command again")

// awaitDeletions waits once for the pending deletions, and then returns errAgain. Kubernetes can't stop a deletion, and
// the command is often typed seconds after it.
func (c *command) awaitDeletions(ctx context.Context, w *work) error {
	pending := w.Pending()
	if !c.apply || c.waited || len(pending) == 0 {
		return nil
	}
	c.tellWhatToSave(w)
	c.tellFinalizers(slices.DeleteFunc(slices.Clone(pending), func(s *undo.Step) bool { return !s.Pending.NeedsProgram }))
	deadline := time.Now().Add(c.wait)
	for _, s := range pending {
		o := s.Pending.Object
		if o == nil || w.cluster.NeverEnds(ctx, o) {
			continue // it is in the report
		}
		if !c.waited {
			say(c.Err, "%s is still being deleted. Waiting for up to %v.", s.Where(), c.wait)
		}
		c.waited = true
		if err := w.cluster.AwaitEnd(ctx, o, deadline); err != nil {
			return err
		}
	}
	if c.waited {
		return errAgain
	}
	return nil
}

// tellCrowdedSecrets says why a plan lacks the content of Secrets, and what to do.
func (c *command) tellCrowdedSecrets(w *work) {
	if w.Objects.SecretsAreCrowded && len(w.Unread) > 0 && !w.MetEncrypted {
		say(c.Err, "%s. To undo everything else, pass --exclude secrets. To include the Secrets, %s",
			history.Crowding(w.CrowdedSecrets), w.Objects.Backups.Advice())
	}
}
