// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/internal/cmdline"
	"keelson.io/keelson/undo/nature"
)

// Kubernetes can't stop a deletion. But one that waits for a finalizer whose controller is gone has done no harm yet.
// A plan that brings the controller back would finish it, with all that the object stands for. No rule can know what a
// finalizer does, so the plan stops, and a person chooses.

// Nearby is how long before the first write of a plan a deletion may have begun, and still count as the same incident.
const Nearby = time.Minute

// Pending is a deletion that has begun.
type Pending struct {
	// Object is as it is now, or nil if it can't be read.
	Object *unstructured.Unstructured
	// NeedsProgram says that one of its finalizers is not Kubernetes' own.
	NeedsProgram bool
	// Advice has lines that say what each finalizer does, and how to remove it.
	Advice []string
}

// effects say what a finalizer deletes if it runs, and what it means to remove it.
type effects struct{ run, removed string }

// kubernetesFinalizers are those that the control plane runs.
var kubernetesFinalizers = map[string]effects{
	"kubernetes": {"deletes all objects in the namespace", "leaves all of these objects unusable, so don't remove it"},
	"customresourcecleanup.apiextensions.k8s.io": {"deletes all objects of the CRD", "leaves all of these objects " +
		"unusable, so don't remove it"},
	"foregroundDeletion": {"deletes the objects that this one owns", "saves nothing, because these " +
		"objects are deleted afterwards"},
	"orphan": {"deletes nothing else", "saves nothing and deletes the objects that this " +
		"one owns, so don't remove it"},
	"kubernetes.io/pvc-protection": {
		"deletes the PVC when no Pod uses it, and then the disk, unless the PV has the reclaim policy Retain",
		"saves nothing, because the same then happens immediately",
	},
	"kubernetes.io/pv-protection": {"deletes the PV when no PVC is bound to it", "saves nothing, because the PV is " +
		"then deleted immediately"},
	"kubernetes.io/pv-controller":      {"deletes the disk, unless the PV has the reclaim policy Retain", "keeps the disk"},
	"batch.kubernetes.io/job-tracking": {"deletes nothing else", "saves nothing"},
	"service.kubernetes.io/load-balancer-cleanup": {"deletes the load balancer", "keeps the load balancer, " +
		"which is then never deleted automatically"},
}

func isProgramsFinalizer(name string) bool {
	_, isKubernetes := kubernetesFinalizers[name]
	return !isKubernetes
}

// finalizersOf also returns those in the spec of a namespace.
func finalizersOf(o *unstructured.Unstructured) []string {
	var ofNamespace []string
	if o.GetAPIVersion() == "v1" && o.GetKind() == "Namespace" {
		ofNamespace, _, _ = unstructured.NestedStringSlice(o.Object, "spec", "finalizers")
	}
	return append(o.GetFinalizers(), ofNamespace...)
}

// failAsPending ends the step of an object that is still being deleted. held has the object as it is now.
func (p *planner) failAsPending(s *Step, held *KeyHistory) {
	s.Pending = &Pending{}
	o, err := p.Load(held, held.Last())
	if err != nil {
		s.Fail(err.Error())
		return
	}
	s.Pending.Object = o
	s.Fail(p.Terminating(o).Error())
	owned := Few(p.dependents(held))
	if held != s.KeyHistory {
		owned = "all objects that it owns"
	}
	// From the last one on, so that no removal moves the next one.
	for index, name := range slices.Backward(finalizersOf(o)) {
		s.Pending.NeedsProgram = s.Pending.NeedsProgram || isProgramsFinalizer(name)
		s.Pending.Advice = append(s.Pending.Advice, p.advise(held, index, name, owned)...)
	}
}

