// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unique"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object/manifest"
	"keelson.io/keelson/undo/nature"
)

// This file turns a write of the store into the few facts by which incidents.go places it. The facts are small, so a
// search keeps no object in memory.

// State is an object before or after a write. Both methods return nil if the object does not exist, or can't be read.
// Content takes far longer than Metadata, and lacks the managed fields.
type State interface {
	Metadata() *metav1.PartialObjectMetadata
	Content() *unstructured.Unstructured
}

// Stored is a write as the store has it.
type Stored struct {
	Object   registry.Key
	Revision int64
	// Time is zero if it is unknown.
	Time time.Time
	// Managers may have made the write. There are none if Kubernetes has recorded no manager.
	Managers      []string
	Before, After State

	Creates, Removes bool
	// IsEarlier says that the write was before the period that is searched. Only After is known then.
	IsEarlier bool
	// ThroughStatus says that the write is known to have set only the subresource status.
	ThroughStatus bool
}

// Write has the facts of a write.
type Write struct {
	ID
	Revision int64
	Time     time.Time
	// IsEarlier is as in Stored. Such a write only tells what was under way when the period began.
	IsEarlier bool

	effect effect
	// isRemoval says that the object is gone afterwards.
	isRemoval bool
	// isRoutine says that the write begins no incident.
	isRoutine bool
	// manager is empty if none is known. suspects are then the managers that the object has had.
	manager  string
	suspects []string
	// isOfProgram says that a deleted object or a removed field is a program's, which has probably made the write.
	isOfProgram bool

	uid types.UID
	// causes are the owners of a deleted object, or the PVC of a PV. owners names the owners.
	causes []types.UID
	owners []Reference
	marks  unique.Handle[marks]
	isHook bool

	// record is set for a record of Helm, and deployer for a deployer that exists afterwards.
	record   *recordState
	deployer *deployerState
	// scales is the workload that an autoscaler has just scaled.
	scales *Reference
	kind   schema.GroupKind

	// fields are the changed ones. from and to are the values of a single field whose values may be shown.
	fields   []string
	from, to string
}

// effect is what a write does to its object.
type effect int

const (
	changesNothing effect = iota // that somebody has declared
	creates
	changes
	beginsDeletion
	continuesDeletion
)

func (w *Write) deletes() bool { return w.effect == beginsDeletion || w.effect == continuesDeletion }

// Tick returns a write that only tells the time. The neighbours of a write without a time narrow its time down.
func Tick(revision int64, at time.Time) *Write {
	return &Write{Revision: revision, Time: at, isRoutine: true, marks: unique.Make(marks{})}
}

// NewWrite returns the facts of a write, or nil if no incident can have that write. That holds for most writes.
func NewWrite(s *Stored) *Write {
	id := ID{schema.GroupResource{Group: s.Object.Group, Resource: s.Object.Resource}.String(), s.Object.Namespace, s.Object.Name}
	isWatched := isDeployer(id) || id.Resource == autoscalers
	if IsBookkeeping(id.Resource) || (s.ThroughStatus && !isWatched) {
		return nil
	}
	o := cmp.Or(s.After.Metadata(), s.Before.Metadata(), &metav1.PartialObjectMetadata{})
	w := &Write{
		ID: id, Revision: s.Revision, Time: s.Time, IsEarlier: s.IsEarlier, isRemoval: s.Removes,
		uid: o.UID, kind: o.GroupVersionKind().GroupKind(), record: recordStateOf(id, s),
	}
	if len(s.Managers) > 0 {
		w.manager = s.Managers[0]
	} else if w.record != nil && s.After.Metadata() == nil {
		w.manager = "helm" // nobody else writes a record
	}
	switch {
	case s.Removes, o.DeletionTimestamp != nil:
		w.describeDeletion(s, o)
	case s.IsEarlier:
		w.isRoutine = true
	default:
		w.describeChange(s, o)
	}
	w.deployer = deployerStateOf(id, s)
	w.scales = workloadScaled(id, s)
	if !w.matters() {
		return nil
	}
	w.marks = unique.Make(marksOf(o))
	w.isHook = o.Annotations["helm.sh/hook"] != ""
	return w
}

