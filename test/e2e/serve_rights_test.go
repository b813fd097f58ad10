// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"context"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	authorizationv1 "k8s.io/api/authorization/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"keelson.io/keelson/test/e2e/controlplane"
)

// tenants are the namespaces of TestDelegated.
var tenants = []string{"north", "south"}

// delegation is "keelsonctl serve --delegate" for the shared cluster.
type delegation struct {
	*controlplane.Past
	proxy *tcpProxy // between the command and kube-apiserver
	then  string    // the URL of a point in time at which all tenants had their objects
}

// tcpProxy passes connections on to an address while it is not cut.
type tcpProxy struct {
	net.Listener
	mu    sync.Mutex
	cut   bool
	conns []net.Conn
}

func newTCPProxy(t *testing.T, to string) *tcpProxy {
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	check(t, err)
	p := &tcpProxy{Listener: listener}
	t.Cleanup(func() {
		p.setCut(true)
		check(t, p.Close())
	})
	go func() {
		for in, err := p.Accept(); err == nil; in, err = p.Accept() {
			p.pass(t.Context(), in, to)
		}
	}()
	return p
}

func (p *tcpProxy) pass(ctx context.Context, in net.Conn, to string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cut {
		_ = in.Close()
		return
	}
	out, err := new(net.Dialer).DialContext(ctx, "tcp", to)
	if err != nil {
		_ = in.Close()
		return
	}
	p.conns = append(p.conns, in, out)
	go func() { _, _ = io.Copy(in, out) }()
	go func() { _, _ = io.Copy(out, in) }()
}

func (p *tcpProxy) setCut(cut bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, conn := range p.conns {
		_ = conn.Close()
	}
	p.cut = cut
	p.conns = nil
}

// delegateFlags returns the command of the Deployment in manifests, with the files and addresses of this machine.
func delegateFlags(t *testing.T, server string) (flags []string) {
	here := map[string]string{"--listen": "127.0.0.1:0", "--tls-cert-file": pkiFile("apiserver.crt"), "--tls-private-key-file": pkiFile("apiserver.key")}
	for _, flag := range env.cluster.Store().MemberFlags() {
		name, value, _ := strings.Cut(flag, "=")
		here[name] = value
	}
	command := kubectl(t, "get", "deployment", "keelson-past", "-n", "kube-system", "-o", "jsonpath={.spec.template.spec.containers[0].command[2:]}")
	for flag := range strings.FieldsSeq(command) {
		if name, _, valued := strings.Cut(flag, "="); valued {
			flag = name + "=" + here[name]
		}
		flags = append(flags, flag)
	}
	token := kubectl(t, "create", "token", "keelson-past", "-n", "kube-system")
	return append(flags, "--kubeconfig", newAPIUser(t, "", server, &clientcmdapi.AuthInfo{Token: token}).kubeconfig)
}

// populateNamespace gives a namespace one object of each resource that the roles name. All have a word in a label.
func populateNamespace(t *testing.T, namespace, word string) {
	kubectl(t, "create", "namespace", namespace)
	for _, name := range []string{"one", "two"} {
		kubectl(t, "create", "configmap", name, "-n", namespace)
	}
	kubectl(t, "create", "configmap", word, "-n", namespace)
	kubectl(t, "create", "secret", "generic", "one", "-n", namespace)
	kubectl(t, "create", "deployment", "one", "-n", namespace, "--image=registry.example.com/one:1", "--replicas=0")
	kubectl(t, "label", "-n", namespace, "configmap/one", "secret/one", "deployment/one", "namespace/"+namespace, "word="+word)
}

// TestDelegated runs the Deployment's command with its ServiceAccount, and compares its answers with kube-apiserver's.
func TestDelegated(t *testing.T) {
	needKeelson(t)
	kubectl(t, "apply", "-f", "../../manifests/serve/serve.yaml")
	d := &delegation{proxy: newTCPProxy(t, strings.TrimPrefix(env.cluster.Server(), "https://"))}
	d.Past = servePast(t, delegateFlags(t, "https://"+d.proxy.Addr().String())...)
	kubectl(t, "create", "priorityclass", "one")
	for _, namespace := range tenants {
		populateNamespace(t, namespace, "tenant")
	}
	for _, namespace := range []string{"again", "gone"} {
		populateNamespace(t, namespace, "bygone")
	}
	revision := revisionOf(t, env.cluster)
	d.then = d.URL + "/at/rev:" + revision
	kubectl(t, "delete", "namespace", "again", "gone", "--timeout=120s")
	populateNamespace(t, "again", "newcomer")
	awaitCompaction(t, env.cluster, revisionOf(t, env.cluster))

	t.Run("random roles", d.checkRandomRoles)
	t.Run("namespace created again", func(t *testing.T) { d.checkRecreated(t, revision) })
	t.Run("credentials", d.checkCredentials)
	t.Run("rights of the present", d.checkPresent)
	t.Run("Secrets of the history", d.checkDeletedSecret)
}

