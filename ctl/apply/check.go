// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"keelson.io/keelson/ctl/kube"
	"keelson.io/keelson/undo"
)

// kube-apiserver checks a step against the cluster as it is, and earlier steps of the plan may change the answer: they
// create the namespace, or the server of a webhook. A refusal that they may fix is no failure yet. Such a change is
// checked again when they are done, and still before the first of its stage is written.

// DryRunStep is the dry run of a step, on a copy of it.
type DryRunStep struct {
	undo.Step
	step *undo.Step
	// needsRecheck says that earlier steps may fix the cause of the refusal.
	needsRecheck bool
	// isAltered says that kube-apiserver would store something else.
	isAltered bool
}

// Check lets kube-apiserver check the open steps, and fails those that it will refuse.
func (a *Applier) Check(ctx context.Context, plan *undo.Plan) []*DryRunStep {
	steps := plan.Open()
	earlier := preparationOf(steps)
	dryRuns := a.dryRun(ctx, plan, steps, func(d *DryRunStep, err error) error {
		if !earlier.mayFix(d.step, err) {
			return err
		}
		d.needsRecheck = true
		d.Result = d.Action.Done()
		d.Note("not checked, because it depends on earlier steps that a dry run does not perform")
		return nil
	})
	for _, d := range dryRuns {
		if d.isAltered && earlier.admission { // the plan may put that webhook right
			d.needsRecheck = true
		}
	}
	return dryRuns
}

// cacheDelay is how long admission may take to see a write.
const cacheDelay = 5 * time.Second

// checkAgain checks the changes whose dry runs depended on earlier steps. These are done, so a refusal is final.
func (a *Applier) checkAgain(ctx context.Context, plan *undo.Plan, dryRuns []*DryRunStep) {
	var steps []*undo.Step
	for _, d := range dryRuns {
		if d.needsRecheck && d.Action != undo.Create && d.step.IsOpen() {
			steps = append(steps, d.step)
		}
	}
	if len(steps) == 0 {
		return
	}
	began := time.Now()
	a.dryRun(ctx, plan, steps, func(_ *DryRunStep, err error) error {
		if time.Since(began) < cacheDelay {
			return temporary{err}
		}
		return err
	})
}

// dryRun tries some steps. filter gets each error, and returns the one that counts.
func (a *Applier) dryRun(ctx context.Context, plan *undo.Plan, steps []*undo.Step, filter func(*DryRunStep, error) error) []*DryRunStep {
	dry := &Applier{Client: a.ForDryRun(), env: a.env, scope: a.scope, objects: a.objects, wait: a.wait, newer: a.newer, changedCRDs: a.changedCRDs}
	creator := newCreator(dry, plan)
	dryRuns := make([]*DryRunStep, len(steps))
	tasks := make([]task, len(steps))
	for i, s := range steps {
		d := &DryRunStep{Step: *s, step: s}
		dryRuns[i] = d
		tasks[i] = task{&d.Step, func(ctx context.Context) error {
			write := dry.change
			if d.Action == undo.Create {
				write = creator.create
			}
			if !dry.checkSecrets(ctx, &d.Step) {
				return nil
			}
			switch err := write(ctx, &d.Step); {
			case a.scope.IsConfined && isRefusedByRBAC(err):
				d.NeedAdministrator("you lack a permission (" + oneLine(err) + ")")
			case err != nil:
				return filter(d, err)
			}
			return nil
		}}
	}
	dry.begin("dry run", len(tasks))
	dry.finish(ctx, tasks)
	dry.end()
	for _, d := range dryRuns {
		d.isAltered = len(dry.alteredIn(&d.Step)) > 0
		if d.Result == undo.Failed || d.NeedsAdministrator {
			d.step.Outcome = d.Outcome
		}
		if d.NeedsAdministrator { // the user's answer would not help
			d.step.Question = ""
		}
	}
	return dryRuns
}

// preparation is what the steps before the patches will have done.
type preparation struct {
	// created has the names of the objects that come back, and containers the namespaces and CRDs among them.
	created    []string
	containers map[string]bool
	// changedCRDs has the resources whose CRDs change, and limited the namespaces whose labels or limits do.
	changedCRDs, limited map[string]bool
	// admission says that a webhook or a policy is changed or deleted.
	admission bool
}

func preparationOf(steps []*undo.Step) *preparation {
	p := &preparation{containers: map[string]bool{}, changedCRDs: map[string]bool{}, limited: map[string]bool{}}
	for _, s := range steps {
		switch {
		case s.Action == undo.Create:
			p.created = append(p.created, s.Object.Name)
			p.containers[s.Name()] = s.Is(undo.Namespaces, undo.CRDs)
		case s.Object.Group == undo.AdmissionGroup:
			p.admission = true
		case !isEarly(s):
		case s.Is(undo.CRDs):
			p.changedCRDs[s.Object.Name] = true
		case s.Is(undo.Namespaces):
			p.limited[s.Object.Name] = true
		default:
			p.limited[s.Object.Namespace] = true
		}
	}
	return p
}

// mayFix says whether the earlier steps may end the refusal of a step.
func (p *preparation) mayFix(s *undo.Step, refusal error) bool {
	message := refusal.Error()
	lacksCRD := errors.Is(refusal, kube.ErrNotServed) && p.containers[undo.CRDs+"/"+s.Resource()]
	lacksNamespace := apierrors.IsNotFound(refusal) && p.containers[undo.Namespaces+"/"+s.Object.Namespace]
	isByAdmission := strings.Contains(message, "webhook") || strings.Contains(message, "AdmissionPolicy")
	switch {
	case lacksCRD, lacksNamespace, p.changedCRDs[s.Resource()]:
		return true
	case isByAdmission && p.admission && s.Object.Group != undo.AdmissionGroup:
		return true
	case kube.IsTransient(refusal): // a server is down, and may come back
		return slices.ContainsFunc(p.created, func(name string) bool { return name != s.Object.Name })
	case apierrors.IsInvalid(refusal) && !isByAdmission:
		return false
	case apierrors.IsForbidden(refusal) && p.limited[s.Object.Namespace]:
		return true
	}
	// As in: serviceaccount "app" not found
	words := strings.FieldsFunc(strings.Replace(message, fmt.Sprintf("%q", s.Object.Name), "", 1), isNoPartOfName)
	return slices.ContainsFunc(p.created, func(name string) bool { return slices.Contains(words, name) })
}

func isNoPartOfName(r rune) bool { return strings.ContainsRune(` "'/,()[]`, r) }

// Adopt gives the steps the outcomes of their dry runs, for a command that writes nothing.
func Adopt(dryRuns []*DryRunStep) {
	for _, d := range dryRuns {
		d.step.Outcome = d.Outcome
	}
}
