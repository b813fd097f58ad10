// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/internal/cmdline"
	"keelson.io/keelson/undo/fields"
)

// People often fix Git or reinstall before they think of an undo. The application then runs on a new, empty disk, and
// with a new password. If the old PVs are retained, the undo can put them back: it stops the workloads, deletes the new
// PVCs, and lets the ordinary steps create the old PVCs and revert the Secrets. No PV is deleted.
//
// The swap is all or nothing, because an application with half of its old disks is worse off than one with none.

// SwapAnnotation is on a workload from before the swap stops it until the swap has started it again. Its value is a
// SwapRecord, so that an interrupted swap can be finished.
const SwapAnnotation = "keelson.io/swap"

// SwapRecord is what a swap notes of a workload before it changes anything.
type SwapRecord struct {
	Replicas int64 `json:"replicas"`
	// Volumes has the new PV of each PVC.
	Volumes map[string]string `json:"volumes"`
	// WhenScaled is set if the StatefulSet would delete its PVCs when it is stopped.
	WhenScaled string `json:"whenScaled,omitempty"`
	// Appliers are the field managers that had applied the replicas, and that get them back.
	Appliers []string `json:"appliers,omitempty"`
}

// SwapRecordOf returns the record on a workload, or nil if there is none.
func SwapRecordOf(workload *unstructured.Unstructured) *SwapRecord {
	record := &SwapRecord{}
	if json.Unmarshal([]byte(workload.GetAnnotations()[SwapAnnotation]), record) != nil {
		return nil
	}
	return record
}

// DiskSwap is the part of a plan that puts old disks back.
type DiskSwap struct {
	Claims []*SwappedClaim
	// Workloads are stopped meanwhile, and Secrets get their old content after a copy is made.
	Workloads, Secrets []*KeyHistory
	// Readers are the other workloads that have read the new content of those Secrets.
	Readers []*KeyHistory
	// Operators name the controllers that own some of the Workloads, and that the user must have stopped.
	Operators []string
	// Obstacles say why the undo can't do the swap.
	Obstacles []string
}

// SwappedClaim is a PVC that gets its old PV back.
type SwappedClaim struct {
	// KeyHistory ends with the new PVC, or with its deletion by an interrupted swap.
	*KeyHistory
	OldVolume, NewVolume string

	deletion *deletion
	// fault says why the old PV can't come back.
	fault string
}

// hasLostNewClaim says whether an interrupted swap has begun to delete the new PVC.
func (c *SwappedClaim) hasLostNewClaim() bool { return c.Last().Deleted || c.IsPending() }

// MustFinish says whether an interrupted swap has gone too far for the workloads to start on the new disks again.
func (swap *DiskSwap) MustFinish() bool {
	return len(swap.Claims) == 0 || slices.ContainsFunc(swap.Claims, (*SwappedClaim).hasLostNewClaim)
}

// planDiskSwap returns the swap, or nil if there is nothing to swap. It also returns the objects as the swap leaves
// them for the other steps, which is without the new PVCs.
func planDiskSwap(objects *Objects, scope Scope) (*DiskSwap, *Objects) {
	if scope.Chosen == nil {
		return nil, objects
	}
	p := newPlanner(objects, scope)
	p.existing = newExisting(objects)
	swap := &DiskSwap{}
	replaced := p.replacedClaims()
	for _, c := range replaced {
		if c.fault == "" {
			swap.Claims = append(swap.Claims, c)
		}
	}
	for _, h := range p.known {
		if h.isWorkload() && !h.isMadeByWorkload(h.lastReadable()) {
			p.addToSwap(swap, h, replaced)
		}
	}
	if len(swap.Claims)+len(swap.Workloads) == 0 {
		return nil, objects
	}
	p.checkPodsOfSwap(swap)
	p.findReaders(swap)
	return swap, objects.withoutNewClaims(swap.Claims)
}

