// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package revert

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/undo"
)

// command is what undelete and revert share.
type command struct {
	*history.Reader
	options
	flags   *pflag.FlagSet
	reverts bool

	// contents outlive a wait for a deletion, during which a compaction may take Secrets.
	contents *contents
	waited   bool
	applied  bool // the plan was written
	told     map[string]bool
}

// addFlags adds the shared flags, and wraps the command's RunE. prepare checks the flags before the source is opened.
func (c *command) addFlags(cmd *cobra.Command, prepare func(args []string) error) {
	c.options.addFlags(cmd)
	c.AddFlags(cmd)
	needs := c.Needs(cmd)
	needs.KubeAPIServer = &c.kube
	needs.LocationFlags = append(needs.LocationFlags, &c.fallback)
	c.flags = cmd.Flags()
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if err := prepare(args); err != nil {
			return err
		}
		c.SourceOptions.Undo = &source.Undo{
			NeedsPresent: c.reverts, OtherCluster: c.otherCluster, Partial: c.partial, HasFallback: c.flags.Changed("fallback"),
		}
		c.contents = newContents(c.Reader)
		c.told = map[string]bool{}
		defer func() { err = errors.Join(err, c.contents.Close()) }()
		// A source has one newest revision. So it is opened again to see the end of a deletion.
		if err = run(cmd, args); errors.Is(err, errEnded) {
			err = run(cmd, args)
		}
		if err == nil && c.applied {
			c.SourceFlags.ExpireRescues(c.fallback)
		}
		return c.adviseOnGap(err, args)
	}
}

// point is a flag with a point in time. Its text may be empty.
type point struct{ flag, text string }

// work is a plan, with the objects that it was made from.
type work struct {
	*undo.Plan
	*planInput
	// cluster is nil without --apply and --dry-run.
	cluster *applier
	// isUnreachable says that the plan is only made for its advice.
	isUnreachable bool
	// args and point are as the user has typed them.
	args  []string
	point point
	// incomplete says that the history and the backups may lack objects.
	incomplete error
}

// makePlan reads the objects, and plans. scope has what only the one command knows.
func (c *command) makePlan(ctx context.Context, args []string, since point, scope undo.Scope) (w *work, err error) {
	// First, because etcd does not wait for a corrected flag.
	if err := c.From.CopyEtcd(ctx, c.Prefix); err != nil {
		return nil, err
	}
	w = &work{planInput: newPlanInput(c.Reader, c.contents), args: args, point: since}
	w.objects.Backups.Otherwise = c.From.EtcdAdvice()
	w.objects.SecretsAreClosed = c.From.Access.ClosedSecrets != ""
	scope.IsConfined = c.From.Access.IsConfined
	if scope.IsConfined {
		w.objects.Backups.Otherwise = "ask an administrator, who may have backups"
	}
	if scope.IsConfined && c.Namespace == "" {
		return nil, errNeedsNamespace
	}
	if w.since, err = versions.ParseMoment(since.flag, since.text, versions.Moment{}); err != nil {
		return nil, err
	}
	if w.until, err = versions.ParseMoment("until", c.until, versions.Moment{}); err != nil {
		return nil, err
	}
	scope.HasPoint = since.text != ""
	w.scope = scope
	if c.applies() {
		w.cluster, err = c.connect(ctx, w.planInput)
	}
	w.scope.Commands = c.commands() // which has the kubeconfig by now
	if err == nil {
		err = c.read(ctx, w, &c.options, args, since)
		c.adviseNode(w, err)
		return w, err
	}
	c.adviseNode(w, err)
	// The Secrets do not wait until the user has found the right kubeconfig. The backups are not needed to say so.
	w.cluster = nil
	w.isUnreachable = true
	if c.From.Runs() && c.read(ctx, w, &options{}, args, since) == nil {
		c.tellWhatToSave(w)
	}
	return nil, err
}