// advise explains the finalizer at an index of an object's list. owned names the object's dependents.
func (p *planner) advise(h *KeyHistory, index int, finalizer, owned string) []string {
	lines := []string{fmt.Sprintf("%s waits for the finalizer %s.", h.Where(), finalizer)}
	if known, isKubernetes := kubernetesFinalizers[finalizer]; isKubernetes {
		return append(lines, "  Letting it run "+known.run+".", "  Removing it "+known.removed+".")
	}
	object := cmdline.Quote(h.Name())
	if h.Object.Namespace != "" {
		object += " -n " + cmdline.Quote(h.Object.Namespace)
	}
	goes := "Only the object itself is deleted, and it can be restored"
	if h.Is(PVCs) {
		goes = "The PVC is deleted, and so is its disk, unless the PV has the reclaim policy Retain"
	}
	lines = append(lines,
		"  Letting it run deletes what its controller manages for this object, which may include workloads, "+
			"PVCs and data outside the cluster.",
		"  Removing it keeps all of that. "+goes+". To remove the finalizer, run:")
	if owned != "" {
		lines = append(lines, "    "+p.Commands.Kubectl("delete %s --cascade=orphan --wait=false", object)+"    # otherwise "+
			"these are deleted with it: "+owned)
	}
	// The test makes the command fail if the list has changed.
	patch := fmt.Sprintf(`[{"op":"test","path":"/metadata/finalizers/%d","value":%q},{"op":"remove","path":"/metadata/finalizers/%[1]d"}]`, index, finalizer)
	return append(lines, "    "+p.Commands.Kubectl("patch %s --type=json -p %s", object, cmdline.Quote(patch)))
}

// dependents returns the names of the objects that an object owns.
func (p *planner) dependents(owner *KeyHistory) (names []string) {
	for _, h := range p.existing.byOwner[owner.Last().uid] {
		names = append(names, h.Name())
	}
	return names
}

// Few joins the first names, and counts the others.
func Few(names []string) string {
	const few = 10
	if len(names) > few {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:few], ", "), len(names)-few)
	}
	return strings.Join(names, ", ")
}

// mayStartProgram says whether a write of an object may let a controller work again.
func (h *KeyHistory) mayStartProgram() bool {
	return h.isWorkload() || h.Is(roleBindings, clusterRoleBindings)
}

// Starts returns the steps that may let a controller work again.
func (p *Plan) Starts() []*Step {
	return slices.DeleteFunc(p.Open(), func(s *Step) bool { return s.Action == Prune || !s.mayStartProgram() })
}

// findPending adds the pending deletions that the plan does not undo, but that wait for a program and matter to it.
func (p *planner) findPending() {
	ending := map[string]bool{}
	for _, s := range p.plan.Steps {
		if s.Pending != nil {
			ending[s.Name()] = true
		}
	}
	mayFinish := p.mayFinish()
	for _, h := range p.existing.all {
		s := p.steps[h.ID()]
		isListed := s != nil && s.Pending != nil
		// Whoever excludes a namespace or a type has not decided about this object, and may not know of it.
		isAccepted := slices.Contains(p.Exclude, h.target())
		if isListed || isAccepted || !p.WaitsForProgram(h) {
			continue
		}
		var note string
		switch containers := h.containers(); {
		case ending[containers[0]], ending[containers[1]]:
			note = "it blocks the deletion of its namespace or its CRD"
		case p.deploysRestored(h):
			note = "its finalizer would delete the objects that the plan restores. If that is harmless, pass --exclude " + h.Name()
		case mayFinish(h):
			note = "the plan does not restore this object, but may start its controller, which would finish the deletion. " +
				"If that is harmless, pass --exclude " + h.Name()
		default:
			continue
		}
		if s == nil {
			s = &Step{KeyHistory: h, objects: p.Objects, First: h.Last()}
			p.steps[h.ID()] = s
			p.plan.Steps = append(p.plan.Steps, s)
		}
		s.Outcome = Outcome{}
		p.failAsPending(s, h)
		s.Note(note)
	}
}

// deploysRestored says whether an object is a deployer whose marks are on an object that the plan creates.
func (p *planner) deploysRestored(h *KeyHistory) bool {
	if !h.IsDeployer() {
		return false
	}
	names := p.namesOfDeployer(h, h.Last())
	return slices.ContainsFunc(p.plan.Open(), func(s *Step) bool {
		return s.Action == Create && slices.ContainsFunc(s.Base.Deployers(), func(id ID) bool { return slices.Contains(names, id) })
	})
}

// mayFinish returns a test for whether the plan may finish a pending deletion of the same incident. An object counts in
// a namespace where the plan may start a controller. An operator is often in another namespace than its custom
// resources, so these also count if a workload of the plan may change them.
func (p *planner) mayFinish() func(*KeyHistory) bool {
	starts := p.plan.Starts()
	if len(starts) == 0 {
		return func(*KeyHistory) bool { return false }
	}
	first := slices.MinFunc(p.plan.Open(), func(a, b *Step) int { return cmp.Compare(a.First.Revision, b.First.Revision) }).First
	since := time.Unix(max(first.Seconds, 0), 0).Add(-Nearby)
	return func(h *KeyHistory) bool {
		isBeside := func(s *Step) bool { return s.Object.Namespace == h.Object.Namespace }
		if !p.isOfIncident(h, since) {
			return false
		}
		return slices.ContainsFunc(starts, isBeside) || (h.IsCustom() && p.mayStartControllerOf(h, starts))
	}
}

