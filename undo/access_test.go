// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"slices"
	"strings"
	"testing"
)

const (
	twoAdmins = " {roleRef: {kind: ClusterRole, name: admin}, subjects: [{kind: User, name: staff}, {kind: User, name: guest}]}"
	oneAdmin  = " {subjects: [{kind: User, name: staff}]}"
	givesBack = ": it gives access back: "
)

func TestRevokedAccessNeedsConsent(t *testing.T) {
	for object, fields := range map[string]string{
		"rolebinding/a": twoAdmins, "binding/a": twoAdmins,
		"role/a":        " {rules: [{apiGroups: [''], resources: [pods], verbs: [get]}]}",
		"clusterrole/a": " {aggregationRule: {clusterRoleSelectors: [{matchLabels: {a: b}}]}}",
		"secret/a":      " {type: " + accountToken + "}",
		"secret/b":      " {type: " + bootstrapToken + "}",
	} {
		asks := []string{"create? " + object + givesBack + "...", "stops"}
		agreed := []string{"create " + object + givesBack + "..."}
		kind := object[:len(object)-2]
		check(t, []string{"put " + object + fields, "point", "del " + object}, plans{
			"revert": asks, "undelete --exclude=cm": asks,
			"revert " + object: agreed, "undelete " + kind: agreed, "revert --include=" + object: agreed, "revert --include=" + kind: agreed,
			"revert --exclude=" + object: nil,
		})
	}
	check(t, []string{"put rolebinding/a" + twoAdmins, "point", "del rolebinding/a", "put rolebinding/a" + twoAdmins},
		plans{"undelete": {"create rolebinding/a"}, "revert": nil})
}

func TestOnlyWideningNeedsConsent(t *testing.T) {
	rule := func(text string) string { return " {rules: [{apiGroups: [''], " + text + "}]}" }
	labelled := func(value string) string { return " {metadata: {labels: {to-edit: '" + value + "'}}}" }
	const edit = "put clusterrole/edit {aggregationRule: {clusterRoleSelectors: [{matchLabels: {to-edit: 'true'}}]}}"
	pods := rule("resources: [pods], verbs: [get]")
	for _, c := range []struct{ object, wide, narrow, gain string }{
		{"rolebinding/a", twoAdmins, " {roleRef: {kind: ClusterRole, name: admin}, subjects: [{kind: User, name: staff}]}", "the ClusterRole admin for User guest"},
		{"role/a", rule("resources: [pods], verbs: [get, delete]"), pods, "delete pods"},
		{"role/a", rule("resources: ['*'], verbs: [get]"), pods, "get *"},
		{"role/a", pods, rule("resources: [pods], verbs: [get], resourceNames: [a]"), "get pods"},
		{"role/a", rule("resources: ['*/scale'], verbs: ['*']"), rule("resources: [pods/scale], verbs: [get]"), "* */scale"},
		{"clusterrole/a", " {rules: [{nonResourceURLs: ['/logs/*'], verbs: [get]}]}", " {rules: [{nonResourceURLs: [/logs/a], verbs: [get]}]}", "get /logs/*"},
		{"clusterrole/a", labelled("true"), labelled("false"), "its rules, as a part of the ClusterRole edit"},
	} {
		put := "put " + c.object
		check(t, []string{edit, put + c.wide, "point", put + " by=admin" + c.narrow}, plans{
			"revert": {"revert? " + c.object + givesBack + c.gain, "stops"},
		})
		check(t, []string{edit, put + c.narrow, "point", put + c.wide}, plans{"revert": {"revert " + c.object}})
	}

	scenario := []string{edit, "put clusterrole/a" + labelled("old"), "point", "put clusterrole/a" + labelled("new")}
	check(t, scenario, plans{"revert": {"revert clusterrole/a"}})
	checkWith(t, scenario, func(o *Objects) { o.Unreadable = PresentNeeds(o, scopeOf("revert", scenario)).Areas },
		plans{"revert": {"revert? clusterrole/a...can't be read", "stops"}})
	check(t, []string{"put secret/a {type: " + bootstrapToken + "}", "point", "put secret/a by=admin {data: {expiration: now}}"},
		plans{"revert": {"revert? secret/a...", "stops"}, "revert --by=admin": {"revert? secret/a...", "stops"}})
}