// matters says whether a write may belong to an incident, or may tell where another write belongs.
func (w *Write) matters() bool {
	isNeeded := w.deletes() || w.record != nil || w.deployer != nil || w.scales != nil
	return isNeeded || !w.isRoutine || undoOf(w.manager) != ""
}

// IsBookkeeping says whether only programs write the objects of a resource, and nobody would want to undo that.
func IsBookkeeping(resource string) bool {
	plural, group, _ := strings.Cut(resource, ".")
	isRecord := nature.OfResource(group, plural) == nature.Record && resource != PVs && resource != "nodes"
	return isRecord || resource == "helmcharts.source.toolkit.fluxcd.io"
}

func (w *Write) describeDeletion(s *Stored, o *metav1.PartialObjectMetadata) {
	w.manager = ""
	w.effect = beginsDeletion
	if before := s.Before.Metadata(); before != nil && before.DeletionTimestamp != nil {
		w.effect = continuesDeletion
		w.isRoutine = true
		return
	}
	for _, owner := range o.OwnerReferences {
		w.causes = append(w.causes, owner.UID)
	}
	if w.Resource == PVs {
		w.causes = append(w.causes, types.UID(Text(lastContent(s), "spec", "claimRef", "uid")))
	}
	w.suspects = managersOf(o)
	n := nature.Of(s.Object.Group, s.Object.Resource, o)
	if w.isRoutine = w.isRoutineDeletion(s, n); w.isRoutine {
		return
	}
	isPrograms := n != nature.Declared || w.isRun()
	w.isOfProgram = isPrograms && slices.ContainsFunc(w.suspects, isProgram) && !slices.ContainsFunc(w.suspects, nature.IsKnownTool)
	for _, owner := range o.OwnerReferences {
		w.owners = append(w.owners, Reference{KindOf(owner).GroupKind(), w.Namespace, owner.Name})
	}
}

// lastContent returns the object of a deletion as it was before, if that is known.
func lastContent(s *Stored) *unstructured.Unstructured {
	if before := s.Before.Content(); before != nil {
		return before
	}
	return s.After.Content()
}

func (w *Write) isRun() bool { return w.Resource == Pods || w.Resource == "jobs.batch" }

// isRoutineDeletion says whether nothing is lost with an object, because it has ended or a controller makes it again. A
// new PVC would lack the data.
func (w *Write) isRoutineDeletion(s *Stored, n nature.Nature) bool {
	isControlPlanes := len(w.suspects) > 0 && !slices.ContainsFunc(w.suspects, func(m string) bool { return !nature.IsControlPlane(m) })
	isReplaced := n == nature.Derived && (w.isRun() || w.Resource == "replicasets.apps")
	switch {
	case w.Resource == PVCs:
		return false
	case isControlPlanes, isReplaced:
		return true
	case w.isRun(), nature.OfResource(s.Object.Group, s.Object.Resource) == nature.Custom:
		o := lastContent(s)
		return o != nil && manifest.LeftOut(o) == manifest.Finished
	}
	return false
}

// managersOf returns the managers of an object, apart from those of its status.
func managersOf(o *metav1.PartialObjectMetadata) (all []string) {
	for _, e := range o.ManagedFields {
		if e.Subresource != "status" && !slices.Contains(all, e.Manager) {
			all = append(all, e.Manager)
		}
	}
	return all
}

// isProgram says whether a field manager is neither the control plane, nor a known tool.
func isProgram(manager string) bool {
	return manager != "" && !nature.IsKnownTool(manager) && !nature.IsControlPlane(manager) && deployerOfManager(manager) == ""
}

func (w *Write) describeChange(s *Stored, o *metav1.PartialObjectMetadata) {
	w.effect = changes
	if s.Creates {
		w.effect = creates
	}
	if w.manager == "" {
		w.suspects = managersOf(cmp.Or(s.Before.Metadata(), o))
	}
	if w.isRoutine = s.ThroughStatus || w.isByController(s, o); w.isRoutine || s.Creates {
		return
	}
	before := s.Before.Content()
	after := s.After.Content()
	if before == nil || after == nil { // what can't be read may be the mistake
		return
	}
	w.fields = manifest.Changes(declaredPart(before), declaredPart(after))
	if len(w.fields) == 0 {
		w.effect = changesNothing
		w.isRoutine = true
		return
	}
	w.describeFields(before, after)
	if w.manager == "" {
		w.describeRemoval(s.Before.Metadata())
	}
}