// replacedClaims returns the PVCs that the incidents have deleted, and whose names other PVCs have taken.
func (p *planner) replacedClaims() (all []*SwappedClaim) {
	for _, h := range p.histories {
		if !h.Is(PVCs) || !p.covers(h) {
			continue
		}
		d := p.deletionOf(h)
		if d == nil || !p.isChosen(d) || !d.isReplaced() || !p.existedThen(d) {
			continue
		}
		c := &SwappedClaim{KeyHistory: h, deletion: d, OldVolume: p.volumeOf(h, cmp.Or(d.lastChoice().known, d.end))}
		c.NewVolume = p.volumeOf(h, cmp.Or(h.lastReadable(), d.end))
		isGivenUp := h.Last().Deleted && !p.wasAnnounced(h)
		if c.OldVolume != "" && c.OldVolume != c.NewVolume && !isGivenUp {
			c.fault = p.faultOfSwap(c)
			all = append(all, c)
		}
	}
	return all
}

// wasAnnounced says whether an undo has deleted the last object of a history.
func (p *planner) wasAnnounced(h *KeyHistory) bool {
	o, err := p.Load(h, h.lastReadable())
	return err == nil && slices.ContainsFunc(fields.Entries(o), func(e fields.Entry) bool { return strings.HasPrefix(e.Manager, Announcer) })
}

// faultOfSwap says why a PVC can't get its old PV back, or nothing. An interrupted swap may have reserved that PV.
func (p *planner) faultOfSwap(c *SwappedClaim) string {
	volume, err := p.existing.load(PVs + "/" + c.OldVolume)
	ref := func(field string) string { return Text(volume, "spec", "claimRef", field) }
	isOwn := ref("namespace") == c.Object.Namespace && ref("name") == c.Object.Name
	switch {
	case p.isExcluded(c.deletion):
		return "it is excluded"
	case err != nil:
		return err.Error()
	case volume == nil || volume.GetDeletionTimestamp() != nil:
		return "its old PV " + c.OldVolume + " no longer exists"
	case !IsRetained(volume):
		return "its old PV " + c.OldVolume + " is not retained"
	case !isOwn || !slices.Contains([]string{"", string(c.deletion.lastChoice().known.uid)}, ref("uid")):
		return "somebody has released or claimed its old PV " + c.OldVolume + " since"
	}
	return ""
}

// addToSwap adds a workload if it uses one of the swap's PVCs, or if an interrupted swap has stopped it.
func (p *planner) addToSwap(swap *DiskSwap, h *KeyHistory, replaced []*SwappedClaim) {
	e := p.edgesAt(h, h.lastReadable())
	uses := func(c *SwappedClaim) bool { return e.has(c.ID()) }
	staysDeleted := h.Last().Deleted && p.selected[h] == nil
	getsOldDisk := slices.ContainsFunc(swap.Claims, uses)
	isAffected := getsOldDisk || p.wasStopped(h)
	if e.hasEnded || staysDeleted || !isAffected {
		return
	}
	o, err := p.Load(h, h.lastReadable())
	if err != nil {
		swap.Obstacles = append(swap.Obstacles, err.Error())
		return
	}
	for _, c := range replaced {
		// The user may give up an interrupted swap while the workload can still start on its new PVCs.
		isGivenUp := !getsOldDisk && p.isExcluded(c.deletion) && !c.hasLostNewClaim()
		if c.fault != "" && uses(c) && !isGivenUp {
			swap.Obstacles = append(swap.Obstacles, fmt.Sprintf("%s also uses %s, which can't be swapped, because %s", h.Name(), c.Name(), c.fault))
		}
	}
	owner := metav1.GetControllerOfNoCopy(o)
	p.addSecrets(swap, h, owner)
	switch {
	case h.Last().Deleted: // the plan restores it after the swap
		return
	case !h.mayBeScaled():
		swap.Obstacles = append(swap.Obstacles, h.Name()+" uses a new disk, and can't be stopped by scaling it")
	case owner != nil:
		swap.Operators = append(swap.Operators, fmt.Sprintf("the operator of the %s %s", owner.Kind, owner.Name))
	}
	swap.Workloads = append(swap.Workloads, h)
}

