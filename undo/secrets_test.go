// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"errors"
	"slices"
	"testing"
)

func historyOf(objects *Objects, object string) *KeyHistory {
	return objects.Histories[keyOf(object).String()]
}

// withhold loses the content of one version of an object.
func withhold(object string, index int) func(*Objects) {
	return func(objects *Objects) {
		all := historyOf(objects, object).Versions
		all[index] = &Version{Revision: all[index].Revision, Created: all[index].Created, Withheld: true}
	}
}

func TestUnreadBackupsStopEveryPlan(t *testing.T) {
	scenario := []string{"put pool/ca", "put secret/ca by=operator owner=pool/ca", "point", "del pool/ca secret/ca", "forget secret/ca"}
	const pool = "create pool/ca"
	for _, c := range []struct {
		backups Backups
		reason  string
		end     []string
	}{
		{Backups{Err: errors.New("no key")}, "...makes the backups unreadable: no key", []string{"stops"}},
		{Backups{Asked: true, Err: errors.New("cut off")}, "...cut off", []string{"stops"}},
		{Backups{Scheduled: true}, "...pass the backup location with --fallback", []string{"stops"}},
		{Backups{Scheduled: true, Asked: true}, "neither the history nor a backup has its content", nil},
		{Backups{None: true}, "...no backups are scheduled...", nil},
		{Backups{}, "...if you have backups", nil},
	} {
		all := append([]string{"failed secret/ca: " + c.reason, pool}, c.end...)
		checkWith(t, scenario, func(objects *Objects) { objects.Backups = c.backups }, plans{
			"undelete": all, "revert": all,
			"undelete pool/ca":                  append([]string{pool}, c.end...), // it may own the Secret
			"undelete pool/ca --exclude=secret": {pool},
			"undelete secret/ca":                all[:1],
		})
	}
}

func TestAnotherVersionIsNoSuccess(t *testing.T) {
	checkWith(t, []string{"put secret/db {data: {a: old}}", "put secret/db {data: {a: last}}", "del secret/db"}, withhold("secret/db", 1),
		plans{"undelete secret/db": {"create! secret/db {a:old}...without its later write at revision 3"}})
	checkWith(t, []string{"put secret/db", "mark secret/db", "del secret/db"}, withhold("secret/db", 0),
		plans{"undelete secret/db": {"create secret/db"}})
	uninstall := []string{"put secret/v1", "put secret/v1 {metadata: {labels: {owner: helm, status: uninstalling}}}", "del secret/v1"}
	checkWith(t, uninstall, withhold("secret/v1", 0), plans{"undelete secret/v1": {"create! secret/v1: as it was at revision 3..."}})
	check(t, []string{"put secret/db", "del secret/db", "put secret/db", "forget secret/db"},
		plans{"undelete secret/db": {"existed! secret/db: it exists, but can't be compared..."}})
	check(t, []string{"put secret/db", "point", "put secret/db by=bad {data: {a: b}}", "forget secret/db"}, plans{
		"revert --by=bad":   {"left out! secret/db: the history has only the times..."},
		"revert --by=other": {"left out secret/db: the history has only the times..."},
	})
}

func TestNoOlderBackupReplacesTheLastData(t *testing.T) {
	scenario := []string{"put secret/db", "put secret/db {data: {a: last}}", "mark secret/db", "del secret/db"}
	objects := objectsOf(scenario...)
	withhold("secret/db", 0)(objects)
	withhold("secret/db", 1)(objects)
	if missing := PastNeeds(objects, scopeOf("undelete secret/db", scenario)).Missing; len(missing) != 1 || missing[0].First != 3 {
		t.Errorf("the backups are asked for %+v", missing)
	}
}

func TestTwoObjectsWithOneNameAreNotMixed(t *testing.T) {
	twice := []string{
		"put ns/shop", "put secret/db {data: {a: first}}", "point", "mark ns/shop", "del secret/db ns/shop",
		"put ns/shop", "put secret/db {data: {a: second}}", "put secret/db {data: {a: last}}", "put cm/hasty", "put server/new by=operator",
		"mark ns/shop", "del secret/db cm/hasty server/new ns/shop",
	}
	check(t, twice, plans{
		"undelete ns/shop": {"create ns/shop", "left out cm/hasty" + younger, "create secret/db {a:first}", "counted server/new..."},
	})

	// Two snapshots have neither the first deletion nor the second creation.
	twice = slices.DeleteFunc(twice, func(line string) bool { return line == "point" })
	checkWith(t, twice, func(objects *Objects) {
		h := historyOf(objects, "secret/db")
		h.Versions = slices.Delete(h.Versions, 1, 3)
	}, plans{"undelete secret/db": {"create ns/shop", "create secret/db {a:last}"}})

	objects := objectsOf(append(twice, "forget secret/db")...)
	h := historyOf(objects, "secret/db")
	created := h.Versions[2].Revision
	h.Versions = h.Versions[3:]
	if missing := PastNeeds(objects, scopeOf("undelete ns/shop", twice)).Missing; len(missing) != 1 || missing[0].First != created {
		t.Errorf("the backups are asked for %+v, want the versions from revision %d on", missing, created)
	}
}

