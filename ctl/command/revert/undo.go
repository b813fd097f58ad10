// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package revert

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/gather"
	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/undo"
)

const undoHelp = `Without an ID, list the newest incidents. An incident is one action of a person or a deployment tool,
with what followed from it, such as a "helm uninstall" or a commit that Flux has applied. On a terminal,
the command then asks which incident to undo, shows the plan, and asks before it writes.

With an ID, show the plan that undoes the incident, and carry it out with --apply. Any revision of an
incident is an ID for it, and several IDs make one plan. The plan restores what the incident deleted,
reverts the fields that it changed, and deletes what it created. Later changes by others stay, and a
conflict is listed. New PVCs, namespaces, custom resources and Secrets are only deleted if you pass
them with --include. -n and --exclude limit the plan.

If Flux or Argo CD made the writes, --pause suspends it first, so that it does not repeat them. If the
application already runs on new disks and the old PVs are retained, --swap-disks puts the old ones back.
Without a terminal, the command never prompts. If it needs your consent, it writes nothing, and prints
the command that gives the consent.

The command exits with 1 if a change is not undone, if an object that it reads back differs from the
plan, or if a workload lacks a disk, Secret or ConfigMap that it had.

On etcd, the command first saves a snapshot and the WAL in --temp-dir. See docs/undo-etcd.md.
See docs/objects.md for the steps, and docs/reference/incidents.md for how writes are grouped.`

// NewUndoCommand returns the command undo.
func NewUndoCommand(a *cli.Env) *cobra.Command {
	u := &undoer{command: command{Env: a, Reader: &history.Reader{Warn: a.Warn}, reverts: true}}
	u.beforeWrite = u.prepareWrite
	cmd := &cobra.Command{
		Use:   "undo [ID...]",
		Short: "List what has happened, and undo it",
		Long:  undoHelp,
		Example: `  # List the newest incidents of a namespace. On a terminal, choose one to undo
  keelsonctl undo -n shop

  # Show the plan that undoes an incident
  keelsonctl undo 90412 -n shop

  # Undo two incidents
  keelsonctl undo 90412 88170 -n shop --apply

  # List all incidents of the last day in the whole cluster
  keelsonctl undo -A --since 24h --all`,
		RunE: func(cmd *cobra.Command, _ []string) error { return u.run(cmd.Context()) },
	}
	f := cmd.Flags()
	f.StringVar(&u.since, "since", "", "List the incidents after this point in time: "+versions.MomentHelp+".")
	f.BoolVar(&u.all, "all", false, "List all incidents, instead of the newest ten and only one of each unknown program.")
	f.BoolVar(&u.pauses, "pause", false, "Pause Flux or Argo CD first, if it has made the writes.")
	f.BoolVar(&u.withoutPause, "without-pause", false, "Go on although Flux or Argo CD is not paused, and may overwrite the undo.")
	f.BoolVar(&u.swapsDisks, "swap-disks", false, "Stop the workloads that run on new disks, and give them their old disks and Secrets.")
	f.BoolVar(&u.assumesStopped, "assume-stopped", false, "Confirm that you have stopped the operator or the Helm that the command has named.")
	f.BoolVar(&u.force, "force", false, "Also overwrite conflicting later changes.")
	u.addFlags(cmd, func(args []string) error { return u.prepare(cmd, args) })
	f.Lookup("until").Usage = "List the incidents up to this point in time."
	f.Lookup("snapshot").Usage = snapshotOfEtcdHelp
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	cli.ListFirst(cmd, "namespace", "all-namespaces", "apply", "dry-run", "exclude", "include", "pause", "swap-disks", "since", "all")
	return cmd
}

// undoer is the command.
type undoer struct {
	command
	since      string
	all, force bool
	// isUnplaced says that the user has passed IDs, but neither -n nor -A.
	isUnplaced bool
	// undoName stays the same when the command begins again.
	undoName string
	// pauseCount says how often the command has paused the deployers, and has waited until they were idle.
	pauseCount int
	// hasToldOutside says that the user knows what the incidents have written outside of the namespace.
	hasToldOutside bool
	// dialog is nil unless the command may ask.
	dialog *dialog
}

