// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package revert

import (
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
its namespace, owner or Helm release. A deleted custom resource whose namespace has a bound PVC needs
--restore-status or --without-status, because its operator may otherwise overwrite the data.`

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
	// access and status have the steps with these questions.
	access, status []*undo.Step
	// isRisky says that a workload needs an object that the answer skips, such as a lost Secret.
	isRisky bool
}

// questionsOf returns the obstacles that even --partial does not remove.
func questionsOf(w *work) (o obstacles) {
	for _, s := range w.Steps {
		switch s.Question {
		case undo.AboutAccess:
			o.access = append(o.access, s)
		case undo.AboutStatus:
			o.status = append(o.status, s)
		}
	}
	return o
}

// addRights adds the obstacles that an administrator would not meet.
func (o *obstacles) addRights(w *work) {
	o.refused = w.ForAdministrator()
	o.incomplete = w.Incomplete
	o.closed = w.ClosedTypes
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
		needsAnswer := isBlocked || (!s.IsOpen() && len(o.access)+len(o.status) > 0)
		hasOtherReason := s.Pending != nil || s.NeedsAdministrator || o.isInsideHelm || slices.Contains(w.Unread, s.KeyHistory)
		if s.Trouble && needsAnswer && !hasOtherReason {
			o.blocked = append(o.blocked, s)
		}
	}
	o.isRisky = w.BreaksWorkload()
	return o
}

// reason is why a plan stops, and what to do about it.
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
			strings.Join(undo.TargetsFlag("exclude", namesOfAll(o.unread)), " ")+" or --partial. However, "+
			"a workload may then lack its Secret, and a Kubernetes operator may replace a missing Secret with a new one")
	add(len(o.refused) > 0, "an administrator is needed for "+whereAll(historiesOf(o.refused)),
		"Send the command above to an administrator. To write the other objects anyway, pass "+
			strings.Join(undo.TargetsFlag("exclude", namesOfAll(historiesOf(o.refused))), " ")+". However, "+
			"a workload may then start without something that it needs, such as its old volume")
	add(len(o.incomplete) > 0, whereAll(o.incomplete)+" would come back without dependents of a type that you may not read ("+typesOf(o.closed)+")",
		"Follow the advice above. To restore the other objects without that type, pass "+strings.Join(undo.TargetsFlag("exclude", o.closed), " "))
	add(o.isInsideHelm, "the point in time is in the middle of a Helm operation",
		fmt.Sprintf(`To preview the plan for the revision before that operation, run "%s"`, w.BeforeHelm))
	add(len(o.blocked) > 0, count(len(o.blocked), "step", "steps")+" can't be done",
		"Fix the causes that the table lists, or skip those objects with --exclude. Then run the command again. "+
			"With --partial, all other steps run anyway, even if they depend on a blocked step")
	add(len(o.access) > 0, "the plan gives back access that may have been revoked on purpose, with "+whereAll(historiesOf(o.access)),
		"Choose one of the commands above")
	add(len(o.status) > 0, "an operator may load an initial backup over your data if "+whereAll(historiesOf(o.status))+
		" came back without a status", "Choose one of the commands above")
	return all
}

// explainStop prints the commands that answer some obstacles, and returns the error that names them.
func (c *command) explainStop(w *work, outcome string, o obstacles) error {
	reasons := o.reasons(w)
	if o.lacksRights() {
		c.tellAdministrator(w)
	}
	if len(reasons) > 1 || w.HasQuestions() {
		c.tellAnswers(w, &o)
	}
	if len(reasons) == 1 {
		return fmt.Errorf("%s, because %s. %s", outcome, reasons[0].cause, reasons[0].cure)
	}
	var causes []string
	for _, r := range reasons {
		causes = append(causes, r.cause)
	}
	return fmt.Errorf("%s, because %s. Fix the causes that the report lists, or run a command that is printed above",
		outcome, strings.Join(causes, ", and because "))
}

// tellAnswers prints the typed command with the flags that remove all obstacles, once for each choice.
func (c *command) tellAnswers(w *work, o *obstacles) {
	skipped := slices.Concat(o.unread, historiesOf(o.blocked), historiesOf(o.refused))
	access := namesOfAll(historiesOf(o.access))
	var types []undo.Target
	for _, s := range o.status {
		types = append(types, undo.Target{Resource: s.Resource()})
	}
	if len(o.pending) > 0 {
		say(c.Err, "First follow the advice above on the deletions that are still in progress.")
	}
	if len(skipped) > 0 {
		say(c.Err, "Each command below skips %s, even if other steps depend on that.", whereAll(skipped))
	}
	if len(o.closed) > 0 {
		say(c.Err, "Each command below leaves out the objects of the type %s.", typesOf(o.closed))
	}
	if o.isRisky && c.apply {
		say(c.Err, "A workload in the plan needs a skipped object, so each command only previews its plan.")
	}
	c.tellNamesakes(w, slices.Concat(skipped, historiesOf(o.access)))
	tell := func(heading string, previews bool, answers ...[]string) {
		typed := c.typedAgain(w, o, previews || o.isRisky)
		words := slices.Concat([]string{typed}, undo.TargetsFlag("exclude", append(namesOfAll(skipped), o.closed...)), slices.Concat(answers...))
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
