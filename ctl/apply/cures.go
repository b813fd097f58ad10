// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package apply

import (
	"errors"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"keelson.io/keelson/ctl/kube"
	"keelson.io/keelson/undo"
)

// This file says which refusals of a dry run an earlier step may cure. It goes by the graph, and by the kind of the
// refusal. It never reads the words of an error, which contain the names that users have chosen.

// preparation is what the earlier steps will have done.
type preparation struct {
	steps, admissions []*undo.Step
	// creations counts the objects that come back, and containers has the namespaces and CRDs among them.
	creations  int
	containers map[string]bool
	// changedCRDs has the resources whose CRDs change, and limited the namespaces whose labels or limits do.
	changedCRDs, limited map[string]bool
}

func preparationOf(steps []*undo.Step) *preparation {
	p := &preparation{steps: steps, containers: map[string]bool{}, changedCRDs: map[string]bool{}, limited: map[string]bool{}}
	for _, s := range steps {
		switch {
		case s.Action == undo.Create:
			p.creations++
			p.containers[s.Name()] = s.Is(undo.Namespaces, undo.CRDs)
		case s.Object.Group == undo.AdmissionGroup:
			p.admissions = append(p.admissions, s)
		case !isEarly(s):
		case s.Is(undo.CRDs):
			p.changedCRDs[s.Object.Name] = true
		case s.Is(undo.Namespaces):
			p.limited[s.Object.Name] = true
		default:
			p.limited[s.Object.Namespace] = true
		}
	}
	return p
}

// mayCure says whether the earlier steps may end the refusal of a step.
func (p *preparation) mayCure(s *undo.Step, refusal error) bool {
	lacksCRD := errors.Is(refusal, kube.ErrNotServed) && p.containers[undo.CRDs+"/"+s.Resource()]
	lacksNamespace := apierrors.IsNotFound(refusal) && p.containers[undo.Namespaces+"/"+s.Object.Namespace]
	switch {
	case lacksCRD, lacksNamespace, p.changedCRDs[s.Resource()]:
		return true
	case namesInvalidField(refusal): // the webhooks of operators answer in this form, too
		return s.IsCustom() && p.changesAdmissionOf(s)
	case p.changesAdmissionOf(s):
		return true
	case kube.IsTransient(refusal): // a server is down, and may come back
		return p.creations > 1 || (p.creations == 1 && s.Action != undo.Create)
	case apierrors.IsForbidden(refusal) && p.limited[s.Object.Namespace]:
		return true
	}
	return slices.ContainsFunc(p.steps, func(other *undo.Step) bool { return isLookedUp(other, s) })
}

// changesAdmissionOf says whether the plan changes or deletes a webhook or a policy that sees a step.
func (p *preparation) changesAdmissionOf(s *undo.Step) bool {
	return slices.ContainsFunc(p.admissions, func(admission *undo.Step) bool { return admission.Admits(s) })
}

// namesInvalidField says whether a refusal is that of a validation. A policy's refusal has the same code, but no field.
func namesInvalidField(refusal error) bool {
	status, ok := errors.AsType[*apierrors.StatusError](refusal)
	if !ok || !apierrors.IsInvalid(refusal) || status.ErrStatus.Details == nil {
		return false
	}
	return slices.ContainsFunc(status.ErrStatus.Details.Causes, func(cause metav1.StatusCause) bool { return cause.Field != "" })
}

// isLookedUp says whether admission looks up the object of an earlier step when it checks a later one: the role of a
// binding, the ServiceAccount and the classes of a Pod, or whatever a custom resource refers to.
func isLookedUp(earlier, later *undo.Step) bool {
	switch {
	case earlier.Action == undo.Prune || earlier.Stage > later.Stage || earlier == later:
		return false
	case later.Is(undo.Pods):
		isClass := earlier.Is("priorityclasses.scheduling.k8s.io", "runtimeclasses.node.k8s.io")
		return isClass || (earlier.Is("serviceaccounts") && later.Needs(earlier))
	case later.IsCustom():
		return earlier.Action == undo.Create && later.MayNeed(earlier)
	}
	return later.Object.Group == undo.RBACGroup && later.Needs(earlier)
}
