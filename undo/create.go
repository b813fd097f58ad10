// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"keelson.io/keelson/registry/object/manifest"
	"keelson.io/keelson/undo/fields"
	"keelson.io/keelson/undo/nature"
)

// Undeleter is the field manager of an object from its creation until it has its old managers again.
const Undeleter = "keelsonctl-undelete"

// IsUndeleter says whether a field manager is Undeleter, with or without the name of an undo.
func IsUndeleter(manager string) bool { return strings.HasPrefix(manager, Undeleter) }

// IsUnfinished says whether an earlier command has created an object, and was interrupted.
func IsUnfinished(live *unstructured.Unstructured) bool {
	return slices.ContainsFunc(fields.Entries(live), func(e fields.Entry) bool { return IsUndeleter(e.Manager) })
}

// creation is the work on the step of a deleted object.
type creation struct {
	*deletion
	step *Step
	// choice has the version that comes back, and object its content. That is nil if it is lost or err is set.
	choice
	object *unstructured.Unstructured
	err    error
	nature nature.Nature
	// reason is why the object itself says that it should not come back.
	reason manifest.Reason
	// later names the declared fields that were changed between the point in time and the deletion.
	later string
	// scaled is set if the replicas are the last ones, and not those of the point in time.
	scaled *scaling
}

// planCreations adds the steps of the deleted objects, in the order in which they are created.
func (p *planner) planCreations() {
	for _, h := range p.histories {
		s := p.planCreation(p.selected[h])
		if s == nil || s.Result == LeftOut {
			continue
		}
		for _, d := range p.selectNeeded(s) {
			p.planNeeded(d)
		}
	}
	p.restoredUIDs = map[types.UID]bool{}
	for _, h := range p.histories {
		s := p.creations[h]
		if s == nil || !p.belongsInPlan(s) {
			continue
		}
		p.plan.Steps = append(p.plan.Steps, s)
		if s.IsOpen() {
			p.restoredUIDs[s.Base.uid] = true
		}
	}
	slices.SortStableFunc(p.plan.Steps, func(a, b *Step) int { return cmp.Compare(a.Stage, b.Stage) })
}

// belongsInPlan says whether a creation belongs in the plan. revert changes an object that exists again, and has
// nothing to say about the Pods that have come and gone.
func (p *planner) belongsInPlan(s *Step) bool {
	d := p.selected[s.KeyHistory]
	isYounger := p.isYounger(d)
	switch {
	case isYounger && d.existsAgain() && s.Result == LeftOut:
		return false
	case !p.Reverts:
		return true
	case d.existsAgain():
		isToFinish := s.IsOpen() && p.isUnfinished(s.KeyHistory)
		return isToFinish || s.Pending != nil
	}
	return !isYounger || s.Group == ""
}

// planCreation returns the step that undoes a deletion, or nil if the plan does not look at it. Owners can form a
// cycle, so the step may still be in the making.
func (p *planner) planCreation(d *deletion) *Step {
	if d == nil || p.selected[d.KeyHistory] == nil {
		return nil
	}
	if p.creations[d.KeyHistory] == nil {
		p.creations[d.KeyHistory] = &Step{KeyHistory: d.KeyHistory, objects: p.Objects, needed: p.needed[d.KeyHistory]}
		p.decideCreation(p.selected[d.KeyHistory])
	}
	return p.creations[d.KeyHistory]
}

// planNeeded is planCreation for an object that another one needs, and that must not be left out.
func (p *planner) planNeeded(d *deletion) {
	if s := p.planCreation(d); s.Result == LeftOut {
		*s = Step{KeyHistory: d.KeyHistory, objects: p.Objects, needed: true}
		p.decideCreation(d)
	}
}

