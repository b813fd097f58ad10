// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"keelson.io/keelson/cmd/keelsonctl/internal/cli"
	"keelson.io/keelson/cmd/keelsonctl/internal/history"
	"keelson.io/keelson/cmd/keelsonctl/internal/moment"
	"keelson.io/keelson/cmd/keelsonctl/internal/render"
	"keelson.io/keelson/cmd/keelsonctl/versions"
	"keelson.io/keelson/registry/object/manifest"
)

const undeleteHelp = `Give deleted objects back, as they were before their deletion began. A namespace comes
with what was in it, a definition with its objects, and an owner with its dependents.
With --since, all objects count that were deleted after a moment. Without TYPE, that is all
that people and their tools had declared: in the whole cluster, or in the namespace of -n.

With --apply, the command creates the objects through kube-apiserver. Owners, field
managers and the volumes of claims are as they were. It can be interrupted and repeated,
and changes no object that exists. In the end, each object is read back, and a difference
gives the exit code 1. Without --apply, the command prints manifests, which can't do
all that; Secrets are then left out, unless --reveal is given.

Objects that a controller creates again are left out, such as the Pods of a Deployment.
So is what has ended and would run again, such as a Job, and so are records of the world,
such as Nodes. The command lists them. To get one, name it, or give --include.

Members keep only the name of a deleted Secret. --fallback takes its content from the
newest backup that has it. On a member's machine, --apply looks in that member's backups
by itself. With --snapshot, all objects of the snapshot count as deleted. With --snapshot
PLACE, so do those that its log has deleted, and with --since only those.`

