// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package gather

import (
	"context"
	"fmt"

	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/kube"
)

// Point is a flag with a point in time. Its text may be empty.
type Point struct{ Flag, Text string }

// Request is what the user has asked for, apart from what Input.Scope has already.
type Request struct {
	Args []string
	// IDs name incidents, in place of Args and Point.
	IDs   []int64
	Point Point
	Filters
	// Fallback is the flag --fallback. It gets the member's backup location if that is read.
	Fallback *string
	Partial  bool
	// Backups is as in cli.Env, and may be nil.
	Backups func() (string, error)
	// Cluster is nil without --apply and --dry-run.
	Cluster *kube.Client
	// Connect reaches the cluster in that case, if Secrets are closed to the user. It may be nil.
	Connect func() (*kube.Client, error)
}

// Gather reads what the plan needs. incomplete says that the history and the backups may lack objects.
func (p *Input) Gather(ctx context.Context, r Request) (incomplete, err error) {
	p.Objects.PresentIsUnknown = p.From.IsBackup() && r.Cluster == nil
	backups, err := openFallback(ctx, p, &r)
	if err != nil {
		return nil, err
	}
	if len(r.IDs) > 0 {
		if err := p.findChosen(ctx, r.IDs, backups); err != nil {
			return nil, err
		}
	}
	if p.Scope.Reverts { // before any name is read, because only the backups may know the type
		backups.extendSource(p.Since, p.Scope.Manager != "" || len(r.IDs) > 0)
	}
	if p.Arguments, err = p.References(ctx, r.Args); err != nil {
		return nil, err
	}
	if err := r.narrow(ctx, p.Reader, p.Arguments, &p.Scope); err != nil {
		return nil, err
	}
	if p.Scope.Reverts {
		if err := p.readChanges(ctx, r.Args, r.Point); err != nil {
			return nil, err
		}
	}
	if err := p.readPast(ctx, backups); err != nil {
		return nil, err
	}
	if incomplete, err = p.checkGaps(); err != nil {
		return nil, err
	}
	if err := p.checkCrowded(r.Point); err != nil {
		return nil, err
	}
	if incomplete != nil && p.Objects.Backups.Err != nil && !r.Partial {
		return nil, fmt.Errorf("some objects would not be restored, because the history does not go back far enough. "+
			"Pass --partial to continue without them, or %s", p.Objects.Backups.Advice())
	}
	if err := p.readPresent(ctx, &r); err != nil {
		return nil, err
	}
	if err := p.checkExcluded(ctx); err != nil {
		return nil, err
	}
	return incomplete, p.From.Stay()
}

// HistoryBegins returns the revision before which the deletion of an argument may lie, or 0 if the history has no gap.
func (p *Input) HistoryBegins(r history.Reference) int64 {
	for _, res := range p.gaps {
		if res.Has(r.Group, r.Plural) && res.Name == r.Name {
			return res.Named
		}
	}
	return 0
}
