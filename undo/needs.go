// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"keelson.io/keelson/undo/nature"
)

// A plan is only as good as what was read for it. The caller reads the objects that the arguments cover, and then what
// this file asks for.

// Past is what a plan needs of the past. Once that is read, the plan may need more.
type Past struct {
	// Contents are where deleted namespaces and CRDs had their objects.
	Contents []Area
	// Dependents is where deleted owners may have had theirs, or nil.
	Dependents *Area
	// Deployers are the marks of the deleted deployers. The deleted objects that have one of these are in Dependents.
	Deployers []ID
	// Needed are the objects that others need, and whose deletions have not been searched for. Claims has the
	// beginnings of the names of the StatefulSets' PVCs.
	Needed, Claims []ID
	// Workloads are the namespaces whose existing workloads belong into Objects.Related. An empty one stands for all.
	Workloads []string
	// Containers says that objects were deleted, which may need their namespaces and CRDs. Volumes says that PVCs were.
	Containers, Volumes bool
	// Missing are contents that only a backup can have.
	Missing []MissingContent
}

// Area asks for the deletions in a namespace, of a resource, or in the whole cluster if both are empty.
type Area struct {
	Namespace, Resource string
	// After is the revision after which they count, unless there is a point in time. 0 asks for the whole history.
	After int64
}

// MissingContent is the content that an object had from one revision on, and before another.
type MissingContent struct {
	*KeyHistory
	First, Before int64 // First is 0 if the creation is not known
}

// PastNeeds returns what a plan needs of the past.
func PastNeeds(objects *Objects, scope Scope) Past {
	p := newPlanner(objects, scope)
	p.selectNeeds(p.possibleEdges)
	past := Past{Containers: len(p.selected) > 0, Missing: append(p.missingContents(), p.uncompared...), Workloads: p.namespacesOfWorkloads()}
	past.Needed, past.Claims = p.unsearchedNeeds()
	for _, d := range p.selected {
		past.Volumes = past.Volumes || d.Is(PVCs)
	}
	if p.IsWide() && p.Namespace == "" { // it has all that was deleted
		return past
	}
	past.Contents = p.areasOfContents()
	if !p.IsWide() {
		past.Dependents = p.areaOfDependents()
	}
	for _, h := range p.histories {
		if d := p.selected[h]; d != nil {
			past.addDeployer(d, p.deploysAs(d))
		}
	}
	return past
}

// addDeployer asks for the objects of a deleted object with some marks. They may be anywhere in the cluster.
func (past *Past) addDeployer(d *deletion, names []ID) {
	if len(names) == 0 {
		return
	}
	past.Deployers = append(past.Deployers, names...)
	after := max(d.earliestStart()-1, 1)
	if past.Dependents != nil {
		after = min(after, past.Dependents.After)
	}
	past.Dependents = &Area{After: after}
}

// areasOfContents returns where the namespaces and CRDs that come back had their objects.
func (p *planner) areasOfContents() (areas []Area) {
	for _, t := range p.Targets {
		if t.Resource == Namespaces && t.Name != "" && p.looksInto(t.Name) {
			areas = append(areas, Area{Namespace: t.Name})
		}
	}
	var containers []*deletion
	if !p.IsWide() { // otherwise it has all that its own namespace had
		containers = slices.Clone(p.asked)
	}
	for _, h := range p.histories { // a namespace may also have gone with its owner or its deployer
		if d := p.selected[h]; d != nil && d.isContainer() && !p.covers(h) && (!p.IsWide() || d.deployer != nil) {
			containers = append(containers, d)
		}
	}
	for _, d := range containers {
		if d.Is(Namespaces) {
			areas = append(areas, Area{Namespace: d.Object.Name, After: d.emptiedAfter()})
		} else if d.Is(CRDs) {
			areas = append(areas, Area{Resource: d.Object.Name, After: d.emptiedAfter()})
		}
	}
	return areas
}

