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

	"keelson.io/keelson/ctl/apply"
	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/gather"
	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/kube"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/undo"
)

// command is what undo, undelete and revert share.
type command struct {
	*cli.Env
	*history.Reader
	options
	name    string
	flags   *pflag.FlagSet
	reverts bool

	// contents outlive a wait for a deletion, during which a compaction may take Secrets.
	contents *gather.Contents
	waited   bool
	applied  bool // the plan was written
	told     map[string]bool
	// ids name the incidents of undo.
	ids []int64
	// beforeWrite is what undo does between the dry run and the first write.
	beforeWrite func(context.Context, *work) error
	// contextNamespace is set if the user has passed neither -n nor -A to a command for the whole cluster.
	contextNamespace string
}

// addFlags adds the shared flags, and wraps the command's RunE. prepare checks the flags before the source is opened.
func (c *command) addFlags(cmd *cobra.Command, prepare func(args []string) error) {
	c.options.addFlags(cmd)
	c.AddFlags(c.Env, cmd)
	needs := c.Needs(cmd)
	needs.KubeAPIServer = &c.kube
	needs.LocationFlags = append(needs.LocationFlags, &c.fallback)
	c.name = cmd.Name()
	c.flags = cmd.Flags()
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if err := prepare(args); err != nil {
			return err
		}
		c.SourceOptions.Undo = &source.Undo{
			NeedsPresent: c.reverts, OtherCluster: c.otherCluster, Partial: c.partial, HasFallback: c.flags.Changed("fallback"),
		}
		c.contents = gather.NewContents(c.Reader)
		c.told = map[string]bool{}
		defer func() { err = errors.Join(err, c.contents.Close()) }()
		// A source shows the store as it was when the source was opened, so each new plan opens the source again.
		for err = errAgain; errors.Is(err, errAgain); {
			err = run(cmd, args)
		}
		if err == nil && c.applied {
			c.SourceFlags.ExpireRescues(c.fallback)
		}
		return c.adviseOnGap(err, args)
	}
}

// work is a plan, with the objects that it was made from.
type work struct {
	*undo.Plan
	*gather.Input
	// cluster is nil without --apply and --dry-run.
	cluster *apply.Applier
	// isUnreachable says that the plan is only made for its advice.
	isUnreachable bool
	// args and point are as the user has typed them.
	args  []string
	point gather.Point
	// incomplete says that the history and the backups may lack objects.
	incomplete error
}

// makePlan reads the objects, and plans. scope has what only the one command knows.
func (c *command) makePlan(ctx context.Context, args []string, since gather.Point, scope undo.Scope) (w *work, err error) {
	// First, because etcd does not wait for a corrected flag.
	if err := c.From.CopyEtcd(ctx, c.Prefix); err != nil {
		return nil, err
	}
	w = &work{Input: gather.New(c.Reader, c.contents), args: args, point: since}
	scope.IsConfined = c.From.Access.IsConfined
	if scope.IsConfined && c.Namespace == "" {
		return nil, errNeedsNamespace
	}
	if w.Since, err = versions.ParseMoment(since.Flag, since.Text, versions.Moment{}); err != nil {
		return nil, err
	}
	if w.Until, err = versions.ParseMoment("until", c.until, versions.Moment{}); err != nil {
		return nil, err
	}
	scope.HasPoint = since.Text != ""
	w.Scope = scope
	if c.applies() {
		w.cluster, err = c.connect(ctx, w.Input)
	}
	w.Scope.Commands = c.commands() // which has the kubeconfig by now
	request := gather.Request{Args: args, IDs: c.ids, Point: since, Filters: c.Filters, Fallback: &c.fallback, Partial: c.partial, Backups: c.Backups}
	request.Connect = func() (*kube.Client, error) { return c.kube.Connect(c.Env.Warn) }
	if err == nil {
		if w.cluster != nil {
			request.Cluster = w.cluster.Client
		}
		err = c.read(ctx, w, request)
		c.adviseNode(w, err)
		return w, err
	}
	c.adviseNode(w, err)
	// The Secrets do not wait until the user has found the right kubeconfig. The backups are not needed to say so.
	w.cluster = nil
	w.isUnreachable = true
	request.Fallback = new("")
	if c.From.Runs() && c.read(ctx, w, request) == nil {
		c.tellWhatToSave(w)
	}
	return nil, err
}

// read reads what the plan needs, and makes it.
func (c *command) read(ctx context.Context, w *work, request gather.Request) (err error) {
	defer c.NewStatus("planning", "").Show()()
	if w.incomplete, err = w.Gather(ctx, request); err != nil {
		return err
	}
	w.Plan = undo.Make(&w.Objects, w.Scope)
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
	var dryRuns []*apply.DryRunStep
	if mustCheck || c.kube.DryRun() {
		dryRuns = w.cluster.Check(ctx, w.Plan)
	} else if w.Scope.IsConfined && mayStop {
		w.cluster.CheckRights(ctx, w.Plan)
	}
	stops := c.stops(w)
	obstacles := c.obstaclesOf(w)
	if c.beforeWrite != nil && !stops && !c.kube.DryRun() && ctx.Err() == nil {
		if err := c.beforeWrite(ctx, w); err != nil {
			return err
		}
	}
	c.tell(w)
	var errWrite error
	switch {
	case ctx.Err() != nil:
	case c.kube.DryRun():
		apply.Adopt(dryRuns)
		say(c.Err, "This is a dry run, so nothing was changed.")
	case stops:
		apply.Halt(w.Open())
	default:
		errWrite = w.cluster.Write(ctx, w.Plan, apply.WriteOptions{Title: title, DryRuns: dryRuns, Partial: c.partial})
		c.applied = true
		c.tellWhatToSave(w)
	}
	if stops && ctx.Err() == nil {
		return errors.Join(c.reportStop(ctx, c.Env, w, columns), c.explainStop(w, obstacles))
	}
	c.judge(w)
	err := report(ctx, c.Env, w.Steps, columns...)
	if errWrite != nil {
		return errWrite
	}
	if slices.ContainsFunc(w.Steps, apply.IsHalted) && err != nil && mustCheck {
		return fmt.Errorf("%w. Some steps were skipped after the failure. With --partial, these steps run anyway, "+
			"even if they depend on a failed step", err)
	}
	return err
}

// judge marks the objects that fail the verdict, and prints its notes.
func (c *command) judge(w *work) {
	for _, note := range w.Judge() {
		c.sayOnce(note)
	}
}

// tellLeftOut names what the mistake may have hit, and the command has not looked at. planned are the steps that were
// open. The search comes last, so that it delays no write.
func (c *command) tellLeftOut(ctx context.Context, w *work, planned []*undo.Step) {
	for _, line := range append([]string{w.WarningOfElsewhere(ctx, w.Steps)}, w.Hints(ctx, w.Steps, planned)...) {
		if line != "" && ctx.Err() == nil {
			say(c.Err, "%s", line)
		}
	}
}

// hasEnded says whether an error leaves nothing more to say. A further command would distract from those of a refusal.
func hasEnded(err error) bool { return errors.Is(err, errAgain) || errors.Is(err, errRefused) }

// say prints a line for people. A command does not fail because nobody reads it.
func say(out io.Writer, format string, args ...any) {
	_, _ = fmt.Fprintln(out, cli.Printable(fmt.Sprintf(format, args...)))
}

var errNeedsNamespace = errors.New("through the history service, only a user who may read the whole cluster can undo in all " +
	"namespaces. Pass your namespace with -n")
