// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/undo/fields"
)

// If Flux or Argo CD has made the writes of an incident, it would make them again within a minute of the undo. So the
// undo pauses that deployer first, and each deployer above it, which would lift the pause.

// Pauser is the field manager of a pause. Flux takes over the fields of each manager whose name begins with "kubectl".
const Pauser = "keelsonctl-pause"

// skipAnnotation makes a Kustomization leave one of its objects alone.
const skipAnnotation = "kustomize.toolkit.fluxcd.io/reconcile"

// Pause is a deployer that must not run during an undo.
type Pause struct {
	*KeyHistory
	// Now is the deployer as it is, or nil if the user may not read it.
	Now *unstructured.Unstructured
	// Obstacle says why the undo can't pause the deployer.
	Obstacle string

	// OldStatus is the merge patch for the status of a HelmRelease whose records go back, or nil.
	OldStatus map[string]any

	// depth is the number of deployers above it.
	depth int
}

// IsPaused says whether the deployer begins no new run.
func (p *Pause) IsPaused() bool { return p.Now != nil && Pausing(p.Now) == nil }

// Pausing returns the merge patch that pauses a deployer, or nil if that is paused already. If Git says that a deployer
// is not suspended, its parent would lift the pause, unless the parent is told to skip that deployer.
func Pausing(deployer *unstructured.Unstructured) map[string]any {
	if deployer.GroupVersionKind().GroupKind() == applicationKind {
		automated, isAutomated, _ := unstructured.NestedMap(deployer.Object, "spec", "syncPolicy", "automated")
		if !isAutomated || automated["enabled"] == false {
			return nil
		}
		return automation(false)
	}
	if isSuspended(deployer) {
		return nil
	}
	patch := map[string]any{"spec": map[string]any{"suspend": true}}
	isFromGit := func(e fields.Entry) bool {
		return deployerOfManager(e.Manager) == Kustomizations && e.Fields["f:spec"]["f:suspend"] != nil
	}
	if slices.ContainsFunc(fields.Entries(deployer), isFromGit) {
		patch["metadata"] = map[string]any{"annotations": map[string]any{skipAnnotation: "disabled"}}
	}
	return patch
}

func automation(enabled any) map[string]any {
	return map[string]any{"spec": map[string]any{"syncPolicy": map[string]any{"automated": map[string]any{"enabled": enabled}}}}
}

// deployersToPause returns the deployers of the objects that a plan may write. isNeeded says that it does write one.
func (p *planner) deployersToPause() (ids []ID, isNeeded bool) {
	for _, id := range p.Chosen.Objects() {
		if by := p.Chosen.objects[id].by; len(by) > 0 && p.covers(id.absent()) {
			ids = append(ids, by...)
			isNeeded = isNeeded || (p.steps[id].takesEffect() && slices.ContainsFunc(by, p.mayExist))
		}
	}
	if swap := p.plan.DiskSwap; swap != nil { // the deployer would start the Pods, or make the PVCs anew
		for _, h := range swap.Workloads {
			by := slices.DeleteFunc(h.Last().Deployers(), func(id ID) bool { return !isDeployer(id) || !p.mayManage(id, h) })
			ids = append(ids, by...)
			isNeeded = isNeeded || len(by) > 0
		}
	}
	return ids, isNeeded
}

// findDeployer returns the deployer that a mark names, or nil.
func (p *planner) findDeployer(id ID) *KeyHistory {
	if id.Namespace != "" {
		return p.existing.byID[id]
	}
	for _, h := range p.existing.all {
		if h.Object.Name == id.Name && h.Is(id.Resource) {
			return h
		}
	}
	return nil
}

// mayExist says whether a deployer exists, or whether the user can't know.
func (p *planner) mayExist(id ID) bool {
	if h := p.findDeployer(id); h != nil {
		return !h.IsPending()
	}
	return !p.hasRead(id.Resource, id.Namespace) || (p.IsConfined && id.Namespace != p.Namespace)
}

// mayManage is mayExist for a mark of an object. The label by which Argo CD used to mark its objects is also in many
// charts, so an Application that the user can't see only counts if Argo CD has written the object.
func (p *planner) mayManage(id ID, h *KeyHistory) bool {
	if id.Resource != Applications || p.findDeployer(id) != nil {
		return p.mayExist(id)
	}
	o, err := p.Load(h, h.Last())
	isArgos := func(e fields.Entry) bool { return deployerOfManager(e.Manager) == Applications }
	return err == nil && slices.ContainsFunc(fields.Entries(o), isArgos) && p.mayExist(id)
}

// findPauses finds the deployers that must not run during the plan.
func (p *planner) findPauses() {
	if p.Chosen == nil {
		return
	}
	ids, isNeeded := p.deployersToPause()
	found := map[ID]*Pause{}
	for _, id := range ids {
		if p.mayExist(id) {
			p.addPause(found, id)
		}
	}
	p.plan.Pauses = slices.SortedFunc(maps.Values(found), func(a, b *Pause) int {
		return cmp.Or(cmp.Compare(a.depth, b.depth), compareIDs(a.ID(), b.ID()))
	})
	for _, pause := range p.plan.Pauses {
		pause.OldStatus = p.oldStatusOf(pause)
	}
	p.plan.NeedsPause = isNeeded && !p.WithoutPause
	if !p.plan.NeedsPause {
		return
	}
	for _, s := range p.plan.Steps {
		if o := p.Chosen.objects[s.ID()]; o != nil && (len(o.by) > 0 || releaseOfRecord(s.ID()).Name != "") {
			s.Differences &^= ManagedByGitOps
		}
	}
}

