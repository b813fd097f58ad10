// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"
	"golang.org/x/sync/semaphore"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/cache"
	"k8s.io/apiserver/pkg/authentication/authenticator"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	"k8s.io/client-go/metadata"

	"keelson.io/keelson/ctl/service"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object/manifest"
)

// test/e2e compares the service with a real kube-apiserver. These tests are for what a real cluster can't be made to do
// at the right instant: a namespace that is replaced between two questions, or a source that passes too much.

// stage is a service with a store and an authorizer that the test controls.
type stage struct {
	versions.Source
	metadata.ResourceInterface

	*testing.T
	web      *httptest.Server
	versions []versions.Version
	// rights has entries such as "ann list configmaps shop". The namespace is empty for the cluster.
	rights []string
	// uid is that of the namespace shop, as kube-apiserver has it.
	uid types.UID
	// passesAll makes the store ignore the selection, except for namespaces.
	passesAll bool
	reads     int
}

var configMaps = registry.Resource{Plural: "configmaps", Namespaced: true}

func newStage(t *testing.T) *stage {
	s := &stage{T: t, rights: []string{"ann get past shop", "ann list configmaps shop"}}
	log := slog.New(slog.DiscardHandler)
	auth := &delegatedAuth{namespaces: s, log: log, authz: authorizer.AuthorizerFunc(s.authorize)}
	auth.authn = authenticator.RequestFunc(func(r *http.Request) (*authenticator.Response, bool, error) {
		return &authenticator.Response{User: &user.DefaultInfo{Name: r.Header.Get("Authorization")}}, true, nil
	})
	sources := &pool{free: semaphore.NewWeighted(1), idle: []*pooled{{Source: s, renew: func(context.Context) error { return nil }}}}
	history := &historyService{auth: auth, prefix: "/registry", sources: sources, decisions: cache.NewLRUExpireCache(maxDecisions)}
	s.web = httptest.NewServer(&server{auth: auth, history: history, limiter: newLimiter(), log: log})
	t.Cleanup(s.web.Close)
	s.createNamespace("first")
	return s
}

func (s *stage) authorize(_ context.Context, a authorizer.Attributes) (authorizer.Decision, string, error) {
	asked := fmt.Sprintf("%s %s %s ", a.GetUser().GetName(), a.GetVerb(), a.GetResource())
	if slices.Contains(s.rights, asked+a.GetNamespace()) || slices.Contains(s.rights, asked) {
		return authorizer.DecisionAllow, "", nil
	}
	return authorizer.DecisionNoOpinion, "", nil
}

// List is that of kube-apiserver's namespaces.
func (s *stage) List(context.Context, metav1.ListOptions) (*metav1.PartialObjectMetadataList, error) {
	shop := metav1.PartialObjectMetadata{ObjectMeta: metav1.ObjectMeta{Name: "shop", UID: s.uid}}
	return &metav1.PartialObjectMetadataList{Items: []metav1.PartialObjectMetadata{shop}}, nil
}

// Read is that of the store.
func (s *stage) Read(_ context.Context, q versions.Query, fn func(versions.Version) error) (versions.Period, error) {
	s.reads++
	isForNamespaces := q.Has("", manifest.Namespaces.Plural)
	for _, v := range s.versions {
		_, isSelected := q.ObjectOf(v.Key)
		if q.Since == versions.Newest && (q.Changed || v.Next != 0) {
			continue
		}
		if isSelected || (s.passesAll && !isForNamespaces) {
			if err := fn(v); err != nil {
				return versions.Period{}, err
			}
		}
	}
	return versions.Period{Until: int64(len(s.versions))}, nil
}

// put writes an object. fields are the JSON after its metadata, or continue that.
func (s *stage) put(key, kind, uid, fields string) {
	v := versions.Version{Key: "/registry/" + key, Revision: int64(len(s.versions) + 1)}
	v.CreateRevision = v.Revision
	v.Object, _ = registry.Parse(v.Key)
	v.Value = fmt.Appendf(nil, `{"apiVersion":"v1","kind":%q,"metadata":{"name":%q,"uid":%q%s}`, kind, v.Object.Name, uid, fields)
	for i := range s.versions {
		if s.versions[i].Key == v.Key && s.versions[i].Next == 0 {
			s.versions[i].Next = v.Revision
		}
	}
	s.versions = append(s.versions, v)
}

// createNamespace replaces the namespace shop, and ends its objects.
func (s *stage) createNamespace(uid types.UID) {
	for i := range s.versions {
		if s.versions[i].Object.Namespace == "shop" && s.versions[i].Next == 0 {
			s.versions[i].Next = int64(len(s.versions) + 1)
		}
	}
	s.uid = uid
	s.put("namespaces/shop", "Namespace", string(uid), "}")
}