// read reads what the plan needs, and makes it. backupFlags say where the backups are.
func (c *command) read(ctx context.Context, w *work, backupFlags *options, args []string, since point) error {
	defer c.NewStatus("planning", "").Show()()
	backups, err := openFallback(ctx, w.planInput, backupFlags)
	if err != nil {
		return err
	}
	if w.scope.Reverts { // before any name is read, because only the backups may know the type
		backups.extendSource(w.since, w.scope.Manager != "")
	}
	if w.references, err = c.References(ctx, args); err != nil {
		return err
	}
	if err := c.narrow(ctx, c.Reader, w.references, &w.scope); err != nil {
		return err
	}
	if w.scope.Reverts {
		if err := w.readChanges(ctx, args, since); err != nil {
			return err
		}
	}
	if err := w.readPast(ctx, backups); err != nil {
		return err
	}
	if w.incomplete, err = w.checkGaps(); err != nil {
		return err
	}
	if err := w.checkCrowded(since); err != nil {
		return err
	}
	if w.incomplete != nil && w.objects.Backups.Err != nil && !c.partial {
		return fmt.Errorf("some objects would not be restored, because the history does not go back far enough. "+
			"Pass --partial to continue without them, or %s", w.objects.Backups.Advice())
	}
	if err := w.readPresent(ctx, w.cluster); err != nil {
		return err
	}
	if err := w.checkExcluded(ctx); err != nil {
		return err
	}
	if err := c.From.Stay(); err != nil {
		return err
	}
	w.Plan = undo.Make(&w.objects, w.scope)
	c.rescueContent(ctx, w)
	return nil
}

// carryOut writes the steps of a plan, or lets kube-apiserver check them, and reports.
func (c *command) carryOut(ctx context.Context, w *work, title string, columns ...undo.Result) error {
	if err := c.awaitDeletions(ctx, w); err != nil {
		return err
	}
	c.tellWhatToSave(w)
	// A plan that only creates goes on whatever fails, so it needs no dry run first.
	mayStop := !c.partial && len(w.Pending()) == 0
	mustCheck := w.Changes() && mayStop
	var dryRuns []*dryRunStep
	if mustCheck || c.kube.DryRun() {
		dryRuns = w.cluster.check(ctx, w.Plan)
	} else if w.scope.IsConfined && mayStop {
		w.cluster.checkRights(ctx, w.Plan)
	}
	stops := c.stops(w)
	obstacles := c.obstaclesOf(w)
	c.tell(w)
	switch {
	case ctx.Err() != nil:
	case c.kube.DryRun():
		for _, d := range dryRuns {
			d.step.Outcome = d.Outcome
		}
		say(c.Err, "This is a dry run, so nothing was changed.")
	case stops:
		halt(w.Open())
	default:
		s := &stages{applier: w.cluster, plan: w.Plan, dryRuns: dryRuns, partial: c.partial}
		s.run(ctx, title)
		c.applied = true
		c.tellWhatToSave(w)
	}
	err := report(ctx, c.Env, w.Steps, columns...)
	if stops && ctx.Err() == nil {
		return c.stopError(w, obstacles)
	}
	if slices.ContainsFunc(w.Steps, isHalted) && err != nil && mustCheck {
		return fmt.Errorf("%w. Some steps were skipped after the failure. With --partial, these steps run anyway, "+
			"even if they depend on a failed step", err)
	}
	return err
}

// tellLeftOut names what the mistake may have hit, and the command has not looked at. planned are the steps that were
// open. The search comes last, so that it delays no write.
func (c *command) tellLeftOut(ctx context.Context, w *work, planned []*undo.Step) {
	hasPrintedAnswer := w.BeforeHelm != "" || w.HasQuestions()
	if hasPrintedAnswer && c.stops(w) { // a further command would only distract from that one
		return
	}
	for _, line := range []string{w.warningOfElsewhere(ctx, w.Steps), w.hintOnOthers(ctx, w.Steps, planned)} {
		if line != "" && ctx.Err() == nil {
			say(c.Err, "%s", line)
		}
	}
}

// say prints a line for people. A command does not fail because nobody reads it.
func say(out io.Writer, format string, args ...any) {
	_, _ = fmt.Fprintln(out, cli.Printable(fmt.Sprintf(format, args...)))
}
