// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// plans are the tests of one scenario: the steps that each command line gives, in their order. "..." stands for any
// text, "!" marks an object that is not as it was, and "?" one on which the user must decide. A last line "stops" says
// that nothing is written.
type plans map[string][]string

func check(t *testing.T, scenario []string, want plans) {
	t.Helper()
	checkWith(t, scenario, func(*Objects) {}, want)
}

// checkWith is check for objects that are changed first.
func checkWith(t *testing.T, scenario []string, change func(*Objects), want plans) {
	t.Helper()
	for line, patterns := range want {
		objects := objectsOf(scenario...)
		change(objects)
		plan := Make(objects, scopeOf(line, scenario))
		if !plan.Stops() {
			plan.Judge()
		}
		var got []string
		for _, s := range plan.Steps {
			got = append(got, describe(s))
		}
		if plan.Stops() {
			got = append(got, "stops")
		}
		matches := func(text, pattern string) bool {
			return regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(pattern), `\.\.\.`, ".*") + "$").MatchString(text)
		}
		if !slices.EqualFunc(got, patterns, matches) {
			t.Errorf("%s:\n got %s\nwant %s", line, strings.Join(got, "\n     "), strings.Join(patterns, "\n     "))
		}
	}
}

const (
	younger   = ": they were created after the point in time"
	wasBrief  = ": it was created after the point in time, and deleted again..."
	hasEnded  = "{status: {conditions: [{type: Complete, status: 'True'}]}}"
	serverCRD = "crd/servers.example.com"
)

func TestWhatWasMadeLaterStaysDeleted(t *testing.T) {
	scenario := []string{
		"put cm/settings {data: {a: good}}", "point",
		"put cronjob/tidy", "del cm/settings", "put binding/emergency", "del cronjob/tidy binding/emergency",
	}
	const settings = "create cm/settings {a:good}"
	check(t, scenario, plans{
		"undelete":                           {settings, "left out binding/emergency" + younger, "left out cronjob/tidy" + younger},
		"undelete cronjob":                   {"left out cronjob/tidy" + younger},
		"undelete cronjob/tidy":              {"create cronjob/tidy"},
		"undelete -n=shop --include=cronjob": {settings, "create cronjob/tidy"},
		"revert -n=shop":                     {settings, "left out cronjob/tidy" + wasBrief},
		// A second run must not undo the prune of the first one.
		"revert cronjob/tidy --prune": {"left out cronjob/tidy" + wasBrief},
	})
}

func TestAnObjectComesBackAsTheOneOfThePointInTime(t *testing.T) {
	check(t, []string{"put cm/a {data: {a: good}}", "point", "del cm/a", "put cm/a {data: {a: hasty}}", "del cm/a"}, plans{
		"undelete":      {"create cm/a {a:good}"},
		"undelete cm/a": {"create cm/a {a:good}"},
		"revert":        {"create cm/a {a:good}"},
	})
	check(t, []string{"put cm/a {data: {a: good}}", "point", "put cm/a {data: {a: bad}}", "del cm/a"}, plans{
		"undelete": {"create cm/a {a:good}: as it was at the point in time, without the later changes to data.a"},
		"revert":   {"create cm/a {a:good}"},
	})
	check(t, []string{"put cm/a {data: {a: first}}", "del cm/a", "put cm/a {data: {a: second}}", "del cm/a"}, plans{
		"undelete cm/a": {"create cm/a {a:second}"},
	})
	check(t, []string{"put cm/a {data: {a: good}}", "point", "del cm/a", "put cm/a {data: {a: hasty}}"}, plans{
		"undelete": {"create cm/a {a:good}"}, // kube-apiserver will say that it exists
		"print":    {"existed cm/a"},
		"revert":   {"revert cm/a {a:good}"},
	})
}