// checkDeletedSecret asks as a user with all rights.
func (d *delegation) checkDeletedSecret(t *testing.T) {
	u := withAccount(t, "almighty")
	defer grant(t, u, "cluster-admin", "")()
	awaitRoles(t)
	for path, want := range map[string]int{
		"namespaces/gone/configmaps/one": http.StatusOK, "namespaces/gone/secrets/one": http.StatusForbidden, "secrets": http.StatusForbidden,
	} {
		if code, text := u.get(t, d.then+"/api/v1/"+path); code != want {
			t.Errorf("%s: got %d, want %d: %s", path, code, want, text)
		}
	}
}

// grant binds a ClusterRole to a user, in a namespace or in the cluster, and returns what takes it away.
func grant(t *testing.T, u *apiUser, role, namespace string) (revoke func()) {
	t.Helper()
	rbac := env.cluster.Client().RbacV1()
	meta := metav1.ObjectMeta{GenerateName: "visitor-"}
	ref := rbacv1.RoleRef{Kind: "ClusterRole", Name: role}
	to := []rbacv1.Subject{{Kind: "User", Name: u.name}}
	if namespace == "" {
		b, err := rbac.ClusterRoleBindings().Create(t.Context(), &rbacv1.ClusterRoleBinding{ObjectMeta: meta, RoleRef: ref, Subjects: to}, metav1.CreateOptions{})
		check(t, err)
		return func() { kubectl(t, "delete", "clusterrolebinding", b.Name) }
	}
	b, err := rbac.RoleBindings(namespace).Create(t.Context(), &rbacv1.RoleBinding{ObjectMeta: meta, RoleRef: ref, Subjects: to}, metav1.CreateOptions{})
	check(t, err)
	return func() { kubectl(t, "delete", "rolebinding", b.Name, "-n", namespace) }
}

// awaitRoles returns when kube-apiserver's authorizer knows all roles and bindings so far. It learns of each of their
// resources in order.
func awaitRoles(t *testing.T) {
	t.Helper()
	u := &apiUser{name: fmt.Sprint("last-", time.Now().UnixNano())}
	for namespace, verb := range map[string]string{"": "list", "default": "get"} {
		kubectl(t, "create", "clusterrole", u.name+verb, "--verb", verb, "--resource=pods")
		grant(t, u, u.name+verb, namespace)
		eventually(t, "the authorizer", func() error {
			_, err := tryKubectl(t, "", "auth", "can-i", verb, "pods", "--as", u.name)
			return err
		})
	}
}

// accessRequest is a request, as RBAC sees it.
type accessRequest struct{ verb, group, resource, namespace, name string }

func (q accessRequest) path() string {
	path := strings.Replace("/apis/"+q.group+"/v1", "/apis//", "/api/", 1)
	if q.namespace != "" && q.resource != "namespaces" {
		path += "/namespaces/" + q.namespace
	}
	path += "/" + q.resource
	if q.verb == "get" {
		return path + "/" + q.name
	}
	path += "?limit=2"
	if q.name != "" {
		path += "&fieldSelector=metadata.name%3D" + q.name
	}
	if q.verb == "watch" {
		path += "&watch=true"
	}
	return path
}

// accessRequests returns each kind of request for the objects of the tenants, and for some of the cluster.
func accessRequests() (all []accessRequest) {
	for _, verb := range []string{"get", "list", "watch"} {
		for _, name := range []string{"one", ""} {
			if verb == "get" && name == "" {
				continue
			}
			for _, namespace := range append(slices.Clone(tenants), "") {
				if verb != "get" || namespace != "" {
					all = append(all, accessRequest{verb, "", "configmaps", namespace, name}, accessRequest{verb, "", "secrets", namespace, name},
						accessRequest{verb, "apps", "deployments", namespace, name})
				}
			}
			all = append(all, accessRequest{verb, "scheduling.k8s.io", "priorityclasses", "", name})
		}
	}
	return append(all, accessRequest{"list", "", "namespaces", "", ""}, accessRequest{"get", "", "namespaces", tenants[0], tenants[0]})
}