// wasStopped says whether an interrupted swap for these incidents has stopped a workload.
func (p *planner) wasStopped(h *KeyHistory) bool {
	o, err := p.Load(h, h.Last())
	if err != nil || SwapRecordOf(o) == nil {
		return false
	}
	for name := range SwapRecordOf(o).Volumes {
		if p.covers(ID{PVCs, h.Object.Namespace, name}.absent()) {
			return true
		}
	}
	return false
}

// addSecrets adds the Secrets that were replaced with a workload's disks, because the old data know the old password.
// An operator may keep a password that the Pods don't read. owner is the workload's controller, and may be nil.
func (p *planner) addSecrets(swap *DiskSwap, workload *KeyHistory, owner *metav1.OwnerReference) {
	for _, h := range p.contentsByResource(workload.Object.Namespace, Secrets) {
		d := p.selected[h]
		if d == nil || !d.existsAgain() || slices.Contains(swap.Secrets, h) {
			continue
		}
		isOwners := owner != nil && slices.Contains(h.Last().owners, owner.UID)
		isRead := p.edgesAt(workload, workload.lastReadable()).has(h.ID())
		if (isRead || isOwners) && !p.hasOldContent(h, h.at(h.Then), h.Last()) {
			swap.Secrets = append(swap.Secrets, h)
		}
	}
}

// checkPodsOfSwap finds the Pods that use a new disk, and that stopping the workloads would not end. Even a
// Pod that has finished keeps a PVC from being deleted.
func (p *planner) checkPodsOfSwap(swap *DiskSwap) {
	for _, h := range p.existing.all {
		if !h.Is(Pods) || !h.isMadeByWorkload(h.Last()) {
			continue
		}
		e := p.edgesAt(h, h.Last())
		if !slices.ContainsFunc(swap.Claims, func(c *SwappedClaim) bool { return e.has(c.ID()) }) {
			continue
		}
		pod, _ := p.Load(h, h.Last()) // edgesAt has read it
		owner := metav1.GetControllerOfNoCopy(pod)
		if len(swap.Workloads) == 0 || !slices.Contains([]string{"ReplicaSet", "StatefulSet", "ReplicationController"}, owner.Kind) {
			swap.Obstacles = append(swap.Obstacles, fmt.Sprintf("%s uses a new disk, and belongs to the %s %s", h.Name(), owner.Kind, owner.Name))
		}
	}
}

func (p *planner) findReaders(swap *DiskSwap) {
	for _, h := range p.existing.all {
		if !h.Is("deployments.apps", StatefulSets, "daemonsets.apps") || slices.Contains(swap.Workloads, h) {
			continue
		}
		if slices.ContainsFunc(swap.Secrets, func(secret *KeyHistory) bool { return p.edgesAt(h, h.Last()).has(secret.ID()) }) {
			swap.Readers = append(swap.Readers, h)
		}
	}
}

// withoutNewClaims returns a copy in which the histories of some PVCs end with the deletions that are undone.
func (objects *Objects) withoutNewClaims(claims []*SwappedClaim) *Objects {
	shorter := *objects
	shorter.Histories = maps.Clone(objects.Histories)
	shorter.Related = maps.Clone(objects.Related)
	for _, c := range claims {
		h := *c.KeyHistory
		h.Versions = h.Versions[:slices.Index(h.Versions, c.deletion.end)+1]
		shorter.Histories[h.Key] = &h
		delete(shorter.Related, h.Key)
	}
	return &shorter
}

// includes says whether the swap puts the old content of a Secret back. The swap may be nil.
func (swap *DiskSwap) includes(h *KeyHistory) bool {
	return swap != nil && slices.Contains(swap.Secrets, h)
}

