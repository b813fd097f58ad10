// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package revert

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/gather"
	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/undo"
)

const revertHelp = `Roll objects back to a point in time, or undo the writes of one field manager. Without --apply or
--dry-run, the command only shows its plan and a diff.

--to rolls objects back to a point in time, except for their status. Deleted objects are restored,
as with undelete. Objects that were created later are listed, and are deleted only with --prune.
Anything that a controller manages is skipped, such as the Pods of a Deployment or the replicas that
an autoscaler sets. An object that changed again after --until is listed, and is reverted only with
--force.

--by undoes only the changes that one field manager made after --since, and keeps later changes by
other managers. A field that another manager changed later is listed, and is reverted only with
--force. Kubernetes often records no manager for a write that only removes fields. Such writes are
listed, and are undone only with --include-unknown.

Without TYPE, the command covers the objects that people and deployment tools have created in the
namespace. Objects that record external state, such as Nodes, PVs and an operator's own custom
resources, are changed only if you pass them as arguments or with --include. To narrow the plan to
one incident, use --until, -l and --exclude.

The command writes nothing while an object is still being deleted. If the plan changes or deletes
objects, the command also writes nothing if an old version is lost, if kube-apiserver rejects a step
in a dry run, or if a step could delete the data of a PVC or PV that you have not named. Pass
--partial to perform the other steps anyway. No object is ever deleted in order to change it. The
command exits with 1 if an object that it reads back differs from the plan, or if a workload lacks a
disk, Secret or ConfigMap that it had.

` + questionsHelp + `

Objects are read from a running member, or from --data-dir. If the history does not go back far
enough or is missing a version, pass the backup location with --fallback. On a member's machine,
--apply and --dry-run find that member's backup location automatically. Secrets are masked unless
you pass --reveal.

On etcd, the command first saves a snapshot and the WAL in --temp-dir. To read versions that etcd
has compacted, pass --snapshot and --etcd-wal. See docs/undo-etcd.md.

See docs/objects.md for the steps, and docs/reference/undo.md for what is reverted or skipped.`

// NewRevertCommand returns the command revert.
func NewRevertCommand(a *cli.Env) *cobra.Command {
	r := &revert{command: command{Env: a, Reader: &history.Reader{Warn: a.Warn}, reverts: true}}
	cmd := &cobra.Command{
		Use:   "revert [TYPE[/NAME]...] (--to TIME | --by MANAGER --since TIME)",
		Short: "Roll objects back to a point in time, or undo one manager's writes",
		Long:  revertHelp,
		Example: `  # Show what would change if a Deployment were rolled back by one hour
  keelsonctl revert deploy/web -n shop --to -1h

  # Roll the objects of a namespace back to 14:05
  keelsonctl revert -n shop --to 14:05 --apply

  # Show the plan that undoes the changes to one application between 14:05 and 14:10, except Secrets
  keelsonctl revert -A --to 14:05 --until 14:10 -l app=web --exclude secrets

  # Undo what one controller has written since 14:05, and keep the writes of others
  keelsonctl revert -A --by bad-controller --since 14:05 --apply`,
		RunE: func(cmd *cobra.Command, args []string) error { return r.run(cmd.Context(), args) },
	}
	f := cmd.Flags()
	f.StringVar(&r.to, "to", "", "Point in time to roll back to: "+versions.MomentHelp+".")
	f.StringVar(&r.by, "by", "", "Field manager whose writes are undone. \"keelsonctl who\" lists the managers.")
	f.StringVar(&r.since, "since", "", "With --by, undo the writes after this point in time.")
	f.BoolVar(&r.unknown, "include-unknown", false, "With --by, also restore the fields that an unknown manager has removed.")
	f.BoolVar(&r.force, "force", false, "With --by or --until, also overwrite conflicting later changes.")
	f.BoolVar(&r.prune, "prune", false, "Delete the objects that were created after the point in time.")
	r.addFlags(cmd, func([]string) error { return cmp.Or(r.check(), r.takeNamespace(cmd, r.Reader)) })
	f.Lookup("snapshot").Usage = snapshotOfEtcdHelp
	cli.ListFirst(cmd, "to", "by", "since", "until", "namespace", "all-namespaces", "apply", "dry-run", "exclude", "prune")
	return cmd
}