// possibleNeeds returns the objects that the subjects may need, each once.
func (p *planner) possibleNeeds(counts func(subject) bool) (all, claims []ID) {
	isListed := map[ID]bool{}
	for _, s := range p.subjects() {
		if !counts(s) {
			continue
		}
		for _, e := range p.possibleEdges(s) {
			for _, n := range e.needs {
				isClosed := n.Resource == Secrets && p.SecretsAreClosed
				if !isListed[n.ID] && !isClosed && !p.Excludes(n.absent()) {
					isListed[n.ID] = true
					all = append(all, n.ID)
				}
			}
			if e.claims != nil {
				for _, prefix := range e.claims.prefixes {
					claims = append(claims, ID{PVCs, e.claims.namespace, prefix})
				}
			}
		}
	}
	return all, claims
}

// unsearchedNeeds returns Past.Needed and Past.Claims. A wide command has searched its own namespace.
func (p *planner) unsearchedNeeds() (needed, claims []ID) {
	needed, claims = p.possibleNeeds(func(subject) bool { return true })
	isSearched := func(id ID) bool { return p.IsWide() && slices.Contains([]string{"", id.Namespace}, p.Namespace) }
	needed = slices.DeleteFunc(needed, func(id ID) bool { return p.byID[id] != nil || isSearched(id) })
	return needed, slices.DeleteFunc(claims, isSearched)
}

// namespacesOfWorkloads returns Past.Workloads. The workloads that nothing has happened to matter only where the plan
// may not put right what they need, or where it must know the deployment tools.
func (p *planner) namespacesOfWorkloads() []string {
	namespaces := map[string]bool{}
	isWorkloadType := func(t Target) bool { return t.Name == "" && slices.Contains(Workloads, t.Resource) }
	coversLiving := p.IsWide() || (p.Reverts && slices.ContainsFunc(p.Targets, isWorkloadType))
	if coversLiving && p.Manager == "" && (p.SecretsAreClosed || !p.IsWide()) {
		namespaces[p.Namespace] = true
	}
	for _, h := range p.histories {
		if h.Object.Namespace != "" && !p.names(h) && p.isInDoubt(h) {
			namespaces[h.Object.Namespace] = true
		}
	}
	return slices.Sorted(maps.Keys(namespaces))
}

// isInDoubt says whether the workloads of an object's namespace may tell what should become of the object.
func (p *planner) isInDoubt(h *KeyHistory) bool {
	n := h.natureOf(h.lastReadable())
	mayBeDeployed := h.IsCustom() && n == nature.Unproven
	if !h.mayBeNeeded() && !mayBeDeployed {
		return false
	}
	d := p.selected[h]
	if d == nil {
		isFiltered := p.IsWide() && p.Labels != nil && len(p.byHistory[h]) > 0
		return isFiltered || p.isChanged(h)
	}
	maySwap := p.Chosen != nil && h.Is(PVCs) && d.isReplaced()
	return d.existsAgain() || maySwap || (n != nature.Declared && !d.isCascaded())
}

func (p *planner) areaOfDependents() (area *Area) {
	for _, d := range p.asked {
		// Without the mark, the period in which the whole cluster would have to be searched is not known.
		isUnmarkedNamespace := d.Is(Namespaces) && d.mark() == nil
		if isUnmarkedNamespace || !d.hasUID() {
			continue
		}
		if area == nil {
			area = &Area{Namespace: d.Object.Namespace, After: math.MaxInt64}
		}
		if area.Namespace != d.Object.Namespace {
			area.Namespace = ""
		}
		area.After = min(area.After, max(min(d.began, d.earliestStart())-1, 1))
	}
	return area
}

func (p *planner) missingContents() (all []MissingContent) {
	for _, d := range p.selected {
		// A younger object is only named, unless it may turn out to be a program's.
		isOnlyNamed := p.isYounger(d) && !p.isAskedFor(d) && len(d.causes) == 0
		isNotCompared := d.existsAgain() && p.Manifests
		if d.end == nil || isOnlyNamed || isNotCompared {
			continue
		}
		then, last := p.choices(d)
		if !last.isExact() {
			all = append(all, d.missing(last, d.end))
		}
		if !then.isExact() && then.wanted != last.wanted {
			all = append(all, d.missing(then, d.after(then.wanted.Revision)))
		}
	}
	for _, d := range p.possibleDependents() {
		if d.end != nil && d.lastChoice().known == nil {
			all = append(all, d.missing(d.lastChoice(), d.end))
		}
	}
	for _, h := range p.changed() {
		if then := h.at(h.Then); then != nil && then.Withheld {
			all = append(all, MissingContent{h, then.Revision, h.after(then.Revision).Revision})
		}
	}
	return all
}