func TestANamespaceComesWithItsObjects(t *testing.T) {
	scenario := []string{
		"put ns/shop", "put cm/outdated", "put cm/state {data: {phase: running}}", "put deploy/web", "put rs/web owner=deploy/web",
		"put job/done " + hasEnded, "put cm/other@attic", "del cm/outdated cm/other@attic",
		"mark ns/shop", "put cm/state {data: {phase: failed}}", "del cm/state deploy/web rs/web job/done ns/shop",
	}
	const state = "create cm/state {phase:running}"
	check(t, scenario, plans{
		"undelete ns/shop": {
			"create ns/shop", state, "create deploy/web", "left out job/done: they have ended, and would run again", "counted rs/web...",
		},
		"undelete cm/state": {"create ns/shop", state},
		"undelete job/done": {"create ns/shop", "create job/done"},
		"undelete ns/shop --exclude=deploy --exclude=job":      {"create ns/shop", state},
		"undelete ns/shop cm/other --exclude=ns/shop -n=attic": {"create cm/other"},
	})
}

func TestANamedYoungerNamespaceComesWithItsObjects(t *testing.T) {
	check(t, []string{"point", "put ns/shop", "put cm/a", "put server/a by=operator", "mark ns/shop", "del cm/a server/a ns/shop"}, plans{
		"undelete ns/shop": {"create ns/shop", "create cm/a", "create server/a"},
		"undelete":         {"left out ns/shop" + younger, "left out cm/a" + younger, "counted server/a..."},
	})
}

func TestACRDComesWithItsObjects(t *testing.T) {
	begin := []string{"put " + serverCRD, "put pool/workers", "put server/a by=operator owner=pool/workers", "put server/free by=operator"}
	deletion := []string{"mark " + serverCRD, "del server/a server/free " + serverCRD}
	all := []string{"create " + serverCRD, "create server/a", "create server/free"}
	check(t, slices.Concat(begin, deletion), plans{"undelete " + serverCRD: all, "print " + serverCRD: all})
	check(t, slices.Concat(begin, []string{"point"}, deletion), plans{"undelete": all, "revert": all, "revert " + serverCRD: all, "revert -n=shop": all})
	check(t, slices.Concat(begin, deletion, []string{"del pool/workers"}), plans{
		"undelete " + serverCRD: {all[0], "counted server/a: their controllers are not being restored", all[2]},
	})
}

func TestAnOwnerComesWithItsDependents(t *testing.T) {
	scenario := []string{
		"put pool/workers", "put secret/login by=operator owner=pool/workers {data: {a: old}}", "put server/a by=operator owner=pool/workers", "point",
		"put secret/login by=operator {data: {a: new}}", "put server/b by=operator owner=pool/workers", "del pool/workers secret/login server/a server/b",
	}
	// The operator would make a new password if it missed the Secret. Its records come back as they were last.
	all := []string{"create secret/login {a:new}", "create pool/workers", "create server/a", "create server/b"}
	check(t, scenario, plans{"undelete pool/workers": all, "revert pool/workers": all, "revert": all, "undelete --exclude=pool": nil})
}

func TestRecordsStay(t *testing.T) {
	scenario := []string{
		"put node/a by=kubelet", "put server/moved by=operator {spec: {at: 1}}", "put server/freed by=operator", "point",
		"del node/a server/freed", "put server/moved by=operator {spec: {at: 2}}", "put server/new by=operator",
	}
	check(t, scenario, plans{
		"revert --prune":        {"counted server/freed...", "counted node/a...", "counted server/moved...", "counted server/new..."},
		"revert server --prune": {"create server/freed", "revert server/moved {at:1}", "prune server/new"},
	})
}