// noteDiskSwap says in the steps what the swap does, and stops the plan unless the user has agreed.
func (p *planner) noteDiskSwap() {
	swap := p.plan.DiskSwap
	if swap == nil {
		return
	}
	for _, h := range swap.Workloads {
		if s := p.steps[h.ID()]; s.takesEffect() && slices.Contains(s.Changes, specReplicas.String()) {
			swap.Obstacles = append(swap.Obstacles, "the plan also changes the replicas of "+h.Name())
		}
	}
	for _, h := range swap.Secrets {
		p.stepFor(h).Note("its new content is kept in the Secret " + CopyName(h))
	}
	for _, c := range swap.Claims {
		s := p.stepFor(c.KeyHistory)
		s.ReplacesClaim = true
		s.Note("in place of the new PVC")
		if c.NewVolume != "" {
			s.Note("all that was written since the mistake stays on the PV " + c.NewVolume + ", which is retained")
		}
		if !s.IsOpen() {
			swap.Obstacles = append(swap.Obstacles, s.Name()+" can't be restored")
		}
		if p.plan.AsksToSwap() {
			s.Question = AboutDisks
		}
	}
}

// CopyName returns the name of the Secret in which a swap keeps the new content of a Secret.
func CopyName(secret *KeyHistory) string {
	const longest = 200 // a name may have 253 characters
	name := secret.Object.Name
	return fmt.Sprintf("%s-before-undo-%d", strings.TrimRight(name[:min(len(name), longest)], ".-"), secret.Last().Revision)
}

// AsksToSwap says whether the plan stops until the user has decided on the disks.
func (p *Plan) AsksToSwap() bool {
	swap := p.DiskSwap
	if swap == nil {
		return false
	}
	return !p.planner.SwapsDisks || len(swap.Obstacles) > 0 || (len(swap.Operators) > 0 && !p.planner.AssumesStopped)
}

// Kept returns the objects that the user excludes in order to keep the new disks.
func (swap *DiskSwap) Kept() []*KeyHistory {
	all := slices.Clone(swap.Secrets)
	for _, c := range swap.Claims {
		all = append(all, c.KeyHistory)
	}
	return all
}

// StepsToSwap says how a person can do the swap.
func (p *Plan) StepsToSwap() []string {
	c := &p.planner.Commands
	var volumes, deletions []string
	scope := p.planner.Scope
	scope.SwapsDisks = false
	scope.Include = slices.Clone(scope.Include)
	for _, claim := range p.DiskSwap.Claims {
		if claim.NewVolume != "" {
			volumes = append(volumes, claim.NewVolume)
		}
		deletions = append(deletions, "    "+c.Kubectl("delete %s -n %s", cmdline.Quote(claim.Name()), cmdline.Quote(claim.Object.Namespace)))
	}
	for _, h := range p.DiskSwap.Kept() {
		scope.Include = append(scope.Include, h.target())
	}
	lines := []string{"To put the old disks back yourself, first stop all Pods that use the new disks, and whatever would start them again."}
	if len(p.DiskSwap.Secrets) > 0 {
		lines = append(lines, "Save a copy of the new Secrets, because the last command overwrites them.")
	}
	lines = append(lines, "Then run these commands, and start the Pods again:")
	if len(volumes) > 0 {
		lines = append(lines, "    "+c.Retain(volumes...))
	}
	return slices.Concat(lines, deletions, []string{"    " + c.undo(scope, "--apply")})
}

// StepsAfterSwap returns the commands that restart the Pods which still have a new password.
func (p *Plan) StepsAfterSwap() (lines []string) {
	for _, h := range p.DiskSwap.Readers {
		lines = append(lines, p.planner.Commands.Kubectl("rollout restart %s -n %s", cmdline.Quote(h.Name()), cmdline.Quote(h.Object.Namespace)))
	}
	return lines
}
