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

	"github.com/spf13/cobra"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/gather"
	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/render"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry/object/manifest"
	"keelson.io/keelson/undo"
)

const undeleteHelp = `Restore deleted objects as they were before their deletion began. A namespace is restored with its
contents, an owner with its dependents, a workload with the Secrets, ConfigMaps and PVCs that it needs,
and a deployer such as a HelmRelease with what it had deployed.

By default, the command only prints manifests, and skips Secrets unless you pass --reveal. --dry-run
shows the plan. --apply creates the objects through kube-apiserver, with their owner references,
their field managers and the PVs of their PVCs. It does not overwrite an existing object, so you can
interrupt it and run it again. It writes nothing while an object is still being deleted, unless you
pass --partial. It exits with 1 if an object that it reads back differs, or if a workload lacks a disk,
Secret or ConfigMap that it had.

--since restores the objects that were deleted after a point in time, as they were at that time.
Objects that were created later are listed, and are restored only if you name them. Without TYPE,
--since covers the objects that people and deployment tools have created, in the namespace of -n or
with -A in the whole cluster. To narrow the plan to one incident, use --until, -l and --exclude.

The command skips objects that a controller recreates, such as the Pods of a Deployment; objects
that have finished and would run again, such as a completed Job; and objects that record external
state, such as Nodes. To restore such an object, pass it as an argument or with --include.

` + questionsHelp + `

Pass the backup location with --fallback to restore what is missing from the history: older
deletions, and Secrets if the members have secrets=0 in --history-retention. On a member's machine,
--apply and --dry-run find that member's backup location automatically. If a Secret needs a backup
or an encryption key that can't be read, nothing is written unless you pass --partial.

With --snapshot, all objects in the snapshot count as deleted. If you pass a backup location to
--snapshot, the deletions in its WAL archive count too. If you also pass --since, only those
deletions count.

On etcd, the command first saves a snapshot and the WAL in --temp-dir. See docs/undo-etcd.md.

See docs/objects.md for the steps, and docs/reference/undo.md for what is restored or skipped.`

