// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"keelson.io/keelson/ctl/service"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
)

// This part of TestHistoryRights speaks the service's protocol itself, because the plugin drops what it has not asked
// for, and sends only some of the possible requests.

// checkQueries asks for all facts, which few drawn requests would reach, and then draws requests. A third are odd.
func (v *visitor) checkQueries(count int) {
	for _, k := range []markedKind{crdKind, pvKind, namespaceKind} {
		q := &versions.Query{Prefix: "/registry", Resource: &k.Resource, Facts: true}
		q.Since.Revision, q.Until.Revision = v.first, v.last
		for _, q.Name = range []string{"", v.home} {
			v.checkRequest(service.Request{Namespace: v.home, Query: q}, false)
		}
	}
	for range count {
		request := v.drawRequest()
		isOdd := v.rng.IntN(3) == 0
		for more := isOdd; more; more = v.rng.IntN(2) == 0 {
			v.distort(&request)
		}
		v.checkRequest(request, isOdd)
	}
}

// checkAccess checks what the service says about the user, because the guards of an undo depend on it.
func (v *visitor) checkAccess(namespace string) {
	_, end := v.ask(service.Request{Namespace: namespace}, namespace)
	isAdmitted := v.hasRight("past", namespace) && v.seesRevision(namespace, v.last)
	if isAdmitted != (end.Failure == nil) {
		v.Errorf("in %q, the right to the past is %v, and the failure is %v", namespace, isAdmitted, end.Failure)
	}
	isConfined := !v.hasRight("past", "") || !v.hasRight("clusterpast", "") || !v.can("list", "*", "*", "")
	scope := ""
	if isConfined {
		scope = namespace
	}
	hasSecrets := v.mayRead(registry.Key{Resource: "secrets"}, v.last, scope)
	if got := end.Access; end.Failure == nil && (got.IsConfined != isConfined || (got.ClosedSecrets == "") != hasSecrets) {
		v.Errorf("the access is %+v, but confined is %v, and open Secrets %v", got, isConfined, hasSecrets)
	}
	_, end = v.ask(service.Request{Namespace: namespace, PendingSince: time.Unix(1, 0)}, namespace)
	isPending := isAdmitted && namespace == v.namespaces[0] && !v.can("list", markedGroup, parcelKind.Plural, namespace)
	if isPending != (len(end.Pending) > 0) {
		v.Errorf("in %q, the types with hidden pending deletions are %q", namespace, end.Pending)
	}
}

// checkRequest compares the answer with the writes. An odd request may get any part of what the user may read.
func (v *visitor) checkRequest(request service.Request, isOdd bool) {
	text, err := json.Marshal(request)
	check(v.T, err)
	question := string(text)
	got, end := v.ask(request, question)
	for _, version := range got {
		v.checkVersion(request, question, version)
	}
	for uid, closed := range end.Hidden {
		v.tally["hidden dependents"]++
		owner := v.owners[uid]
		if !v.mayRead(owner.Key, owner.revision, owner.Namespace) {
			v.Errorf("%s\nreveals that a ConfigMap of revision %d in %s has owned %v", question, owner.revision, owner.Namespace, closed)
		}
	}
	for _, r := range end.Period.Apart {
		if !isOdd && !v.mayRead(registry.Key{Group: r.Group, Resource: r.Plural}, v.last, request.Query.Namespace) {
			v.Errorf("%s\nhas the period of the closed resource %s", question, r.Plural)
		}
	}
	isInconsistent := request.Owners == nil && cmp.Or(request.Query.Namespace, request.Namespace) != request.Namespace
	if end.Failure != nil {
		v.tally["refusals"]++
	} else if isInconsistent {
		v.Errorf("%s\nnames two namespaces, and is answered", question)
	}
	if isOdd || request.Owners != nil {
		return
	}
	for _, w := range v.writes {
		if !v.isDue(request, w) {
			continue
		}
		i := slices.IndexFunc(got, func(version versions.Version) bool {
			return version.Revision == w.revision && version.Key == w.String()
		})
		if i < 0 {
			v.Errorf("%s\nlacks %s of revision %d, and ends with %v", question, w.Key, w.revision, end.Failure)
			return
		}
		q := request.Query
		isWhole := q.Detail == versions.Whole && !q.Masked && !q.Facts
		if isWhole && !bytes.Equal(uncompressed(v.T, got[i].Value), w.value) {
			v.Errorf("%s\nhas another value for %s of revision %d: %q", question, w.Key, w.revision, got[i].Value)
		}
	}
}