func (p *planner) decideCreation(d *deletion) {
	s := p.creations[d.KeyHistory]
	s.First = d.start()
	s.End = d.end
	s.Asked = p.isAskedFor(d) && p.wants(d.KeyHistory)
	s.Stage = p.stageOf(d.KeyHistory)
	c := &creation{deletion: d, step: s}
	p.chooseVersion(c)
	if c.object != nil {
		s.Rolling = isRolling(d.KeyHistory, c.object)
		if d.Is(PVCs) {
			s.volume = Text(c.object, "spec", "volumeName")
		}
		p.orderByOwners(c)
		p.orderByInnerOwners(c)
	}
	isNameTaken := d.existsAgain() && !d.IsPending()
	if isNameTaken && p.Manifests {
		s.Result = Existed
		return
	}
	if why := p.whyNotCreated(c); why != (skip{}) {
		s.leaveOut(why)
		return
	}
	switch {
	case d.IsPending():
		p.failAsPending(s, d.KeyHistory)
	case p.Related[d.Key] != nil && p.Related[d.Key].IsPending(): // which a snapshot does not tell
		p.failAsPending(s, p.Related[d.Key])
	case isNameTaken && c.known == nil:
		reason := "it exists, but can't be compared with the deleted object, because " + p.lost()
		s.Outcome = Outcome{Result: Existed, Reason: reason, Unmet: true, Trouble: true}
	case c.known == nil:
		s.Fail(p.lost())
	case c.err != nil:
		s.Fail(c.err.Error())
	case slices.ContainsFunc(serverNamespaces(d.KeyHistory, c.object), p.isEnding):
		s.Fail("the namespace of its server is still being deleted, and restoring this object without its server could block that " +
			"deletion. Run the command again when the namespace is gone")
	default:
		p.noteVersion(c)
		p.wakeCreated(c)
	}
}

// choices returns the version of the point in time, and the last one before the deletion. They are equal if there is no
// such point. They are also for a program's record, which comes back as it was last because the world has moved on.
func (p *planner) choices(d *deletion) (then, last choice) {
	began := d.began
	if p.Chosen != nil && d.Is(Secrets, ConfigMaps) { // a key that was renewed while its namespace was ending is in use
		began = d.start().Revision
	}
	last = d.before(began)
	if !p.existedThen(d) {
		return last, last
	}
	then = d.before(min(began, d.Then+1))
	if p.isProgramsRecord(d.KeyHistory, last.known) && p.isProgramsRecord(d.KeyHistory, cmp.Or(then.known, last.known)) {
		return last, last
	}
	return then, last
}

// isProgramsRecord says whether a version holds what only a program knows. A workload of a controller does not: it must
// fit its owner.
func (p *planner) isProgramsRecord(h *KeyHistory, v *Version) bool {
	n := p.natureAt(h, v)
	holdsData := h.IsCustom() || h.Is(Secrets, ConfigMaps)
	isKeptData := n == nature.Derived && holdsData
	return n == nature.Record || n == nature.Unproven || isKeptData
}

// chooseVersion gives an object the declared fields of the point in time, and the others as they were last. So it comes
// back as a revert would have left it.
func (p *planner) chooseVersion(c *creation) {
	s := c.step
	then, last := p.choices(c.deletion)
	c.choice = then
	c.nature = p.natureAt(c.KeyHistory, then.known)
	if then.known == nil {
		return
	}
	isOnlyLater := then.known.Revision > then.wanted.Revision
	if isOnlyLater {
		c.known = last.known
	}
	s.Base = c.known
	s.wanted = s.Old
	if c.object, c.err = s.Old(); c.err != nil {
		return
	}
	c.reason = manifest.LeftOut(c.object)
	// The status of a HelmRelease must fit the records of its release, which come back as they were then.
	if c.known == last.known || c.Is(HelmReleases) {
		return
	}
	final, err := p.Load(c.KeyHistory, last.known)
	if err != nil {
		return // the version of the point in time is whole without it
	}
	if ended := manifest.LeftOut(final); ended == manifest.Finished || ended == manifest.Taken {
		c.reason = ended
	}
	differ := p.compare(c.KeyHistory, c.object, final)
	// Only the last version of a PVC that was bound since leads to its data.
	wasBoundSince := c.Is(PVCs) && Text(c.object, "spec", "volumeName") != Text(final, "spec", "volumeName")
	c.scaled = differ.scaled
	isSame := len(differ.declared) == 0 && then.known == then.wanted
	if isSame || wasBoundSince {
		c.choice = last
		c.object = final
		s.Base = last.known
		return
	}
	c.later = differ.declared.Names()
	s.isEarlier = true
	hasKeptFields := len(differ.kept) > 0 || c.IsCustom()
	if hasKeptFields && c.object.GetAPIVersion() == final.GetAPIVersion() {
		s.wanted = func() (*unstructured.Unstructured, error) { return p.withKeptFields(s, last.known) }
	}
}

