// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package revert

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/gather"
)

// On a terminal, undo asks its open questions one by one. An answer sets the flag that a script would pass, and the
// command then plans again.

// dialog is the conversation with a user at a terminal.
type dialog struct {
	in  *bufio.Reader
	out io.Writer
	// asksToApply says that the user has not passed --apply, and has to approve the plan.
	asksToApply bool
	// approved has the writes that the user has seen and approved.
	approved map[string]bool
	// asked has the questions that were asked.
	asked map[string]bool
}

// newDialog returns nil unless a person reads the output and can answer.
func newDialog(env *cli.Env) *dialog {
	if cli.Terminal(env.In) == nil || cli.Terminal(env.Out) == nil || cli.Terminal(env.Err) == nil || env.Output != cli.FormatTable {
		return nil
	}
	return &dialog{in: bufio.NewReader(env.In), out: env.Err, asked: map[string]bool{}}
}

var errDeclined = errors.New("nothing is undone, because you have not agreed")

// read prints a prompt, and returns the answer.
func (d *dialog) read(ctx context.Context, prompt string) (string, error) {
	lines := strings.Split(prompt, "\n")
	for _, line := range lines[:len(lines)-1] {
		say(d.out, "%s", line)
	}
	_, _ = fmt.Fprint(d.out, cli.Printable(lines[len(lines)-1]), " ") // the read fails if the terminal is gone
	answers := make(chan string, 1)
	err := cli.Await(ctx, func() error {
		answer, err := d.in.ReadString('\n')
		answers <- answer
		return err
	})
	if err != nil {
		say(d.out, "")
		return "", cmp.Or(ctx.Err(), errDeclined)
	}
	return strings.ToLower(strings.TrimSpace(<-answers)), nil
}

// The choices of a question. One whose answers may both do harm has no default.
const noByDefault, noDefault = "[y/N]", "[y/n]"

// confirm asks until it gets a yes or a no.
func (d *dialog) confirm(ctx context.Context, question, choices string) (bool, error) {
	for {
		switch answer, err := d.read(ctx, question+" "+choices); {
		case err != nil:
			return false, err
		case answer == "y", answer == "yes":
			return true, nil
		case answer == "n", answer == "no", answer == "" && choices == noByDefault:
			return false, nil
		}
	}
}

// choose asks which rows to undo.
func (u *undoer) choose(ctx context.Context, rows []gather.ListRow) error {
	for len(u.ids) == 0 {
		answer, err := u.dialog.read(ctx, "Undo which? [1]")
		if errors.Is(err, errDeclined) || slices.Contains([]string{"q", "quit", "n", "no", "none"}, answer) {
			return nil
		} else if err != nil {
			return err
		}
		if u.ids = idsOf(cmp.Or(answer, "1"), rows); len(u.ids) == 0 {
			say(u.Err, "Enter one or more numbers from 1 to %d, or IDs. Enter q to quit.", len(rows))
		}
	}
	u.until = ""
	u.dialog.asksToApply = !u.apply
	u.apply = true
	return errAgain
}

// idsOf returns the IDs that an answer names by the numbers of their rows, or by themselves. It returns none if any of
// its words names no row.
func idsOf(answer string, rows []gather.ListRow) (ids []int64) {
	numbers, _ := parseIDs([]string{answer}, "") // a malformed answer gives no numbers
	for _, number := range numbers {
		switch {
		case number <= int64(len(rows)):
			ids = append(ids, rows[number-1].ID())
		case slices.ContainsFunc(rows, func(row gather.ListRow) bool { return row.Has(number) }):
			ids = append(ids, number)
		default:
			return nil
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// writesOf returns what a plan would write, in a form that can be compared.
func writesOf(w *work) (all []string) {
	for _, s := range w.Open() {
		all = append(all, fmt.Sprint(s.Action, s.Key, s.Changes))
	}
	if w.DiskSwap != nil {
		all = append(all, "swap")
	}
	return all
}

// needsApproval says whether a plan has writes that the user has yet to approve.
func (d *dialog) needsApproval(w *work) bool {
	return d.asksToApply && slices.ContainsFunc(writesOf(w), func(write string) bool { return !d.approved[write] })
}

// approve shows the plan, and asks. The cluster may change while the user reads, so the command then plans again.
func (u *undoer) approve(ctx context.Context, w *work) error {
	if u.dialog.approved != nil {
		say(u.Err, "The plan has changed meanwhile.")
	}
	u.dialog.approved = map[string]bool{}
	for _, write := range writesOf(w) {
		u.dialog.approved[write] = true
	}
	u.tell(w)
	if err := u.printDifferences(ctx, w); err != nil {
		return err
	}
	u.judge(w)
	if err := report(ctx, u.Env, w.Steps, revertColumns...); err != nil {
		say(u.Err, "warning: this plan does not undo everything. The table says what is left.")
	}
	u.tellLimits(w)
	switch isApproved, err := u.dialog.confirm(ctx, "Apply?", noByDefault); {
	case err != nil:
		return err
	case !isApproved:
		return errDeclined
	}
	return errAgain
}