// canI asks kube-apiserver with a user's credentials. kubectl does it for some requests, and sends the same review.
func canI(t *testing.T, u *apiUser, q accessRequest, cache string) bool {
	t.Helper()
	readsConfigMaps := q.namespace != "" && q.verb != "watch" && q.resource == "configmaps"
	if readsConfigMaps || !testing.Short() {
		scope := "--namespace=" + q.namespace
		if q.namespace == "" {
			scope = "--all-namespaces"
		}
		what := strings.TrimSuffix(strings.TrimSuffix(q.resource+"."+q.group, ".")+"/"+q.name, "/")
		stdout, stderr, _ := runKubectl(t, cache, "auth", "can-i", q.verb, what, scope, "--kubeconfig", u.kubeconfig)
		if stdout != "yes\n" && stdout != "no\n" {
			t.Fatalf("kubectl auth can-i: %s%s", stdout, stderr)
		}
		return stdout == "yes\n"
	}
	return selfReview(t, u, q)
}

// selfReview sends a SelfSubjectAccessReview.
func selfReview(t *testing.T, u *apiUser, q accessRequest) bool {
	t.Helper()
	client, err := kubernetes.NewForConfig(configOf(t, u.kubeconfig))
	check(t, err)
	review := &authorizationv1.SelfSubjectAccessReview{}
	review.Spec.ResourceAttributes = &authorizationv1.ResourceAttributes{Verb: q.verb, Group: q.group, Resource: q.resource, Namespace: q.namespace, Name: q.name}
	review, err = client.AuthorizationV1().SelfSubjectAccessReviews().Create(t.Context(), review, metav1.CreateOptions{})
	check(t, err)
	return review.Status.Allowed
}

// randomRole makes a ClusterRole, which never has a right to the past.
func randomRole(t *testing.T, rng *rand.Rand) string {
	some := func(all ...string) []string {
		rng.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		return all[:1+rng.IntN(len(all))]
	}
	role, err := env.cluster.Client().RbacV1().ClusterRoles().Create(t.Context(), &rbacv1.ClusterRole{
		ObjectMeta: metav1.ObjectMeta{GenerateName: "random-"},
		Rules: []rbacv1.PolicyRule{{
			Verbs: some("get", "list", "watch", "update"), APIGroups: some("", "apps", "scheduling.k8s.io"),
			Resources:     pick(rng, []string{"*"}, some("configmaps", "secrets", "deployments", "priorityclasses", "namespaces")),
			ResourceNames: pick(rng, nil, nil, []string{"one"}, []string{"two"}),
		}},
	}, metav1.CreateOptions{})
	check(t, err)
	return role.Name
}

func (d *delegation) checkRandomRoles(t *testing.T) {
	rng := rand.New(rand.NewPCG(*serveSeed, 1))
	scopes := append(slices.Clone(tenants), "")
	pastScopes := map[*apiUser][]string{} // the scopes of the right to the past
	for n := range 10 {
		u := withAccount(t, fmt.Sprint("visitor-", n))
		if n%2 == 0 {
			u = withCertificate(t, pkix.Name{CommonName: fmt.Sprint("visitor-", n)}, "ca", time.Now().Add(time.Hour))
		}
		for range 1 + rng.IntN(4) {
			grant(t, u, randomRole(t, rng), pick(rng, scopes...))
		}
		pastScopes[u] = pick(rng, nil, scopes[:1], scopes[1:2], scopes[:2], scopes[2:], scopes[2:])
		for _, scope := range pastScopes[u] {
			grant(t, u, pick(rng, "keelson-past", "keelson-past-cluster"), scope)
		}
	}
	awaitRoles(t)
	cache := t.TempDir()
	outcomes := map[string]int{}
	for u, scopes := range pastScopes {
		for _, q := range accessRequests() {
			present := canI(t, u, q, cache)
			past := slices.Contains(scopes, "") || slices.Contains(scopes, q.namespace)
			want := http.StatusForbidden
			if present && past && q.resource != "secrets" {
				want = http.StatusOK
			}
			if code, text := u.get(t, d.then+q.path()); code != want {
				t.Errorf("%s, with the present right %v and that to the past %v: %s: %d, want %d\n%s", u.name, present, past, q.path(), code, want, text)
			}
			outcomes[fmt.Sprintf("present %v, past %v", present, past)]++
		}
		// A right in a namespace must not open objects outside of it.
		for _, path := range []string{
			"/apis/scheduling.k8s.io/v1/namespaces/north/priorityclasses/one", "/api/v1/namespaces/north/namespaces/south",
			"/api/v1/namespaces/north/../south/configmaps", "/api/v1/namespaces//configmaps", "/api/v1/configmaps/one",
		} {
			if code, text := u.get(t, d.then+path); code != http.StatusForbidden && code != http.StatusNotFound {
				t.Errorf("%s: %s: %d\n%s", u.name, path, code, text)
			}
		}
	}
	t.Log(outcomes)
	if len(outcomes) < 4 {
		t.Error("the roles have left a case out")
	}
}

