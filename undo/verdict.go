// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/undo/fields"
)

// # The verdict
//
// An undo succeeds only if no workload in its scope lacks a disk, a Secret or a ConfigMap that it had and requires, and
// if none of those was replaced by one with another disk or other content. Judge decides that by comparing the past
// with the state after the plan. It does not ask why the planner has skipped an object, so a rule that skips too much
// ends in a failure, and not in a database on an empty disk.
//
// An ordinary undo must pass. So optional references and excluded objects never count. Content that was edited in place
// counts only if the command covers its object, and if no program has renewed it. Otherwise a note names the change.

// verdict is the work on one.
type verdict struct {
	*planner
	judged map[ID]bool
	// changed and absent name the objects that only get a note.
	changed, absent []string
}

// Judge marks the objects that fail the verdict as unmet, and adds steps for those that have none. An open step counts
// as done, so a preview, a dry run and the real run get the same verdict. Judge returns notes on what does not count.
func (p *Plan) Judge() (notes []string) {
	v := &verdict{planner: p.planner, judged: map[ID]bool{}}
	for _, s := range v.subjects() {
		step := v.steps[s.ID()]
		e := v.edgesAfter(s.KeyHistory, step)
		if e == nil || (v.Manager != "" && !step.takesEffect()) {
			continue
		}
		for _, n := range v.needsOf(s, e) {
			v.judgeNeed(s, n)
		}
	}
	// The Pods that use a PVC may be an operator's, or may not have been made yet.
	for _, h := range v.histories {
		if d := v.selected[h]; d != nil && h.Is(PVCs) && !v.judged[h.ID()] {
			v.judgeClaim(d)
		}
	}
	v.judgeClosed()
	v.judgeChosen()
	if len(v.changed) > 0 {
		notes = append(notes, "These objects, which the workloads read, have changed since and stay as they are: "+Few(v.changed))
	}
	if len(v.absent) > 0 {
		notes = append(notes, "warning: the workloads also need these objects, which were missing before the mistake: "+Few(v.absent))
	}
	return notes
}

func (v *verdict) judgeNeed(s subject, n need) {
	counts := slices.Contains([]string{Secrets, ConfigMaps, PVCs}, n.Resource) && !n.isOptional
	if !counts || v.judged[n.ID] || v.Excludes(n.absent()) {
		return
	}
	h, had := v.had(s, n)
	end := v.endOf(h, had)
	switch {
	case end != nil && v.isExcluded(end):
	case end != nil && v.standsBy(s, n) && !v.isInPeriod(end):
	case v.PresentIsUnknown && !v.steps[n.ID].takesEffect():
	case v.SecretsAreClosed && n.Resource == Secrets: // see judgeClosed
	case had == nil && v.standsBy(s, n):
	case had == nil:
		v.judgeWithoutPast(s, n.ID)
	default:
		v.judged[n.ID] = true
		v.judgeObject(s, h, had)
	}
}

// judgeWithoutPast looks at a needed object of which the plan has no old version. If the history is complete, that
// object was neither deleted nor replaced.
func (v *verdict) judgeWithoutPast(s subject, id ID) {
	if !v.hasRead(id.Resource, id.Namespace) {
		return
	}
	v.judged[id] = true
	now := v.existing.byID[id]
	since := v.revisionOf(s)
	isShort := v.PastIsShort[id.Resource]
	switch {
	case v.steps[id].takesEffect():
	case now == nil && isShort:
		v.fail(id.absent(), s.Name()+" needs it, but it does not exist, and the history can't tell whether it did")
	case now == nil && id.Resource == PVCs && s.Is(StatefulSets): // its replica had not started yet
	case now == nil:
		v.absent = append(v.absent, id.absent().Where())
	case now.Last().Created > since && isShort:
		v.fail(now, s.Name()+" needs it, but it was created later, and the history can't tell what it has replaced")
	case now.Last().Revision > since && now.Last().Created <= since && id.Resource != PVCs:
		v.changed = append(v.changed, now.Where())
	}
}

// revisionOf returns the revision at which a subject had what it is to get back.
func (p *planner) revisionOf(s subject) int64 {
	if p.usesPoint(s) {
		return cmp.Or(s.Then, p.Point.Revision)
	}
	return s.deletion.began - 1
}

// judgeObject compares an object that a subject had with the one that has its name after the plan.
func (v *verdict) judgeObject(s subject, h *KeyHistory, had *Version) {
	step := v.steps[h.ID()]
	now := v.existing.byID[h.ID()]
	isRestored := now == nil && step != nil && step.Action == Create && (step.takesEffect() || step.IsOnlyUnprinted)
	isMissing := now == nil || now.IsPending() || (step.takesEffect() && step.Action == Prune)
	switch {
	case now == nil && step != nil && step.Result == Existed: // it has appeared meanwhile, and was compared then
	case step != nil && (step.Result == Failed || step.Trouble):
		v.fail(h, s.Name()+" needs it")
	case isMissing && !isRestored:
		v.fail(h, s.Name()+" needs it, but it is not restored")
	case h.Is(PVCs):
		v.judgeDisk(h, had)
	case isRestored:
		if !slices.Contains(v.endOf(h, had).own, step.Base) && !v.hasOldContent(h, had, step.Base) {
			v.fail(h, fmt.Sprintf("%s needs it, but it comes back with the content of a later object with its name. "+
				"To restore the earlier one, pass --include %s", s.Name(), h.Name()))
		}
	default:
		v.judgeContent(s, h, had, now)
	}
}