// missing asks for the versions of this object, and of no other with its name, that are better than a choice.
func (d *deletion) missing(c choice, before *Version) MissingContent {
	first := d.createdAt()
	switch {
	case c.known == nil:
	case c.known.Revision < c.wanted.Revision:
		first = d.after(c.known.Revision).Revision
	case c.known.marked: // it has the last data, which no older version must replace
		first = c.wanted.Revision
	}
	return MissingContent{d.KeyHistory, first, before.Revision}
}

// Present is what a plan needs in Objects.Related.
type Present struct {
	// Disks asks for all PVCs and PVs, for the Pods beside a PVC that is being deleted, and for what all these would go
	// with: their owners, namespaces and CRDs.
	Disks bool
	// Areas asks for the objects that may work against an undo, each of one resource in one namespace or in all.
	Areas map[Area]bool
	// Objects asks for some by their names: owners that a revert would refer to, and CRDs.
	Objects []Reference
	// Converted asks kube-apiserver for some objects in an API version that they had.
	Converted map[*KeyHistory]*Version
	// Records asks for the versions of some of Helm's records from a time on, which may be zero.
	Records map[*KeyHistory]time.Time
	// HelmReleases asks for the versions that some of those have had since the point in time.
	HelmReleases []ID
	// Deleted asks whether the cluster is still deleting some objects, if the source can't tell.
	Deleted []*KeyHistory
	// Incident is the first write that the plan may undo, if a step may start a program or has a deployer. It asks for
	// the custom resources, namespaces and CRDs whose deletions have been pending since Nearby before that.
	Incident *Version
	// Owners asks for Objects.Hidden, if some types are closed. It has the revision from which on dependents count.
	Owners map[types.UID]int64
	// Volumes says that deleted PVCs may get their PVs back.
	Volumes bool
	// Needed are the objects that the plan's objects need. Those that are not added count as missing.
	Needed []ID
	// Closed has the Secrets and the releases whose live metadata take the place of a past that the user may not read.
	Closed []ID
	// Workloads is as in Past.
	Workloads []string
	// Rivals are the objects whose dependents belong into Objects.Related.
	Rivals []*KeyHistory
}

