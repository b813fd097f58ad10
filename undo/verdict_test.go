// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

const (
	oldLogin = "put secret/login {data: {a: Zw==}}"
	needsIt  = ": deployments.apps/web needs it, but "
)

var webWithLogin = "put deploy/web" + reading("secret/login")

func TestAReplacedSecretFailsTheVerdict(t *testing.T) {
	begin := []string{oldLogin, webWithLogin, "point", "del deploy/web secret/login"}
	const web = "create deploy/web..."
	check(t, slices.Concat(begin, []string{"put secret/login {data: {a: Yg==}}"}), plans{
		"undelete deploy/web": {web, "left out! secret/login" + needsIt + "it was replaced...keelsonctl revert secrets/login --to rev:4..."},
		"print":               {"existed! secret/login...", web},
		"undelete deploy/web --exclude=secret/login": {web},
		"revert": {web, "revert secret/login {a:Zw==}"},
	})
	lost := slices.Concat(begin, []string{oldLogin, "forget secret/login"})
	check(t, lost, plans{"undelete deploy/web": {web, "left out! secret/login" + needsIt + "it was replaced, and the two objects can't be compared..."}})
	if missing := PastNeeds(objectsOf(lost...), scopeOf("undelete deploy/web", lost)).Missing; len(missing) != 1 {
		t.Errorf("the backups are asked for %v", missing)
	}
	// An earlier undo has restored the Secret, and a program has renewed it since.
	check(t, slices.Concat(begin, []string{oldLogin, "put secret/login by=rotator {data: {a: Yg==}}"}), plans{"undelete deploy/web": {web}})
	check(t, []string{oldLogin, "put deploy/web" + reading("secret/login?"), "del deploy/web secret/login", "put secret/login"},
		plans{"undelete deploy/web": {web}})
}

func TestAnOperatorsNewPasswordAndDiskFailTheVerdict(t *testing.T) {
	deploy := func(password, volume string) []string {
		return []string{
			"put pool/db", "put secret/login by=operator owner=pool/db {data: {a: " + password + "}}",
			"put pvc/data by=operator owner=pool/db {spec: {volumeName: " + volume + "}}",
		}
	}
	scenario := slices.Concat(deploy("Zw==", "old"), []string{"point", "del pool/db secret/login pvc/data"}, deploy("Yg==", "new"))
	const disk = "left out! pvc/data: it is bound to the PV new, but its old data was in the PV old..."
	check(t, scenario, plans{
		"revert":         {"left out! secret/login...", disk},
		"revert pool/db": {disk, "left out! secret/login: pools.example.com/db needs it, but it was replaced..."},
		"revert pool/db --exclude=secret/login --exclude=pvc": nil,
	})
}

func TestAPVCWithoutItsDiskFailsTheVerdict(t *testing.T) {
	begin := []string{oldClaim, "del pvc/data-db-0"}
	check(t, begin, plans{"undelete pvc": {"create! pvc/data-db-0...: its PV old no longer exists"}})
	check(t, append(begin, oldVolume), plans{"undelete pvc": {claimBack}})
	check(t, append(begin, "put pv/old {spec: {claimRef: {namespace: attic, name: a}}}"), plans{
		"undelete pvc": {"create! pvc/data-db-0...: its PV old now belongs to the PVC attic/a"},
	})
	check(t, []string{oldVolume, oldClaim, "del pvc/data-db-0 pv/old"}, plans{"print pvc": {claimBack}})
}

func TestAnEditCountsOnlyIfItIsCoveredAndNoRenewal(t *testing.T) {
	scenario := func(editor string) []string {
		return []string{
			"put pool/a", "put cm/settings by=operator owner=pool/a {data: {a: good}}", "put deploy/web" + reading("cm/settings"), "point",
			"put cm/settings " + editor + " {data: {a: bad}}",
		}
	}
	check(t, scenario("by=kubectl-edit"), plans{
		"revert":                       {"left out! cm/settings" + needsIt + "its changed content is not reverted...--include configmaps/settings..."},
		"revert --include=cm/settings": {"revert cm/settings {a:good}"},
		"revert deploy/web":            nil,
		"undelete":                     nil,
	})
	check(t, slices.Insert(scenario("by=kubectl-edit"), 4, "until"), plans{"revert": nil})
	for _, program := range []string{"by=operator", "applied=trust-manager"} {
		check(t, scenario(program), plans{"revert": {"counted cm/settings..."}})
	}

	edited := scenario("by=kubectl-edit")
	notes := Make(objectsOf(edited...), scopeOf("revert deploy/web", edited)).Judge()
	if len(notes) != 1 || !strings.HasSuffix(notes[0], "configmaps/settings -n shop") {
		t.Errorf("the notes are %q", notes)
	}
}