// prepare checks the arguments, and the flags that depend on them.
func (u *undoer) prepare(cmd *cobra.Command, args []string) (err error) {
	if u.ids, err = parseIDs(args, u.Program()); err != nil {
		return err
	}
	if len(u.ids) == 0 || (u.apply && !u.kube.DryRun()) {
		u.dialog = newDialog(u.Env)
	}
	switch {
	case u.pauses && u.withoutPause:
		return errors.New("--pause and --without-pause contradict each other. Pass only one of them")
	case len(u.ids) > 0 && (u.since != "" || u.until != "" || u.all):
		return errors.New("--since, --until and --all only select the rows of the list. Omit them if you pass an ID")
	case len(u.ids) == 0 && u.applies() && u.dialog == nil:
		return errors.New("no incident to undo was specified. Run the command without --apply and --dry-run to list the incidents, and then pass an ID")
	}
	u.isUnplaced = len(u.ids) > 0 && !cmd.Flags().Changed("namespace") && !u.AllNamespaces
	if err := u.takeNamespace(cmd, u.Reader); err != nil && !u.isUnplaced {
		return err
	}
	return nil
}

// parseIDs also takes revisions as the other commands do, and lists with commas.
func parseIDs(args []string, program string) (ids []int64, _ error) {
	for _, word := range strings.FieldsFunc(strings.Join(args, ","), func(r rune) bool { return r == ',' || unicode.IsSpace(r) }) {
		id, err := strconv.ParseInt(strings.TrimPrefix(word, "rev:"), 10, 64)
		if err != nil || id < 1 {
			return nil, fmt.Errorf(`%q is no ID of an incident. Run "%s undo" to list the incidents, and pass a number from the column ID. `+
				`To name an object instead, use "%[2]s undelete" or "%[2]s revert"`, word, program)
		}
		ids = append(ids, id)
	}
	if len(args) > 0 && len(ids) == 0 {
		return nil, errors.New("the ID is empty. Pass a number from the column ID of the list")
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

func (u *undoer) run(ctx context.Context) error {
	if len(u.ids) == 0 {
		rows, err := u.list(ctx)
		if err != nil || u.dialog == nil || len(rows) == 0 {
			return err
		}
		return u.choose(ctx, rows)
	}
	if u.isUnplaced && u.From.Kind != source.Service {
		// The command may begin again, with the history service.
		defer func(namespace string) { u.Namespace = namespace }(u.Namespace)
		u.Namespace = ""
	}
	w, err := u.makePlan(ctx, nil, gather.Point{Flag: "since"}, undo.Scope{
		Reverts: true, Prunes: true, Force: u.force,
		Pauses: u.pauses, WithoutPause: u.withoutPause, SwapsDisks: u.swapsDisks, AssumesStopped: u.assumesStopped,
	})
	if err != nil {
		return err
	}
	if err := u.checkIncidents(w); err != nil {
		return err
	}
	if w.cluster != nil {
		u.undoName = cmp.Or(u.undoName, undo.UndoName(u.ids, w.Found.Newest))
		w.cluster.SetName(u.undoName)
		w.cluster.CheckPauses(ctx, w.Plan)
		w.cluster.CheckSwap(ctx, w.DiskSwap)
	}
	if u.dialog != nil {
		if err := u.askQuestions(ctx, w); err != nil {
			return err
		}
	}
	err = u.showOrWrite(ctx, w)
	if !errors.Is(err, errAgain) {
		u.tellAfterUndo(ctx, w, err)
	}
	return errors.Join(err, w.incomplete)
}

func (u *undoer) showOrWrite(ctx context.Context, w *work) error {
	if len(w.Steps) == 0 {
		u.judge(w)
	}
	switch {
	case !w.HasWork() && u.Output == cli.FormatTable:
		u.tell(w)
		u.WarnOfClosedSecrets()
		say(u.Err, "There is nothing to undo, because the objects of this plan are already as they were.")
		return nil
	case w.cluster == nil:
		return u.show(ctx, w)
	}
	return u.carryOut(ctx, w, "undo", revertColumns...)
}

// checkIncidents names the incidents, and refuses those that the command can't undo as the user has asked.
func (u *undoer) checkIncidents(w *work) error {
	var namespaces []string
	for _, i := range w.Found.Incidents {
		u.sayOnce("Incident " + describe(i))
		namespaces = append(namespaces, i.Namespaces()...)
	}
	slices.Sort(namespaces)
	namespaces = slices.Compact(namespaces)
	for _, i := range w.Found.Incidents {
		if !i.Touches(u.Namespace) {
			u.refuse(w, fmt.Sprintf("the incident %d has written nothing in the namespace %q", i.ID(), u.Namespace))
			u.tellForAllNamespaces(w, "To undo it wherever it has written, run:")
			return errRefused
		}
	}
	if u.isUnplaced && u.Namespace == "" && len(namespaces) > 1 {
		u.refuse(w, "you have passed neither -n nor -A, and the incident has written in several namespaces: "+undo.Few(namespaces))
		u.tellForAllNamespaces(w, "To undo it in all of them, run this command. To undo it in only one, replace -A with -n NAMESPACE:")
		return errRefused
	}
	if len(w.Found.Lost) > 0 && !u.partial {
		u.refuse(w, fmt.Sprintf("the history may have lost the beginning of the incident %d. To undo only the part that is left, pass --partial. "+
			"To undo all of it, %s", w.Found.Lost[0].ID(), w.Objects.Backups.Advice()))
		return errRefused
	}
	return nil
}

// tellForAllNamespaces prints the typed command with -A.
func (u *undoer) tellForAllNamespaces(w *work, heading string) {
	other := *w.Input
	other.Scope.Namespace = ""
	say(u.Err, "%s", heading)
	say(u.Err, "    %s", u.typedAgain(&work{Plan: w.Plan, Input: &other}, &obstacles{}, false))
}

// tellLimits says what the plan leaves out, and what else the user may have meant.
func (u *undoer) tellLimits(w *work) {
	if names := w.Excluded(); len(names) > 0 {
		u.sayOnce("--exclude leaves out: " + undo.Few(names))
	}
	if names := w.Outside(); len(names) > 0 && !u.hasToldOutside {
		u.hasToldOutside = true
		heading := fmt.Sprintf("The incident has also written outside of the namespace %q: %s. To undo that too, run:", u.Namespace, undo.Few(names))
		u.tellForAllNamespaces(w, heading)
	}
	if len(w.Found.Neighbours) == 0 {
		return
	}
	const few = 3
	lines := []string{"These incidents happened at nearly the same time, and are not undone unless you pass their IDs too:"}
	for _, i := range w.Found.Neighbours[:min(len(w.Found.Neighbours), few)] {
		lines = append(lines, "  "+describe(i))
	}
	if more := len(w.Found.Neighbours) - few; more > 0 {
		lines = append(lines, fmt.Sprintf("  and %d more", more))
	}
	u.sayOnce(lines...)
}

// tellAfterUndo prints what follows the report. err is that of the report.
func (u *undoer) tellAfterUndo(ctx context.Context, w *work, err error) {
	if !hasEnded(err) {
		u.tellLimits(w)
		if warning := w.WarningOfElsewhere(ctx, w.Steps); warning != "" && ctx.Err() == nil {
			say(u.Err, "%s", warning)
		}
	}
	if u.applied && err == nil && w.DiskSwap != nil && len(w.DiskSwap.Readers) > 0 {
		say(u.Err, "These workloads have started with the new content of a Secret. Restart them:")
		sayCommands(u.Err, w.StepsAfterSwap())
	}
	switch {
	case u.apply && !u.kube.DryRun():
		u.tellResume(w)
	case len(w.Unpaused()) > 0 && !w.AsksToPause():
		u.tellPauses(w)
	}
}

// prepareWrite gets the user's approval, and pauses the deployers. The objects are read again after each of the two.
func (u *undoer) prepareWrite(ctx context.Context, w *work) error {
	if u.dialog != nil && u.dialog.needsApproval(w) {
		return u.approve(ctx, w)
	}
	if !w.NeedsPause || (u.pauseCount > 0 && len(w.Unpaused()) == 0) {
		return nil
	}
	if len(w.Unpaused()) > 0 {
		u.tellPauses(w)
	}
	if u.pauseCount > 1 { // the second pause is for a deployer that the finished run has added
		return fmt.Errorf("nothing is undone, because something keeps lifting the pause of %s. Stop that program, and run the command again",
			w.Unpaused()[0].Where())
	}
	if err := w.cluster.Pause(ctx, w.Plan); err != nil {
		return err
	}
	u.pauseCount++
	return errAgain
}