// withKeptFields returns the base of a step, with the fields that programs keep as they are in a later version.
func (p *planner) withKeptFields(s *Step, later *Version) (*unstructured.Unstructured, error) {
	old, err := s.Old()
	if err != nil {
		return nil, err
	}
	final, err := p.Load(s.KeyHistory, later)
	if err != nil {
		return nil, err
	}
	differ := p.compare(s.KeyHistory, old, final)
	old.Object = differ.shape.Restore(old.Object, final.Object, differ.kept)
	if status, has := final.Object["status"]; has && s.IsCustom() { // an operator may have finished a step since
		old.Object["status"] = status
	}
	return old, nil
}

// noteVersion says what the user should know about the version that comes back.
func (p *planner) noteVersion(c *creation) {
	s := c.step
	if s.Rolling && !c.existsAgain() {
		s.Note("restored with its unfinished rollout")
	}
	s.Note(origin(c.known))
	isOnlyMarked := c.wanted == c.lastChoice().wanted && c.known.deleting // Kubernetes' mark changes no content
	isLater := c.known.Revision > c.wanted.Revision && !isOnlyMarked
	isOlder := c.known.Revision < c.wanted.Revision
	switch {
	case isOlder:
		s.Reason += fmt.Sprintf(", without its later write at revision %d", c.wanted.Revision)
	case isLater:
		s.Note(fmt.Sprintf("as it was at revision %d instead of revision %d, because %s", c.known.Revision, c.wanted.Revision, p.lost()))
	}
	if isOlder || isLater {
		s.Trouble = true
		s.Unmet = true
	}
	if !c.existsAgain() {
		p.noteScaling(s, c.scaled)
	}
	if c.later != "" && !p.Reverts {
		s.Note("as it was at the point in time, without the later changes to " + c.later)
	}
}

// origin says if a version is from a backup.
func origin(v *Version) string {
	switch {
	case v.Backup == nil:
		return ""
	case v.Backup.IsWAL:
		return "from the WAL archive"
	}
	return "from the backup of " + v.Backup.Time.Local().Format(time.DateTime)
}

// orderByOwners plans the owners of an object, and puts it after them, or before.
func (p *planner) orderByOwners(c *creation) {
	s := c.step
	for _, ref := range c.object.GetOwnerReferences() {
		owner := p.planCreation(p.byUID[ref.UID])
		if owner == nil {
			continue
		}
		s.addOwner(ref.UID, owner)
		switch {
		case p.carriesRollout(c, owner):
			s.Stage = min(s.Stage, owner.Stage-1)
		case p.precedesWorkloads(c.KeyHistory) && !owner.IsCustom(): // it gets the reference afterwards
		case !p.Manifests && !comesFirst(c):
			s.Stage = max(s.Stage, owner.Stage+1)
		}
	}
}

// comesFirst says whether an object is created before its owner, and gets the reference afterwards. An operator that
// does not find its Secret or its PVC makes a new one at once, with another password or an empty volume. And other
// objects need their namespace, CRD or PV.
func comesFirst(c *creation) bool {
	hasData := c.object.Object["data"] != nil || c.object.Object["binaryData"] != nil
	isFilledConfigMap := c.Is(ConfigMaps) && hasData
	return c.Is(Secrets, PVCs, Namespaces, CRDs, PVs) || isFilledConfigMap
}

// isEnding says whether a namespace is in the plan, and is still being deleted.
func (p *planner) isEnding(namespace string) bool {
	return slices.ContainsFunc(p.byName[Namespaces+"/"+namespace], func(d *deletion) bool { return d.end == nil && p.selected[d.KeyHistory] != nil })
}

// serverNamespaces returns where the servers of an APIService or of webhooks run.
func serverNamespaces(h *KeyHistory, o *unstructured.Unstructured) (all []string) {
	switch h.Object.Group {
	case "apiregistration.k8s.io":
		all = append(all, Text(o, "spec", "service", "namespace"))
	case AdmissionGroup:
		for _, webhook := range items(o, "webhooks") {
			namespace, _, _ := unstructured.NestedString(webhook, "clientConfig", "service", "namespace")
			all = append(all, namespace)
		}
	}
	return all
}