// NewUndeleteCommand returns the command undelete.
func NewUndeleteCommand(a *cli.Env) *cobra.Command {
	u := &undelete{command: command{Env: a, Reader: &history.Reader{Warn: a.Warn}}, format: render.Format{Format: cli.FormatYAML}}
	cmd := &cobra.Command{
		Use:   "undelete (TYPE[/NAME]... | --since TIME)",
		Short: "Restore deleted objects from the history or from backups",
		Long:  undeleteHelp + history.SourcesHelp,
		Example: `  # Print the manifest of a deleted ConfigMap
  keelsonctl undelete cm/settings -n shop

  # Restore a namespace with its contents
  keelsonctl undelete ns/shop --apply

  # Restore what was deleted after 14:05, in the whole cluster
  keelsonctl undelete -A --since 14:05 --apply

  # Show the plan for the deletions between 14:05 and 14:10, except one CronJob
  keelsonctl undelete -A --since 14:05 --until 14:10 --exclude cronjob/tidy --dry-run`,
		Args: func(_ *cobra.Command, args []string) error {
			if u.since == "" && len(args) == 0 {
				return errors.New("no objects to restore were specified. Pass TYPE[/NAME], such as ns/shop, or --since TIME")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error { return u.run(cmd.Context(), args) },
	}
	cmd.Flags().StringVar(&u.since, "since", "", "Restore the objects that were deleted after this point in time: "+versions.MomentHelp+".")
	cmd.Flags().VarP(&u.format, "output", "o", "Output format: yaml, json or name. With --apply or --dry-run: table, json or yaml.")
	u.addFlags(cmd, func(args []string) error {
		u.findContextNamespace(cmd, args)
		return u.prepare(cmd)
	})
	cli.ListFirst(cmd, "since", "until", "namespace", "all-namespaces", "apply", "dry-run", "exclude", "include", "reveal", "output")
	return cmd
}

// undelete is the command.
type undelete struct {
	command
	format render.Format
	since  string
}

// prepare checks the flags that depend on each other.
func (u *undelete) prepare(cmd *cobra.Command) error {
	if !u.applies() {
		if len(u.RestoreStatus) > 0 {
			return errors.New("--restore-status can't be used to print manifests, because kubectl ignores their status. Pass --dry-run or --apply")
		}
		if !slices.Contains([]cli.Format{cli.FormatYAML, cli.FormatJSON, render.FormatName}, u.format.Format) {
			return errors.New("without --apply or --dry-run, the output format must be one of yaml, json, name")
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

func (u *undelete) run(ctx context.Context, args []string) error {
	if u.contextNamespace != "" && u.From.Kind != source.Service {
		u.Namespace = ""
		defer func() { u.Namespace = u.contextNamespace }() // the command may begin again, with the history service
	}
	w, err := u.makePlan(ctx, args, gather.Point{Flag: "since", Text: u.since}, undo.Scope{Manifests: !u.applies()})
	if err != nil {
		return err
	}
	if err := u.checkReach(w); err != nil {
		return err
	}
	open := w.Open()
	if err = u.createOrPrint(ctx, w); hasEnded(err) {
		return err
	}
	u.tellLeftOut(ctx, w, open)
	return errors.Join(err, w.incomplete, u.nothing(ctx, w))
}

// createOrPrint creates the objects, or prints them.
func (u *undelete) createOrPrint(ctx context.Context, w *work) error {
	if len(w.Steps) == 0 {
		u.judge(w)
	}
	if len(w.Steps) > 0 && w.cluster != nil {
		err := u.carryOut(ctx, w, "undelete", undo.Created, undo.Existed, undo.LeftOut, undo.Failed)
		if hasEnded(err) {
			return err
		}
		tellInclude(u.Env, w.Steps)
		if err == nil && !slices.ContainsFunc(w.Steps, isBack) {
			return errors.New("nothing is restored, because all deleted objects were left out for the reasons above")
		}
		return err
	}
	u.tell(w)
	isNarrowed := u.until != "" || u.Selector != "" || len(u.Exclude) > 0
	switch {
	case len(w.Steps) > 0:
		return u.print(ctx, w)
	case len(w.Unmatched) > 0:
		return nil // the caller names the arguments
	case isNarrowed:
		return errors.New("no deleted object matches the filters. Check --until, -l and --exclude")
	}
	u.WarnOfClosedSecrets()
	others := versions.Query{Selection: versions.Selection{Prefix: u.Prefix, Except: gather.Records()}, Since: w.Since}
	if hint := u.HintOnDeletions(ctx, others); hint != "" {
		return fmt.Errorf("nothing was deleted in namespace %q since %s%s", u.Namespace, u.since, hint)
	}
	return fmt.Errorf("nothing was deleted since %s", u.since)
}

// isBack says whether the object of a step exists after the command.
func isBack(s *undo.Step) bool { return s.Result == undo.Created || s.Result == undo.Existed }

func (u *undelete) print(ctx context.Context, w *work) error {
	// Manifests are often piped to kubectl, which knows of no trouble.
	waitsForProgram := slices.ContainsFunc(w.Pending(), func(s *undo.Step) bool { return s.Pending.NeedsProgram })
	if waitsForProgram && len(w.Starts()) > 0 && !u.partial {
		return errors.New("nothing is printed, because a deletion is still pending. " +
			"Applying the manifests may start a controller that finishes the deletion. " +
			"Resolve the finalizers listed above and run the command again, or pass --partial to print the manifests anyway")
	}
	obstacles := questionsOf(w)
	obstacles.isInsideHelm = w.BeforeHelm != "" && !u.partial
	if !u.partial {
		obstacles.addRights(w)
	}
	if obstacles.isInsideHelm || obstacles.lacksRights() || w.HasQuestions() {
		for _, s := range w.Steps {
			if s.Trouble || s.Question != "" {
				say(u.Err, "%s: %s", s.Where(), s.Reason)
			}
		}
		return u.explainStop(w, obstacles)
	}
	u.judge(w)
	printer := newPrinter(u.Env, w.Input, u.format)
	if err := printer.print(ctx, w.Steps); err != nil || printer.printed > 0 {
		return err
	}
	return u.nothingPrinted(w)
}

// nothing returns the error for the arguments that have no deleted object.
func (u *undelete) nothing(ctx context.Context, w *work) error {
	var errs []error
	for _, r := range w.Arguments {
		isOptionalType := r.Name == "" && len(w.Steps) > 0 // as in "deploy,svc"
		if slices.Contains(w.Unmatched, gather.TargetOf(r)) && !isOptionalType {
			errs = append(errs, errors.New(u.whyNothing(ctx, w, r)))
		}
	}
	return errors.Join(errs...)
}

func (u *undelete) whyNothing(ctx context.Context, w *work, r history.Reference) string {
	where := u.Where(r)
	begins := w.HistoryBegins(r)
	if hint := u.hintOnNamespace(ctx, w, r); hint != "" {
		if begins != 0 && !w.Objects.Backups.Asked { // the namespace may be right after all, and the deletion older
			hint += fmt.Sprintf(". If it was deleted%s before the history began at revision %d, %s", where, begins, w.Objects.Backups.Advice())
		}
		return fmt.Sprintf("no deletion of %s was found%s%s", r, where, hint)
	}
	switch {
	case u.until != "":
		return fmt.Sprintf("no deletion of %s was found%s in the period up to %s", r, where, u.until)
	case u.From.IsBackup() && u.From.HasWALArchive && u.since != "":
		return fmt.Sprintf("the WAL archive has no deletion of %s%s since %s. "+
			"Run the command without --since to also restore objects that still existed at the end of the archive", r, where, u.since)
	case u.From.IsBackup():
		return fmt.Sprintf("the snapshot does not contain %s%s", r, where)
	case u.since != "":
		return fmt.Sprintf("no deletion of %s was found%s since %s", r, where, u.since)
	case w.Objects.Backups.Asked && w.Objects.Backups.Err == nil:
		return fmt.Sprintf("no deletion of %s was found%s, either in the history or in the backups", r, where)
	case begins != 0:
		return fmt.Sprintf("no deletion of %s was found%s since the history began at revision %d. If it was deleted earlier, %s",
			r, where, begins, w.Objects.Backups.Advice())
	}
	return fmt.Sprintf("no deletion of %s was found%s. If it was deleted before the history began, %s",
		r, where, w.Objects.Backups.Advice())
}

// hintOnNamespace returns the end of a message that names the other namespaces in which an argument matches, or "".
func (u *undelete) hintOnNamespace(ctx context.Context, w *work, r history.Reference) string {
	switch {
	case !r.Namespaced:
		return ""
	case w.AssumesAll():
		return u.HintOnNamespaces(ctx, r)
	}
	return u.HintOnDeletions(ctx, versions.Query{Selection: u.Selection(r), Since: w.Since, Until: w.Until})
}

func needsReveal(s *undo.Step) bool {
	return s.Is(undo.Secrets) && s.Result == undo.LeftOut && s.Group == ""
}

// nothingPrinted says why there is no manifest, although objects were deleted.
func (u *undelete) nothingPrinted(w *work) error {
	if len(w.Arguments) == 0 && slices.ContainsFunc(w.Steps, isBack) && !slices.ContainsFunc(w.Steps, needsReveal) {
		say(u.Err, "Nothing is printed, because the deleted objects already exist again.")
		return nil
	}
	var first, last int64
	resources := map[string]bool{}
	for _, s := range w.Steps {
		if s.Result != undo.Existed {
			return errors.New("nothing is printed, because all deleted objects were left out for the reasons above")
		}
		resources[s.Resource()] = true
		first = min(cmp.Or(first, s.End.Revision), s.End.Revision)
		last = max(last, s.End.Revision)
	}
	r := w.Arguments[0]
	what := r.String()
	namespace := u.Namespace
	at := last
	if r.Resource == manifest.Namespaces.Resource && r.Name != "" {
		what = strings.Join(slices.Sorted(maps.Keys(resources)), ",")
		namespace = r.Name
		at = first
	}
	return fmt.Errorf("nothing is printed for %s%s, because everything that was deleted already exists again. "+
		`To see it as it was before the deletion, run "%s"`, r, u.Where(r), w.Scope.Commands.Get(what, namespace, at-1))
}
