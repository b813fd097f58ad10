// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// Only the status of a custom resource may say that its initial backup was loaded long ago. If the resource comes back
// without it, the operator may load that backup over the data. No rule can know what an operator does, so where there
// is data to lose, a person chooses. A PVC that the graph ties to another object is not this resource's data.
//
// The deployers are known, so nobody is asked about them. Without its status, a HelmRelease upgrades at once, which can
// change a generated password. A Kustomization never gets its status: see dropOrders.

// hadStatus says whether a deleted object is a custom resource that had a status.
func (p *planner) hadStatus(d *deletion) bool {
	if !d.IsCustom() || d.IsDeployer() {
		return false
	}
	then, last := p.choices(d)
	return slices.ContainsFunc(slices.Compact([]*Version{last.known, then.known}), func(v *Version) bool {
		if v == nil {
			return false
		}
		o, err := p.Load(d.KeyHistory, v)
		return err == nil && hasProgress(d.KeyHistory, o)
	})
}

// askAboutStatus decides on the custom resources that would lose their status.
func (p *planner) askAboutStatus() {
	disks := map[string][]tiedDisk{} // by namespace
	for _, s := range p.plan.Open() {
		if s.Differences&LostStatus == 0 || !s.IsCustom() || !p.writes(s) {
			continue
		}
		isDeclined := anyHas(p.WithoutStatus, s.target())
		if anyHas(p.RestoreStatus, s.target()) || (s.Is(HelmReleases) && !isDeclined && !p.Manifests) {
			s.RestoresStatus = true
			s.Differences &^= LostStatus
			s.Note("with its old status")
			continue
		}
		if isDeclined || s.IsDeployer() {
			continue
		}
		namespace := s.Object.Namespace
		if _, known := disks[namespace]; !known {
			disks[namespace] = p.disksIn(namespace)
		}
		if data := p.dataAtRisk(s, disks[namespace]); data != "" {
			s.Question = AboutStatus
			s.Note("without its status, its operator may overwrite the data of " + data)
		}
	}
}

// writes says whether a creation is to write anything. An object that has taken the name stays as it is.
func (p *planner) writes(s *Step) bool { return s.Last().Deleted || p.isUnfinished(s.KeyHistory) }

// dataAtRisk names a PVC that the operator of a custom resource may write to, or nothing.
func (p *planner) dataAtRisk(s *Step, disks []tiedDisk) string {
	d := p.selected[s.KeyHistory]
	// The garbage collector has then removed the references that would tie a PVC to this resource.
	hasOrphaned := slices.ContainsFunc(d.own, func(v *Version) bool {
		o, err := p.Load(d.KeyHistory, v)
		return v.deleting && err == nil && slices.Contains(o.GetFinalizers(), metav1.FinalizerOrphanDependents)
	})
	for _, one := range disks {
		if hasOrphaned || !one.belongsElsewhere(s.Base) {
			return (&disk{KeyHistory: one.KeyHistory}).String()
		}
	}
	if !p.hasRead(PVCs, s.Object.Namespace) {
		return "a PVC, and the existing PVCs can't be read"
	}
	return ""
}

// tiedDisk is a bound PVC, with the objects to which the graph ties it.
type tiedDisk struct {
	*KeyHistory
	// ties are its owners, the workloads that need it, and their owners.
	ties      []types.UID
	deployers []ID
}

// belongsElsewhere says whether a PVC is tied to some object, but not to the custom resource of a version. A deployer
// that has deployed both of them tells nothing.
func (d *tiedDisk) belongsElsewhere(resource *Version) bool {
	if slices.Contains(d.ties, resource.uid) {
		return false
	}
	isShared := slices.ContainsFunc(d.deployers, func(id ID) bool { return slices.Contains(resource.Deployers(), id) })
	hasOtherDeployer := slices.ContainsFunc(d.deployers, func(id ID) bool { return id.Resource != Applications })
	return len(d.ties) > 0 || (hasOtherDeployer && !isShared)
}

// disksIn returns the PVCs that have data in a namespace, or will have it again. An empty name stands for all.
func (p *planner) disksIn(namespace string) (all []tiedDisk) {
	isNear := func(h *KeyHistory) bool {
		return h.Is(PVCs) && slices.Contains([]string{"", h.Object.Namespace}, namespace)
	}
	for _, h := range p.existing.all {
		if !isNear(h) {
			continue
		}
		if pvc, err := p.Load(h, h.Last()); err != nil || Text(pvc, "spec", "volumeName") != "" {
			all = append(all, tiedDisk{h, p.tiesOf(h), h.Last().Deployers()})
		}
	}
	for _, s := range p.plan.Open() {
		if isNear(s.KeyHistory) && s.volume != "" && p.mayHaveVolume(s.volume) {
			all = append(all, tiedDisk{s.KeyHistory, p.tiesOf(s.KeyHistory), s.Base.Deployers()})
		}
	}
	return all
}

// tiesOf returns the objects that own a PVC or need it, and the owners of those. Deleted objects count, too.
func (p *planner) tiesOf(pvc *KeyHistory) (ties []types.UID) {
	add := func(uids ...types.UID) {
		for _, uid := range uids {
			if !slices.Contains(ties, uid) {
				ties = append(ties, uid)
			}
		}
	}
	for _, v := range pvc.Versions {
		add(v.owners...)
	}
	for _, h := range p.known {
		last := h.lastReadable()
		isCandidate := h.mayStartPods() && h.Object.Namespace == pvc.Object.Namespace && last != nil
		if isCandidate && p.edgesAt(h, last).has(pvc.ID()) {
			add(last.uid)
			add(last.owners...)
		}
	}
	for i := 0; i < len(ties); i++ {
		if h := p.existing.byUID[ties[i]]; h != nil {
			add(h.Last().owners...)
		}
		if d := p.byUID[ties[i]]; d != nil {
			add(d.lastReadable().owners...)
		}
	}
	return ties
}

// mayHaveVolume says whether a PV exists or comes back, or whether that is not known.
func (p *planner) mayHaveVolume(volume string) bool {
	name := PVs + "/" + volume
	isRestored := slices.ContainsFunc(p.byName[name], func(d *deletion) bool {
		s := p.creations[d.KeyHistory]
		return s != nil && s.IsOpen()
	})
	return isRestored || p.existing.byName[name] != nil || !p.hasRead(PVs, "")
}
