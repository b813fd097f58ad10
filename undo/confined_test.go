// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"testing"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
)

const forAdministrator = ": it needs an administrator, because "

// hideBelow gives the last object with a name a hidden dependent.
func hideBelow(object string) func(*Objects) {
	return func(o *Objects) {
		o.Hidden = map[types.UID][]string{}
		for _, v := range o.Histories[keyOf(object).String()].Versions {
			o.Hidden[v.uid] = []string{"servers.example.com"}
		}
	}
}

func TestAConfinedPlanStaysInItsNamespace(t *testing.T) {
	scenario := []string{"put " + serverCRD, "put server/a", "put cm/a", "point", "mark " + serverCRD, "del server/a cm/a " + serverCRD}
	check(t, scenario, plans{
		"undelete -n=shop --confined": {
			"left out! " + serverCRD + forAdministrator + "it is not inside the namespace shop", "create cm/a", "create server/a", "stops",
		},
		"undelete cm/a -n=shop --confined": {"create cm/a"},
	})
}

func TestAnOwnerDoesNotComeBackWithoutHiddenDependents(t *testing.T) {
	checkWith(t, []string{"put cm/a", "put cm/b", "point", "del cm/a cm/b"}, hideBelow("cm/a"), plans{
		"undelete cm/a -n=shop --confined":                  {"create! cm/a: without its objects of the type servers.example.com...", "stops"},
		"undelete cm/a -n=shop --confined --exclude=server": {"create cm/a"},
		"undelete cm/b -n=shop --confined":                  {"create cm/b"},
	})
}

func TestANamespaceDoesNotComeBackWithoutItsSecrets(t *testing.T) {
	checkWith(t, []string{"put ns/shop", "put cm/a", "mark ns/shop", "del cm/a ns/shop"}, closeSecrets, plans{
		"undelete ns/shop":                  {"create! ns/shop: without its objects of the type secrets...", "create cm/a", "stops"},
		"undelete ns/shop --exclude=secret": {"create ns/shop", "create cm/a"},
	})
}

func TestNoChangeDeletesHiddenDependents(t *testing.T) {
	const owns = forAdministrator + "it owns objects that you may not read, of the type servers.example.com"
	checkWith(t, []string{"point", "put cm/a"}, hideBelow("cm/a"), plans{
		"revert -n=shop --confined --prune": {"left out! cm/a" + owns, "stops"},
	})
	scaled := []string{"put pool/a {spec: {size: 1}}", "point", "put pool/a {spec: {size: 2}}"}
	checkWith(t, scaled, hideBelow("pool/a"), plans{"revert -n=shop --confined": {"revert pool/a {size:1}"}})
	withHiddenOwnerOfDisk := func(o *Objects) {
		hideBelow("pool/a")(o)
		o.ClosedKinds = map[schema.GroupKind]bool{{Group: "example.com", Kind: "Server"}: true}
	}
	checkWith(t, scaled, withHiddenOwnerOfDisk, plans{"revert -n=shop --confined": {"left out! pool/a" + owns, "stops"}})
}

func TestUncheckedDisksHoldBackOnlyWhatCanAffectThem(t *testing.T) {
	scenario := []string{
		"put cm/a {data: {a: good}}", "put sts/db {spec: {replicas: 1}}", "point", "put cm/a {data: {a: bad}}", "put sts/db {spec: {replicas: 3}}",
	}
	checkWith(t, scenario, func(o *Objects) { o.DisksAreClosed = true }, plans{
		"revert cm/a -n=shop --confined":   {"revert cm/a {a:good}"},
		"revert sts/db -n=shop --confined": {"left out! sts/db" + forAdministrator + "only somebody who may list PVCs...", "stops"},
	})
}

func TestNoWorkloadStartsBesideAHiddenPendingDeletion(t *testing.T) {
	hidePending := func(o *Objects) { o.HiddenPending = []string{"servers.example.com"} }
	checkWith(t, []string{"put cm/a", "put deploy/operator", "point", "del cm/a deploy/operator"}, hidePending, plans{
		"undelete cm/a -n=shop --confined": {"create cm/a"},
		"undelete -n=shop --confined":      {"create cm/a", "left out! deploy/operator" + forAdministrator + "it may start a controller...", "stops"},
	})
}

func TestAClosedOwnerIsNotTakenForLost(t *testing.T) {
	scenario := []string{"put pool/a", "put cm/a owner=pool/a", "point", "put cm/a {metadata: {ownerReferences: null}}"}
	objects := objectsOf(scenario...)
	delete(objects.Histories, keyOf("pool/a").String())
	objects.ClosedKinds = map[schema.GroupKind]bool{{Group: "example.com", Kind: "Pool"}: true}
	open := Make(objects, scopeOf("revert cm/a -n=shop --confined", scenario)).Open()
	if len(open) != 1 || len(must(open[0].Wanted()).GetOwnerReferences()) != 1 {
		t.Errorf("the reference to the owner is not restored: %v", open)
	}
}

func TestOnlyACustomResourceWaitsForAPossibleDependent(t *testing.T) {
	hidePossibleSecrets := func(o *Objects) {
		o.PossiblyHidden = map[types.UID][]string{}
		for _, h := range o.Histories {
			o.PossiblyHidden[h.Versions[0].uid] = []string{Secrets}
		}
	}
	checkWith(t, []string{"put pool/a", "put deploy/web", "point", "del pool/a deploy/web"}, hidePossibleSecrets, plans{
		"undelete pool/a -n=shop --confined":                  {"create! pool/a: without its objects of the type secrets...", "stops"},
		"undelete pool/a -n=shop --confined --exclude=secret": {"create pool/a"},
		"undelete deploy/web -n=shop --confined":              {"create deploy/web: an object of the type secrets was deleted right after it..."},
	})
}
