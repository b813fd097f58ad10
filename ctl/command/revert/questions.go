// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package revert

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"keelson.io/keelson/undo"
)

// question is something that the user decides on a terminal.
type question struct {
	// explain prints what the user needs to know first. It may be nil.
	explain       func()
	text, choices string
	// yes and no are the flags that the answers stand for, as pairs of a name and a value.
	yes, no []string
	// isRequired says that a no ends the command.
	isRequired bool
}

// askQuestions asks the open questions of a plan. It returns errAgain as soon as the answers have changed the plan, so
// that the user is not asked about a step that has gone with an earlier answer.
func (u *undoer) askQuestions(ctx context.Context, w *work) error {
	groups := [][]question{u.aboutOutside(w), u.aboutDisks(w), aboutHelm(w), aboutSteps(w), u.aboutPause(w)}
	for _, group := range groups {
		hasChanged := false
		for _, q := range group {
			flags, err := u.ask(ctx, q)
			if err != nil {
				return err
			}
			for pair := range slices.Chunk(flags, 2) {
				if err := u.flags.Set(pair[0], pair[1]); err != nil {
					return err
				}
				hasChanged = true
			}
		}
		if hasChanged {
			return errAgain
		}
	}
	return nil
}

// ask asks a question, unless the user has answered it before, and returns the flags of the answer.
func (u *undoer) ask(ctx context.Context, q question) ([]string, error) {
	if u.dialog.asked[q.text] {
		return nil, nil
	}
	u.dialog.asked[q.text] = true
	if q.explain != nil {
		q.explain()
	}
	switch isYes, err := u.dialog.confirm(ctx, q.text, q.choices); {
	case err != nil:
		return nil, err
	case isYes:
		return q.yes, nil
	case q.isRequired:
		return nil, errDeclined
	}
	return q.no, nil
}

// flagsFor returns a flag for each of some objects.
func flagsFor(name string, objects []*undo.KeyHistory) (pairs []string) {
	for _, h := range objects {
		pairs = append(pairs, name, h.Name())
	}
	return pairs
}

func (u *undoer) aboutOutside(w *work) []question {
	names := w.Outside()
	if len(names) == 0 || !u.dialog.asksToApply || w.Scope.IsConfined {
		return nil
	}
	explain := func() {
		u.hasToldOutside = true
		say(u.Err, "The incident has also written outside of the namespace %q: %s.", u.Namespace, undo.Few(names))
	}
	return []question{{explain: explain, text: "Undo that too?", choices: noByDefault, yes: []string{"all-namespaces", "true"}}}
}

func (u *undoer) aboutDisks(w *work) []question {
	swap := w.DiskSwap
	switch {
	case !w.AsksToSwap():
		return nil
	case len(swap.Obstacles) > 0:
		return []question{{
			explain: func() { u.tellWhyNoSwap(w) }, text: "Keep the new disks, and undo the rest?", choices: noByDefault,
			yes: flagsFor("exclude", swap.Kept()), isRequired: true,
		}}
	case !u.swapsDisks:
		return []question{{
			explain: func() { u.tellSwap(swap) }, text: "Swap the old disks back in?", choices: noDefault,
			yes: []string{"swap-disks", "true"}, no: flagsFor("exclude", swap.Kept()), isRequired: swap.MustFinish(),
		}}
	}
	return []question{stopQuestion(undo.Few(swap.Operators))}
}

func stopQuestion(what string) question {
	return question{
		text: "The undo only holds if " + what + " no longer runs. Have you stopped it?", choices: noByDefault,
		yes: []string{"assume-stopped", "true"}, isRequired: true,
	}
}

func aboutHelm(w *work) []question {
	if len(questionsOf(w).helm) == 0 {
		return nil
	}
	return []question{stopQuestion("Helm, which has not ended its operation,")}
}

// fewQuestions is how many objects get a question each. More objects of one kind share a question.
const fewQuestions = 5

// aboutSteps returns the questions about single objects.
func aboutSteps(w *work) (all []question) {
	add := func(steps []*undo.Step, text, choices, yes, no string) {
		size := 1
		if len(steps) > fewQuestions {
			size = len(steps)
		}
		for some := range slices.Chunk(steps, size) {
			q := question{text: explainSteps(some) + text, choices: choices, yes: flagsFor(yes, historiesOf(some))}
			if no != "" {
				q.no = flagsFor(no, historiesOf(some))
			}
			all = append(all, q)
		}
	}
	o := questionsOf(w)
	having := func(test func(*undo.Step) bool) []*undo.Step {
		return slices.DeleteFunc(slices.Clone(w.Steps), func(s *undo.Step) bool { return !test(s) })
	}
	add(o.access, "Give the access back?", noByDefault, "include", "exclude")
	add(o.status, "Restore the old status too? If so, stop the operator before you answer.", noDefault, "restore-status", "without-status")
	add(having(func(s *undo.Step) bool { return s.IsKept }), "Delete it?", noByDefault, "include", "")
	add(having(func(s *undo.Step) bool { return s.HasConflict() && s.Action != undo.Prune }), "Overwrite the later change?", noByDefault, "include", "")
	return all
}

// explainSteps returns the reasons of some steps, without their advice on flags.
func explainSteps(steps []*undo.Step) string {
	var text strings.Builder
	for _, s := range steps {
		fmt.Fprintf(&text, "%s: %s.\n", s.Where(), adviceOnFlags.ReplaceAllString(s.Reason, ""))
	}
	return text.String()
}

var adviceOnFlags = regexp.MustCompile(`\. To [^;]*, pass --[^;]*`)

func (u *undoer) aboutPause(w *work) []question {
	switch {
	case !w.AsksToPause():
		return nil
	case w.CanPause():
		explain := func() {
			say(u.Err, "The deployer that has made the writes would make them again.")
			u.tellPauses(w)
		}
		return []question{{
			explain: explain, text: "Pause them until you have fixed Git?", choices: noDefault,
			yes: []string{"pause", "true"}, no: []string{"without-pause", "true"},
		}}
	}
	return []question{{
		explain: func() { u.tellWhyNoPause(w) }, text: "Go on without checking that?", choices: noByDefault,
		yes: []string{"without-pause", "true", "pause", "false"}, isRequired: true,
	}}
}