// NewUndeleteCommand returns the command undelete.
func NewUndeleteCommand(a *cli.Env) *cobra.Command {
	u := &undelete{Reader: &history.Reader{Env: a}, format: render.Format{Format: cli.FormatYAML}}
	cmd := &cobra.Command{
		Use:   "undelete (TYPE[/NAME]... | --since MOMENT)",
		Short: "Give deleted objects back",
		Long:  undeleteHelp + history.SourcesHelp,
		Example: `  keelsonctl undelete ns/shop --apply --fallback /var/backups/keelson
  keelsonctl undelete --since 14:05 --apply
  keelsonctl undelete deploy,svc -n shop --since 1h --dry-run
  keelsonctl undelete cm/settings -n shop`,
		Args: func(cmd *cobra.Command, args []string) error {
			if u.since != "" {
				return nil
			}
			return cobra.MinimumNArgs(1)(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error { return u.run(cmd.Context(), args) },
	}
	cmd.Flags().StringVar(&u.since, "since", "", "Moment after which the objects were deleted: "+moment.Help+".")
	u.addFlags(cmd)
	cmd.Flags().VarP(&u.format, "output", "o", "Output format: yaml, json or name. With --apply: table, json or yaml.")
	u.AddFlags(cmd)
	read := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 && !cmd.Flags().Changed("namespace") {
			u.AllNamespaces = true
		}
		if err := u.prepare(cmd); err != nil {
			return err
		}
		// A source has one newest revision. So it is opened again to see the end of a deletion.
		err := read(cmd, args)
		if errors.Is(err, errEnded) {
			err = read(cmd, args)
		}
		return err
	}
	return cmd
}

// undelete is the command.
type undelete struct {
	*history.Reader
	options
	format render.Format
	since  string
	waited bool // for the end of a deletion
}

// prepare checks the flags that depend on each other.
func (u *undelete) prepare(cmd *cobra.Command) error {
	if !u.applies() {
		if !slices.Contains([]cli.Format{cli.FormatYAML, cli.FormatJSON, render.FormatName}, u.format.Format) {
			return errors.New("the format must be one of yaml, json, name")
		}
		return nil
	}
	if cmd.Flags().Changed("output") {
		if err := u.Output.Set(string(u.format.Format)); err != nil {
			return err
		}
	}
	return u.takeNamespace(cmd, u.Reader)
}

func (u *undelete) run(ctx context.Context, args []string) (err error) {
	s := &search{pool: newPool(u.Reader), apply: u.applies()}
	defer func() { err = errors.Join(err, s.spool.Close()) }()
	if s.since, err = moment.Parse("since", u.since, versions.Moment{}); err != nil {
		return err
	}
	s.onlyLogged = u.From.HasLog && u.since != ""
	var cluster *applier
	if u.applies() {
		if cluster, err = u.connect(ctx, u.Reader); err != nil {
			return err
		}
	}
	references, err := u.References(ctx, args)
	if err != nil {
		return err
	}
	w, err := u.wishesOf(ctx, u.Reader, args)
	if err != nil {
		return err
	}
	if err := u.search(ctx, s, references); err != nil {
		return err
	}
	now := newStored(s.pool)
	if !u.waited {
		if err := now.adviseOnClaims(ctx); err != nil {
			return err
		}
	}
	incomplete, err := u.tellGaps(s)
	if err != nil {
		return err
	}
	all := (&judge{search: s, wishes: &w, fallback: u.fallback != ""}).all()
	if err := guardCreations(ctx, now, &w, all); err != nil {
		return err
	}
	if u.apply && !u.waited {
		if err := u.awaitDeletions(ctx, s.pool, cluster, all); err != nil {
			return err
		}
	}
	for _, note := range s.notes {
		say(u.Err, "%s", note)
	}
	if len(args) > 0 || !u.AllNamespaces {
		defer sayIfAny(u.Err, s.tellOthers(ctx, all))
	}
	return errors.Join(u.give(ctx, s.pool, cluster, references, all), incomplete, u.nothing(s))
}

// give creates the objects, or prints them.
func (u *undelete) give(ctx context.Context, p *pool, cluster *applier, references []history.Reference, all []*item) error {
	switch {
	case len(all) == 0 && len(references) == 0:
		return fmt.Errorf("nothing was deleted since %s", u.since)
	case len(all) == 0:
		return nil
	case cluster != nil:
		return u.create(ctx, p, cluster, all)
	}
	printer := newPrinter(p, u.format)
	if err := printer.print(ctx, all); err != nil || printer.printed > 0 {
		return err
	}
	return u.nothingPrinted(references, all)
}

// search searches the history, and then as many backups as it takes.
func (u *undelete) search(ctx context.Context, s *search, references []history.Reference) error {
	f, err := openFallback(ctx, s.pool, &u.options)
	for err == nil {
		if err = s.find(ctx, references); err != nil {
			break
		}
		var b *backup
		if b, err = f.next(ctx, s.lacks(), s.gaps); b == nil {
			break
		}
	}
	return err
}

// tellGaps refuses a search that the history does not cover. If backups were asked, too, there is nothing more to try:
// what was found comes back, and the error is incomplete.
func (u *undelete) tellGaps(s *search) (incomplete, err error) {
	var short []string
	var widest *answer
	for _, a := range s.gaps {
		switch resource := cli.ResourceName(a.Resource.Group, a.Resource.Plural); {
		case a.since == versions.Moment{}: // nothing says that the object has ever existed
		case a.Shorter && a.Name == "" && !slices.Contains(short, resource):
			short = append(short, resource)
		case (!a.Shorter || a.Name != "") && (widest == nil || a.Named > widest.Named):
			widest = a
		}
	}
	slices.Sort(short)
	if u.WarnOfShort(short); widest == nil {
		return nil, nil
	}
	if u.fallback != "" {
		return fmt.Errorf("objects may be missing: the history begins at revision %d, and no backup is from before the deletion", widest.Named), nil
	}
	return nil, fmt.Errorf("objects would be missing: the history begins at revision %d, which is too late: "+
		"give --fallback with the place of the backups, or --since rev:%[1]d for the objects that it has", widest.Named)
}

// nothing returns the error for the arguments that have no deleted object.
func (u *undelete) nothing(s *search) error {
	var errs []error
	for _, r := range s.nothing {
		if r.Name == "" && len(s.items) > 0 { // as in "deploy,svc"
			continue
		}
		var text string
		switch gap := slices.IndexFunc(s.gaps, func(a *answer) bool { return *a.Resource == r.Resource && a.Name == r.Name }); {
		case s.onlyLogged:
			text = fmt.Sprintf("the stored log has no deletion%s since %s: without --since, the objects at its end count, too", u.Where(r), u.since)
		case u.From.Snapshot != "":
			text = "the snapshot has no such object" + u.Where(r)
		case u.since != "":
			text = fmt.Sprintf("nothing was deleted%s since %s", u.Where(r), u.since)
		case u.fallback != "":
			text = "neither the history nor a backup has a deleted one" + u.Where(r)
		case gap >= 0:
			text = fmt.Sprintf("the history has no deletion%s since it began at revision %d: if it was earlier, give --fallback", u.Where(r), s.gaps[gap].Named)
		default:
			text = fmt.Sprintf("the history has no deletion%s: if it was earlier, give --fallback", u.Where(r))
		}
		errs = append(errs, fmt.Errorf("%s: %s", r, text))
	}
	return errors.Join(errs...)
}

// nothingPrinted says why there is no manifest, although objects were deleted.
func (u *undelete) nothingPrinted(references []history.Reference, all []*item) error {
	var first, last int64
	for _, i := range all {
		if i.result != existed {
			return errors.New("all objects are left out")
		} else if i.end != nil {
			first, last = min(cmp.Or(first, i.end.revision), i.end.revision), max(last, i.end.revision)
		}
	}
	if len(references) == 0 {
		return errors.New("what was deleted exists again")
	}
	r := references[0]
	what, namespace, at := r.String(), u.Namespace, last
	if r.Resource == manifest.Namespaces.Resource && r.Name != "" {
		what, namespace, at = "TYPE", r.Name, first
	}
	return fmt.Errorf("%s: what was deleted%s exists again: \"keelsonctl get %s --namespace=%s --at rev:%d\" shows it as it was",
		r, u.Where(r), what, namespace, at-1)
}

func (u *undelete) create(ctx context.Context, p *pool, cluster *applier, all []*item) error {
	cluster.begin("undelete", countOpen(all))
	c := &creator{pool: p, applier: cluster}
	c.createAll(ctx, all)
	cluster.finish(ctx, c.checks(all))
	cluster.end()
	rows := make([]row, len(all))
	for k, i := range all {
		rows[k] = rowOf(i.life, i.verdict)
	}
	err := report(ctx, u.Env, rows, created, existed, leftOut, failed)
	if slices.ContainsFunc(rows, func(r row) bool { return r.Result == leftOut && r.spared == "" && !r.unmet }) {
		say(u.Err, "%s", includeHelp)
	}
	return err
}

// countOpen returns how many objects are still to be done.
func countOpen(all []*item) (n int) {
	for _, i := range all {
		if i.result == "" {
			n++
		}
	}
	return n
}