func TestAProgramKeepsItsKeys(t *testing.T) {
	scenario := []string{
		"put secret/own by=webhook {data: {cert: old}}", "put secret/gone by=sealer {data: {key: old}}",
		"put secret/deployed {data: {user: good}}", "put secret/deployed by=webhook {data: {cert: old}}", "put cm/dns by=kubeadm {data: {a: good}}", "point",
		"put secret/own by=webhook {data: {cert: new}}", "put secret/added by=sealer", "put secret/gone by=sealer {data: {key: new}}", "del secret/gone",
		"put secret/deployed by=webhook {data: {cert: new}}", "put secret/deployed {data: {user: bad}}", "put cm/dns by=kubectl-edit {data: {a: bad}}",
	}
	const gone = "create secret/gone {key:new}"
	const renews = ": a program renews data.cert, so that data is not reverted..."
	check(t, scenario, plans{
		"revert --prune": {
			gone, "revert cm/dns {a:good}", "counted secret/added...", "revert secret/deployed {cert:new,user:good}" + renews, "counted secret/own...",
		},
		"revert secret --prune":  {gone, "prune secret/added", "revert secret/deployed {cert:new,user:good}" + renews, "revert secret/own {cert:old}"},
		"revert secret/deployed": {"revert secret/deployed {cert:old,user:good}"},
		"revert --by=webhook":    {"revert secret/deployed {cert:old,user:bad}", "revert secret/own {cert:old}"},
	})
	check(t, append(scenario, "del secret/deployed"), plans{"revert secret": {
		"create secret/deployed {cert:new,user:good}", gone, "left out secret/added...", "revert secret/own {cert:old}",
	}})
}

func TestANewStorageVersion(t *testing.T) {
	const (
		beta = "{spec: {versions: [{name: v1beta1, storage: true}]}, status: {storedVersions: [v1beta1]}}"
		both = "versions: [{name: v1beta1, storage: false}, {name: v1, storage: true}]}, status: {storedVersions: [v1beta1, v1]}}"
	)
	scenario := func(conversion string) []string {
		return []string{
			"put " + serverCRD + " " + beta, "put server/a {apiVersion: example.com/v1beta1, spec: {host: good}}", "point",
			"put " + serverCRD + " {spec: {" + conversion + both, "put server/a {apiVersion: example.com/v1, spec: {host: bad}}",
		}
	}
	const server = "revert server/a {host:good}"
	check(t, scenario(""), plans{
		"revert":                            {"revert! " + serverCRD + " {versions:[{name:v1beta1,storage:true},{name:v1,storage:false}]}: it keeps the version v1...", server},
		"revert --by=kubectl-create server": {server},
	})
	converted := scenario("conversion: {strategy: Webhook}, ")
	check(t, converted, plans{
		"revert": {"failed " + serverCRD + ": objects of this CRD...Set the CRD's storage version back to the old version...", "left out server/a: only kube-apiserver...Pass --dry-run or --apply"},
	})

	objects := objectsOf(append(converted, "put server/copy {apiVersion: example.com/v1beta1, metadata: {name: a}, spec: {host: bad}}")...)
	scope := scopeOf("revert server/a", converted)
	objects.AskedCluster = true
	if got := describe(Make(objects, scope).Steps[0]); !strings.HasPrefix(got, "failed server/a: ") ||
		!strings.Contains(got, "Make sure that the CRD serves example.com/v1beta1") {
		t.Errorf("without a conversion: %s", got)
	}
	for h := range PresentNeeds(objects, scope).Converted {
		h.Converted = objects.Histories[keyOf("server/copy").String()].Last()
	}
	step := Make(objects, scope).Steps[0]
	if got := describe(step); got != server || must(step.Wanted()).GetAPIVersion() != "example.com/v1beta1" {
		t.Errorf("with a conversion: %s", got)
	}
}

