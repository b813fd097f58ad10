// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"keelson.io/keelson/undo/fields"
	"keelson.io/keelson/undo/nature"
)

// The replicas of an autoscaler are not reverted, because the old number would not fit today's load. Only one fact
// shows an autoscaler: a HorizontalPodAutoscaler targets the workload. An unknown manager of the scale may be a
// person's tool, such as k9s, or a program. A missing manager proves nothing either. Kubernetes records none for a
// default, nor for any write to the scale of an object that was applied without replicas.

const autoscalers = "horizontalpodautoscalers.autoscaling"

var specReplicas = fields.Path{"f:spec", "f:replicas"}

// scaling says why the replicas of a workload are not reverted.
type scaling struct {
	// by names the autoscaler. It is empty if the autoscalers can't be read.
	by string
	// isUnknown says that by is a manager that may also be a person's tool.
	isUnknown bool
	path      fields.Path
	old       int64
}

// findAutoscalers notes the workloads that HorizontalPodAutoscalers target once the plan is done.
func (p *planner) findAutoscalers() {
	p.autoscaled = map[Reference]*unstructured.Unstructured{}
	for _, h := range p.existing.all {
		if !h.Is(autoscalers) {
			continue
		}
		now, err := p.Load(h, h.Last())
		if err != nil {
			p.unreadable[Area{Namespace: h.Object.Namespace, Resource: autoscalers}] = true
			continue
		}
		if after := p.afterChange(h, now); after != nil {
			p.autoscaled[targetOfAutoscaler(after)] = after
		}
	}
	for _, h := range p.histories {
		d := p.selected[h]
		if d == nil || !d.Is(autoscalers) || d.existsAgain() {
			continue
		}
		if s := p.planCreation(d); s.IsOpen() {
			if restored, err := s.Wanted(); err == nil { // its write reports the error
				p.autoscaled[targetOfAutoscaler(restored)] = restored
			}
		}
	}
}

func targetOfAutoscaler(hpa *unstructured.Unstructured) Reference {
	text := func(field string) string { return Text(hpa, "spec", "scaleTargetRef", field) }
	return Reference{schema.FromAPIVersionAndKind(text("apiVersion"), text("kind")).GroupKind(), hpa.GetNamespace(), text("name")}
}

// autoscalerOf returns the HorizontalPodAutoscaler that targets a workload after the plan, or nil.
func (p *planner) autoscalerOf(workload *unstructured.Unstructured) *unstructured.Unstructured {
	return p.autoscaled[Reference{workload.GroupVersionKind().GroupKind(), workload.GetNamespace(), workload.GetName()}]
}

// afterChange returns an existing object as the plan leaves it, or nil if the plan deletes it.
func (p *planner) afterChange(h *KeyHistory, now *unstructured.Unstructured) *unstructured.Unstructured {
	if p.Histories[h.Key] != h || !p.isChanged(h) {
		return now
	}
	if s := p.planChange(h); s != nil && s.IsOpen() {
		if wanted, err := s.Wanted(); err == nil {
			return wanted
		}
	}
	return now
}

// mayBeScaled says whether an autoscaler can target an object.
func (h *KeyHistory) mayBeScaled() bool {
	return h.IsCustom() || h.Is("deployments.apps", StatefulSets, "replicasets.apps", "replicationcontrollers")
}

// replicasOf returns the field that an autoscaler would set, or nil. The CRD of a custom resource names it.
func (p *planner) replicasOf(h *KeyHistory) fields.Path {
	if !h.mayBeScaled() {
		return nil
	}
	if !h.IsCustom() {
		return specReplicas
	}
	if path, known := p.replicaPaths.Load(h.Resource()); known { // a CRD is large
		return path.(fields.Path)
	}
	path := specReplicas
	if crd := p.crdOf(h); crd != nil {
		path = nil
		for _, version := range items(crd, "spec", "versions") {
			if text, _, _ := unstructured.NestedString(version, "subresources", "scale", "specReplicasPath"); text != "" {
				path = strings.Fields(strings.ReplaceAll(text, ".", " f:"))
			}
		}
	}
	p.replicaPaths.Store(h.Resource(), path)
	return path
}

func countAt(o *unstructured.Unstructured, path fields.Path) int64 {
	count, _, _ := unstructured.NestedInt64(o.Object, namesIn(path)...)
	return count
}

// scalingOf returns nil if the changed replicas of a workload go back. The first rule that matches decides:
//
//  1. They go back if the workload has 0 replicas, or if their manager is kubectl or a deployment tool.
//  2. They stay if a HorizontalPodAutoscaler will target the workload once the plan is done.
//  3. If an unknown manager has written the scale, they go back up, which at worst costs money. They go back down only
//     if the user has named the workload.
//  4. They stay if Kubernetes or nobody is their manager, and the autoscalers can't be read.
//  5. Otherwise they go back.
func (p *planner) scalingOf(h *KeyHistory, old, now *unstructured.Unstructured) *scaling {
	path := p.replicasOf(h)
	owners := fields.Owners(fields.Entries(now), path)
	// A HorizontalPodAutoscaler would never leave zero, and a program that scales to zero also scales up again.
	if countAt(now, path) == 0 || slices.ContainsFunc(owners, func(e fields.Entry) bool { return isByPerson(e) || p.isTool(h, e) }) {
		return nil
	}
	kept := &scaling{path: path, old: countAt(old, path)}
	unknown := slices.IndexFunc(owners, func(e fields.Entry) bool { return isScaler(e) && !nature.IsKubernetes(e.Manager) })
	switch hpa := p.autoscalerOf(now); {
	case hpa != nil:
		kept.by = "the HorizontalPodAutoscaler " + hpa.GetName()
	case unknown >= 0 && (kept.old > countAt(now, path) || p.names(h) || p.hasChosen(h)):
		return nil
	case unknown >= 0:
		kept.by = owners[unknown].Manager
		kept.isUnknown = true
	case p.hasRead(autoscalers, h.Object.Namespace), len(owners) > 0 && !slices.ContainsFunc(owners, isScaler):
		return nil
	}
	return kept
}

// isScaler says whether an entry of the managed fields is that of a program that scales.
func isScaler(e fields.Entry) bool { return e.Subresource == "scale" && !isByPerson(e) }

// noteScaling says that a workload keeps its last replicas. kept may be nil.
func (p *planner) noteScaling(s *Step, kept *scaling) {
	if kept == nil {
		return
	}
	note := fmt.Sprintf("%s is not reverted to %d, because ", kept.path, kept.old)
	switch {
	case kept.isUnknown:
		s.Unmet = true
		s.Note(fmt.Sprintf("%s%s has raised them, and may be an autoscaler. To lower them, pass --include %s", note, kept.by, s.Name()))
	case kept.by == "":
		s.Unmet = true
		s.Note(note + `the autoscalers can't be read. If no autoscaler targets it, use "kubectl scale"`)
	default:
		s.Note(note + kept.by + " scales it")
	}
}
