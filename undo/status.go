// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import "slices"

// Only the status of a custom resource may say that its initial backup was loaded long ago. If the resource comes back
// without it, the operator may load that backup over the data. No rule can know what an operator does, so where there
// is data to lose, a person chooses.

// hadStatus says whether a deleted object is a custom resource that had a status.
func (p *planner) hadStatus(d *deletion) bool {
	if !d.IsCustom() {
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
	data := map[string]string{} // by namespace
	for _, s := range p.plan.Open() {
		if s.Differences&LostStatus == 0 || !s.IsCustom() || !p.writes(s) {
			continue
		}
		if anyHas(p.RestoreStatus, s.target()) {
			s.RestoresStatus = true
			s.Differences &^= LostStatus
			s.Note("with its old status")
			continue
		}
		namespace := s.Object.Namespace
		if _, known := data[namespace]; !known {
			data[namespace] = p.dataIn(namespace)
		}
		if data[namespace] != "" && !anyHas(p.WithoutStatus, s.target()) {
			s.Question = AboutStatus
			s.Note("without its status, its operator may overwrite the data of " + data[namespace])
		}
	}
}

// writes says whether a creation is to write anything. An object that has taken the name stays as it is.
func (p *planner) writes(s *Step) bool { return s.Last().Deleted || p.wasInterrupted(s) }

// dataIn names a PVC that has data in a namespace, or will have it again. For an object without a namespace, any PVC
// counts. The result is empty if there is none.
func (p *planner) dataIn(namespace string) string {
	isNear := func(h *KeyHistory) bool {
		return h.Is(PVCs) && slices.Contains([]string{"", h.Object.Namespace}, namespace)
	}
	for _, h := range p.existing.all {
		if !isNear(h) {
			continue
		}
		if pvc, err := p.Load(h, h.Last()); err != nil || Text(pvc, "spec", "volumeName") != "" {
			return (&disk{KeyHistory: h}).String()
		}
	}
	for _, s := range p.plan.Open() {
		if isNear(s.KeyHistory) && s.volume != "" && p.mayHaveVolume(s.volume) {
			return (&disk{KeyHistory: s.KeyHistory}).String()
		}
	}
	if !p.hasRead(PVCs, namespace) {
		return "a PVC, and the existing PVCs can't be read"
	}
	return ""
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