// PresentNeeds returns what a plan needs of the present. For each pending deletion, it also needs what the object
// owns, and the pending deletions in it.
func PresentNeeds(objects *Objects, scope Scope) Present {
	p := newPlanner(objects, scope)
	p.selectNeeds(p.possibleEdges)
	changed := p.changed()
	needs := Present{Disks: len(changed) > 0, Areas: map[Area]bool{}, Converted: map[*KeyHistory]*Version{}}
	needs.Records = p.recordsWithEarlierMarks()
	p.askForGraph(&needs, changed)
	var firsts []*Version
	var mayStart, hasStatus, hasPVC bool
	containers := map[string]bool{}
	for _, d := range p.selected {
		needs.Deleted = append(needs.Deleted, d.KeyHistory)
		for _, name := range d.containers() {
			if all := p.byName[name]; len(all) > 0 && !containers[name] {
				containers[name] = true
				needs.Deleted = append(needs.Deleted, all[0].KeyHistory)
			}
		}
		if d.Is(Services) {
			needs.Areas[Area{Resource: Services}] = true
		}
		if d.IsCustom() {
			needs.Objects = append(needs.Objects, Reference{Kind: CRDKind.GroupKind(), Name: d.Resource()})
		}
		p.askForAutoscalers(needs.Areas, d.KeyHistory)
		if p.hadStatus(d) {
			needs.Areas[Area{Namespace: d.Object.Namespace, Resource: PVCs}] = true
			needs.Workloads = append(needs.Workloads, d.Object.Namespace)
			hasStatus = true
		}
		hasPVC = hasPVC || d.Is(PVCs)
		isHeldPVC := d.Is(PVCs) && d.IsPending()
		needs.Disks = needs.Disks || d.Is(StatefulSets) || isHeldPVC
		mayStart = mayStart || d.mayStartProgram() || len(d.lastChoice().known.Deployers()) > 0
		firsts = append(firsts, d.start())
	}
	needs.Volumes = hasPVC
	if p.IsConfined || p.SecretsAreClosed {
		needs.Owners = p.owners(changed)
	}
	if hasStatus && hasPVC {
		needs.Areas[Area{Resource: PVs}] = true
	}
	p.askForChosen(&needs)
	for _, h := range changed {
		p.askForAutoscalers(needs.Areas, h)
		if h.Is(clusterRoles) {
			needs.Areas[Area{Resource: clusterRoles}] = true
		}
		mayStart = mayStart || h.mayStartProgram()
		firsts = append(firsts, h.after(h.Then))
		needs.Objects = append(needs.Objects, p.formerOwners(h)...)
		if h.Is(StatefulSets) {
			needs.Areas[Area{Namespace: h.Object.Namespace, Resource: Pods}] = true
		}
		if h.Is(Secrets) && p.certificateOf(h) != "" {
			needs.Areas[Area{Namespace: h.Object.Namespace, Resource: certificateRequests}] = true
		}
		if h.IsCustom() {
			needs.Objects = append(needs.Objects, Reference{Kind: CRDKind.GroupKind(), Name: h.Resource()})
		}
		if !h.hasNewAPIVersion() {
			continue
		}
		then := h.at(h.Then)
		hadOtherVersion := then != nil && then.readable && then.kind != h.Last().kind
		if hadOtherVersion && p.Manager == "" {
			needs.Converted[h] = then
		}
	}
	if mayStart {
		needs.Incident = slices.MinFunc(firsts, func(a, b *Version) int { return cmp.Compare(a.Revision, b.Revision) })
	}
	return needs
}

// askForGraph adds what the edges of the plan's objects lead to.
func (p *planner) askForGraph(needs *Present, changed []*KeyHistory) {
	needs.Needed, _ = p.possibleNeeds(func(s subject) bool { return !s.isBystander })
	for h, d := range p.selected {
		last := d.lastChoice().known
		switch {
		case last == nil || !last.readable:
		case h.Is(PVCs) && p.volumeOf(h, last) != "":
			needs.Needed = append(needs.Needed, h.ID(), ID{Resource: PVs, Name: p.volumeOf(h, last)})
		case h.Is(roles):
			needs.Areas[Area{Namespace: h.Object.Namespace, Resource: roleBindings}] = true
		case h.Is(autoscalers):
			if hpa, err := p.Load(h, last); err == nil && hasScaledToZero(hpa) {
				needs.Objects = append(needs.Objects, targetOfAutoscaler(hpa))
			}
		}
	}
	mayWrite := func(h *KeyHistory) bool { return p.selected[h] != nil || p.isChanged(h) }
	for _, n := range p.closedNeeds(p.possibleEdges, mayWrite) {
		needs.Closed = append(needs.Closed, n.ID)
	}
	needs.Rivals = p.possibleRivals(changed)
	for _, h := range needs.Rivals {
		needs.Areas[Area{Namespace: h.Object.Namespace, Resource: quotas}] = true
	}
	mayContain := func(h *KeyHistory) bool {
		return h.at(h.Then) == nil && (h.IsCustom() || h.Is(Namespaces, CRDs)) && !h.IsDeployer() && h.natureOf(h.Last()) == nature.Declared
	}
	if p.Prunes && !p.IsConfined && slices.ContainsFunc(changed, mayContain) {
		for _, resource := range []string{HelmReleases, Kustomizations, Applications} {
			needs.Areas[Area{Resource: resource}] = true
		}
	}
}

