// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package revert

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/undo"
)

// A plan may have several reasons to stop. This file names them all, and prints a command that answers them all, so
// that the user does not meet them one by one. No printed command gives access back unless its heading says so.

const questionsHelp = `In two cases, nothing is written until you have chosen, and the command prints the choices. A role,
a binding or a token is restored or widened only if you name it or its type, or if it was deleted with
its namespace, owner, Helm release or workload. A deleted custom resource needs --restore-status or
--without-status if its operator may otherwise overwrite the data of a PVC.`

// obstacles are the reasons for which a plan stops.
type obstacles struct {
	// pending are still being deleted, and blocked can't be done for another cause.
	pending, blocked []*undo.Step
	unread           []*undo.KeyHistory
	isInsideHelm     bool
	// refused need an administrator, and incomplete would lack their dependents of the closed types.
	refused    []*undo.Step
	incomplete []*undo.KeyHistory
	closed     []undo.Target
	// access, status and helm have the steps with these questions.
	access, status, helm []*undo.Step
	// asksToPause and asksToSwap are as in the plan.
	asksToPause, asksToSwap bool
}

// questionsOf returns the obstacles that even --partial does not remove.
func questionsOf(w *work) (o obstacles) {
	for _, s := range w.Steps {
		switch s.Question {
		case undo.AboutAccess:
			o.access = append(o.access, s)
		case undo.AboutStatus:
			o.status = append(o.status, s)
		case undo.AboutHelm:
			o.helm = append(o.helm, s)
		}
	}
	o.asksToPause = w.AsksToPause()
	o.asksToSwap = w.AsksToSwap()
	return o
}

// addRights adds the obstacles that an administrator would not meet.
func (o *obstacles) addRights(w *work) {
	o.refused = w.ForAdministrator()
	o.incomplete = w.Incomplete
	o.closed = undo.WithStatefulSets(w.ClosedTypes)
}

func (o *obstacles) lacksRights() bool { return len(o.refused)+len(o.incomplete) > 0 }

// obstaclesOf needs the steps while they are still open.
func (c *command) obstaclesOf(w *work) obstacles {
	o := questionsOf(w)
	if c.partial {
		return o
	}
	o.pending = w.Pending()
	o.unread = w.Unread
	o.addRights(w)
	o.isInsideHelm = w.BeforeHelm != ""
	isBlocked := w.IsBlocked()
	for _, s := range w.Steps {
		// An answer to a question should not end in a failure that is known already.
		needsAnswer := isBlocked || (!s.IsOpen() && w.HasQuestions())
		hasOtherReason := s.Pending != nil || s.NeedsAdministrator || o.isInsideHelm || slices.Contains(w.Unread, s.KeyHistory)
		if s.Trouble && needsAnswer && !hasOtherReason {
			o.blocked = append(o.blocked, s)
		}
	}
	return o
}

// reason is why a plan stops. Its cure is empty if the printed commands are the cure.
type reason struct{ cause, cure string }