func TestAccessThatWentWithOthersNeedsNoConsent(t *testing.T) {
	const asks = "create? rolebinding/a" + givesBack
	begin := []string{"put ns/shop", "put rolebinding/a" + twoAdmins, "point"}
	deletion := []string{"mark ns/shop", "del rolebinding/a ns/shop"}
	check(t, slices.Concat(begin, deletion), plans{"undelete ns/shop": {"create ns/shop", "create rolebinding/a"}})
	check(t, slices.Concat(begin, []string{"del rolebinding/a", "mark ns/shop", "del ns/shop"}),
		plans{"undelete ns/shop": {"create ns/shop", asks + "...", "stops"}})
	check(t, slices.Concat(begin, []string{"put rolebinding/a" + oneAdmin}, deletion),
		plans{"revert": {"create ns/shop", asks + "the ClusterRole admin for User guest", "stops"}})
	check(t, []string{"put pool/a", "put rolebinding/a owner=pool/a" + twoAdmins, "del pool/a rolebinding/a"},
		plans{"undelete pool/a": {"create pool/a", "create rolebinding/a"}})

	// A snapshot has no deletions.
	checkWith(t, []string{begin[0], begin[1], "del ns/shop rolebinding/a"}, func(o *Objects) {
		for _, h := range o.Histories {
			*h.Last() = Version{Revision: 9, Deleted: true, Assumed: true}
		}
	}, plans{"undelete ns/shop": {"create ns/shop", asks + "...", "stops"}})

	release := []string{
		"put secret/sh.helm.release.v1.web.v1 {metadata: {labels: {owner: helm, name: web, status: deployed}}}",
		"put binding/a {metadata: {annotations: {meta.helm.sh/release-name: web, meta.helm.sh/release-namespace: shop}}}",
		"put binding/a" + twoAdmins, "point",
	}
	const record = recordName
	const uninstall = "put " + record + " {metadata: {labels: {status: uninstalling}}}"
	check(t, slices.Concat(release, []string{uninstall, "del binding/a " + record}), plans{"undelete": {"create binding/a", "create " + record}})
	check(t, slices.Concat(release, []string{"del binding/a", uninstall, "del " + record}),
		plans{"undelete": {"create? binding/a...", "create " + record, "stops"}})
}

func TestTheAccessOfADeletedApplicationNeedsNoConsent(t *testing.T) {
	const account = "{kind: ServiceAccount, name: app}"
	bind := func(name, subjects string) string {
		return "put rolebinding/" + name + " {roleRef: {kind: Role, name: a}, subjects: [" + subjects + "]}"
	}
	const all = "del role/a rolebinding/a sa/app deploy/web"
	for _, c := range []struct {
		setup, mistake []string
		asks           string
	}{
		{[]string{bind("a", account)}, []string{all}, ""},
		{[]string{bind("a", account+", {kind: User, name: guest}")}, []string{all}, "role/a rolebinding/a"},
		{[]string{bind("a", account), bind("b", "{kind: User, name: guest}")}, []string{all}, "role/a"},
		{[]string{bind("a", account)}, []string{"del role/a rolebinding/a", "wait 30s", "del sa/app deploy/web"}, "role/a rolebinding/a"},
		{[]string{bind("a", account)}, []string{"del role/a rolebinding/a sa/app"}, "role/a rolebinding/a"},
	} {
		scenario := slices.Concat([]string{
			"put sa/app", "put role/a {rules: [{apiGroups: [''], resources: [pods], verbs: [get]}]}",
			"put deploy/web {spec: {template: {spec: {serviceAccountName: app}}}}",
		}, c.setup, []string{"point"}, c.mistake)
		var asks []string
		for _, s := range Make(objectsOf(scenario...), scopeOf("undelete", scenario)).Steps {
			if s.Question != "" {
				asks = append(asks, strings.TrimSuffix(s.Object.Resource, "s")+"/"+s.Object.Name)
			}
		}
		if strings.Join(asks, " ") != c.asks {
			t.Errorf("after %q and %q, the plan asks about %q", c.setup, c.mistake, asks)
		}
	}
}
