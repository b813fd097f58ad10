// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"fmt"
	"math"
	"reflect"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"keelson.io/keelson/registry"
)

// # No step loses the data of a volume
//
// Each step is checked for what Kubernetes does next. It is held back if it can end in a deleted disk, unless the user
// has named the PVC or the PV:
//
//   - A deletion that the garbage collector, a namespace or a CRD passes on to a PVC or a PV.
//   - A reclaim policy other than Retain.
//   - A StatefulSet that would delete PVCs because it has fewer replicas.
//   - A custom resource that has got PVCs since the point in time. Its operator may take them away again.
//   - Any step that ends a Pod which still holds a deleted PVC.

// EndangeredDisk is a PVC that is being deleted, and whose PV will then delete the disk.
type EndangeredDisk struct {
	PVC    *KeyHistory
	Volume string
}

// IsRetained says whether a PV, which may be nil, keeps its disk.
func IsRetained(volume *unstructured.Unstructured) bool {
	return Text(volume, "spec", "persistentVolumeReclaimPolicy") == "Retain"
}

// wasRetained says whether a deleted PV has kept its disk.
func (p *planner) wasRetained(volume *deletion) bool {
	last := volume.before(math.MaxInt64).known
	if last == nil {
		return false
	}
	o, err := p.Load(volume.KeyHistory, last)
	return err == nil && IsRetained(o)
}

// disk is a PVC, or a PV.
type disk struct {
	*KeyHistory
	volume string
	// isEphemeral says that a PVC lives only as long as one Pod.
	isEphemeral bool
}

func (d *disk) String() string {
	if d.Is(PVs) {
		return "the PV " + d.Object.Name
	}
	return fmt.Sprintf("the PVC %s/%s", d.Object.Namespace, d.Object.Name)
}

// disks are the PVCs and PVs that exist, and that the user has not named.
type disks struct {
	*planner
	pvcs []*disk
	// below has the disks that go with an object, and held the deleted PVCs that a Pod of an object still holds.
	below, held map[types.UID][]*disk
}

// guardDisks holds back the steps that could delete a disk, and finds the disks that are about to go.
func (p *planner) guardDisks() {
	d := &disks{planner: p, below: map[types.UID][]*disk{}, held: map[types.UID][]*disk{}}
	unchecked := d.read()
	for _, s := range p.plan.Open() {
		// A StatefulSet may delete PVCs that have outlived it.
		isNewStatefulSet := s.Action == Create && s.Is(StatefulSets) && s.Last().Deleted
		if s.Action == Create && !isNewStatefulSet {
			continue
		}
		risk, err := d.dataLossRisk(s)
		if err == nil {
			err = unchecked
		}
		if err != nil {
			s.Fail("can't check whether this step would delete the data of a PVC: " + err.Error())
		} else if risk != "" {
			s.holdBack(risk)
		}
	}
}

// read finds the disks, and what each depends on.
func (d *disks) read() error {
	for _, h := range d.existing.all {
		isOwnedVolume := h.Is(PVs) && len(h.Last().owners) > 0
		if !h.Is(PVCs) && !isOwnedVolume {
			continue
		}
		o, err := d.Load(h, h.Last())
		if err != nil {
			return err
		}
		if IsRetained(o) {
			continue
		}
		one := &disk{KeyHistory: h, volume: h.Object.Name}
		if h.Is(PVCs) {
			one.volume = Text(o, "spec", "volumeName")
			one.isEphemeral = isEphemeral(o)
		}
		if err := d.add(one); err != nil {
			return err
		}
	}
	return nil
}

// add notes a disk below its ancestors, and a deleted PVC also below the Pods that hold it and their ancestors.
func (d *disks) add(one *disk) error {
	isEndangered, err := d.isEndangered(one)
	if err != nil {
		return err
	}
	if isEndangered && d.Histories[one.Key] != nil {
		d.plan.EndangeredDisks = append(d.plan.EndangeredDisks, EndangeredDisk{one.KeyHistory, one.volume})
	}
	if d.names(one.KeyHistory) || d.names(&KeyHistory{Object: registry.Key{Resource: PVs, Name: one.volume}}) {
		return nil
	}
	if one.Is(PVCs) {
		d.pvcs = append(d.pvcs, one)
	}
	for _, uid := range d.existing.ancestors(one.KeyHistory) {
		d.below[uid] = append(d.below[uid], one)
	}
	if !isEndangered {
		return nil
	}
	for _, h := range d.existing.all {
		if h.Object.Namespace != one.Object.Namespace || !h.Is(Pods) {
			continue
		}
		pod, err := d.Load(h, h.Last())
		if err != nil {
			return err
		}
		if edgesOf(h, pod).has(one.ID()) {
			for _, uid := range append(d.existing.ancestors(h), h.Last().uid) {
				d.held[uid] = append(d.held[uid], one)
			}
		}
	}
	return nil
}

