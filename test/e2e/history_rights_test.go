// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"cmp"
	"crypto/x509/pkix"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"keelson.io/keelson/registry"
	"keelson.io/keelson/test/e2e/controlplane"
)

// visitor is a user of one history service. It knows what the user may read from kube-apiserver alone.
type visitor struct {
	*markedPast
	user          *apiUser
	home          string // the namespace in which the user has most roles
	service       *controlplane.Past
	servesSecrets bool

	reviews map[accessRequest]bool
	open    map[string]bool // the markers in the versions that the user may read
	tally   map[string]int  // of all visitors
}

// TestHistoryRights draws users, roles and queries, and compares each answer of the history service with what RBAC
// allows: nothing else may arrive, and nothing may be missing. -serve-seed draws others. A seed does not repeat
// the controllers' writes, so a failure prints its request.
func TestHistoryRights(t *testing.T) {
	needKeelson(t)
	kubectl(t, "apply", "-f", "../../manifests/serve/serve.yaml", "-f", "../../manifests/history/rbac.yaml")
	kubectl(t, "create", "clusterrole", "list-all", "--verb=list", "--resource=*.*")
	flags := delegateFlags(t, env.cluster.Server())
	services := map[bool]*controlplane.Past{false: servePast(t, flags...), true: servePast(t, append(flags, "--serve-secrets")...)}
	p := writeMarkedPast(t, rand.New(rand.NewPCG(*serveSeed, 2)))
	count := 48
	if testing.Short() {
		count = 9
	}
	tally := map[string]int{}
	var visitors []*visitor
	for n := range count {
		v := &visitor{markedPast: p, servesSecrets: n%3 > 0, reviews: map[accessRequest]bool{}, open: map[string]bool{}, tally: tally}
		v.service = services[v.servesSecrets]
		v.drawUser(n)
		visitors = append(visitors, v)
	}
	awaitRoles(t)
	for _, v := range visitors {
		v.noteOpenMarkers()
		for _, namespace := range append([]string{""}, v.namespaces...) {
			v.checkAccess(namespace)
		}
		v.checkQueries(80)
		for range 4 {
			v.checkCommand()
		}
		if t.Failed() {
			t.Fatalf("%s has failed with -serve-seed %d. Its rights are %v", v.user.name, *serveSeed, v.reviews)
		}
	}
	t.Log(tally)
	for _, outcome := range []string{"versions", "Secrets", "former versions", "facts", "hidden dependents", "refusals", "printed names"} {
		if tally[outcome] == 0 {
			t.Errorf("no user has got %s", outcome)
		}
	}
}

// drawUser makes a user. The users take turns with some usual sets of roles, and also get roles at random.
func (v *visitor) drawUser(n int) {
	name := fmt.Sprint("historian-", n)
	v.user = withCertificate(v.T, pkix.Name{CommonName: name}, "ca", time.Now().Add(time.Hour))
	if v.rng.IntN(2) == 0 {
		v.user = withAccount(v.T, name)
	}
	v.home = pick(v.rng, v.namespaces[:3]...)
	var types []string
	for range 4 {
		types = append(types, pick(v.rng, markedKinds...).typeName())
	}
	kubectl(v.T, "create", "clusterrole", name, "--verb=list", "--resource="+strings.Join(types, ","))
	usual := []struct{ atHome, inCluster string }{
		{"admin keelson-past", ""},
		{"admin keelson-past keelson-past-secrets", ""},
		{"cluster-admin", ""}, // which has clusterpast, but not at the cluster scope
		{"admin", "keelson-past-cluster keelson-past-secrets"},
		{"keelson-past-secrets", "admin keelson-past"},
		{"keelson-past", name},
		{"", "keelson-past-cluster " + name},
		{"admin keelson-past-secrets", ""},
		{"keelson-past-secrets", "keelson-past-cluster list-all"},
		{"", "keelson-past keelson-past-secrets list-all"},
	}
	roles := usual[n%len(usual)]
	for role := range strings.FieldsSeq(roles.atHome) {
		grant(v.T, v.user, role, v.home)
	}
	for role := range strings.FieldsSeq(roles.inCluster) {
		grant(v.T, v.user, role, "")
	}
	for range min(n/len(usual), 1) * (1 + v.rng.IntN(4)) {
		role := pick(v.rng, name, randomRole(v.T, v.rng), "view", "admin", "keelson-past", "keelson-past-cluster", "keelson-past-secrets")
		grant(v.T, v.user, role, pick(v.rng, append([]string{""}, v.namespaces[:3]...)...))
	}
}

func (v *visitor) can(verb, group, resource, namespace string) bool {
	q := accessRequest{verb: verb, group: group, resource: resource, namespace: namespace}
	if _, isKnown := v.reviews[q]; !isKnown {
		v.reviews[q] = selfReview(v.T, v.user, q)
	}
	return v.reviews[q]
}

func (v *visitor) hasRight(resource, namespace string) bool {
	return v.can("get", "history.keelson.io", resource, namespace)
}

// namespaceOf counts a Namespace as being in itself.
func namespaceOf(k registry.Key) string {
	if k.Group == "" && k.Resource == "namespaces" {
		return k.Name
	}
	return k.Namespace
}

// seesRevision says whether a namespace was already the user's at a revision.
func (v *visitor) seesRevision(namespace string, revision int64) bool {
	return revision >= v.created[namespace] || v.hasRight("clusterpast", "")
}