func TestWhoAppliesASecret(t *testing.T) {
	changedBy := func(manager, kind string) []string {
		put := "put secret/a applied=" + manager
		return []string{put + " {type: " + kind + ", data: {key: old}}", "point", put + " {data: {key: new}}"}
	}
	const tls = "kubernetes.io/tls"
	reverted := []string{"revert secret/a {key:old}"}
	spared := []string{"counted secret/a..."}
	renewal := changedBy("cert-manager-certificates-issuing", tls)
	check(t, renewal, plans{"revert": spared, "revert secret": spared, "revert secret/a": reverted})
	check(t, append(renewal, "forget secret/a"), plans{"revert": spared, "revert secret": spared})
	check(t, append(renewal, "del secret/a"), plans{"revert": {"create secret/a {key:new}"}})
	check(t, append(renewal, "put secret/a by=kubectl-edit {data: {key: bad}}"), plans{"revert": reverted})
	check(t, append(renewal, "put secret/a by=kubectl-label {metadata: {labels: {a: b}}}"), plans{"revert": {"revert secret/a {key:new}: a program renews..."}})
	for _, tool := range []string{"kubectl", "helm", "kustomize-controller", "argocd-controller", "Terraform"} {
		check(t, changedBy(tool, tls), plans{"revert": reverted})
	}
	check(t, changedBy("unheard-of", "Opaque"), plans{
		"revert":                    {"left out! secret/a: unheard-of applies it...Pass --include secrets/a..."},
		"revert --include=secret/a": reverted, "revert secret": reverted, "revert --exclude=secret/a": nil,
	})
	check(t, []string{"put pool/a", "put pool/a applied=injector {spec: {caBundle: old}}", "point", "put pool/a applied=injector {spec: {caBundle: new}}"},
		plans{"revert": {"left out pool/a: a program seems to keep spec.caBundle..."}})
}

func TestANewKeyAfterADeletionIsNoRenewal(t *testing.T) {
	issue := func(key string) string {
		return "put secret/ca applied=issuer {type: kubernetes.io/tls, data: {key: " + key + "}}"
	}
	check(t, []string{issue("old"), "point", "del secret/ca", issue("new")}, plans{
		"revert":                     {"left out! secret/ca: it was deleted...Pass --include secrets/ca..."},
		"revert --include=secret/ca": {"revert secret/ca {key:old}"},
	})
	check(t, []string{issue("old"), "point", issue("renewed"), "del secret/ca", issue("renewed")}, plans{"revert": {"counted secret/ca..."}})
}

// TestCrowdedSecrets wants a plan to stop only if it lacks the content of a Secret.
func TestCrowdedSecrets(t *testing.T) {
	scenario := []string{"put cm/a", "put secret/lost", "point", "del secret/lost cm/a", "forget secret/lost"}
	const lost = "failed... secret/lost: the history has only its name..."
	check(t, scenario, plans{"undelete": {"create cm/a", lost}})
	checkWith(t, scenario, func(o *Objects) { o.SecretsAreCrowded = true }, plans{
		"undelete":                       {"create cm/a", lost, "stops"},
		"undelete --exclude=secret/lost": {"create cm/a"},
		"undelete cm":                    {"create cm/a"},
	})
}

func TestAnAdoptedSecretNeedsNoOldContent(t *testing.T) {
	scenario := []string{"put secret/older", "point", "put pool/new", "put secret/older owner=pool/new", "forget secret/older"}
	check(t, scenario, plans{"revert pool --prune": {"left out! pool/new: it has adopted the older secrets/older..."}})
}

func TestAnUnreadableSecretMayBelongToAnyOwner(t *testing.T) {
	encrypt := func(objects *Objects) {
		for _, h := range objects.Histories {
			for i, v := range h.Versions {
				if h.Is(Secrets) && !v.Deleted {
					h.Versions[i] = &Version{Revision: v.Revision, Seconds: v.Seconds, Created: v.Created, Content: v.Content, NeedsKey: true}
				}
			}
		}
	}
	for _, owner := range []string{"deploy/api", "pool/api", "pod/api", "cm/api", "clusterrole/api"} {
		put, del, created := "put "+owner, "del "+owner, "create "+owner
		checkWith(t, []string{put, "put secret/key", del, "wait 20s", "del secret/key"}, encrypt, plans{
			"undelete " + owner:                           {created, "stops"},
			"undelete " + owner + " --exclude=secret/key": {created},
		})
		for _, unrelated := range [][]string{
			{put, "put secret/key", del, "wait 2m", "del secret/key"},
			{put, "put secret/key", "del secret/key", del},
			{"put secret/key", put, del, "del secret/key"}, // it was last written before the owner had a UID
			{put, del, "put secret/key", "del secret/key"},
		} {
			checkWith(t, unrelated, encrypt, plans{"undelete " + owner: {created}})
		}
	}
	checkWith(t, []string{"put deploy/api", "put secret/key@attic", "del deploy/api secret/key@attic"}, encrypt,
		plans{"undelete deploy/api": {"create deploy/api"}})
}
