// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"math"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"keelson.io/keelson/registry"
	"keelson.io/keelson/undo/nature"
)

// Through the history service, a user may see only a part of the store. This file stops a plan that needs more than
// that part. A closed type as such stops nothing: the owner of a namespace can't list most custom resources.

// HiddenName stands for the name of an object that the user may not know.
const HiddenName = "(hidden)"

// WasBound says whether a PVC, which may be nil, has got its volume. Its user can't write that.
func WasBound(pvc *unstructured.Unstructured) bool {
	return slices.Contains([]string{"Bound", "Lost"}, Text(pvc, "status", "phase"))
}

// IsLeftPending is the test of pending.go for an object that the plan does not have. It says whether somebody has begun
// to delete the object since a time, and whether a program has yet to finish that.
func IsLeftPending(k registry.Key, o *metav1.PartialObjectMetadata, since time.Time) bool {
	isOfIncident := o.DeletionTimestamp != nil && o.DeletionTimestamp.After(since)
	mayBeDeclared := slices.Contains([]nature.Nature{nature.Declared, nature.Unproven}, nature.Of(k.Group, k.Resource, o))
	return isOfIncident && mayBeDeclared && slices.ContainsFunc(o.Finalizers, isProgramsFinalizer)
}

// NeedAdministrator ends a step that the user can't take.
func (v *Outcome) NeedAdministrator(reason string) {
	v.holdBack("it needs an administrator, because " + reason)
	v.NeedsAdministrator = true
}

// ForAdministrator returns the steps that the user can't take.
func (p *Plan) ForAdministrator() []*Step {
	return slices.DeleteFunc(slices.Clone(p.Steps), func(s *Step) bool { return !s.NeedsAdministrator })
}

// owners returns the objects whose hidden dependents would matter, each with the revision from which on these count.
func (p *planner) owners(changed []*KeyHistory) map[types.UID]int64 {
	owners := map[types.UID]int64{}
	for _, d := range p.selected {
		if last := d.lastChoice().known; last != nil {
			owners[last.uid] = d.began - 1
		}
	}
	for _, h := range changed {
		owners[h.Last().uid] = math.MaxInt64 // only those that exist
	}
	delete(owners, "")
	return owners
}

// guardConfined holds back the steps of which the user can't see all the effects.
func (p *planner) guardConfined() {
	for _, s := range p.plan.Open() {
		switch {
		case p.IsConfined && s.Object.Namespace != p.Namespace:
			s.NeedAdministrator("it is not inside the namespace " + p.Namespace)
		case s.Action == Create && p.deploysElsewhere(s):
			s.NeedAdministrator("the objects that it has deployed are not inside the namespace " + p.Namespace)
		case s.Action == Create:
			p.noteHiddenDependents(s)
		case p.mayDeleteHidden(s):
			s.NeedAdministrator("it owns objects that you may not read, of the type " + strings.Join(p.Hidden[s.Last().uid], ", "))
		}
		if s.IsOpen() && p.DisksAreClosed && mayAffectDisks(s) {
			s.NeedAdministrator("only somebody who may list PVCs and Pods can check whether it would delete the data of a PVC")
		}
	}
	if len(p.HiddenPending) == 0 {
		return
	}
	for _, s := range p.plan.Starts() {
		s.NeedAdministrator("it may start a controller that finishes a pending deletion, of an object that you may not read. " +
			"That object has the type " + strings.Join(p.HiddenPending, ", "))
	}
}

// deploysElsewhere says whether a deployer would come back without objects that a confined user can't see.
func (p *planner) deploysElsewhere(s *Step) bool {
	if !p.IsConfined || !s.IsDeployer() || !p.writes(s) {
		return false
	}
	wanted, _ := s.Wanted() // Text takes nil, and the write reports the error
	return !slices.Contains([]string{"", p.Namespace}, targetNamespace(wanted))
}

// mayDeleteHidden says whether a change may delete an object that the user does not know of, or a disk below such an
// object.
func (p *planner) mayDeleteHidden(s *Step) bool {
	mayScaleDown := s.IsCustom() && len(p.ClosedKinds) > 0
	return len(p.Hidden[s.Last().uid]) > 0 && (s.Action == Prune || mayScaleDown)
}

func mayAffectDisks(s *Step) bool {
	if s.Action == Create {
		return s.Is(StatefulSets)
	}
	return s.Action == Prune || s.IsCustom() || s.isWorkload()
}

// noteHiddenDependents adds the closed types without which an object would come back. Nearly every namespace had
// Secrets.
func (p *planner) noteHiddenDependents(s *Step) {
	if !p.writes(s) {
		return
	}
	hidden := p.Hidden[s.Base.uid]
	if s.Is(Namespaces) && p.SecretsAreClosed {
		hidden = []string{Secrets}
	}
	for _, resource := range p.PossiblyHidden[s.Base.uid] {
		if s.IsCustom() { // an operator that misses its Secret makes a new password at once
			hidden = append(slices.Clone(hidden), resource)
		} else if !slices.Contains(p.Exclude, Target{Resource: resource}) {
			s.Note("an object of the type " + resource + " was deleted right after it, and is not restored")
		}
	}
	for _, resource := range hidden {
		closed := Target{Resource: resource}
		if slices.Contains(p.Exclude, closed) {
			continue
		}
		s.Unmet = true
		s.Note("without its objects of the type " + resource + ", which you may not read")
		p.plan.Incomplete = append(p.plan.Incomplete, s.KeyHistory)
		p.plan.ClosedTypes = append(p.plan.ClosedTypes, closed)
	}
	p.plan.Incomplete = slices.Compact(p.plan.Incomplete)
}
