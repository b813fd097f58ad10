// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package apply

import (
	"errors"
	"fmt"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/undo"
)

// A Service asks for the addresses and ports that the cluster had chosen for it, because the world outside knows them.
// It gives up only those that are refused.

// giveUpAddress removes from a Service what the cluster had chosen, and what a refusal names. It says whether it did.
func giveUpAddress(old *unstructured.Unstructured, service map[string]any, refusal error) (dropped bool) {
	status, ok := errors.AsType[*apierrors.StatusError](refusal)
	if !ok || !apierrors.IsInvalid(refusal) || status.ErrStatus.Details == nil {
		return false
	}
	drop := func(from map[string]any, names ...string) {
		if from[names[0]] != nil && from[names[0]] != "None" && undo.IsAllocated(old, names[0]) {
			for _, name := range names {
				delete(from, name)
			}
			dropped = true
		}
	}
	spec, _ := service["spec"].(map[string]any)
	ports, _ := spec["ports"].([]any)
	for _, cause := range status.ErrStatus.Details.Causes {
		switch {
		case strings.HasPrefix(cause.Field, "spec.clusterIP"):
			drop(spec, "clusterIP", "clusterIPs")
		case cause.Field == "spec.healthCheckNodePort":
			drop(spec, "healthCheckNodePort")
		}
		for k, element := range ports {
			if port, _ := element.(map[string]any); cause.Field == fmt.Sprintf("spec.ports[%d].nodePort", k) {
				drop(port, "nodePort")
			}
		}
	}
	return dropped
}

// giveWay removes from an object what it can do without, if that is the cause of a refusal. It says whether it did. A
// Service that takes the place of a rival gets that rival's addresses.
func giveWay(s *undo.Step, old, o *unstructured.Unstructured, refusal error) bool {
	if s.Is(undo.Services) && !s.Swaps && giveUpAddress(old, o.Object, refusal) {
		s.Note(newAddresses)
		s.Differences |= undo.OtherAddress
		return true
	}
	refs := o.GetOwnerReferences()
	if unblock(s, refs, refusal) {
		o.SetOwnerReferences(refs)
		return true
	}
	return false
}

const newAddresses = "it has new addresses, because kube-apiserver rejected the old ones"

// noteAddresses compares the addresses of a deleted Service with those of the one that has its name.
func noteAddresses(s *undo.Step, old, live *unstructured.Unstructured) {
	s.Differences &^= undo.OtherAddress // which the plan may have expected
	if s.Is(undo.Services) && len(undo.LostAddresses(old, live)) > 0 {
		s.Differences |= undo.OtherAddress
	}
}