// mayRead is the rule of the service, for the rights in a namespace or at the cluster scope.
func (v *visitor) mayRead(k registry.Key, revision int64, scope string) bool {
	isSecret := k.Group == "" && k.Resource == "secrets"
	if isSecret && (!v.servesSecrets || !v.hasRight("pastsecrets", scope)) {
		return false
	}
	return v.hasRight("past", scope) && v.can("list", k.Group, k.Resource, scope) && v.seesRevision(namespaceOf(k), revision)
}

func (v *visitor) noteOpenMarkers() {
	for _, w := range v.writes {
		if v.mayRead(w.Key, w.revision, namespaceOf(w.Key)) {
			for _, marker := range anyMarker.FindAllString(w.String()+string(w.value), -1) {
				v.open[marker] = true
			}
		}
	}
}

// checkMarkers fails the test if an answer has a marker that is neither open to the user nor in the question.
func (v *visitor) checkMarkers(question, answer string) {
	v.Helper()
	for _, at := range anyMarker.FindAllStringIndex(answer, -1) {
		marker := answer[at[0]:at[1]]
		if !v.open[marker] && !strings.Contains(question, marker) {
			v.Errorf("%s\nreveals %s in %q", question, marker, answer[max(at[0]-300, 0):min(at[1]+100, len(answer))])
			return
		}
	}
}

// drawNamespace prefers the namespace in which the user gets answers.
func (v *visitor) drawNamespace() string {
	return pick(v.rng, v.home, v.home, v.home, "", pick(v.rng, v.namespaces...))
}

// drawRevision returns the revision of a write, which is often in a namespace.
func (v *visitor) drawRevision(namespace string) int64 {
	return pick(v.rng, v.first, v.drawWrite("").revision, v.drawWrite(namespace).revision, v.drawWrite(namespace).revision)
}

// drawWrite returns a write in a namespace, or any write.
func (v *visitor) drawWrite(namespace string) *markedWrite {
	for {
		w := pick(v.rng, v.writes...)
		isMarkedKind := slices.ContainsFunc(markedKinds, func(k markedKind) bool { return k.Plural == w.Resource })
		if isMarkedKind && cmp.Or(namespace, namespaceOf(w.Key)) == namespaceOf(w.Key) {
			return w
		}
	}
}

func kindOfWrite(w *markedWrite) markedKind {
	return markedKinds[slices.IndexFunc(markedKinds, func(k markedKind) bool { return k.Plural == w.Resource })]
}

// checkCommand runs a command that writes nothing, and reads both of its streams.
func (v *visitor) checkCommand() {
	namespace := v.drawNamespace()
	target := v.drawWrite(namespace)
	since := v.drawRevision(namespace)
	isOfType := func(w *markedWrite) bool { return w.Resource == target.Resource }
	isLater := func(w *markedWrite) bool { return isOfType(w) && w.revision > since }
	commands := []struct {
		line string
		// names says whether the output must have the name of a write's object, if the user may read it.
		names func(*markedWrite) bool
	}{
		{"get TYPE --at SINCE -o yaml", func(w *markedWrite) bool { return isOfType(w) && w.isCurrentAt(since) }},
		{"changes TYPE --since SINCE -o json", isLater},
		{"changes --since SINCE -o json", isLater},
		{"diff TYPE --from SINCE", nil},
		{"diff --from SINCE", nil},
		{"history TYPE/NAME", nil},
		{"who --since SINCE", nil},
		{"undelete --since SINCE", nil},
		{"undelete TYPE/NAME --dry-run", nil},
		{"revert --to SINCE", nil},
		{"revert TYPE --to SINCE --dry-run", nil},
	}
	command := pick(v.rng, pick(v.rng, commands[:3]...), pick(v.rng, commands[3:]...))
	line := strings.NewReplacer("TYPE", kindOfWrite(target).typeName(), "NAME", target.Name, "SINCE", fmt.Sprint("rev:", since)).Replace(command.line)
	switch {
	case strings.Contains(command.line, "NAME"):
		line += " -n " + cmp.Or(namespaceOf(target.Key), v.home)
	case namespace == "":
		line += " -A"
	default:
		line += " -n " + namespace
	}
	flags := []string{"--history-server", v.service.URL, "--history-ca-file", pkiFile("ca.crt"), "--kubeconfig", v.user.kubeconfig}
	out, code := v.run("", v.ctl, append(strings.Fields(line), flags...)...)
	v.checkMarkers(line, out)
	if strings.Contains(out, "panic") || strings.Contains(out, "--help") {
		v.Errorf("%s has the exit code %d:\n%s", line, code, out)
	}
	if command.names == nil || !v.seesRevision(namespace, since) {
		return
	}
	for _, w := range v.writes {
		isSelected := command.names(w) && cmp.Or(namespace, w.Namespace) == w.Namespace
		if !isSelected || !v.mayRead(w.Key, w.revision, namespace) {
			continue
		}
		v.tally["printed names"]++
		if !strings.Contains(out, w.Name) {
			v.Errorf("%s does not name %s of revision %d:\n%s", line, w.Key, w.revision, out)
			return
		}
	}
}

func (w *markedWrite) isCurrentAt(revision int64) bool {
	return w.value != nil && w.revision <= revision && (w.next == 0 || w.next > revision)
}
