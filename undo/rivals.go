// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"keelson.io/keelson/undo/nature"
)

// After a rename, the new object may hold what the old one needs: a node port, a host name, or the last place in a
// quota. The old object then can't come back before the new one is pruned, although prunes come last. Such a prune is
// the step's rival. The two are swapped if nothing is lost by deleting the rival and putting it back.

const (
	ingresses      = "ingresses.networking.k8s.io"
	quotas         = "resourcequotas"
	endpointSlices = "endpointslices.discovery.k8s.io"
)

// findRivals gives each creation and revert the prunes that hold something that it needs.
func (p *planner) findRivals() {
	prunes := map[string][]*Step{} // by resource
	for _, s := range p.plan.Open() {
		if s.Action == Prune {
			prunes[s.Resource()] = append(prunes[s.Resource()], s)
		}
	}
	isTaken := map[*Step]bool{} // a prune frees one place in a quota
	for _, s := range p.plan.Open() {
		if s.Action == Prune || len(prunes[s.Resource()]) == 0 {
			continue
		}
		s.Rivals = holdersAmong(prunes[s.Resource()], s)
		if len(s.Rivals) == 0 && s.Action == Create && p.fillsQuota(s) {
			s.Rivals = p.rivalInQuota(s, prunes[s.Resource()], isTaken)
		}
		s.Swaps = len(s.Rivals) > 0 && !slices.ContainsFunc(s.Rivals, func(rival *Step) bool { return !p.canPutBack(rival) })
		for _, rival := range s.Rivals {
			isTaken[rival] = true
		}
	}
}

// holdersAmong returns the prunes whose objects have an address or a host name that a step asks for.
func holdersAmong(prunes []*Step, s *Step) (holders []*Step) {
	if !s.Is(Services, ingresses) {
		return nil
	}
	wanted, err := s.Wanted()
	if err != nil {
		return nil // its write reports that
	}
	needed := exclusivesOf(s.KeyHistory, wanted)
	for _, prune := range prunes {
		now, err := prune.Now()
		if err == nil && slices.ContainsFunc(exclusivesOf(prune.KeyHistory, now), func(held string) bool { return slices.Contains(needed, held) }) {
			holders = append(holders, prune)
		}
	}
	return holders
}

// exclusivesOf returns what no two Services, or no two Ingresses, may be allowed to share.
func exclusivesOf(h *KeyHistory, o *unstructured.Unstructured) (all []string) {
	if h.Is(Services) {
		return addressesOf(o)
	}
	for _, rule := range items(o, "spec", "rules") {
		host, _ := rule["host"].(string)
		all = append(all, host)
	}
	return all
}

// fillsQuota says whether a quota leaves no room for another object of a step's resource.
func (p *planner) fillsQuota(s *Step) bool {
	for _, h := range p.existing.all {
		if !h.Is(quotas) || h.Object.Namespace != s.Object.Namespace {
			continue
		}
		var quota corev1.ResourceQuota
		o, err := p.Load(h, h.Last())
		if err != nil || runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &quota) != nil {
			continue // the dry run then reports the refusal
		}
		for name, hard := range quota.Status.Hard {
			counted := strings.TrimPrefix(string(name), "count/")
			isOfResource := counted == s.Resource() || (s.Is(Services) && strings.HasPrefix(counted, Services+"."))
			if used := quota.Status.Used[name]; isOfResource && used.Cmp(hard) >= 0 {
				return true
			}
		}
	}
	return false
}

// rivalInQuota chooses a prune that makes room for a creation, and prefers one that can be put back.
func (p *planner) rivalInQuota(s *Step, prunes []*Step, isTaken map[*Step]bool) []*Step {
	free := slices.DeleteFunc(slices.Clone(prunes), func(prune *Step) bool {
		return isTaken[prune] || prune.Object.Namespace != s.Object.Namespace
	})
	if len(free) == 0 {
		return nil
	}
	return []*Step{free[max(slices.IndexFunc(free, p.canPutBack), 0)]}
}

// canPutBack says whether an object has no data, no dependents and no finalizers. A custom resource may stand for data
// outside the cluster. Kubernetes makes the EndpointSlices of a Service again.
func (p *planner) canPutBack(prune *Step) bool {
	mayHaveData := prune.IsCustom() || prune.Is(PVCs, PVs, Secrets, Pods, StatefulSets, "jobs.batch", Namespaces, CRDs)
	now, err := prune.Now()
	if mayHaveData || err != nil || len(now.GetFinalizers()) > 0 {
		return false
	}
	owns := slices.ContainsFunc(p.existing.byOwner[now.GetUID()], func(h *KeyHistory) bool { return !h.Is(endpointSlices) })
	isNeeded := slices.ContainsFunc(p.existing.all, func(h *KeyHistory) bool {
		return h.isWorkload() && p.edgesAt(h, h.Last()).has(prune.ID())
	})
	return !owns && !isNeeded
}

// Reversal returns the step that creates a pruned object again, as it was before the prune.
func (s *Step) Reversal() *Step {
	return &Step{KeyHistory: s.KeyHistory, objects: s.objects, Action: Create, Base: s.Last(), First: s.First, wanted: s.Now}
}

// possibleRivals returns the new objects whose resources also have an object that may be restored or reverted.
func (p *planner) possibleRivals(changed []*KeyHistory) []*KeyHistory {
	if !p.Prunes {
		return nil
	}
	isWritten := map[string]bool{}
	for h := range p.selected {
		isWritten[h.Resource()] = true
	}
	for _, h := range changed {
		if h.Is(Services, ingresses) && h.at(h.Then) != nil {
			isWritten[h.Resource()] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(changed), func(h *KeyHistory) bool {
		isNew := h.at(h.Then) == nil && h.natureOf(h.Last()) == nature.Declared
		return !isNew || !isWritten[h.Resource()] || h.Object.Namespace == ""
	})
}