// judgeContent looks at a Secret or a ConfigMap that exists.
func (v *verdict) judgeContent(s subject, h *KeyHistory, had *Version, now *KeyHistory) {
	after, err := v.Load(now, now.Last())
	if step := v.steps[h.ID()]; step.takesEffect() && step.Action == Revert {
		after, err = step.Wanted()
	}
	isComparable := err == nil && had.readable && had.Partial == now.Last().Partial
	if had == now.Last() || (isComparable && len(v.changedKeys(h, had, after)) == 0) {
		return
	}
	switch isReplaced := v.wasReplaced(h, had, now); {
	case isReplaced && !isComparable:
		v.fail(h, fmt.Sprintf("%s needs it, but it was replaced, and the two objects can't be compared, because %s. "+
			"To keep the current content, pass --exclude %s", s.Name(), v.whyIncomparable(had), h.Name()))
	case isReplaced:
		v.fail(h, fmt.Sprintf("%s needs it, but it was replaced, and the new object has other content. %s", s.Name(), v.adviseOnContent(h, had)))
	case err == nil && v.coversEdit(h, had) && v.wasEditedByTool(h, had, after):
		v.fail(h, fmt.Sprintf("%s needs it, but its changed content is not reverted. %s", s.Name(), v.adviseOnContent(h, had)))
	default:
		v.changed = append(v.changed, h.Where())
	}
}

func (v *verdict) whyIncomparable(had *Version) string {
	switch {
	case had.Withheld:
		return v.lost()
	case had.readable && v.Manifests && !v.Reveal:
		return "one of them is masked without --reveal"
	}
	return "one of them can't be read"
}

// wasReplaced says whether another object has taken the name of a version's object. One that began with the old
// content, as after an earlier undo, continues the old object.
func (v *verdict) wasReplaced(h *KeyHistory, had *Version, now *KeyHistory) bool {
	end := v.endOf(h, had)
	if end == nil || (had.readable && had.uid == now.Last().uid) {
		return false
	}
	isLoaded := now == h || !now.Last().Partial
	return !isLoaded || !slices.ContainsFunc(now.present(), func(successor *Version) bool {
		return v.hasOldContent(h, had, successor) || v.hasOldContent(h, end.lastChoice().known, successor)
	})
}

// hasOldContent says whether two versions, of which the first may be nil, are known to have the same data.
func (p *planner) hasOldContent(h *KeyHistory, old, other *Version) bool {
	if old == nil || other == nil || !old.readable || !other.readable || old.Partial != other.Partial {
		return false
	}
	o, err := p.Load(h, other)
	return err == nil && len(p.changedKeys(h, old, o)) == 0
}

// dataFields are those of a Secret or a ConfigMap that its Pods see.
var dataFields = []string{"data", "binaryData"}

// changedKeys returns the keys in which an object differs from an old version. If that can't be read, all may differ.
func (p *planner) changedKeys(h *KeyHistory, old *Version, after *unstructured.Unstructured) (keys []fields.Path) {
	before, err := p.Load(h, old)
	if err != nil {
		before = &unstructured.Unstructured{}
	} else if Text(before, "type") == accountToken { // Kubernetes writes its data
		return nil
	}
	for _, field := range dataFields {
		was, _ := before.Object[field].(map[string]any)
		is, _ := after.Object[field].(map[string]any)
		both := map[string]any{}
		maps.Copy(both, was)
		maps.Copy(both, is)
		for key := range both {
			if was[key] != is[key] {
				keys = append(keys, fields.Path{"f:" + field, "f:" + key})
			}
		}
	}
	return keys
}

// coversEdit says whether the command's selection has the edits of an object since an old version. undelete selects
// only deletions, and --by only the writes of one manager.
func (v *verdict) coversEdit(h *KeyHistory, old *Version) bool {
	if h.Until != 0 && (h.at(h.Until) == old || v.hasOldContent(h, old, h.at(h.Until))) {
		return false
	}
	return v.Reverts && v.Manager == "" && v.covers(h) && v.passes(h)
}

// wasEditedByTool says whether a person or a deployment tool has changed a key, and not a program that renews it. The
// removal of a key has no manager, so the key's old manager counts then.
func (v *verdict) wasEditedByTool(h *KeyHistory, old *Version, after *unstructured.Unstructured) bool {
	var was []fields.Entry
	if before, err := v.Load(h, old); err == nil {
		was = fields.Entries(before)
	}
	is := fields.Entries(after)
	return slices.ContainsFunc(v.changedKeys(h, old, after), func(key fields.Path) bool {
		owners := fields.Owners(is, key)
		if len(owners) == 0 {
			owners = fields.Owners(was, key)
		}
		return slices.ContainsFunc(owners, func(e fields.Entry) bool { return v.isTool(h, e) })
	})
}