func TestAPendingDeletionStopsThePlan(t *testing.T) {
	const pending = "failed pool/shop: the object is still being deleted, and is waiting for the finalizer example.com/cleanup..."
	const operator = "create deploy/operator"
	begin := []string{"put deploy/operator@gitops", "put cm/notes@gitops", "put pool/shop finalizer=example.com/cleanup"}
	check(t, append(begin, "point", "del deploy/operator@gitops cm/notes@gitops", "mark pool/shop"), plans{
		"undelete": {"create cm/notes", operator, pending, "stops"},
		"revert":   {"create cm/notes", operator, pending, "stops"},
		// The object is not in the scope, but its controller may be.
		"undelete deploy/operator -n=gitops": {operator, pending + "may start its controller...If that is harmless, pass --exclude pools.example.com/shop", "stops"},
		"undelete cm/notes -n=gitops":        {"create cm/notes"},
		"undelete --exclude=pool/shop":       {"create cm/notes", operator},
		// Neither of these says that the user knows of the deletion.
		"undelete --exclude=pool":    {"create cm/notes", operator, pending + "may start its controller...", "stops"},
		"undelete --exclude=ns/shop": {"create cm/notes", operator, pending + "may start its controller...", "stops"},
	})
	longAgo := slices.Concat(begin, []string{"mark pool/shop"}, slices.Repeat([]string{"put cm/noise"}, 100))
	check(t, append(longAgo, "point", "put pool/shop {status: {tries: 9}}", "del deploy/operator@gitops"), plans{"undelete": {operator}, "revert": {operator}})
	check(t, slices.Concat([]string{"put ns/shop"}, longAgo, []string{"point", "mark ns/shop"}), plans{
		"undelete ns/shop": {"failed ns/shop...", pending + "it blocks the deletion of its namespace or its CRD", "stops"},
	})
	check(t, []string{
		"put deploy/web", "put rs/web owner=deploy/web", "put pod/web owner=rs/web", "put server/drained by=scaler finalizer=example.com/drain", "point",
		"del deploy/web rs/web", "mark pod/web", "mark server/drained",
	}, plans{
		"undelete deploy/web": {"create deploy/web", "counted rs/web...", "counted pod/web..."},
		"undelete":            {"create deploy/web", "failed server/drained...", "counted rs/web...", "counted pod/web...", "stops"},
	})
}

func TestTheClusterTellsOfADeletionThatASnapshotLacks(t *testing.T) {
	scenario := []string{"put pool/shop finalizer=example.com/cleanup", "del pool/shop"}
	objects := objectsOf(scenario[0], "mark pool/shop", scenario[1])
	for key, h := range objects.Histories {
		objects.Related = map[string]*KeyHistory{key: {Key: key, Object: h.Object, Versions: h.Versions[1:2]}}
		h.Versions = []*Version{h.Versions[0], h.Last()}
	}
	plan := Make(objects, scopeOf("undelete pool", scenario))
	if !plan.Stops() || !strings.Contains(strings.Join(plan.Pending()[0].Pending.Advice, ""), "--cascade=orphan") {
		t.Errorf("the plan is %s", describe(plan.Steps[0]))
	}
}

func TestTheAdviceOnAFinalizer(t *testing.T) {
	scenario := []string{"put pool/shop finalizer=example.com/cleanup", "put pvc/data owner=pool/shop", "mark pool/shop"}
	got := strings.Join(Make(objectsOf(scenario...), scopeOf("undelete pool/shop", scenario)).Pending()[0].Pending.Advice, "\n")
	for _, want := range []string{
		"pools.example.com/shop -n shop waits for the finalizer example.com/cleanup.", "Letting it run deletes", "Removing it keeps",
		"kubectl delete pools.example.com/shop -n shop --cascade=orphan --wait=false    # otherwise these are deleted with it: persistentvolumeclaims/data",
		`kubectl patch pools.example.com/shop -n shop --type=json -p '[{"op":"test","path":"/metadata/finalizers/0","value":"example.com/cleanup"}`,
	} {
		if !strings.Contains(got, want) {
			t.Errorf("the advice lacks %q:\n%s", want, got)
		}
	}
	scenario = []string{"put pvc/data {metadata: {finalizers: [example.com/a, example.com/b]}}", "mark pvc/data"}
	got = strings.Join(Make(objectsOf(scenario...), scopeOf("undelete pvc", scenario)).Pending()[0].Pending.Advice, " ")
	if !regexp.MustCompile("so is its disk.*/finalizers/1.*/finalizers/0").MatchString(got) {
		t.Errorf("the advice for two finalizers of a PVC is %s", got)
	}
}

