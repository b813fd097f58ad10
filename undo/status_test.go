// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"slices"
	"testing"
)

const (
	loadedServer = "put server/db {status: {loaded: done}}"
	boundPVC     = "put pvc/data {spec: {volumeName: a}}"
	mayOverwrite = "create? server/db: without its status, its operator may overwrite the data of "
)

func crdWith(subresources string) string {
	return "put " + serverCRD + " {spec: {versions: [{name: v1, subresources: {" + subresources + "}}]}}"
}

func TestALostStatusBesideDataNeedsAChoice(t *testing.T) {
	crd := crdWith("status: {}")
	asks := []string{mayOverwrite + "the PVC shop/data", "stops"}
	check(t, []string{crd, loadedServer, boundPVC, "point", "del server/db"}, plans{
		"undelete": asks, "revert": asks, "print": asks, "undelete server/db": asks, "undelete --without-status=pool": asks,
		"undelete --without-status=server":    {"create server/db"},
		"undelete --restore-status=server/db": {"create server/db: with its old status"},
	})
	for _, harmless := range [][]string{
		{crd, loadedServer, "del server/db"},
		{crd, loadedServer, "put pvc/data", "put pvc/far@attic {spec: {volumeName: a}}", "del server/db"},
		{crd, "put server/db", boundPVC, "del server/db"},
		{crdWith(""), loadedServer, boundPVC, "del server/db"},
		{crd, loadedServer, boundPVC, "del server/db", "put server/db"},
	} {
		check(t, harmless, plans{"undelete server/db": {"create server/db"}})
	}
	check(t, []string{crd, loadedServer, boundPVC, "del server/db", "put server/db by=" + Undeleter}, plans{"undelete server/db": asks})

	scenario := []string{crd, loadedServer, "del server/db"}
	checkWith(t, scenario, func(o *Objects) { o.Unreadable = PresentNeeds(o, scopeOf("undelete server/db", scenario)).Areas },
		plans{"undelete server/db": {mayOverwrite + "...can't be read", "stops"}})
}

func TestAPVCThatIsBoundAgainHasData(t *testing.T) {
	const pvc = "create pvc/data {volumeName:a}"
	for _, c := range []struct {
		policy, deleted string
		want            []string
	}{
		{"Retain", "", []string{pvc, mayOverwrite + "the PVC shop/data", "stops"}},
		{"Retain", " pv/a", []string{"create pv/a...", pvc, mayOverwrite + "the PVC shop/data", "stops"}},
		{"Delete", " pv/a", []string{"create! pvc/data...its PV a no longer exists", "create server/db"}},
	} {
		check(t, []string{
			crdWith("status: {}"), loadedServer, boundPVC, "put pv/a by=provisioner {spec: {persistentVolumeReclaimPolicy: " + c.policy + "}}",
			"del server/db pvc/data" + c.deleted,
		}, plans{"undelete server pvc": c.want})
	}
}

func TestTheLastStatusComesBeforeAnyWorkload(t *testing.T) {
	scenario := []string{
		crdWith("status: {}"), "put pod/operator", "put secret/login", "put deploy/owner", "put server/db owner=deploy/owner {spec: {a: good}}",
		"put server/db {metadata: {ownerReferences: [{apiVersion: apps/v1, kind: Deployment, name: owner, uid: uid-4}]}}", "point",
		"put server/db {spec: {a: bad}, status: {loaded: done}}", "del deploy/owner server/db pod/operator secret/login",
	}
	steps := wantOrder(t, scenario, "undelete --restore-status=server", "login", "db", "operator", "owner").Steps
	db := steps[slices.IndexFunc(steps, func(s *Step) bool { return s.RestoresStatus })]
	if wanted := must(db.Wanted()); Text(wanted, "status", "loaded") != "done" || Text(wanted, "spec", "a") != "good" || db.Differences != 0 {
		t.Errorf("the plan writes %v, with the differences %q", wanted, db.Differences.Names())
	}
}

func TestAPVCOfAnotherObjectNeedsNoChoice(t *testing.T) {
	asks := []string{mayOverwrite + "the PVC shop/data", "stops"}
	for _, c := range []struct {
		ties []string
		want []string
	}{
		{[]string{"put deploy/web" + reading("pvc/data")}, []string{"create server/db"}},
		{[]string{"put pool/a", "put pvc/data owner=pool/a"}, []string{"create server/db"}},
		{[]string{"put pvc/data" + ofRelease}, []string{"create server/db"}},
		{[]string{"put pvc/data" + ofRelease, "put server/db" + ofRelease}, asks},
		{[]string{"put deploy/backup" + reading("pvc/data"), "put deploy/db owner=server/db" + reading("pvc/data")}, asks},
		{[]string{"put deploy/db" + reading("pvc/data"), "put server/db finalizer=orphan", "mark server/db"}, asks},
	} {
		scenario := slices.Concat([]string{crdWith("status: {}"), loadedServer, boundPVC}, c.ties, []string{"del server/db"})
		check(t, scenario, plans{"undelete server/db": c.want})
	}
}
