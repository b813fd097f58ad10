// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package revert

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/labels"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/kube"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/undo"
	"keelson.io/keelson/undo/nature"
)

// options are the flags that both commands have.
type options struct {
	kube             kube.Flags
	apply, partial   bool
	otherCluster     bool
	wait             time.Duration
	fallback         string
	until, selector  string
	include, exclude []string

	restoreStatus, withoutStatus []string
}

func (o *options) addFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&o.until, "until", "", "Undo only what happened up to this point in time.")
	f.StringVarP(&o.selector, "selector", "l", "", "Label selector to filter on, such as app=web,tier!=db.")
	f.StringSliceVar(&o.exclude, "exclude", nil, "Objects to skip: TYPE or TYPE/NAME.")
	f.StringSliceVar(&o.include, "include", nil, "Objects to include that are skipped by default: TYPE or TYPE/NAME.")
	f.StringSliceVar(&o.restoreStatus, "restore-status", nil,
		"Deleted custom resources to restore with their old status: TYPE or TYPE/NAME. Stop their operator first.")
	f.StringSliceVar(&o.withoutStatus, "without-status", nil,
		"Deleted custom resources to restore without their status, even beside a bound PVC: TYPE or TYPE/NAME.")
	f.BoolVar(&o.apply, "apply", false, "Apply the changes through kube-apiserver.")
	f.BoolVar(&o.partial, "partial", false, "Perform the remaining steps even if some are blocked or fail.")
	f.StringVar(&o.fallback, "fallback", "", "Backup location from which to read versions that are missing from the history.")
	f.DurationVar(&o.wait, "wait", time.Minute, "How long to wait for a deletion to finish, for a CRD to be served, or for a webhook that is down.")
	o.kube.AddFlags(f)
	f.BoolVar(&o.otherCluster, "other-cluster", false, "Skip the check that the kubeconfig's cluster runs on this store.")
}

// applies says whether the command talks to kube-apiserver.
func (o *options) applies() bool { return o.apply || o.kube.DryRun() }

// takeNamespace takes the namespace of the kubeconfig's context, as kubectl does, unless a flag names one.
func (o *options) takeNamespace(cmd *cobra.Command, r *history.Reader) (err error) {
	if !cmd.Flags().Changed("namespace") && !r.AllNamespaces {
		r.Namespace, err = o.kube.Namespace()
	}
	return err
}

// narrow adds to a scope what the arguments and the shared flags say.
func (o *options) narrow(ctx context.Context, r *history.Reader, references []history.Reference, scope *undo.Scope) (err error) {
	scope.Namespace = r.Namespace
	scope.Reveal = r.Reveal
	for _, ref := range references {
		scope.Targets = append(scope.Targets, targetOf(ref))
	}
	if scope.Include, err = targetsOf(ctx, r, o.include); err != nil {
		return fmt.Errorf("can't use --include: %w", err)
	}
	if scope.Exclude, err = targetsOf(ctx, r, o.exclude); err != nil {
		return fmt.Errorf("can't use --exclude: %w", err)
	}
	if scope.RestoreStatus, err = customTargetsOf(ctx, r, o.restoreStatus); err != nil {
		return fmt.Errorf("can't use --restore-status: %w", err)
	}
	if scope.WithoutStatus, err = customTargetsOf(ctx, r, o.withoutStatus); err != nil {
		return fmt.Errorf("can't use --without-status: %w", err)
	}
	selector, err := labels.Parse(o.selector)
	if err != nil {
		return fmt.Errorf("invalid --selector: %w", err)
	}
	if !selector.Empty() {
		scope.Labels = selector
	}
	return nil
}

func targetsOf(ctx context.Context, r *history.Reader, values []string) (all []undo.Target, err error) {
	for _, value := range values {
		references, err := r.References(ctx, []string{strings.TrimSpace(value)})
		if err != nil {
			return nil, err
		}
		for _, ref := range references {
			all = append(all, targetOf(ref))
		}
	}
	return all, nil
}

func customTargetsOf(ctx context.Context, r *history.Reader, values []string) ([]undo.Target, error) {
	all, err := targetsOf(ctx, r, values)
	for _, t := range all {
		if plural, group, _ := strings.Cut(t.Resource, "."); nature.OfResource(group, plural) != nature.Custom {
			return nil, fmt.Errorf("%s is built into Kubernetes. Pass only custom resources", t.Resource)
		}
	}
	return all, err
}

func targetOf(ref history.Reference) undo.Target {
	return undo.Target{Resource: cli.ResourceName(ref.Group, ref.Plural), Name: ref.Name}
}

// checkExcluded refuses a name of --exclude that no object has. A misspelt one would let the real object be written.
func (p *planInput) checkExcluded(ctx context.Context) error {
	unread := map[undo.Target]bool{}
	for _, t := range p.scope.Exclude {
		unread[t] = t.Name != ""
	}
	for _, h := range p.objects.Histories {
		delete(unread, undo.Target{Resource: h.Resource(), Name: h.Object.Name})
	}
	for _, t := range p.scope.Exclude {
		if !unread[t] {
			continue
		}
		references, err := p.References(ctx, []string{t.String()})
		if err != nil {
			return err
		}
		found := false
		s := versions.Selection{Prefix: p.Prefix, Resource: &references[0].Resource, Name: t.Name, Facts: true}
		if s.Resource.Namespaced {
			s.Namespace = p.confinedTo()
		}
		q := versions.Query{Selection: s, Since: p.since, Withheld: true, Detail: versions.NoValue}
		_, err = p.Source.Read(ctx, q, func(versions.Version) error {
			found = true
			return nil
		})
		if err != nil {
			return fmt.Errorf("can't look up the object that --exclude %s refers to: %w", t, err)
		}
		if !found {
			return fmt.Errorf("--exclude %s matches no existing or deleted object in any namespace. Check the name", t)
		}
	}
	return nil
}
