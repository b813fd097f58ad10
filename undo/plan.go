// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
)

// Make returns the plan that undoes what has happened to the objects of a scope.
func Make(objects *Objects, scope Scope) *Plan {
	scope.swap, objects = planDiskSwap(objects, scope)
	p := newPlanner(objects, scope)
	p.plan.DiskSwap = scope.swap
	p.existing = newExisting(objects)
	maps.Copy(p.unreadable, objects.Unreadable)
	p.replicaPaths.Clear() // the selection has not known the CRDs
	p.findAutoscalers()
	p.selectNeeds(p.plannedEdges)
	p.planCreations()
	p.planChanges()
	for _, s := range p.plan.Steps {
		p.steps[s.ID()] = s
	}
	p.keepLaterReleases()
	p.keepWithDeployers()
	p.guardClosedSecrets()
	p.linkSteps()
	p.guardHelmRecords()
	p.guardDisks()
	p.guardAdopted()
	p.guardDeployers()
	p.guardConflicts()
	p.guardNeeded()
	p.guardConfined()
	p.guardPrerequisites()
	p.findRivals()
	p.findPending()
	p.noteNewerRevisions()
	p.noteIdleWorkloads()
	p.findDifferencesOfCreations()
	p.askAboutAccess()
	p.askAboutStatus()
	p.askAboutHelm()
	p.noteDiskSwap()
	p.findPauses()
	p.plan.Unread = p.unread()
	p.plan.Unmatched = p.unmatched()
	p.plan.Notes = slices.Concat(p.notesOnHeldPVCs(), p.notesOnEarlierDeletions(), p.notesOnPossibleDependents(), p.notesOnDeletions())
	return p.plan
}

// planner is the work on one plan.
type planner struct {
	*Objects
	Scope
	*deletions
	plan *Plan

	// histories are in the order of their keys. So are the known ones, which add the related objects.
	histories, known []*KeyHistory
	byID             map[ID]*KeyHistory
	byArea           map[Area][]*KeyHistory
	// asked are the deletions that the arguments cover, and selected those that the plan looks at.
	asked    []*deletion
	selected map[*KeyHistory]*deletion
	// needed are the selected deletions of objects that others need.
	needed map[*KeyHistory]bool
	// uncompared are the needed objects that were replaced, and whose old content only a backup can have.
	uncompared []MissingContent
	// steps has those of the plan, once they are all made.
	steps map[ID]*Step
	// creations has the step of each selected deletion that was planned.
	creations map[*KeyHistory]*Step
	// restoredUIDs has the old UIDs of the objects that come back. The steps themselves change as they are carried out.
	restoredUIDs map[types.UID]bool
	existing     *existing
	// unreadable adds to Objects.Unreadable the areas with an object that can't be decoded.
	unreadable map[Area]bool
	// autoscaled has each workload's autoscaler, and replicaPaths the results of replicasOf by resource.
	autoscaled   map[Reference]*unstructured.Unstructured
	replicaPaths sync.Map
}

func newPlanner(objects *Objects, scope Scope) *planner {
	p := &planner{
		Objects: objects, Scope: scope, plan: &Plan{Writers: map[string]time.Time{}},
		histories: slices.SortedFunc(maps.Values(objects.Histories), byKey), selected: map[*KeyHistory]*deletion{}, creations: map[*KeyHistory]*Step{},
		existing: &existing{}, unreadable: map[Area]bool{}, needed: map[*KeyHistory]bool{}, steps: map[ID]*Step{},
	}
	p.plan.planner = p
	p.setPeriods()
	p.index()
	p.findTools()
	p.deletions = findDeletions(p.histories)
	p.selectDeleted()
	return p
}

// index sets known, byID and byArea.
func (p *planner) index() {
	p.known = slices.Clone(p.histories)
	for key, h := range p.Related {
		if p.Histories[key] == nil {
			p.known = append(p.known, h)
		}
	}
	slices.SortFunc(p.known, byKey)
	p.byID = map[ID]*KeyHistory{}
	p.byArea = map[Area][]*KeyHistory{}
	for _, h := range p.histories {
		if h.mayBeNeeded() || h.Object.Group == RBACGroup {
			area := Area{Namespace: h.Object.Namespace, Resource: h.Resource()}
			p.byID[h.ID()] = h
			p.byArea[area] = append(p.byArea[area], h)
		}
	}
}