func (o *obstacles) reasons(w *work) (all []reason) {
	add := func(applies bool, cause, cure string) {
		if applies {
			all = append(all, reason{cause, cure})
		}
	}
	add(len(o.pending) > 0, "the deletion of "+count(len(o.pending), "object", "objects")+" is still in progress",
		"Follow the advice above, and run the command again. To write the other objects anyway, pass --partial. However, "+
			"a restored workload or role binding may start a controller that finishes the deletion")
	add(len(o.unread) > 0, "the old content of "+whereAll(o.unread)+" can't be read",
		"Follow the advice above, and run the command again. To write the other objects anyway, pass "+
			strings.Join(undo.TargetsFlag("exclude", namesOfAll(w.WithDependents(o.unread))), " "))
	add(len(o.refused) > 0, "an administrator is needed for "+whereAll(historiesOf(o.refused)),
		"To write the other objects without one, pass "+
			strings.Join(undo.TargetsFlag("exclude", namesOfAll(w.WithDependents(historiesOf(o.refused)))), " "))
	add(len(o.incomplete) > 0, whereAll(o.incomplete)+" would come back without dependents of a type that you may not read ("+typesOf(w.ClosedTypes)+")",
		"To restore the other objects without that type, pass "+strings.Join(undo.TargetsFlag("exclude", o.closed), " "))
	add(o.isInsideHelm, "the point in time is in the middle of a Helm operation",
		fmt.Sprintf(`To preview the plan for the revision before that operation, run "%s"`, w.BeforeHelm))
	add(len(o.blocked) > 0, count(len(o.blocked), "step", "steps")+" can't be done",
		"Fix the causes that the table lists, or skip those objects with --exclude. Then run the command again. "+
			"With --partial, all other steps run anyway, even if they depend on a blocked step")
	add(len(o.access) > 0, "the plan gives back access that may have been revoked on purpose, with "+whereAll(historiesOf(o.access)), "")
	add(len(o.status) > 0, "an operator may load an initial backup over your data if "+whereAll(historiesOf(o.status))+
		" came back without a status", "")
	add(len(o.helm) > 0, "Helm has not ended its operation, and would go on after the undo if it is still running", "")
	add(o.asksToSwap, "new disks have taken the place of the old ones", "")
	add(o.asksToPause, "the deployer that has made the writes would make them again", "")
	return all
}

// errRefused ends a command that has said why it writes nothing.
var errRefused = fmt.Errorf("%w", cli.ErrFindings)

// refuse says what is wrong. The caller then prints what to run, and returns errRefused.
func (c *command) refuse(w *work, cause string) {
	outcome := "nothing is written"
	switch {
	case w.Scope.Manifests:
		outcome = "nothing is printed"
	case !c.apply || c.kube.DryRun():
		outcome = "--apply would write nothing"
	}
	cli.PrintError(c.Err, errors.Join(fmt.Errorf("%s, because %s", outcome, cause), w.incomplete))
}

// explainStop names some obstacles, and then prints the commands that answer them.
func (c *command) explainStop(w *work, o obstacles) error {
	reasons := o.reasons(w)
	var causes []string
	for _, r := range reasons {
		causes = append(causes, r.cause)
	}
	cause := strings.Join(causes, ", and because ")
	if len(reasons) == 1 && reasons[0].cure != "" {
		cause += ". " + reasons[0].cure
	}
	c.refuse(w, cause)
	if o.lacksRights() {
		c.tellAdministrator(w)
	}
	if len(reasons) > 1 || w.HasQuestions() {
		c.tellAnswers(w, &o)
	}
	return errRefused
}

// tellAnswers prints the typed command with the flags that remove all obstacles, once for each choice.
func (c *command) tellAnswers(w *work, o *obstacles) {
	skipped := w.WithDependents(slices.Concat(o.unread, historiesOf(o.blocked), historiesOf(o.refused)))
	access := namesOfAll(historiesOf(o.access))
	var types []undo.Target
	for _, s := range o.status {
		types = append(types, undo.Target{Resource: s.Resource()})
	}
	if len(o.pending) > 0 {
		say(c.Err, "First follow the advice above on the deletions that are still in progress.")
	}
	if len(skipped) > 0 {
		say(c.Err, "Each command below skips %s.", whereAll(skipped))
	}
	if len(o.closed) > 0 {
		say(c.Err, "Each command below leaves out the objects of the type %s.", typesOf(o.closed))
	}
	consents := c.tellConsents(w, o)
	c.tellNamesakes(w, slices.Concat(skipped, historiesOf(o.access)))
	tell := func(heading string, previews bool, answers ...[]string) {
		typed := c.typedAgain(w, o, previews)
		words := slices.Concat([]string{typed}, undo.TargetsFlag("exclude", append(namesOfAll(skipped), o.closed...)), consents, slices.Concat(answers...))
		say(c.Err, "%s", heading)
		say(c.Err, "    %s", strings.Join(words, " "))
	}
	revoked := undo.TargetsFlag("exclude", access)
	switch {
	case len(types) > 0:
		tell("To restore the custom resources without their status, run:", false, undo.TargetsFlag("without-status", types), revoked)
		// kubectl can't write a status from a manifest.
		tell("To restore their old status too, first stop their operators, and then run:", w.Scope.Manifests,
			undo.TargetsFlag("restore-status", types), revoked)
		if len(access) > 0 {
			say(c.Err, "Both commands leave the access revoked. To give it back, change the last --exclude to --include.")
		}
	case len(access) > 0:
		tell("To leave the access revoked, run:", false, revoked)
		tell("To give the access back, run:", false, undo.TargetsFlag("include", access))
	case len(consents) > 0:
		tell("To go on, run:", false)
	default:
		tell("To continue with the other objects, run:", false)
	}
}

