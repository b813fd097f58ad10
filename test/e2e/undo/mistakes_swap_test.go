// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
)

// This file has the mistakes and the checks for a swap of disks.

// replacement is what somebody has made in place of the deleted disks and password.
type replacement struct {
	disks    []key
	password object
}

// expectSwap records the new disks and the new Secret, which the swap must keep.
func (s *site) expectSwap(secret string) {
	now := s.settle()
	s.replacement = &replacement{password: now[s.in(secrets, secret)]}
	for k := range now {
		if k.resource == volumes && s.wanted[k] == nil {
			s.replacement.disks = append(s.replacement.disks, k)
		}
	}
	old := s.wanted[s.in(secrets, secret)]
	if len(s.replacement.disks) == 0 || hasSameData(s.replacement.password, old) {
		must(s.t, fmt.Errorf("the test has not replaced the disks and secrets/%s", secret))
	}
}

func hasSameData(a, b object) bool { return reflect.DeepEqual(a.Object["data"], b.Object["data"]) }

// checkAndRemove wants the new PVs retained and a copy of the new password, and takes those out of a state.
func (r *replacement) checkAndRemove(t *testing.T, d dump) {
	t.Helper()
	for _, k := range r.disks {
		if reclaimPolicy(d[k]) != "Retain" {
			t.Errorf("the new disk %s is not retained: %v", k, d[k])
		}
		delete(d, k)
	}
	copies := 0
	for k, o := range d {
		if k.resource == secrets && strings.HasPrefix(k.name, r.password.GetName()+"-before-undo") && hasSameData(o, r.password) {
			copies++
			delete(d, k)
		}
	}
	if copies != 1 {
		t.Errorf("the new password has %d copies, want 1", copies)
	}
}

// recreateDB replaces a StatefulSet with two disks. The new ones get the policy Delete, which the swap must change.
var recreateDB = mistake{
	consents: []string{withSwap},
	prepare:  withDB, do: deleteDB,
	later: func(s *site) {
		s.run("kubectl create secret generic db --from-literal password=second")
		s.run("kubectl apply -f db.yaml")
		s.expectSwap("db")
		for _, k := range s.replacement.disks {
			s.as(provisioner).patch(k, parse("{spec: {persistentVolumeReclaimPolicy: Delete}}"))
		}
	},
}

// stuckSwap has a Pod that does not stop at the first try. The workload must then run on its new disks again.
func stuckSwap() mistake {
	m := recreateDB
	m.name = "stuck-swap"
	m.later = func(s *site) {
		recreateDB.later(s)
		pod := s.in(pods, "db-0")
		s.as(creator).patch(pod, parse("{metadata: {finalizers: [example.com/stuck]}}"))
		s.shell(s.t.Context(), s.undoLine()+" --apply --swap-disks --wait 2s").check(1, "the workloads run on the new disks again", "db-0")
		if state := s.run("kubectl get statefulset/db pvc/data-db-0 -o jsonpath={..spec.replicas}{..deletionTimestamp}"); string(state) != "2" {
			s.t.Errorf("want 2 replicas and no deletion, got %q", state)
		}
		s.as(creator).patch(pod, parse("{metadata: {finalizers: null}}"))
	}
	return m
}

// swapWrites is how many writes the undo of recreateDB makes.
const swapWrites = 17

// killedSwaps has a kill after each write of the swap. The last swap must end before its kill, so no write is left out.
func killedSwaps() (all []mistake) {
	for n := 1; n <= swapWrites+1; n++ {
		m := recreateDB.killedAfter("killed-swap", n)
		m.isShort = n == swapWrites/2
		m.outlivesKill = n > swapWrites
		all = append(all, m)
	}
	return all
}