// Plan says what becomes of each object.
type Plan struct {
	// Steps has the creations in their order, and then the other steps.
	Steps []*Step
	// EndangeredDisks are the disks that go unless the user acts at once.
	EndangeredDisks []EndangeredDisk
	// Unread are the objects that the plan lacks only because a backup or a key was not given or has failed, or
	// because Secrets are crowded.
	Unread []*KeyHistory
	// Incomplete are the objects that would come back without their dependents, because those have the ClosedTypes.
	Incomplete  []*KeyHistory
	ClosedTypes []Target
	// BeforeHelm is the command for an earlier point in time, if this one lies inside an operation of Helm.
	BeforeHelm string
	// Pauses are the deployers that have made the writes of the incidents, from the topmost one. NeedsPause says that
	// they would work against this plan, and that the user has not accepted that.
	Pauses     []*Pause
	NeedsPause bool
	// DiskSwap is set if new PVCs have taken the names of deleted ones, whose disks are retained.
	DiskSwap *DiskSwap
	// Unmatched are the arguments that cover no deleted object.
	Unmatched []Target
	// Notes are about no single step.
	Notes []string

	// A plan for one field manager also says when each manager has last written, and how many writes have no manager.
	Writers       map[string]time.Time
	UnknownWrites int

	planner *planner // for the verdict
}

// Stops says whether known trouble forbids the first write.
//
// A pending deletion stops every plan, because a step may start the controller that finishes it. Any other trouble
// stops a plan that changes or deletes: the steps may need each other, as a Deployment needs its old Secret before the
// new one can go. A plan that only creates takes nothing away, and goes on, unless a repeated command could do better:
// see unread.go and helm.go. A question stops every plan, too, and so does all that only an administrator can restore.
func (p *Plan) Stops() bool {
	isPremature := len(p.Unread) > 0 && len(p.Open()) > 0
	lacksRights := len(p.ForAdministrator()) > 0 || len(p.Incomplete) > 0
	return lacksRights || len(p.Pending()) > 0 || p.IsBlocked() || isPremature || p.BeforeHelm != "" || p.HasQuestions()
}

// IsBlocked says whether the open steps may do harm without a step that can't be done.
func (p *Plan) IsBlocked() bool {
	hasTrouble := slices.ContainsFunc(p.Steps, func(s *Step) bool { return s.Trouble })
	return hasTrouble && (p.Changes() || p.BreaksWorkload())
}

// HasQuestions says whether the user has yet to decide on a step. Not even --partial may write then.
func (p *Plan) HasQuestions() bool {
	return p.AsksToPause() || p.AsksToSwap() || slices.ContainsFunc(p.Steps, func(s *Step) bool { return s.Question != "" })
}

// Question is what the user must decide about a step.
type Question string

// The questions: see access.go, status.go, chosen.go and diskswap.go.
const (
	AboutAccess Question = "access"
	AboutStatus Question = "status"
	AboutHelm   Question = "helm"
	AboutDisks  Question = "disks"
)

// Changes says whether a step is to change or delete an object that exists.
func (p *Plan) Changes() bool {
	return p.DiskSwap != nil || slices.ContainsFunc(p.Steps, func(s *Step) bool { return s.IsOpen() && s.Action != Create })
}

// Pending returns the steps of the objects whose deletions stop the plan.
func (p *Plan) Pending() []*Step {
	return slices.DeleteFunc(slices.Clone(p.Steps), func(s *Step) bool { return s.Pending == nil })
}

// Open returns the steps that are still to be done.
func (p *Plan) Open() []*Step {
	return slices.DeleteFunc(slices.Clone(p.Steps), func(s *Step) bool { return !s.IsOpen() })
}

// Action is what a step does to its object.
type Action int

// The actions.
const (
	Create Action = iota
	Revert
	Prune
)

// Done returns the result of an action that has succeeded.
func (a Action) Done() Result { return [...]Result{Created, Reverted, Pruned}[a] }

// Result is what has become of an object.
type Result string

// The results.
const (
	Created  Result = "created"
	Existed  Result = "existed"
	Reverted Result = "reverted"
	Pruned   Result = "pruned"
	LeftOut  Result = "left out"
	Failed   Result = "failed"
)