// drawRequest returns a request that a command could send.
func (v *visitor) drawRequest() service.Request {
	namespace := v.drawNamespace()
	rarely := func() bool { return v.rng.IntN(5) == 0 }
	q := &versions.Query{
		Prefix: "/registry", Namespace: namespace,
		Since:   versions.Moment{Revision: v.drawRevision(namespace)},
		Detail:  pick(v.rng, versions.Whole, versions.Whole, versions.Metadata, versions.Links, versions.NoValue),
		Changed: rarely(), Withheld: rarely(), Masked: rarely(), OnlyDeletions: rarely(), Facts: rarely(),
	}
	q.Until.Revision = max(q.Since.Revision, pick(v.rng, 0, v.last, v.drawRevision(namespace)))
	request := service.Request{Command: "drawn", Namespace: namespace, Query: q}
	target := v.drawWrite(pick(v.rng, namespace, namespace, ""))
	switch v.rng.IntN(7) {
	case 0: // all resources
	case 1:
		q.Except = v.drawResources()
	case 2:
		q.Group = v.drawResources()
	case 3:
		q.Group = v.drawResources()
		request.Owners = map[types.UID]int64{}
		for uid := range v.owners {
			request.Owners[uid] = v.first
		}
	case 4:
		q.Namespace = pick(v.rng, namespace, "")
		for range 6 {
			w := v.drawWrite(pick(v.rng, namespace, namespace, ""))
			q.Keys = append(q.Keys, w.String())
			q.Group = append(q.Group, kindOfWrite(w).Resource)
		}
		q.Keys = slices.Compact(slices.Sorted(slices.Values(q.Keys)))
	default:
		q.Resource = new(kindOfWrite(target).Resource)
		q.Name = pick(v.rng, "", target.Name)
		if !q.Resource.Namespaced {
			q.Namespace = ""
			q.Facts = v.rng.IntN(2) == 0
		}
	}
	return request
}

func (v *visitor) drawResources() (some []registry.Resource) {
	for _, i := range v.rng.Perm(len(markedKinds))[:1+v.rng.IntN(6)] {
		some = append(some, markedKinds[i].Resource)
	}
	return some
}

// distort changes one field of a request to a value that no command sends.
func (v *visitor) distort(request *service.Request) {
	q := request.Query
	other := v.drawWrite("")
	word := pick(v.rng, "", "/", "*", "..", "mark", "secrets", "parcels", "specs", markedGroup, "\x00", other.Namespace, other.Name,
		v.home+"/", v.home+"/../"+other.Namespace, v.home[:len(v.home)-1], other.Namespace+"/"+other.Name, "secrets/"+v.home)
	resource := kindOfWrite(other).Resource
	pick(v.rng,
		func() { request.Namespace = pick(v.rng, v.home, word) },
		func() { request.Newest = pick(v.rng, -1, v.first) },
		func() { q.Namespace = word },
		func() { q.Name = word },
		func() { q.Prefix = pick(v.rng, word, "/registry/", "/registry/"+word) },
		func() { q.AnyPrefix = true },
		func() { q.Facts, q.Resource = true, &resource },
		func() {
			q.Resource = &registry.Resource{Group: resource.Group, Plural: resource.Plural, Namespaced: !resource.Namespaced}
		},
		func() {
			q.Resource = &registry.Resource{Group: pick(v.rng, word, "apps", ""), Plural: resource.Plural, Namespaced: true}
		},
		func() {
			q.Group = append(q.Group, registry.Resource{Group: resource.Group, Plural: word, Namespaced: true})
		},
		func() { q.Keys = append(q.Keys, other.String(), "/registry/"+word) },
		func() { q.Keys = []string{} },
		func() { q.Detail = pick[versions.Detail](v.rng, -1, 99) },
		func() { q.OnlyPending = true },
		func() { q.Since, q.Until = q.Until, q.Since },
		func() {
			q.Since = pick(v.rng, versions.Moment{}, versions.Moment{Revision: -1}, versions.Moment{Time: time.Unix(1, 0)})
		},
	)()
}