func TestALostVersionStopsAPlanThatChanges(t *testing.T) {
	scenario := []string{
		"put secret/old", "put deploy/web {spec: {secret: old}}", "put cm/notes", "point",
		"put secret/new", "put deploy/web {spec: {secret: new}}", "del secret/old cm/notes", "forget secret/old",
	}
	const lost = "failed secret/old: the history has only its name..."
	check(t, scenario, plans{
		"revert --prune":              {"create cm/notes", lost, "revert deploy/web {secret:old}", "prune secret/new", "stops"},
		"revert cm secret":            {"create cm/notes", lost, "left out secret/new: it was created after the point in time..."},
		"undelete":                    {"create cm/notes", lost},
		"revert --exclude=secret/old": {"create cm/notes", "revert deploy/web {secret:old}", "left out secret/new..."},
	})
	if missing := PastNeeds(objectsOf(scenario...), scopeOf("undelete", scenario)).Missing; len(missing) != 1 || missing[0].Name() != "secrets/old" {
		t.Errorf("the backups are asked for %v", missing)
	}
	// What is left to a program can't be missed.
	check(t, []string{"put secret/key by=sealer", "put cm/a", "point", "put secret/key by=sealer {data: {a: b}}", "forget secret/key", "put cm/a {data: {a: b}}"},
		plans{"revert": {"revert cm/a", "counted secret/key..."}})
}

func TestNoStepDeletesADisk(t *testing.T) {
	const set = "put sts/db {spec: {replicas: 1, persistentVolumeClaimRetentionPolicy: {whenScaled: Delete}, volumeClaimTemplates: [{metadata: {name: data}}]}}"
	check(t, []string{set, "put cm/a", "point", "put sts/db {spec: {replicas: 2}}", "put pvc/data-db-1", "put cm/a {data: {a: b}}"}, plans{
		"revert sts cm":                      {"revert cm/a", "left out! sts/db: this step could delete the data of the PVC shop/data-db-1...", "stops"},
		"revert sts --include=pvc/data-db-1": {"revert sts/db..."},
	})
	check(t, []string{"put cm/older", "point", "put pool/new", "put pvc/data owner=pool/new", "put pool/adopter", "put cm/older owner=pool/adopter"}, plans{
		"revert pool --prune": {"left out! pool/adopter: it has adopted the older configmaps/older...", "left out! pool/new: this step could delete the data..."},
	})
	held := []string{"put pv/a {spec: {persistentVolumeReclaimPolicy: Delete}}", "put pvc/data {spec: {volumeName: a}}", "mark pvc/data"}
	if endangered := Make(objectsOf(held...), scopeOf("undelete pvc/data", held)).EndangeredDisks; len(endangered) != 1 || endangered[0].Volume != "a" {
		t.Errorf("the disks to save are %v", endangered)
	}
}

func TestAPVCAndItsVolume(t *testing.T) {
	begin := []string{"put pv/a by=provisioner {spec: {persistentVolumeReclaimPolicy: Retain}}", "put pvc/data", "point", "put pvc/data {spec: {volumeName: a}}"}
	check(t, append(begin, "del pvc/data pv/a"), plans{"undelete pvc/data": {"create pv/a...", "create pvc/data {volumeName:a}"}})
	check(t, []string{"put pvc/data {spec: {volumeName: a}}", "point", "del pvc/data", "put pvc/data {spec: {volumeName: b}}"}, plans{
		"revert": {"left out! pvc/data: it is bound to the PV b, but its old data was in the PV a..."},
	})
}

func TestUntil(t *testing.T) {
	scenario := []string{
		"put cm/once {data: {a: good}}", "put cm/twice {data: {a: good}}", "put cm/later {data: {a: good}}", "put cm/gone", "put cm/retired",
		"put cm/ended {data: {a: good}}", "put deploy/status {spec: {a: good}}", "point",
		"put cm/once {data: {a: bad}}", "put cm/twice {data: {a: bad}}", "del cm/gone", "put cm/ended {data: {a: bad}}", "put deploy/status {spec: {a: bad}}",
		"put cm/added", "put secret/used", "until",
		"put cm/twice {data: {a: used}}", "put cm/later {data: {a: new}}", "del cm/retired cm/ended", "put deploy/status {status: {ready: 1}}", "put cm/newer",
	}
	check(t, scenario, plans{
		"undelete": {"create cm/gone"},
		"revert --prune": {
			"left out! cm/ended: conflict: it was deleted after --until...", "create cm/gone", "prune cm/added", "revert cm/once {a:good}",
			"left out! cm/twice: conflict: data.a changed again after --until...", "revert deploy/status {a:good}",
			"left out! secret/used: conflict: not deleted, because configmaps/twice is not reverted...",
		},
		"revert cm/twice cm/ended --force":                     {"create cm/ended {a:good}", "revert cm/twice {a:good}"},
		"revert cm/once cm/twice cm/later --by=kubectl-create": {"revert cm/once {a:good}", "left out cm/twice: conflict: kubectl-create changed data.a later..."},
	})
	check(t, []string{"put cm/a", "point", "del cm/a", "until", "put cm/a", "del cm/a"}, plans{"undelete": {"left out! cm/a: conflict..."}})
}