// Step is the plan for one object. Who carries it out completes its Outcome.
type Step struct {
	*KeyHistory
	Outcome
	Action Action
	// Base is the version that comes back, with its field managers. It is nil for a prune, or if the content is lost.
	Base *Version
	// First is the first write that the step undoes, and End the removal of a deleted object.
	First, End *Version
	// Changes are the paths of the fields that a revert puts back.
	Changes []string
	// Strict says that the object was stored in another API version, whose fields kube-apiserver must not drop.
	Strict bool
	// Asked says that the user wants the object, whatever it is.
	Asked bool
	// Pending is set if the object is still being deleted.
	Pending *Pending
	// Question is set if the plan stops until the user has decided on this step.
	Question Question
	// RestoresStatus says that a custom resource is created with its old status. A HelmRelease stays suspended until
	// it has that status.
	RestoresStatus bool

	// Stage says when the object is created or reverted. Lower ones come first.
	Stage int
	// Owners are its owners among the deleted objects, by their old UIDs. A revert has only those that it regains.
	Owners map[types.UID]*Step
	// InnerOwners has the old UIDs in the references outside its metadata that are to be renewed. The value says that
	// an earlier step creates the owner.
	InnerOwners map[types.UID]bool
	// Rolling says that it is a workload in the middle of a rollout.
	Rolling bool
	// Rivals are the prunes that hold something that the object needs. Swaps says that they may be done first.
	Rivals []*Step
	Swaps  bool
	// ReplacesClaim says that the PVC is created once the DiskSwap has deleted the new one.
	ReplacesClaim bool
	// IsKept says that an incident has created the object, and that the user may have it deleted all the same.
	IsKept bool
	// IsOnlyUnprinted says that --apply would restore a Secret whose manifest needs --reveal.
	IsOnlyUnprinted bool

	links   []link
	objects *Objects
	wanted  func() (*unstructured.Unstructured, error)
	volume  string // of a PVC
	needed  bool   // another object can't exist without it
	// isEarlier says that the object comes back without its last changes.
	isEarlier bool
	conflict  bool
	// isIdle says that the object needs no write, and that the step only has a note.
	isIdle bool
	// isForIdle says that the object is an autoscaler that had scaled its workload to zero.
	isForIdle bool
}

// Now returns the object as it is, for a step that changes or deletes it.
func (s *Step) Now() (*unstructured.Unstructured, error) {
	return s.objects.Load(s.KeyHistory, cmp.Or(s.Converted, s.Last()))
}

// Old returns the object of Base.
func (s *Step) Old() (*unstructured.Unstructured, error) { return s.objects.Load(s.KeyHistory, s.Base) }

// LastOfBase returns the last revision at which Base was current. The history may begin after the first one.
func (s *Step) LastOfBase() int64 { return s.after(s.Base.Revision).Revision - 1 }

// errPartial is the last guard against a mask in the place of a value.
var errPartial = errors.New("only a masked or reduced copy of the object was read, and that is never written. " +
	"If the members run an older version of keelson than this keelsonctl, upgrade them")

// Wanted returns the object as it should be, or nil for a prune. It is made anew, so that a plan takes little memory.
func (s *Step) Wanted() (*unstructured.Unstructured, error) {
	if s.Action == Prune {
		return nil, nil
	}
	if slices.ContainsFunc(s.Versions, func(v *Version) bool { return v.Partial }) {
		return nil, errPartial
	}
	o, err := s.wanted()
	if err == nil && s.Action == Create {
		dropOrders(s.KeyHistory, o)
	}
	return o, err
}

// Outcome is what becomes of an object.
type Outcome struct {
	Result Result // empty: the step is still to be done
	Reason string
	// Group is set for an object that a report only counts.
	Group Group
	// Unmet says that the object is not as it was, although nothing has failed.
	Unmet bool
	// Trouble says that other steps may be harmful without this one.
	Trouble bool
	// NeedsAdministrator says that the user lacks a right that the step needs.
	NeedsAdministrator bool
	// Fields are those that were read back with other values.
	Fields []string
	// Differences are those that come with a step which succeeds.
	Differences Differences
	// Afterwards is a command that the user must run after the plan, because neither Kubernetes nor Helm does the rest.
	Afterwards string
}

// IsOpen says whether the step is still to be done.
func (v *Outcome) IsOpen() bool { return v.Result == "" }

// Note adds something that the user should know about an object.
func (v *Outcome) Note(text string) {
	if text != "" && !strings.Contains(v.Reason, text) {
		v.Reason = strings.TrimPrefix(v.Reason+"; "+text, "; ")
	}
}

// Fail ends a step that can't be done.
func (v *Outcome) Fail(reason string) {
	v.Result = Failed
	v.Trouble = true
	v.Note(reason)
}

// holdBack leaves out a step that would do harm.
func (v *Outcome) holdBack(reason string) {
	*v = Outcome{Result: LeftOut, Reason: reason, Unmet: true, Trouble: true}
}

func (s *Step) leaveOut(why skip) {
	s.Outcome = Outcome{Result: LeftOut, Reason: why.reason, Group: why.group, Unmet: why.conflict || why.undecided}
	s.conflict = why.conflict
	s.IsKept = why.isKept
}

// HasConflict says whether somebody has changed the object again, and the plan keeps that change.
func (s *Step) HasConflict() bool { return s.conflict }