const snapshotOfEtcdHelp = "On etcd, the snapshot from which to read versions that etcd has compacted."

// revert is the command.
type revert struct {
	command
	to, by, since         string
	unknown, force, prune bool
}

func (r *revert) check() error {
	hasFlagOfBy := r.since != "" || r.unknown
	switch {
	case (r.to == "") == (r.by == ""):
		return errors.New("exactly one of --to and --by is required. Pass --to TIME to roll objects back to that time, " +
			"or --by MANAGER --since TIME to undo the writes of one field manager")
	case r.by != "" && r.since == "":
		return errors.New("--since is missing, which --by requires. For example, --since 1h undoes that field manager's writes of the last hour")
	case r.to != "" && hasFlagOfBy:
		return errors.New("--since and --include-unknown can only be used with --by. " +
			"They do not apply to --to, which undoes the writes of all field managers")
	case r.to != "" && r.force && r.until == "":
		return errors.New("--force can only be used with --by or --until. It is not needed with --to alone, " +
			"which undoes all writes up to the present")
	}
	return nil
}

// revertColumns are the results that revert counts.
var revertColumns = []undo.Result{undo.Reverted, undo.Created, undo.Pruned, undo.LeftOut, undo.Failed}

func (r *revert) run(ctx context.Context, args []string) error {
	since := gather.Point{Flag: "to", Text: r.to}
	if r.by != "" {
		since = gather.Point{Flag: "since", Text: r.since}
	}
	w, err := r.makePlan(ctx, args, since, undo.Scope{Reverts: true, Prunes: r.prune, Manager: r.by, Unknown: r.unknown, Force: r.force})
	if err != nil {
		return err
	}
	if err := r.noteWriters(w); err != nil {
		return err
	}
	open := w.Open()
	if len(w.Steps) == 0 {
		r.judge(w)
	}
	switch {
	case len(w.Steps) == 0 && r.Output == cli.FormatTable:
		r.tell(w)
		r.WarnOfClosedSecrets()
		say(r.Err, "nothing to revert")
	case w.cluster == nil:
		err = r.show(ctx, w)
	default:
		err = r.carryOut(ctx, w, "revert", revertColumns...)
	}
	if hasEnded(err) {
		return err
	}
	r.tellLeftOut(ctx, w, open)
	return errors.Join(err, w.incomplete)
}

// stillWriting is how long after its last write a manager is taken to go on.
const stillWriting = time.Minute

// noteWriters refuses a manager that has not written, and warns of one that may undo the revert.
func (r *revert) noteWriters(w *work) error {
	last, wrote := w.Writers[r.by]
	undoesUnknown := r.unknown && w.UnknownWrites > 0
	switch {
	case r.by == "":
	case !wrote && !undoesUnknown:
		others := cmp.Or(strings.Join(slices.Sorted(maps.Keys(w.Writers)), ", "), "nobody")
		if w.UnknownWrites > 0 { // as for "kubectl scale" on a workload that was applied without replicas
			others += fmt.Sprintf(`. No manager is known for %s, so try "revert --to"`, count(w.UnknownWrites, "write", "writes"))
		}
		return fmt.Errorf("the field manager %q has changed none of these objects since %s. They were changed by %s", r.by, r.since, others)
	case time.Since(last) < stillWriting:
		w.Remarks = append(w.Remarks, fmt.Sprintf("warning: %s last wrote %s ago and may still be running. "+
			"Stop it first, or it will overwrite the reverted fields", r.by, cli.Age(last)))
	}
	return nil
}