func TestLabelsAndExclude(t *testing.T) {
	const web = " {metadata: {labels: {app: web}}}"
	scenario := []string{
		"put ns/shop", "put pool/web" + web, "put secret/login by=operator owner=pool/web", "put cm/web" + web, "put cm/db", "put cm/relabelled@attic" + web,
		"put cm/db@attic", "point", "put cm/relabelled@attic {metadata: {labels: {app: wrong}}}", "put cm/db@attic {data: {a: b}}",
		"mark ns/shop", "del pool/web secret/login cm/web cm/db ns/shop",
	}
	deleted := []string{"create ns/shop", "create cm/web", "create secret/login", "create pool/web"}
	check(t, scenario, plans{
		"undelete -l=app=web":                      deleted,
		"undelete ns/shop -l=app=web":              deleted,
		"revert -l=app=web":                        append(deleted, "revert cm/relabelled"),
		"revert --exclude=ns/shop --exclude=cm/db": {"revert cm/relabelled"},
		"revert cm --exclude=cm --include=cm":      nil,
	})
}

func TestAnUnfinishedRolloutComesBack(t *testing.T) {
	check(t, []string{"put deploy/web {spec: {paused: true}}", "put rs/old owner=deploy/web", "del deploy/web rs/old"}, plans{
		"undelete deploy/web": {"create rs/old", "create deploy/web {paused:true}: restored with its unfinished rollout"},
	})
}

func TestOwnersInACycle(t *testing.T) {
	check(t, []string{"put pool/a", "put pool/b owner=pool/a", "put pool/a owner=pool/b", "del pool/a pool/b"}, plans{
		"undelete pool/a": {"create pool/...", "create pool/..."},
	})
}

func TestAReferenceComesBackOnlyWithItsOwner(t *testing.T) {
	scenario := []string{"put pool/a", "put secret/login owner=pool/a", "point", "put secret/login {metadata: {ownerReferences: null}}", "del pool/a"}
	check(t, scenario, plans{
		"revert":        {"create pool/a", "revert secret/login"},
		"revert secret": {"left out secret/login: without the reference to its owner Pool a, which no longer exists"},
	})
	needs := PresentNeeds(objectsOf(scenario...), scopeOf("revert secret", scenario))
	if len(needs.Objects) != 1 || needs.Objects[0].Name != "a" {
		t.Errorf("the plan asks for %v", needs.Objects)
	}
}

func TestWhatAPlanAsksOfThePast(t *testing.T) {
	// The revisions are 2 to 9.
	scenario := []string{"put ns/shop", "put pool/a@attic", "put pvc/data", "mark ns/shop", "del pvc/data ns/shop", "put cm/noise@attic", "del pool/a@attic"}
	for line, want := range map[string]Past{
		"undelete ns/shop":         {Contents: []Area{{Namespace: "shop", After: 4}}, Dependents: &Area{After: 4}, Containers: true, Volumes: true},
		"undelete pool/a -n=attic": {Dependents: &Area{Namespace: "attic", After: 8}, Containers: true},
		"undelete cm -n=attic":     {},
	} {
		if got := PastNeeds(objectsOf(scenario...), scopeOf(line, scenario)); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, want %+v", line, got, want)
		}
	}
}