// adviseOnContent says how to get the content of an old version, or to keep the present one.
func (v *verdict) adviseOnContent(h *KeyHistory, old *Version) string {
	keep := "To keep the current content, pass --exclude " + h.Name()
	revision := h.after(old.Revision).Revision - 1
	switch {
	case v.Reverts && v.Manager == "" && v.covers(h) && !v.wants(h):
		return "To restore the old content, pass --include " + h.Name() + ". " + keep
	case h.Last().Assumed: // revert needs the present
		return fmt.Sprintf(`To see the old values, run "%s -o yaml". %s`, v.Commands.Get(h.Name(), h.Object.Namespace, revision), keep)
	}
	one := Scope{Reverts: true, Targets: []Target{h.target()}, Namespace: h.Object.Namespace}
	return fmt.Sprintf(`To preview restoring the old values, run "%s". %s`, v.Commands.Preview(one, revision, h.Last().Revision), keep)
}

// judgeClaim looks at a deleted PVC that no workload of the scope names. It counts if a PVC has its name after the
// plan.
func (v *verdict) judgeClaim(d *deletion) {
	had := d.lastChoice().known
	step := v.steps[d.ID()]
	isRestored := step.takesEffect() && step.Action == Create
	isReplaced := v.existing.byID[d.ID()] != nil && !d.IsPending() && (!v.isYounger(d) || v.isAskedFor(d))
	if pvc, err := v.Load(d.KeyHistory, cmp.Or(had, d.Last())); err != nil || isEphemeral(pvc) {
		return // its step reports the error
	}
	if isRestored || isReplaced {
		v.judgeDisk(d.KeyHistory, had)
	}
}

// volumeOf returns the PV of a PVC's version. If the PVC was bound only later, that PV has its data.
func (p *planner) volumeOf(h *KeyHistory, v *Version) string {
	if end := p.endOf(h, v); end != nil {
		v = cmp.Or(end.before(math.MaxInt64).known, v)
	}
	pvc, _ := p.Load(h, v) // Text takes nil, and the step reports the error
	return Text(pvc, "spec", "volumeName")
}

// judgeDisk wants the PVC that has a name after the plan to have the PV of an old version.
func (v *verdict) judgeDisk(h *KeyHistory, had *Version) {
	end := v.endOf(h, had)
	was := v.volumeOf(h, had)
	if end == nil || was == "" {
		return
	}
	is := ""
	if now := v.existing.byID[h.ID()]; now != nil {
		is = v.volumeOf(now, now.Last())
	}
	step := v.steps[h.ID()]
	// A creation reserves the old PV, also for a PVC that has been recreated and is still waiting for a volume.
	getsVolume := step != nil && step.Action == Create && (step.takesEffect() || step.Result == Existed)
	switch {
	case is == was:
	case is != "" || !getsVolume:
		v.stepFor(h).noteVolume(was, is, end.start().Revision-1)
	default:
		if fault := v.faultOfVolume(h, had, was); fault != "" {
			v.fail(h, fault)
		}
	}
}

// faultOfVolume says why a PVC can't be bound to its old PV, or nothing.
func (v *verdict) faultOfVolume(h *KeyHistory, had *Version, name string) string {
	id := ID{Resource: PVs, Name: name}
	old, _ := v.Load(h, had) // WasBound takes nil
	isHidden := v.IsConfined && !WasBound(old)
	// --apply would restore such a PV.
	isRetained := v.Manifests && slices.ContainsFunc(v.byName[PVs+"/"+name], v.wasRetained)
	if v.steps[id].takesEffect() || isRetained || isHidden || v.PresentIsUnknown || !v.hasRead(PVs, "") || v.Excludes(id.absent()) {
		return ""
	}
	now := v.existing.byID[id]
	if now == nil || now.IsPending() {
		return fmt.Sprintf("its PV %s no longer exists", name)
	}
	volume, _ := v.Load(now, now.Last()) // Text takes nil
	claim := ID{PVCs, Text(volume, "spec", "claimRef", "namespace"), Text(volume, "spec", "claimRef", "name")}
	if claim.Name != "" && claim != h.ID() {
		return fmt.Sprintf("its PV %s now belongs to the PVC %s/%s", name, claim.Namespace, claim.Name)
	}
	return ""
}

// fail marks an object as unmet. A step that is unmet without trouble has said what to do already.
func (v *verdict) fail(h *KeyHistory, reason string) {
	s := v.stepFor(h)
	if !s.Unmet || s.Trouble {
		s.Note(reason)
	}
	s.Unmet = true
}

// stepFor returns the step of an object, which the report is to name. It adds one if there is none.
func (p *planner) stepFor(h *KeyHistory) *Step {
	s := p.steps[h.ID()]
	if s == nil {
		s = &Step{KeyHistory: h, objects: p.Objects, Action: Revert, First: h.Last(), Outcome: Outcome{Result: LeftOut}}
		p.steps[h.ID()] = s
		p.plan.Steps = append(p.plan.Steps, s)
	}
	if s.Group != "" {
		s.Outcome = Outcome{Result: LeftOut}
	}
	return s
}