var continueToken = regexp.MustCompile(`"continue":"([^"]*)"`)

// listAll returns all pages of a list, of one object each, with the content of their tokens.
func listAll(t *testing.T, u *apiUser, url string) (all string) {
	t.Helper()
	for token := ""; ; {
		code, text := u.get(t, url+"?limit=1&continue="+token)
		if code != http.StatusOK {
			t.Fatalf("%s: %d\n%s", url, code, text)
		}
		all += text
		found := continueToken.FindStringSubmatch(text)
		if found == nil {
			return all
		}
		token = found[1]
		content, err := base64.RawURLEncoding.DecodeString(token)
		check(t, err)
		all += string(content)
	}
}

func (d *delegation) checkRecreated(t *testing.T, revision string) {
	tenant := withAccount(t, "tenant")
	viewer := withAccount(t, "viewer")
	auditor := withAccount(t, "auditor")
	grant(t, tenant, "cluster-admin", "again")
	grant(t, viewer, "keelson-past", "")
	grant(t, auditor, "keelson-past-cluster", "")
	kubectl(t, "create", "clusterrole", "looker", "--verb=get,list,watch", "--resource=configmaps,namespaces,deployments.apps")
	grant(t, viewer, "looker", "")
	grant(t, auditor, "looker", "")
	awaitRoles(t)
	madeUp, err := json.Marshal(map[string]any{"at": map[string]any{"revision": json.Number(revision)}})
	check(t, err)
	for _, url := range []string{
		d.then + "/api/v1/namespaces/again", d.then + "/api/v1/namespaces/again/configmaps", d.then + "/api/v1/namespaces/again/configmaps/one",
		d.then + "/apis/apps/v1/namespaces/again/deployments", d.then + "/api/v1/namespaces/gone/configmaps",
		d.URL + "/api/v1/namespaces/again/configmaps?continue=" + base64.RawURLEncoding.EncodeToString(madeUp),
	} {
		for _, u := range []*apiUser{tenant, viewer} {
			if code, text := u.get(t, url); code != http.StatusForbidden || strings.Contains(text, "bygone") {
				t.Errorf("%s: %s: %d\n%s", u.name, url, code, text)
			}
		}
		if code, text := auditor.get(t, url); code != http.StatusOK || !strings.Contains(text, "bygone") {
			t.Errorf("with the right to the whole past: %s: %d\n%s", url, code, text)
		}
	}
	for _, path := range []string{"/api/v1/configmaps", "/api/v1/namespaces", "/apis/apps/v1/deployments"} {
		text := listAll(t, viewer, d.then+path)
		showsFormer := strings.Contains(text, "gone") || strings.Contains(text, "again")
		if showsFormer || !strings.Contains(text, "tenant") || !strings.Contains(text, "are hidden") {
			t.Errorf("%s shows a former namespace, lacks a present one, or does not warn:\n%s", path, text)
		}
		if text := listAll(t, auditor, d.then+path); !strings.Contains(text, "bygone") {
			t.Errorf("with the right to the whole past, %s lacks a former namespace", path)
		}
	}
	// The present tenant has its own past, through kubectl.
	stdout, stderr, err := runKubectl(t, t.TempDir(), "get", "configmaps", "-n", "again", "--kubeconfig", tenant.kubeconfig, "--server", d.URL+"/at/now")
	if err != nil || !strings.Contains(stdout, "newcomer") {
		t.Errorf("kubectl: %v\n%s%s", err, stdout, stderr)
	}
}