// addPause adds a deployer and those above it. Flux's topmost Kustomization deploys itself.
func (p *planner) addPause(found map[ID]*Pause, id ID) *Pause {
	h := cmp.Or(p.findDeployer(id), id.absent())
	if known := found[h.ID()]; known != nil {
		return known
	}
	pause := &Pause{KeyHistory: h}
	found[h.ID()] = pause
	var err error
	if h.Last().Deleted {
		pause.Obstacle = "you may not read it"
		return pause
	}
	if pause.Now, err = p.Load(h, h.Last()); err != nil {
		pause.Obstacle = err.Error()
		return pause
	}
	if owner := metav1.GetControllerOfNoCopy(pause.Now); owner != nil && !pause.IsPaused() {
		pause.Obstacle = fmt.Sprintf("the %s %s controls it, and would lift the pause. Stop the controller of that %[1]s first", owner.Kind, owner.Name)
	}
	for _, parent := range h.Last().Deployers() {
		if (parent.Resource == Kustomizations || parent.Resource == Applications) && p.mayManage(parent, h) {
			if above := p.addPause(found, parent); above != pause {
				pause.depth = max(pause.depth, above.depth+1)
			}
		}
	}
	return pause
}

// releaseStatus are the fields in which a HelmRelease describes its last operation.
var releaseStatus = []string{"history", "inventory", "observedPostRenderersDigest", "observedCommonMetadataDigest"}

// oldStatusOf returns Pause.OldStatus. If its status does not fit the records, a HelmRelease upgrades the release when
// it is resumed, although nothing has changed. The chart may then generate another password.
func (p *planner) oldStatusOf(pause *Pause) map[string]any {
	if !pause.Is(HelmReleases) || pause.Now == nil {
		return nil
	}
	var first int64
	for id, o := range p.Chosen.objects {
		if releaseOfRecord(id) != releaseOf(pause.Now) {
			continue
		}
		if s := p.steps[id]; !p.covers(id.absent()) || p.Excludes(id.absent()) || (s != nil && !s.takesEffect()) {
			return nil
		}
		first = min(cmp.Or(first, o.first), o.first)
	}
	then := pause.at(first - 1)
	if first == 0 || then == nil || then.uid != pause.Last().uid {
		return nil
	}
	old, err := p.Load(pause.KeyHistory, then)
	if err != nil {
		return nil
	}
	was, _ := old.Object["status"].(map[string]any)
	is, _ := pause.Now.Object["status"].(map[string]any)
	if reflect.DeepEqual(was["history"], is["history"]) {
		return nil
	}
	patch := map[string]any{}
	for _, field := range releaseStatus {
		patch[field] = was[field]
	}
	return patch
}

// HasWork says whether the plan has anything to write or to report.
func (p *Plan) HasWork() bool {
	return len(p.Steps) > 0 || p.DiskSwap != nil || slices.ContainsFunc(p.Pauses, func(pause *Pause) bool { return pause.OldStatus != nil })
}

// Unpaused returns the deployers that would work against the plan.
func (p *Plan) Unpaused() []*Pause {
	if !p.NeedsPause {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(p.Pauses), (*Pause).IsPaused)
}

// CanPause says whether the undo can pause all deployers that would work against the plan.
func (p *Plan) CanPause() bool {
	return !slices.ContainsFunc(p.Unpaused(), func(pause *Pause) bool { return pause.Obstacle != "" })
}

// AsksToPause says whether the plan stops until the user has decided on the pause.
func (p *Plan) AsksToPause() bool {
	return len(p.Unpaused()) > 0 && (!p.planner.Pauses || !p.CanPause())
}

// Manages says what a pause stops, as far as the deployer's status tells.
func (p *Pause) Manages() string {
	if p.Now == nil {
		return "objects that you can't see"
	}
	if p.Is(HelmReleases) {
		return "the release " + releaseOf(p.Now).Name
	}
	var namespaces []string
	for _, entry := range items(p.Now, "status", "inventory", "entries") {
		namespace, _, _ := strings.Cut(fmt.Sprint(entry["id"]), "_")
		namespaces = append(namespaces, namespace)
	}
	for _, entry := range items(p.Now, "status", "resources") {
		namespace, _ := entry["namespace"].(string)
		namespaces = append(namespaces, namespace)
	}
	if len(namespaces) == 0 {
		return "no objects at present"
	}
	count := countOf(len(namespaces), "object")
	slices.Sort(namespaces)
	if namespaces = slices.DeleteFunc(slices.Compact(namespaces), func(name string) bool { return name == "" }); len(namespaces) == 0 {
		return count
	}
	return count + " in " + Few(namespaces)
}