// call returns the keys and the values that a user gets in the namespace shop, and the end of the answer.
func (s *stage) call(name string, request service.Request) (received string, end service.End) {
	s.Helper()
	request.Namespace = "shop"
	body, err := service.Encoding.Marshal(request)
	if err != nil {
		s.Fatal(err)
	}
	r, err := http.NewRequestWithContext(s.Context(), http.MethodPost, s.web.URL+service.Path, bytes.NewReader(body))
	if err != nil {
		s.Fatal(err)
	}
	r.Header.Set("Authorization", name)
	response, err := s.web.Client().Do(r)
	if err != nil {
		s.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	for answers := cbor.NewDecoder(response.Body); ; {
		var a service.Answer
		if err := answers.Decode(&a); err != nil {
			s.Fatal(err)
		}
		if a.End != nil {
			return received, *a.End
		}
		received += fmt.Sprintf("%s %s\n", a.Version.Key, a.Version.Value)
	}
}

func queryOf(r registry.Resource, namespace string) service.Request {
	return service.Request{Query: &versions.Query{Selection: versions.Selection{Prefix: "/registry", Resource: &r, Namespace: namespace}}}
}

func wantText(t *testing.T, text, has, lacks string) {
	t.Helper()
	if !strings.Contains(text, has) || strings.Contains(text, lacks) {
		t.Errorf("the answer should have %q, and not %q:\n%s", has, lacks, text)
	}
}

func wantRefusal(t *testing.T, received string, end service.End) {
	t.Helper()
	if end.Failure == nil || received != "" {
		t.Errorf("the call was answered: %s", received)
	}
}

func TestEachVersionIsChecked(t *testing.T) {
	s := newStage(t)
	s.put("configmaps/shop/hidden-earlier", "ConfigMap", "1", "}")
	s.createNamespace("second")
	s.put("namespaces/attic", "Namespace", "hidden", "}")
	for _, key := range []string{"configmaps/shop/own", "configmaps/attic/hidden", "secrets/shop/hidden", "pods/shop/hidden", "minions/hidden"} {
		s.put(key, "ConfigMap", "2", "}")
	}
	s.put("apiextensions.k8s.io/customresourcedefinitions/hidden.example.com", "CustomResourceDefinition", "3", "}")
	s.rights = append(s.rights, "ann list secrets shop", "ann get pastsecrets shop", "ann list nodes shop")
	s.passesAll = true
	received, _ := s.call("ann", queryOf(configMaps, "shop"))
	wantText(t, received, "own", "hidden")
}

func TestDecisionsAreNotShared(t *testing.T) {
	s := newStage(t)
	s.put("configmaps/shop/own", "ConfigMap", "1", "}")
	request := queryOf(configMaps, "shop")
	received, _ := s.call("ann", request)
	wantText(t, received, "own", "hidden")

	received, end := s.call("bob", request)
	wantRefusal(t, received, end)

	s.rights = s.rights[:1]
	received, _ = s.call("ann", request)
	wantText(t, received, "own", "hidden") // the same command asks no second time
	another := request
	another.Command = "another"
	received, end = s.call("ann", another)
	wantRefusal(t, received, end)

	s.createNamespace("second")
	s.put("configmaps/shop/hidden", "ConfigMap", "2", "}")
	received, end = s.call("ann", request)
	wantRefusal(t, received, end)
}

// TestRightInTheNextNamespace has a store that does not know yet that the namespace was replaced.
func TestRightInTheNextNamespace(t *testing.T) {
	s := newStage(t)
	s.put("configmaps/shop/hidden", "ConfigMap", "1", "}")
	s.uid = "second"
	received, end := s.call("ann", queryOf(configMaps, "shop"))
	wantRefusal(t, received, end)
}

func TestRefusalsSpareTheMember(t *testing.T) {
	s := newStage(t)
	received, end := s.call("bob", service.Request{})
	wantRefusal(t, received, end)
	if s.reads > 0 {
		t.Errorf("a user without a role has caused %d reads", s.reads)
	}
	for _, selection := range []versions.Selection{
		{Prefix: "/registry"},
		{Prefix: "/registry", Group: []registry.Resource{configMaps}},
		{Prefix: "/registry", Resource: &configMaps},
		{Prefix: "/registry", Resource: &configMaps, Namespace: "attic"},
		{Prefix: "/registry", Namespace: "shop", AnyPrefix: true},
		{Prefix: "/other", Resource: &configMaps, Namespace: "shop"},
		{Prefix: "/registry", Keys: []string{"/configmaps/shop/of-another-prefix"}},
	} {
		if _, end := s.call("ann", service.Request{Query: &versions.Query{Selection: selection}}); end.Failure == nil {
			t.Errorf("the query was answered: %+v", selection)
		}
	}
}

func TestTooManyTypes(t *testing.T) {
	request := service.Request{Query: &versions.Query{Selection: versions.Selection{Prefix: "/registry"}}}
	for n := range maxDecisionsOfCall {
		request.Query.Keys = append(request.Query.Keys, fmt.Sprintf("/registry/example.com/t%04d/shop/a", n))
	}
	received, end := newStage(t).call("ann", request)
	wantRefusal(t, received, end)
}

func TestFactsOfVolumes(t *testing.T) {
	s := newStage(t)
	claim := func(name, volume, phase string) {
		fields := fmt.Sprintf(`},"spec":{"volumeName":%q},"status":{"phase":%q}`, volume, phase)
		s.put("persistentvolumeclaims/shop/"+name, "PersistentVolumeClaim", name, fields)
	}
	volume := func(name, namespace, claim string) {
		const fields = `,"labels":{"a":"secret"}},"spec":{"hostPath":{"path":"/secret"},"claimRef":{"namespace":%q,"name":%q}}`
		s.put("persistentvolumes/"+name, "PersistentVolume", name, fmt.Sprintf(fields, namespace, claim))
	}
	claim("earlier", "secret-of-earlier", "Bound")
	volume("secret-of-earlier", "shop", "earlier")
	s.put("persistentvolumes/own", "PersistentVolume", "secret-earlier-uid", "}")
	volume("own", "shop", "secret-earlier")
	s.createNamespace("second")
	claim("data", "own", "Bound")
	volume("own", "shop", "data")
	volume("own", "secret-attic", "data")
	claim("guess", "secret-of-others", "Pending")
	volume("secret-of-others", "attic", "data")

	request := queryOf(pvs, "")
	received, end := s.call("ann", request)
	wantRefusal(t, received, end)
	request.Query.Facts = true
	if received, _ = s.call("ann", request); received != "" {
		t.Errorf("a user who may not list PVCs gets facts about PVs:\n%s", received)
	}
	s.rights = append(s.rights, "ann list persistentvolumeclaims shop")
	request.Command = "another"
	received, _ = s.call("ann", request)
	wantText(t, received, `"name":"data"`, "secret")
}

func ownedBy(uid string) string { return fmt.Sprintf(`,"ownerReferences":[{"uid":%q}]}`, uid) }

func TestHiddenDependents(t *testing.T) {
	s := newStage(t)
	for _, plural := range []string{"servers", "reports", "plans", "drafts"} {
		s.put("apiextensions.k8s.io/customresourcedefinitions/"+plural+".example.com", "CustomResourceDefinition", plural, "}")
	}
	s.put("configmaps/shop/top", "ConfigMap", "top", "}")
	s.put("example.com/drafts/shop/a", "Draft", "draft", ownedBy("top"))
	s.put("example.com/drafts/shop/a", "Draft", "draft", "}")
	s.put("configmaps/shop/middle", "ConfigMap", "middle", ownedBy("top"))
	s.put("example.com/reports/shop/a", "Report", "report", ownedBy("middle"))
	s.put("example.com/servers/shop/a", "Server", "server", ownedBy("middle"))
	s.put("example.com/plans/shop/a", "Plan", "plan", ownedBy("server"))
	s.put("persistentvolumeclaims/shop/data", "PersistentVolumeClaim", "data", ownedBy("server"))
	now := int64(len(s.versions))
	request := service.Request{Query: &versions.Query{}, Owners: map[types.UID]int64{"top": now, "middle": now, "server": now}}
	_, end := s.call("ann", request)
	slices.Sort(end.Hidden["middle"])
	const want = "map[middle:[reports.example.com servers.example.com] top:[servers.example.com]]"
	if got := fmt.Sprint(end.Hidden); got != want {
		t.Errorf("got %s (%v), want %s", got, end.Failure, want)
	}
}

// TestOwnersThatTheUserMayNotRead asks for an owner in an earlier namespace, and for one outside of the namespace.
func TestOwnersThatTheUserMayNotRead(t *testing.T) {
	s := newStage(t)
	s.put("configmaps/shop/earlier", "ConfigMap", "earlier", "}")
	s.put("secrets/shop/below-earlier", "Secret", "1", ownedBy("earlier"))
	s.createNamespace("second")
	s.put("secrets/shop/below-outside", "Secret", "2", ownedBy("outside"))
	_, end := s.call("ann", service.Request{Query: &versions.Query{}, Owners: map[types.UID]int64{"earlier": 1, "outside": 1}})
	if end.Failure != nil || len(end.Hidden) > 0 {
		t.Errorf("got %v (%v), want no type", end.Hidden, end.Failure)
	}
}

// remove deletes an object, some time after the epoch.
func (s *stage) remove(key string, at time.Duration) {
	s.put(key, "", "", "}")
	last := &s.versions[len(s.versions)-1]
	last.Deleted = true
	last.Value = nil
	last.Time = time.Unix(0, 0).Add(at)
}

func TestUnreadableDependents(t *testing.T) {
	s := newStage(t)
	owners := map[types.UID]int64{}
	for _, key := range []string{"configmaps/shop/early", "configmaps/shop/near", "pods/shop/hidden", "configmaps/shop/late"} {
		s.put(key, "Thing", key, "}")
	}
	for _, key := range []string{"secrets/shop/password", "configmaps/shop/open"} {
		s.put(key, "Thing", "", "}")
		s.versions[len(s.versions)-1].Value = []byte("k8s:enc:aescbc:v1:key1:0123")
	}
	removeOwner := func(key string, at time.Duration) {
		owners[types.UID(key)] = int64(len(s.versions))
		s.remove(key, at)
	}
	removeOwner("configmaps/shop/early", time.Minute)
	removeOwner("configmaps/shop/near", time.Hour)
	removeOwner("pods/shop/hidden", time.Hour)
	s.remove("secrets/shop/password", time.Hour+time.Second)
	s.remove("configmaps/shop/open", time.Hour+time.Second)
	removeOwner("configmaps/shop/late", time.Hour+2*time.Second)
	_, end := s.call("ann", service.Request{Query: &versions.Query{}, Owners: owners})
	const want = "map[configmaps/shop/near:[secrets]]"
	if got := fmt.Sprint(end.Possible); got != want {
		t.Errorf("got %s (%v), want %s", got, end.Failure, want)
	}
}

func TestLivingOwners(t *testing.T) {
	s := newStage(t)
	s.put("apiextensions.k8s.io/customresourcedefinitions/servers.example.com", "CustomResourceDefinition", "crd", "}")
	s.put("example.com/servers/shop/top", "Server", "top", "}")
	s.put("example.com/servers/shop/living", "Server", "living", ownedBy("top"))
	s.put("example.com/servers/shop/ending", "Server", "ending", `,"deletionTimestamp":"2026-01-02T00:00:00Z"}`)
	s.put("example.com/servers/shop/replaced", "Server", "replaced", "}")
	s.put("example.com/servers/shop/replaced", "Server", "successor", "}")
	owners := map[types.UID]int64{"living": 1}
	for _, owner := range []string{"living", "ending", "replaced"} {
		s.put("configmaps/shop/"+owner, "ConfigMap", "below-"+owner, ownedBy(owner))
		owners[types.UID("below-"+owner)] = 1
	}
	_, end := s.call("ann", service.Request{Query: &versions.Query{}, Owners: owners})
	if !slices.Equal(end.Living, []types.UID{"living"}) {
		t.Errorf("got %v (%v)", end.Living, end.Failure)
	}
}

func TestHiddenPendingDeletions(t *testing.T) {
	s := newStage(t)
	for plural, fields := range map[string]string{
		"waiting": `"2026-01-02T00:00:00Z","finalizers":["example.com/clean"]`,
		"older":   `"2025-01-02T00:00:00Z","finalizers":["example.com/clean"]`,
		"going":   `"2026-01-02T00:00:00Z","finalizers":["foregroundDeletion"]`,
	} {
		s.put("apiextensions.k8s.io/customresourcedefinitions/"+plural+".example.com", "CustomResourceDefinition", plural, "}")
		s.put("example.com/"+plural+"/shop/a", "Thing", plural, `,"deletionTimestamp":`+fields+"}")
	}
	_, end := s.call("ann", service.Request{PendingSince: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)})
	if !slices.Equal(end.Pending, []string{"waiting.example.com"}) {
		t.Errorf("got %v (%v)", end.Pending, end.Failure)
	}
}

func TestServiceAccountsOfANamespaceShareTheirLimits(t *testing.T) {
	one := accountOf("system:serviceaccount:shop:one")
	if one != accountOf("system:serviceaccount:shop:two") || one == accountOf("system:serviceaccount:attic:one") {
		t.Errorf("the limits are those of %q", one)
	}
}