func (d *delegation) checkCredentials(t *testing.T) {
	reader := withAccount(t, "reader")
	nobody := withAccount(t, "nobody")
	later := time.Now().Add(time.Hour)
	grant(t, reader, "cluster-admin", "north")
	awaitRoles(t)
	master := pkix.Name{CommonName: "root", Organization: []string{"system:masters"}}
	anonymous := newAPIUser(t, "", env.cluster.Server(), &clientcmdapi.AuthInfo{})
	remote := []string{"X-Remote-User", reader.name, "X-Remote-Group", "system:masters"}
	for _, c := range []struct {
		name    string
		u       *apiUser
		headers []string
		want    int
	}{
		{"a token", withToken(t, "reader", later), nil, http.StatusOK},
		{"an expired token", withToken(t, "reader", time.Now().Add(-2*time.Minute)), nil, http.StatusUnauthorized},
		{"a certificate", withCertificate(t, master, "ca", later), nil, http.StatusOK},
		{"an expired certificate", withCertificate(t, master, "ca", time.Now().Add(-time.Minute)), nil, http.StatusUnauthorized},
		{"a certificate of another signer", withCertificate(t, master, "admin", later), nil, http.StatusUnauthorized},
		{"no credentials", anonymous, nil, http.StatusUnauthorized},
		{"a front proxy's headers alone", anonymous, remote, http.StatusUnauthorized},
		{"a front proxy's headers", nobody, remote, http.StatusForbidden},
		{"a front proxy's headers and a certificate", withCertificate(t, pkix.Name{CommonName: "front-proxy-client"}, "ca", later), remote, http.StatusForbidden},
		{"impersonation of a user", nobody, []string{"Impersonate-User", reader.name}, http.StatusForbidden},
		{"impersonation by a user with rights", reader, []string{"Impersonate-User", nobody.name}, http.StatusForbidden},
		{"impersonation of a group", nobody, []string{"impersonate-group", "system:masters"}, http.StatusForbidden},
	} {
		code, text := c.u.get(t, d.then+"/api/v1/namespaces/north/configmaps", c.headers...)
		if code != c.want || strings.Contains(text, "tenant") != (c.want == http.StatusOK) {
			t.Errorf("%s: %d, want %d\n%s", c.name, code, c.want, text)
		}
	}
	eventually(t, "the requests in the log", func() error {
		log, err := os.ReadFile(d.LogPath)
		if !regexp.MustCompile(`user=` + reader.name + ` .* url=/at/rev:\d+/api/v1/namespaces/north/configmaps .* code=200`).Match(log) {
			return fmt.Errorf("the reader's is missing: %v", err)
		}
		return nil
	})
}

// checkPresent takes rights away, and kube-apiserver. No earlier answer may count.
func (d *delegation) checkPresent(t *testing.T) {
	kubectl(t, "create", "clusterrole", "lister", "--verb=list", "--resource=configmaps")
	url := d.then + "/api/v1/namespaces/south/configmaps"
	for _, u := range []*apiUser{withAccount(t, "leaver"), withCertificate(t, pkix.Name{CommonName: "leaver"}, "ca", time.Now().Add(time.Hour))} {
		want := func(when string, want int) {
			t.Helper()
			if code, text := u.get(t, url); code != want {
				t.Errorf("%s %s: %d, want %d\n%s", u.name, when, code, want, text)
			}
		}
		for _, roles := range [][]string{{"lister", "keelson-past"}, {"keelson-past", "lister"}} {
			revokeFirst := grant(t, u, roles[0], "south")
			revokeSecond := grant(t, u, roles[1], "south")
			awaitRoles(t)
			want("with both roles", http.StatusOK)
			d.proxy.setCut(true)
			want("without kube-apiserver", http.StatusServiceUnavailable)
			d.proxy.setCut(false)
			want("when kube-apiserver is back", http.StatusOK)
			revokeFirst()
			awaitRoles(t)
			want("without "+roles[0], http.StatusForbidden)
			revokeSecond()
		}
	}
}
