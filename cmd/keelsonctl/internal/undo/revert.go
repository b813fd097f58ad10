// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/cmd/keelsonctl/internal/cli"
	"keelson.io/keelson/cmd/keelsonctl/internal/history"
	"keelson.io/keelson/cmd/keelsonctl/internal/moment"
)

const revertHelp = `Put changed objects back. Without TYPE, that is all that people and their tools have
declared in the namespace. Records of the world, such as Nodes, volumes and an operator's
own custom resources, change only if an argument or --include names them. Without --apply,
the command shows the differences that it would make.

--to puts objects back as they were at a moment, without their status. Deleted objects
come back as by undelete. Objects that were created since are listed, and deleted only
with --prune. What a controller keeps is left to it, such as the Pods of a Deployment, or
the replicas that an autoscaler sets.

--by undoes only the fields that one field manager has changed since a moment. Later
changes by others stay. If both have changed a field, it is listed, and left alone without
--force. Kubernetes does not record who has only removed fields: such writes are listed,
and undone with --include-unknown.

Each object is patched with its resourceVersion as the precondition. A field that can't be
changed is reported: no object is deleted to get around it. A step that could delete a disk
is left out, unless the claim or the volume is named. In the end, each object is read back,
and a difference gives the exit code 1.

The objects are those of a running member, or of --data-dir. --fallback takes Secrets, and
moments before the history, from the backups. On a member's machine, --apply looks in that
member's backups by itself. Secrets are masked, unless --reveal is given.`

// NewRevertCommand returns the command revert.
func NewRevertCommand(a *cli.Env) *cobra.Command {
	r := &revert{Reader: &history.Reader{Env: a}}
	cmd := &cobra.Command{
		Use:   "revert [TYPE[/NAME]...] (--to MOMENT | --by MANAGER --since MOMENT)",
		Short: "Put changed objects back",
		Long:  revertHelp,
		Example: `  keelsonctl revert deploy/web -n shop --to -1h
  keelsonctl revert -n shop --to 14:05 --apply
  keelsonctl revert -A --by bad-controller --since 14:05`,
		RunE: func(cmd *cobra.Command, args []string) error { return r.run(cmd.Context(), args) },
	}
	f := cmd.Flags()
	f.StringVar(&r.to, "to", "", "Moment to go back to: "+moment.Help+".")
	f.StringVar(&r.by, "by", "", "Field manager whose writes are undone. \"keelsonctl who\" lists the managers.")
	f.StringVar(&r.since, "since", "", "Moment after which the writes of --by count.")
	f.BoolVar(&r.unknown, "include-unknown", false, "With --by, also put back the fields that an unknown writer has removed.")
	f.BoolVar(&r.force, "force", false, "With --by, also put back the fields that others have changed later.")
	f.BoolVar(&r.prune, "prune", false, "Delete the objects that were created since.")
	r.addFlags(cmd)
	r.AddFlags(cmd)
	f.Lookup("snapshot").Hidden = true // check says what to give instead
	read := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := cmp.Or(r.check(cmd), r.takeNamespace(cmd, r.Reader)); err != nil {
			return err
		}
		return read(cmd, args)
	}
	return cmd
}

// revert is the command.
type revert struct {
	*history.Reader
	options
	to, by, since         string
	unknown, force, prune bool
}

func (r *revert) check(cmd *cobra.Command) error {
	switch {
	case (r.to == "") == (r.by == ""):
		return errors.New("give either --to MOMENT, to put objects back as they were, or --by MANAGER --since MOMENT, to undo one manager's writes")
	case r.by != "" && r.since == "":
		return errors.New("--since is missing: say from when on the writes of --by are undone, such as --since 1h")
	case r.to != "" && (r.since != "" || r.unknown || r.force):
		return errors.New("--since, --include-unknown and --force belong to --by: --to undoes the writes of everybody")
	case cmd.Flags().Changed("snapshot"):
		return errors.New("a snapshot does not tell what objects are now: ask a running member, and name the backups with --fallback")
	}
	return nil
}