// askForChosen adds what only the plan for incidents needs: the later records of releases, the bindings that may need
// a new role, the users of a new disk, and the deployers that may have to be paused.
func (p *planner) askForChosen(needs *Present) {
	for _, h := range p.histories {
		if p.Chosen == nil || !p.covers(h) {
			continue
		}
		p.askForDeployers(needs, p.Chosen.objects[h.ID()].by)
		switch d := p.selected[h]; {
		case h.Is(PVCs) && d != nil && d.isReplaced():
			needs.Areas[Area{Namespace: h.Object.Namespace, Resource: Pods}] = true
			for _, workload := range p.known {
				if workload.isWorkload() && p.edgesAt(workload, workload.lastReadable()).has(h.ID()) {
					p.askForDeployers(needs, workload.Last().Deployers())
				}
			}
		case releaseOfRecord(h.ID()).Name != "":
			needs.Areas[Area{Namespace: h.Object.Namespace, Resource: h.Resource()}] = true
		case h.Is(roles) && h.at(h.Then) == nil:
			needs.Areas[Area{Namespace: h.Object.Namespace, Resource: roleBindings}] = true
		case h.Is(clusterRoles) && h.at(h.Then) == nil:
			needs.Areas[Area{Resource: roleBindings}] = true
			needs.Areas[Area{Resource: clusterRoleBindings}] = true
		}
	}
}

// askForDeployers adds some deployers, and those that may be above them.
func (p *planner) askForDeployers(needs *Present, ids []ID) {
	for _, id := range ids {
		if !isDeployer(id) || (p.IsConfined && id.Namespace != p.Namespace) {
			continue
		}
		needs.Areas[Area{Resource: id.Resource}] = true
		if id.Resource == HelmReleases {
			needs.Areas[Area{Resource: Kustomizations}] = true
			needs.HelmReleases = append(needs.HelmReleases, id)
		}
	}
}

// askForAutoscalers adds their area if an object may have been scaled since the point in time.
func (p *planner) askForAutoscalers(areas map[Area]bool, h *KeyHistory) {
	isWrite := func(v *Version) bool { return v.Revision > h.Then && !v.Deleted }
	if !p.HasPoint || !h.mayBeScaled() || !slices.ContainsFunc(h.Versions, isWrite) {
		return
	}
	area := Area{Namespace: h.Object.Namespace, Resource: autoscalers}
	if p.Namespace == "" { // one read is quicker than one for each namespace
		area.Namespace = ""
	}
	areas[area] = true
}

// hasRead says whether the plan knows all existing objects of a resource in a namespace, or in all.
func (p *planner) hasRead(resource, namespace string) bool {
	return !p.unreadable[Area{Namespace: namespace, Resource: resource}] && !p.unreadable[Area{Resource: resource}]
}

// hasNewAPIVersion says whether the storage version of an object has changed.
func (h *KeyHistory) hasNewAPIVersion() bool {
	last := h.Last()
	return last.readable && slices.ContainsFunc(h.Versions, func(v *Version) bool { return v.readable && v.kind != last.kind })
}

// formerOwners returns the owners that an object has had, and has no more.
func (p *planner) formerOwners(h *KeyHistory) (all []Reference) {
	seen := slices.Clone(h.Last().owners)
	for _, v := range h.Versions {
		var refs []metav1.OwnerReference
		for _, uid := range v.owners {
			if slices.Contains(seen, uid) {
				continue
			}
			seen = append(seen, uid)
			if o, err := p.Load(h, v); err == nil { // the step reports the error
				refs = o.GetOwnerReferences()
			}
		}
		for _, ref := range refs {
			all = append(all, Reference{KindOf(ref).GroupKind(), h.Object.Namespace, ref.Name})
		}
	}
	return all
}

// Parents returns what an object that exists would go with: its owners, its namespace and its CRD.
func (objects *Objects) Parents(h *KeyHistory) (all []Reference) {
	last := h.Last()
	if last.Deleted {
		return nil
	}
	if h.Object.Namespace != "" {
		all = append(all, Reference{Kind: schema.GroupKind{Kind: "Namespace"}, Name: h.Object.Namespace})
	}
	if h.IsCustom() {
		all = append(all, Reference{Kind: CRDKind.GroupKind(), Name: h.Resource()})
	}
	if len(last.owners) == 0 {
		return all
	}
	o, err := objects.Load(h, last)
	if err != nil {
		return all // its owners still count by their UIDs
	}
	for _, ref := range o.GetOwnerReferences() {
		all = append(all, Reference{KindOf(ref).GroupKind(), h.Object.Namespace, ref.Name})
	}
	return all
}