// tellNamesakes warns that --exclude and --include take a name in every namespace.
func (c *command) tellNamesakes(w *work, named []*undo.KeyHistory) {
	targets := namesOfAll(named)
	others := slices.DeleteFunc(historiesOf(w.Steps), func(h *undo.KeyHistory) bool {
		return !slices.Contains(targets, undo.Target{Resource: h.Resource(), Name: h.Object.Name}) || slices.Contains(named, h)
	})
	if len(others) > 0 {
		say(c.Err, "warning: the names in the commands below also match %s. To treat those differently, pass -n.", whereAll(others))
	}
}

// typedAgain returns the typed command, with points in time that stay the same. previews makes it a dry run.
func (c *command) typedAgain(w *work, o *obstacles, previews bool) string {
	if o.isInsideHelm {
		return w.BeforeHelm
	}
	since := "since"
	if w.Scope.Reverts && w.Scope.Manager == "" {
		since = "to"
	}
	var mode []string
	switch {
	case previews, c.kube.DryRun():
		mode = append(mode, "--dry-run")
	case c.apply:
		mode = append(mode, "--apply")
	}
	kept := []string{"partial", "reveal", "output"}
	if previews && w.Scope.Manifests { // a dry run has other formats than manifests
		kept = kept[:1]
	}
	mode = append(mode, cli.Repeat(c.flags, func(name string) bool { return slices.Contains(kept, name) })...)
	return w.Scope.Commands.Again(w.Scope, slices.Concat(absolute(since, w.Since), absolute("until", w.Until)), mode)
}

func historiesOf(steps []*undo.Step) (all []*undo.KeyHistory) {
	for _, s := range steps {
		all = append(all, s.KeyHistory)
	}
	return all
}

func namesOfAll(objects []*undo.KeyHistory) (all []undo.Target) {
	for _, h := range objects {
		all = append(all, undo.Target{Resource: h.Resource(), Name: h.Object.Name})
	}
	return all
}

func whereAll(objects []*undo.KeyHistory) string {
	var names []string
	for _, h := range objects {
		names = append(names, h.Where())
	}
	return undo.Few(names)
}

func typesOf(targets []undo.Target) string {
	var names []string
	for _, t := range targets {
		names = append(names, t.Resource)
	}
	slices.Sort(names)
	return undo.Few(slices.Compact(names))
}

// tellAdministrator prints the command for somebody with more rights. It only previews, because their plan may be
// wider.
func (c *command) tellAdministrator(w *work) {
	if !w.Scope.IsConfined { // an administrator, to whom only Secrets are closed
		say(c.Err, "Secrets are closed to you: %s. You can also run this command as root on a node that runs keelson, "+
			"with --encryption-config if Secrets are encrypted:", c.From.Access.ClosedSecrets)
		say(c.Err, "    %s", c.portableCommand("keelsonctl", w))
		return
	}
	kept := []string{cli.HistoryServerFlag, cli.HistoryCAFlag}
	service := cli.Repeat(c.flags, func(name string) bool { return slices.Contains(kept, name) })
	command := slices.Concat([]string{c.portableCommand(c.Program(), w)}, service)
	say(c.Err, "Ask an administrator to preview this command, and then to run it with --apply in place of --dry-run:")
	say(c.Err, "    %s", strings.Join(command, " "))
}