func (r *revert) run(ctx context.Context, args []string) (err error) {
	p := newPool(r.Reader)
	defer func() { err = errors.Join(err, p.spool.Close()) }()
	v := &reverser{revert: r, pool: p, now: newStored(p), writers: map[string]time.Time{}}
	var cluster *applier
	if r.applies() {
		if cluster, err = r.connect(ctx, r.Reader); err != nil {
			return err
		}
	}
	f, err := v.openMoment(ctx)
	if err != nil {
		return err
	}
	if v.wishes, err = r.wishesOf(ctx, r.Reader, args); err != nil {
		return err
	}
	if err := v.collect(ctx, f, args); err != nil {
		return err
	}
	if err := v.now.adviseOnClaims(ctx); err != nil {
		return err
	}
	changes, deleted, err := v.plan(ctx)
	if err == nil {
		err = v.tellOfWriters()
	}
	switch {
	case err != nil:
		return err
	case len(changes)+len(deleted) == 0 && r.Output == cli.FormatTable:
		say(r.Err, "nothing to revert")
		return nil
	}
	if len(args) > 0 || !r.AllNamespaces {
		defer sayIfAny(r.Err, p.tellOthers(ctx, deleted))
	}
	if cluster == nil {
		return v.show(ctx, changes, deleted)
	}
	return v.applyAll(ctx, cluster, changes, deleted)
}

// stillWriting is how long after its last write a manager is taken to go on.
const stillWriting = time.Minute

// tellOfWriters refuses a manager that has not written, and warns of one that may undo the revert.
func (v *reverser) tellOfWriters() error {
	last, wrote := v.writers[v.by]
	switch {
	case v.by == "":
	case !wrote && (!v.unknown || v.unknownWrites == 0):
		others := cmp.Or(strings.Join(slices.Sorted(maps.Keys(v.writers)), ", "), "nobody")
		return fmt.Errorf("the manager %q has changed none of these objects since %s: they were changed by %s", v.by, v.since, others)
	case time.Since(last) < stillWriting:
		v.pool.Warn(fmt.Sprintf("%s wrote %s ago, and may still be writing: stop it first, or it will write again", v.by, cli.Age(last)))
	}
	if v.deletions > 0 {
		v.pool.Warn(fmt.Sprintf("%d objects were deleted in the period, and the store does not know by whom: \"keelsonctl undelete\" gives them back", v.deletions))
	}
	return nil
}

// show prints the differences that --apply would make, and lists the objects that it would not change.
func (v *reverser) show(ctx context.Context, changes []*change, deleted []*item) error {
	var rows []row
	one := func(l *life, verdict *verdict, planned result, both func() ([2]*unstructured.Unstructured, error)) error {
		if verdict.result == "" {
			verdict.result = planned
			if err := v.printDifference(l, both); ctx.Err() != nil {
				return ctx.Err()
			} else if err != nil {
				verdict.settle(failed, err.Error())
			}
		}
		rows = append(rows, rowOf(l, *verdict))
		return nil
	}
	for _, i := range deleted {
		if err := one(i.life, &i.verdict, created, func() (both [2]*unstructured.Unstructured, err error) {
			both[1], err = v.decode(i.life, i.known)
			return both, err
		}); err != nil {
			return err
		}
	}
	for _, c := range changes {
		if err := one(c.life, &c.verdict, c.planned, func() ([2]*unstructured.Unstructured, error) { return v.sides(c) }); err != nil {
			return err
		}
	}
	env := *v.pool.Env
	if env.Output == cli.FormatTable {
		env.Out = env.Err // the differences are the result
	}
	err := report(ctx, &env, rows, reverted, created, pruned, leftOut, failed)
	say(env.Err, "Nothing is changed without --apply.")
	return err
}

func (v *reverser) printDifference(l *life, sides func() ([2]*unstructured.Unstructured, error)) error {
	if v.pool.Output != cli.FormatTable {
		return nil
	}
	both, err := sides()
	if err != nil {
		return err
	}
	names := [2]string{fmt.Sprintf("%s\trevision %d", l.key, l.last().revision), l.key + "\treverted"}
	for k, o := range both {
		if o == nil {
			names[k] = "/dev/null"
			continue
		}
		both[k] = o.DeepCopy() // the two share fields, and Compare masks them
		delete(both[k].Object, "status")
		for _, field := range []string{"managedFields", "resourceVersion", "generation"} {
			unstructured.RemoveNestedField(both[k].Object, "metadata", field)
		}
	}
	text, err := v.pool.Compare(both, names)
	if err == nil {
		_, err = io.WriteString(v.pool.Out, text)
	}
	return err
}
