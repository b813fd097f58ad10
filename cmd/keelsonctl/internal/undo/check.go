// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"keelson.io/keelson/cmd/keelsonctl/internal/kube"
	"keelson.io/keelson/internal/undo"
)

// kube-apiserver checks a step against the cluster as it is, and earlier steps of the plan may change the answer: they
// create the namespace, or the server of a webhook. A refusal that they may mend is no failure yet. Such a change is
// checked again when they are done, and still before the first of its stage is written.

// trial is the dry run of a step, on a copy of it.
type trial struct {
	undo.Step
	step *undo.Step
	// unsure says that earlier steps may mend the refusal.
	unsure bool
}

// check lets kube-apiserver check the open steps, and fails those that it will refuse.
func (a *applier) check(ctx context.Context, plan *undo.Plan) []*trial {
	steps := plan.Open()
	earlier := preparationOf(steps)
	return a.dryRun(ctx, plan, steps, func(t *trial, err error) error {
		if !earlier.mayMend(t.step, err) {
			return err
		}
		t.unsure = true
		t.Result = t.Action.Done()
		t.Note("not checked: it depends on earlier steps, which a dry run does not take")
		return nil
	})
}

// cacheDelay is how long admission may take to see a write.
const cacheDelay = 5 * time.Second

// checkAgain checks the changes that were unsure. Nothing can mend a refusal any more.
func (a *applier) checkAgain(ctx context.Context, plan *undo.Plan, trials []*trial) {
	var steps []*undo.Step
	for _, t := range trials {
		if t.unsure && t.step.IsOpen() {
			steps = append(steps, t.step)
		}
	}
	if len(steps) == 0 {
		return
	}
	began := time.Now()
	a.dryRun(ctx, plan, steps, func(_ *trial, err error) error {
		if time.Since(began) < cacheDelay {
			return temporary{err}
		}
		return err
	})
}

// dryRun tries some steps. judge gets each error, and returns the one that counts.
func (a *applier) dryRun(ctx context.Context, plan *undo.Plan, steps []*undo.Step, judge func(*trial, error) error) []*trial {
	dry := &applier{Client: a.ForDryRun(), env: a.env, wait: a.wait, newer: a.newer, redefined: a.redefined}
	creator := newCreator(dry, plan)
	trials := make([]*trial, len(steps))
	tasks := make([]task, len(steps))
	for i, s := range steps {
		t := &trial{Step: *s, step: s}
		trials[i] = t
		tasks[i] = task{&t.Step, func(ctx context.Context) error {
			write := dry.change
			if t.Action == undo.Create {
				write = creator.create
			}
			if err := write(ctx, &t.Step); err != nil {
				return judge(t, err)
			}
			return nil
		}}
	}
	dry.begin("dry run", len(tasks))
	dry.finish(ctx, tasks)
	dry.end()
	for _, t := range trials {
		if t.Result == undo.Failed {
			t.step.Verdict = t.Verdict
		}
	}
	return trials
}

// preparation is what the steps before the patches will have done.
type preparation struct {
	// created has the names of the objects that come back, and containers the namespaces and CRDs among them.
	created    []string
	containers map[string]bool
	// redefined has the resources whose CRDs change, and limited the namespaces whose labels or limits do.
	redefined, limited map[string]bool
	// admission says that a webhook or a policy is changed or deleted.
	admission bool
}

func preparationOf(steps []*undo.Step) *preparation {
	p := &preparation{containers: map[string]bool{}, redefined: map[string]bool{}, limited: map[string]bool{}}
	for _, s := range steps {
		switch {
		case s.Action == undo.Create:
			p.created = append(p.created, s.Object.Name)
			p.containers[s.Name()] = s.Is(undo.Namespaces, undo.CRDs)
		case s.Object.Group == undo.AdmissionGroup:
			p.admission = true
		case stageOf(s) != early:
		case s.Is(undo.CRDs):
			p.redefined[s.Object.Name] = true
		case s.Is(undo.Namespaces):
			p.limited[s.Object.Name] = true
		default:
			p.limited[s.Object.Namespace] = true
		}
	}
	return p
}

// mayMend says whether the earlier steps may end the refusal of a step.
func (p *preparation) mayMend(s *undo.Step, refusal error) bool {
	message := refusal.Error()
	lacksCRD := errors.Is(refusal, kube.ErrNotServed) && p.containers[undo.CRDs+"/"+s.Resource()]
	lacksNamespace := apierrors.IsNotFound(refusal) && p.containers[undo.Namespaces+"/"+s.Object.Namespace]
	isByAdmission := strings.Contains(message, "webhook") || strings.Contains(message, "AdmissionPolicy")
	switch {
	case lacksCRD, lacksNamespace, p.redefined[s.Resource()]:
		return true
	case isByAdmission && p.admission && s.Object.Group != undo.AdmissionGroup:
		return true
	case kube.MayPass(refusal): // a server is down, and may come back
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