func TestAMissingObjectCountsUnlessItWasMissingBefore(t *testing.T) {
	scenario := []string{webWithLogin, "point", "del deploy/web"}
	check(t, scenario, plans{"undelete": {"create deploy/web..."}})
	checkWith(t, scenario, func(o *Objects) { o.PastIsShort = map[string]bool{Secrets: true} }, plans{
		"undelete": {"create deploy/web...", "left out! secret/login" + needsIt + "it does not exist, and the history can't tell whether it did"},
	})
}

func TestTheVerdictFollowsTheResults(t *testing.T) {
	scenario := []string{oldLogin, webWithLogin, "point", "del deploy/web secret/login"}
	plan := Make(objectsOf(scenario...), scopeOf("undelete", scenario))
	login := plan.Steps[0]
	login.Result = LeftOut // for whatever reason
	plan.Steps[1].Result = Created
	plan.Judge()
	if got := describe(login); got != "left out! secret/login"+needsIt+"it is not restored" {
		t.Errorf("the step is %s", got)
	}
}

func TestNoPartialVersionIsWritten(t *testing.T) {
	scenario := []string{oldLogin, "del secret/login"}
	objects := objectsOf(scenario...)
	objects.Histories[keyOf("secret/login").String()].Versions[0].Partial = true
	if _, err := Make(objects, scopeOf("undelete secret", scenario)).Steps[0].Wanted(); !errors.Is(err, errPartial) {
		t.Errorf("the error is %v", err)
	}
}

// closeSecrets leaves only the live Secrets, as related objects.
func closeSecrets(o *Objects) {
	o.SecretsAreClosed = true
	o.Related = map[string]*KeyHistory{}
	for key, h := range o.Histories {
		o.Point = Point{Revision: h.Then, Seconds: scenarioBegins.Unix() + h.Then}
		if !h.Is(Secrets) {
			continue
		}
		delete(o.Histories, key)
		if !h.Last().Deleted {
			o.Related[key] = &KeyHistory{Key: key, Object: h.Object, Versions: []*Version{h.Last()}}
		}
	}
}

func TestClosedSecretsAreCheckedLive(t *testing.T) {
	const old = "put secret/login {metadata: {creationTimestamp: '2025-01-01T00:00:00Z'}, data: {a: Zw==}}"
	const web = "create deploy/web..."
	begin := []string{old, webWithLogin, "point", "del deploy/web"}
	checkWith(t, begin, closeSecrets, plans{"undelete": {web}})
	gone := slices.Concat(begin, []string{"del secret/login"})
	checkWith(t, gone, closeSecrets, plans{
		"undelete":                        {"left out! secret/login" + forAdministrator + "it no longer exists...", web, "stops"},
		"undelete --exclude=secret/login": {web},
	})
	checkWith(t, append(gone, "put secret/login {metadata: {creationTimestamp: '2027-01-01T00:00:00Z'}}"), closeSecrets, plans{
		"undelete deploy/web": {"left out! secret/login" + forAdministrator + "it has been recreated...", web, "stops"},
	})
	checkWith(t, slices.Concat(begin, []string{"put secret/login {data: {a: Yg==}}"}), closeSecrets, plans{
		"undelete": {web},
		"revert":   {web, "left out! secret/login" + needsIt + "it has been written since..."},
	})
	checkWith(t, slices.Concat(begin, []string{"put secret/login by=rotator {data: {a: Yg==}}"}), closeSecrets, plans{"revert": {web}})

	uninstalled := []string{record, "put cm/a" + ofRelease, "point", "del cm/a " + recordName}
	checkWith(t, uninstalled, closeSecrets, plans{
		"undelete": {"left out! secret/sh.helm.release.v1.web" + forAdministrator + "it no longer exists...", "create cm/a", "stops"},
	})
}
