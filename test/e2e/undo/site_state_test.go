// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// This file reads the state of a site, and compares it without any code of keelsonctl.

// siteResources are those that a mistake or its undo may touch. What a controller makes comes after what it is made
// from, so a state that is read in this order never has a finished object without its results.
var siteResources = []string{
	queues, helmReleases, deployments, statefulSets, pvcs, secrets, configMaps, services, roleBindings, gadgets,
	"cronjobs.batch", "networkpolicies.networking.k8s.io",
}

// list returns nothing for a resource whose CRD is missing.
func (s *site) list(ctx context.Context, resource, namespace string, options metav1.ListOptions) ([]object, error) {
	list, err := s.plane.client.Resource(gvr(resource)).Namespace(namespace).List(ctx, options)
	if err != nil {
		return nil, unlessMissing(err)
	}
	var all []object
	for i := range list.Items {
		all = append(all, &list.Items[i])
	}
	return all, nil
}

func (s *site) own(ctx context.Context, resource string) ([]object, error) {
	return s.list(ctx, resource, s.name, metav1.ListOptions{})
}

// disks returns the PVs that were provisioned for the site.
func (s *site) disks(ctx context.Context) ([]object, error) {
	return s.list(ctx, volumes, "", metav1.ListOptions{LabelSelector: "site=" + s.name})
}

// read leaves out the rotated Secret, which the rotator checks, and Helm's records, which Helm checks.
func (s *site) read() (dump, error) {
	all, err := s.list(s.t.Context(), kustomizations, s.fluxNamespace(), metav1.ListOptions{})
	for _, resource := range siteResources {
		some, errList := s.own(s.t.Context(), resource)
		all = append(all, some...)
		err = errors.Join(err, errList)
	}
	disks, errDisks := s.disks(s.t.Context())
	d := dump{}
	for _, o := range append(all, disks...) {
		k := keyOf(o)
		if !isDerived(k, o) && k != s.token() && !strings.HasPrefix(k.name, "sh.helm.release.") {
			d[k] = o
		}
	}
	return d, errors.Join(err, errDisks)
}

// settle returns the state once the controllers have nothing left to do.
func (s *site) settle() (d dump) {
	s.t.Helper()
	awaitWithin(s.t, settleTimeout, "the controllers", func() (err error) {
		began := time.Now()
		d, err = s.read()
		for k, o := range d {
			if !isSettled(d, o) {
				err = errors.Join(err, fmt.Errorf("%s has the status %v", k, o.Object["status"]))
			}
		}
		if err != nil {
			pause(s.t.Context(), backoff(began))
		}
		return err
	})
	return d
}

func isSettled(d dump, o object) bool {
	if o.GetDeletionTimestamp() != nil {
		return false
	}
	for _, owner := range o.GetOwnerReferences() {
		isOwner := func(other object) bool { return other.GetUID() == owner.UID }
		if !slices.ContainsFunc(slices.Collect(maps.Values(d)), isOwner) {
			return false
		}
	}
	isObserved := field[int64](o, "status.observedGeneration") == o.GetGeneration()
	switch keyOf(o).resource {
	case deployments, statefulSets:
		return isObserved && hasAllReplicas(o)
	case queues:
		return isObserved
	case secrets:
		return !lacksPassword(o)
	case pvcs:
		return field[string](o, "status.phase") == "Bound"
	case volumes:
		pvc := d[key{pvcs, field[string](o, "spec.claimRef.namespace"), field[string](o, "spec.claimRef.name")}]
		isReleased := field[string](o, "status.phase") == "Released"
		return field[string](pvc, "spec.volumeName") == o.GetName() || isReleased && reclaimPolicy(o) == "Retain"
	}
	return true
}

func hasAllReplicas(workload object) bool {
	for _, count := range []string{"replicas", "readyReplicas", "updatedReplicas"} {
		if field[int64](workload, "status."+count) != field[int64](workload, "spec.replicas") {
			return false
		}
	}
	return true
}

func reclaimPolicy(pv object) string { return field[string](pv, "spec.persistentVolumeReclaimPolicy") }

// checkState wants the declared fields of all objects as in s.wanted. That includes passwords, and the PV of each PVC.
func (s *site) checkState() {
	s.t.Helper()
	if s.flux != nil {
		s.flux.awaitPasses(2) // in which it would overwrite the undo
	}
	now := s.settle()
	if s.replacement != nil {
		s.replacement.checkAndRemove(s.t, now)
	}
	s.compare("the state", now, s.wanted, func(got, want object) string {
		return difference(contentWithoutPause(got), contentWithoutPause(want))
	})
}

// contentWithoutPause leaves out what an undo changes in a deployer until the user resumes it.
func contentWithoutPause(o object) map[string]any {
	fields := content(o)
	if o != nil && keyOf(o).resource == kustomizations {
		maps.DeleteFunc(fields, func(at string, _ any) bool {
			return at == "spec.suspend" || strings.HasPrefix(at, "metadata.annotations.") || strings.HasPrefix(at, "applied by ")
		})
	}
	return fields
}

// checkUnchanged wants no write since an earlier state, apart from those of the busy programs.
func (s *site) checkUnchanged(was dump, by *ending) {
	s.t.Helper()
	now, err := s.read()
	must(s.t, err)
	s.compare(by.line+" must write nothing", now, was, change)
}

func (s *site) compare(what string, got, want dump, describe func(got, want object) string) {
	s.t.Helper()
	both := maps.Clone(got)
	maps.Copy(both, want)
	var err error
	for _, k := range slices.SortedFunc(maps.Keys(both), compareKeys) {
		if text := describe(got[k], want[k]); text != "" {
			err = errors.Join(err, fmt.Errorf("%s: %s: %s", what, k, text))
		}
	}
	must(s.t, err)
}

// changeLater is a colleague's change after the mistake, which the undo must keep.
func changeLater(resource, name, patch string) func(*site) {
	return func(s *site) {
		k := s.in(resource, name)
		s.as("colleague").patch(k, parse("%s", patch))
		merge(s.wanted[k].Object, parse("%s", patch).Object)
	}
}