// ask returns the answers to a request, after it has searched all bytes of the response for markers.
func (v *visitor) ask(request service.Request, question string) (got []versions.Version, end service.End) {
	ctx, cancel := context.WithTimeout(v.Context(), stepTimeout)
	defer cancel()
	response, err := v.user.client.Do(historyCall(ctx, v.T, v.service.URL, request))
	check(v.T, err)
	body, err := io.ReadAll(response.Body)
	check(v.T, err)
	check(v.T, response.Body.Close())
	v.checkMarkers(question, string(body))
	if response.StatusCode != http.StatusOK {
		return nil, service.End{Failure: &service.Failure{Code: response.StatusCode, Message: string(body)}}
	}
	for answers := service.RequestDecoding.NewDecoder(bytes.NewReader(body)); ; {
		var answer service.Answer
		check(v.T, answers.Decode(&answer))
		if answer.End != nil {
			return got, *answer.End
		}
		v.checkMarkers(question, string(uncompressed(v.T, answer.Version.Value)))
		got = append(got, *answer.Version)
	}
}

// checkVersion fails the test unless the user may read a version, or may know of it as a fact. The markers show
// whether a fact says too much.
func (v *visitor) checkVersion(request service.Request, question string, version versions.Version) {
	k, _ := registry.Parse(version.Key)
	if v.mayRead(k, version.Revision, namespaceOf(k)) {
		v.tally["versions"]++
		if k.Resource == "secrets" {
			v.tally["Secrets"]++
		}
		if version.Revision < v.created[namespaceOf(k)] {
			v.tally["former versions"]++
		}
		return
	}
	if !request.Query.Facts || !v.mayKnow(&markedWrite{k, version.Revision, version.Next, nil}, request.Namespace) {
		v.Errorf("%s\nreveals %s of revision %d", question, version.Key, version.Revision)
	}
	v.tally["facts"]++
}

// mayKnow says whether the user gets facts about a version, for an undo in a namespace.
func (v *visitor) mayKnow(w *markedWrite, namespace string) bool {
	if !v.hasRight("past", namespace) {
		return false
	}
	switch w.Resource {
	case namespaceKind.Plural:
		return w.Name == namespace && v.seesRevision(namespace, w.revision)
	case pvKind.Plural:
		wasBound := slices.ContainsFunc(v.bindings, func(b binding) bool {
			return b.volume == w.Name && b.namespace == namespace && v.seesRevision(namespace, b.revision)
		})
		isRecent := w.next == 0 || v.seesRevision(namespace, w.next-1)
		return wasBound && isRecent && v.can("list", "", pvcKind.Plural, namespace)
	}
	return w.Resource == crdKind.Plural
}

// isDue says whether the answer to a request must have a write.
func (v *visitor) isDue(request service.Request, w *markedWrite) bool {
	q := request.Query
	has := func(resources ...registry.Resource) bool {
		return slices.ContainsFunc(resources, func(r registry.Resource) bool { return r.Group == w.Group && r.Plural == w.Resource })
	}
	isOfResource := !has(q.Except...) && (q.Group == nil || has(q.Group...)) && (q.Resource == nil || has(*q.Resource))
	isNamed := cmp.Or(q.Name, w.Name) == w.Name && (q.Keys == nil || slices.Contains(q.Keys, w.String()))
	isKept := w.Resource != "events"
	if !isOfResource || !isNamed || !isKept || cmp.Or(q.Namespace, w.Namespace) != w.Namespace {
		return false
	}
	since, until := q.Since.Revision, q.Until.Revision
	isWithin := since < w.revision && w.revision <= until
	isLeftOutAsUnchanged := q.Changed && w.isCurrentAt(until)
	isBefore := w.isCurrentAt(since) && !isLeftOutAsUnchanged
	isInPeriod := isWithin || isBefore
	if !isInPeriod || (q.OnlyDeletions && w.value != nil) {
		return false
	}
	scope := q.Namespace
	if q.Name == request.Namespace && w.Resource == namespaceKind.Plural {
		scope = q.Name
	}
	exists := v.seesRevision(request.Namespace, v.last)
	isFact := q.Facts && q.Resource != nil && (w.Resource != namespaceKind.Plural || q.Name != "") && v.mayKnow(w, request.Namespace)
	return exists && v.hasRight("past", request.Namespace) && (isFact || v.mayRead(w.Key, w.revision, scope))
}

// historyCall returns a call of the service at a URL.
func historyCall(ctx context.Context, t *testing.T, url string, request service.Request) *http.Request {
	body, err := service.Encoding.Marshal(request)
	check(t, err)
	call, err := http.NewRequestWithContext(ctx, http.MethodPost, url+service.Path, bytes.NewReader(body))
	check(t, err)
	return call
}
