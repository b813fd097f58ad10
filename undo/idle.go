// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/internal/cmdline"
	"keelson.io/keelson/undo/fields"
	"keelson.io/keelson/undo/nature"
)

// A HorizontalPodAutoscaler can scale an idle workload to zero. It scales up again only while its own status says that
// it has done so, and otherwise takes the zero for a person's pause. An undo restores no such status. So the workload
// gets one replica, and its autoscaler takes over from there.

const wakingNote = "with one replica, because its autoscaler had scaled it to zero, and would not scale it up again"

// hasScaledToZero says whether an autoscaler, which may be nil, reports that.
func hasScaledToZero(hpa *unstructured.Unstructured) bool {
	return hpa != nil && trueCondition(hpa, "ScaledToZero") != nil
}

// wasIdle says whether an autoscaler has set the replicas of a workload to zero.
func (p *planner) wasIdle(h *KeyHistory, o *unstructured.Unstructured) bool {
	path := p.replicasOf(h)
	if path == nil {
		return false
	}
	if count, has, _ := unstructured.NestedInt64(o.Object, namesIn(path)...); !has || count != 0 {
		return false
	}
	owners := fields.Owners(fields.Entries(o), path)
	if len(owners) == 0 {
		return hasScaledToZero(p.autoscalerOf(o))
	}
	return !slices.ContainsFunc(owners, func(e fields.Entry) bool { return !isScaler(e) || !nature.IsKubernetes(e.Manager) })
}

func namesIn(path fields.Path) []string { return strings.Split(path.String(), ".") }

// wakeCreated gives an idle workload that comes back its replica. An autoscaler that comes back alone can't do that.
func (p *planner) wakeCreated(c *creation) {
	s := c.step
	if c.Is(autoscalers) && hasScaledToZero(c.object) && !c.existsAgain() {
		s.isForIdle = true
	}
	if !c.mayBeScaled() || c.scaled != nil || !p.wasIdle(c.KeyHistory, c.object) {
		return
	}
	s.Note(wakingNote)
	asleep := s.wanted
	s.wanted = func() (*unstructured.Unstructured, error) {
		o, err := asleep()
		if err != nil {
			return nil, err
		}
		return o, unstructured.SetNestedField(o.Object, int64(1), namesIn(p.replicasOf(c.KeyHistory))...)
	}
}

// wakeReverted keeps a revert from scaling a workload to an autoscaler's zero.
func (p *planner) wakeReverted(c *change, old *unstructured.Unstructured, differ difference) {
	path := p.replicasOf(c.KeyHistory)
	if path == nil || !differ.declared.Touches(path) || !p.wasIdle(c.KeyHistory, old) {
		return
	}
	c.target = c.target.DeepCopy() // it shares fields with now
	if unstructured.SetNestedField(c.target.Object, int64(1), namesIn(path)...) == nil && countAt(c.now, path) != 1 {
		c.Note(wakingNote)
	}
}

// noteIdleWorkloads tells the user to wake the workloads whose autoscalers come back without them.
func (p *planner) noteIdleWorkloads() {
	for _, s := range p.plan.Open() {
		if !s.isForIdle {
			continue
		}
		hpa, err := s.Wanted()
		if err != nil {
			continue // its write reports that
		}
		h := p.existing.byKind[targetOfAutoscaler(hpa)]
		if h == nil {
			continue
		}
		if workload := p.objectAfterPlan(h.ID()); workload != nil && p.wasIdle(h, workload) {
			s.Unmet = true
			s.Note("it had scaled " + h.Name() + " to zero, and would not scale it up again")
			s.Afterwards = p.Commands.Kubectl("scale %s -n %s --replicas=1", cmdline.Quote(h.Name()), cmdline.Quote(h.Object.Namespace))
		}
	}
}