// WaitsForProgram says whether an object is being deleted, and a finalizer holds it that is not Kubernetes' own.
func (objects *Objects) WaitsForProgram(h *KeyHistory) bool {
	if !h.IsPending() {
		return false
	}
	o, err := objects.Load(h, h.Last())
	return err == nil && slices.ContainsFunc(o.GetFinalizers(), isProgramsFinalizer)
}

// isOfIncident says whether somebody has begun to delete an object since a time. Programs delete their own records
// all the time, so these count only in the scope.
func (p *planner) isOfIncident(h *KeyHistory, since time.Time) bool {
	containers := h.containers()
	losesContainer := slices.ContainsFunc(containers[:], func(name string) bool {
		container := p.existing.byName[name]
		return container != nil && container.IsPending()
	})
	n := p.natureAt(h, h.Last())
	isRecordInScope := n == nature.Unproven && p.selected[h] != nil
	if n != nature.Declared && !losesContainer && !isRecordInScope {
		return false
	}
	o, err := p.Load(h, h.Last())
	return err == nil && o.GetDeletionTimestamp().After(since)
}

var errTerminating = errors.New("the object is still being deleted")

// Terminating is the error for an object that can't be written, because it is being deleted.
func (s *Scope) Terminating(o *unstructured.Unstructured) error {
	if services := UnavailableAPIServices(o); len(services) > 0 {
		namespace := Target{Namespaces, o.GetName()}
		again := Scope{Targets: []Target{namespace}, Namespace: o.GetName()}
		for _, name := range services {
			again.Targets = append(again.Targets, Target{"apiservice", name})
		}
		// The deletions are still to come, so the command can have no end.
		mode := "--dry-run"
		if s.Commands.Applies && s.Has("", namespace) && s.Labels == nil {
			mode = "--apply"
		}
		return fmt.Errorf(`%w, and the deletion can't finish while an aggregated API is unavailable. Run "%s", and then "%s"`,
			errTerminating,
			s.Commands.Kubectl("delete apiservice/%s", strings.Join(services, " apiservice/")), s.Commands.undo(again, mode))
	}
	if o.GroupVersionKind() == PVCKind {
		return fmt.Errorf("%w. First make sure that the PV of this PVC has the reclaim policy Retain. "+
			"Then stop the Pods that use the PVC, keep new Pods from starting, and run the command again", errTerminating)
	}
	finalizers := finalizersOf(o)
	switch remaining := condition(o, "NamespaceFinalizersRemaining"); {
	case remaining != "":
		return fmt.Errorf("%w (%s). Run the command again when the object is gone", errTerminating, remaining)
	case len(finalizers) == 0:
		return fmt.Errorf("%w. Run the command again when the object is gone", errTerminating)
	}
	return fmt.Errorf("%w, and is waiting for the finalizer %s. Run the command again when the object is gone",
		errTerminating, strings.Join(finalizers, ", "))
}

// condition returns the message of a condition, if that is true.
func condition(o *unstructured.Unstructured, name string) string {
	message, _ := trueCondition(o, name)["message"].(string)
	return message
}

func trueCondition(o *unstructured.Unstructured, name string) map[string]any {
	for _, c := range items(o, "status", "conditions") {
		if c["type"] == name && c["status"] == "True" {
			return c
		}
	}
	return nil
}

// groupVersion finds the APIs in the message of a failed discovery.
var groupVersion = regexp.MustCompile(`([a-z0-9.-]+)/(v[a-z0-9]+): `)

// UnavailableAPIServices returns the APIServices that keep a namespace from ending. Their server was often in it.
func UnavailableAPIServices(namespace *unstructured.Unstructured) (names []string) {
	for _, found := range groupVersion.FindAllStringSubmatch(condition(namespace, "NamespaceDeletionDiscoveryFailure"), -1) {
		names = append(names, found[2]+"."+found[1])
	}
	return slices.Compact(names)
}