// describeRemoval narrows the suspects of a write without a manager. Programs and the control plane remove their own
// fields all the time, such as the taints of a Node. Admission has set a taint that nobody owns.
func (w *Write) describeRemoval(before *metav1.PartialObjectMetadata) {
	managed := &unstructured.Unstructured{}
	managed.SetManagedFields(before.ManagedFields)
	owner := manifest.Owner(managed, w.suspects, w.fields)
	isScale := slices.Equal(w.fields, []string{specReplicas.String()})
	switch {
	case isScale:
	case owner == "":
		w.isRoutine = w.Resource == "nodes"
	default:
		w.suspects = []string{owner}
		w.isRoutine = nature.IsControlPlane(owner)
		w.isOfProgram = isProgram(owner)
	}
}

// isByController says whether the control plane has made a write, or the controller of its object.
func (w *Write) isByController(s *Stored, o *metav1.PartialObjectMetadata) bool {
	writers := s.Managers
	if w.manager == "" {
		writers = w.suspects
	}
	isBound := w.Resource == PVs && !slices.ContainsFunc(s.Managers, nature.IsKnownTool)
	hasController := metav1.GetControllerOfNoCopy(o) != nil || isBound
	switch {
	case slices.ContainsFunc(s.Managers, nature.IsKnownTool):
		return false
	case hasController:
		return true
	case len(writers) > 0:
		return !slices.ContainsFunc(writers, func(m string) bool { return !nature.IsControlPlane(m) })
	}
	return nature.Write{Group: s.Object.Group, Resource: s.Object.Resource, Object: o, Creates: s.Creates, Unnamed: true}.ByControlPlane()
}

// requests are the annotations that only ask a deployer to run now.
var requests = []string{
	"reconcile.fluxcd.io/requestedAt", "reconcile.fluxcd.io/forceAt", "reconcile.fluxcd.io/resetAt", "argocd.argoproj.io/refresh",
}

// declaredPart returns what a person or a tool declares of an object. It shares its fields with the object.
func declaredPart(o *unstructured.Unstructured) *unstructured.Unstructured {
	part := &unstructured.Unstructured{Object: maps.Clone(o.Object)}
	dropOrder(part)
	delete(part.Object, "apiVersion")
	delete(part.Object, "status")
	metadata, _ := o.Object["metadata"].(map[string]any)
	labels, _ := metadata["labels"].(map[string]any)
	annotations, _ := metadata["annotations"].(map[string]any)
	annotations = maps.Clone(annotations)
	for _, name := range append(slices.Clip(requests), corev1.LastAppliedConfigAnnotation, UndoAnnotation, SwapAnnotation) {
		delete(annotations, name)
	}
	part.Object["metadata"] = map[string]any{"labels": labels, "annotations": annotations}
	if o.GroupVersionKind() == podKind { // the scheduler leaves no manager
		spec, _ := o.Object["spec"].(map[string]any)
		spec = maps.Clone(spec)
		delete(spec, "nodeName")
		part.Object["spec"] = spec
	}
	return part
}

// describeFields notes the old and the new value of the replicas or of an image. Other values may be confidential.
func (w *Write) describeFields(before, after *unstructured.Unstructured) {
	field := w.fields[0]
	if len(w.fields) > 1 {
		return
	}
	value := func(o *unstructured.Unstructured) string {
		if count, has, _ := unstructured.NestedInt64(o.Object, "spec", "replicas"); has && field == specReplicas.String() {
			return fmt.Sprint(count)
		}
		for _, container := range items(o, append(podSpecPath(w.absent()), "containers")...) {
			if strings.HasSuffix(field, fmt.Sprintf(".containers[%v].image", container["name"])) {
				return fmt.Sprint(container["image"])
			}
		}
		return ""
	}
	w.from = value(before)
	w.to = value(after)
}

// workloadScaled returns the workload that an autoscaler says that it has just scaled, or nil.
func workloadScaled(id ID, s *Stored) *Reference {
	if id.Resource != autoscalers || s.Before.Content() == nil || s.After.Content() == nil {
		return nil
	}
	if Text(s.Before.Content(), "status", "lastScaleTime") == Text(s.After.Content(), "status", "lastScaleTime") {
		return nil
	}
	return new(targetOfAutoscaler(s.After.Content()))
}