// isEndangered says whether a PVC is being deleted, and its disk goes with it.
func (d *disks) isEndangered(one *disk) (bool, error) {
	if !one.Is(PVCs) || !one.IsPending() {
		return false, nil
	}
	volume, err := d.existing.load(PVs + "/" + one.volume)
	return volume != nil && !IsRetained(volume), err
}

// isEphemeral says whether a PVC lives only as long as one Pod.
func isEphemeral(pvc *unstructured.Unstructured) bool {
	owner := metav1.GetControllerOfNoCopy(pvc)
	return owner != nil && KindOf(*owner) == podKind
}

// dataLossRisk says how a step could end in a deleted disk, or nothing.
func (d *disks) dataLossRisk(s *Step) (string, error) {
	uid := s.Last().uid
	hasDisks := len(d.held[uid])+len(d.below[uid]) > 0
	if !hasDisks && !s.Is(PVs, StatefulSets) {
		return "", nil
	}
	target, err := s.Wanted()
	if err != nil {
		return "", err
	}
	var now *unstructured.Unstructured
	if s.Action != Create {
		if now, err = s.Now(); err != nil {
			return "", err
		}
	}
	changesSpec := s.Action == Revert && !reflect.DeepEqual(now.Object["spec"], target.Object["spec"])
	changesPods := changesSpec && !s.Is(Pods, Namespaces, CRDs)
	endsPods := s.Action == Prune || changesPods
	if held := d.held[uid]; len(held) > 0 && endsPods {
		return fmt.Sprintf("this step may stop a Pod that is all that keeps %s from being deleted. First save the disk by running: %s",
			held[0], d.Commands.Retain(held[0].volume)), nil
	}
	var lost []*disk
	switch {
	case s.Action == Prune:
		lost = d.below[uid]
	case s.Is(PVs) && IsRetained(now) && !IsRetained(target) && !d.names(s.KeyHistory):
		lost = []*disk{{KeyHistory: s.KeyHistory}}
	case s.Is(StatefulSets):
		lost = slices.DeleteFunc(slices.Clone(d.pvcs), func(pvc *disk) bool { return !scalesAway(target, pvc.ID()) })
	case endsPods && s.IsCustom():
		lost = slices.DeleteFunc(slices.Clone(d.below[uid]), func(one *disk) bool { return one.isOlder() || one.isEphemeral })
	}
	if len(lost) == 0 {
		return "", nil
	}
	more := ""
	if len(lost) > 1 {
		more = fmt.Sprintf(" and %d more", len(lost)-1)
	}
	return fmt.Sprintf("this step could delete the data of %s%s. To accept that, pass --include %s", lost[0], more, lost[0].Name()), nil
}

// isOlder says whether the object that exists now existed at the point in time. That needs no old version, which
// the history may have lost.
func (h *KeyHistory) isOlder() bool {
	created := h.Last().Created
	return created != 0 && created <= h.Then
}

// scalesAway says whether a StatefulSet deletes a PVC, because the PVC's Pod is not among its replicas.
func scalesAway(set *unstructured.Unstructured, pvc ID) bool {
	return Text(set, "spec", "persistentVolumeClaimRetentionPolicy", "whenScaled") == "Delete" && claimsOf(set).isSpare(pvc)
}

// guardAdopted holds back the deletion of a new owner that would take an older object with it.
func (p *planner) guardAdopted() {
	pruned := map[types.UID]*Step{}
	hasOpenStep := map[*KeyHistory]bool{}
	for _, s := range p.plan.Open() {
		if s.Action == Prune {
			pruned[s.Last().uid] = s
		}
		hasOpenStep[s.KeyHistory] = true
	}
	for _, h := range p.histories {
		if !h.isOlder() || hasOpenStep[h] {
			continue
		}
		for _, uid := range h.Last().owners {
			if owner := pruned[uid]; owner != nil {
				owner.holdBack(fmt.Sprintf("it has adopted the older %s, which would be deleted with it. "+
					"To undo the adoption, pass --include %[1]s", h.Name()))
			}
		}
	}
}
