// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

const twoContexts = `
clusters: [{name: tenant, cluster: {server: "https://127.0.0.1:1"}}, {name: host, cluster: {server: "https://127.0.0.1:2"}}]
contexts: [{name: tenant, context: {cluster: tenant, namespace: shop}}, {name: host, context: {cluster: host}}]
`

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// parse returns the flags of a command line on a machine whose kubeconfig is missing.
func parse(t *testing.T, args ...string) *Flags {
	t.Helper()
	t.Setenv("KUBECONFIG", filepath.Join(t.TempDir(), "missing"))
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	var f Flags
	set := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.AddFlags(set)
	must(t, set.Parse(args))
	return &f
}

// pipe returns a path from which a text can be read once.
func pipe(t *testing.T, text string) string {
	t.Helper()
	r, w, err := os.Pipe()
	must(t, err)
	t.Cleanup(func() { must(t, r.Close()) })
	_, err = w.WriteString(text)
	must(t, err)
	must(t, w.Close())
	return fmt.Sprint("/dev/fd/", r.Fd())
}

func ignore(string) {}

func TestFlagsStayWithTheirCluster(t *testing.T) {
	path := pipe(t, twoContexts+"current-context: tenant")
	f := parse(t, "--kubeconfig", path, "--token=secret", "--as=root", "--as-group=a", "--as-group=b", "-s", "https://127.0.0.1:3")
	f.Pin()
	if namespace, err := f.Namespace(); namespace != "shop" {
		t.Errorf("the namespace is %q: %v", namespace, err)
	}
	const own, host = "https://127.0.0.1:3 secret root [a b]", "https://127.0.0.1:2   []"
	for _, test := range []struct{ path, context, want string }{
		{"", "", own}, {"", "tenant", own}, {"", "host", host}, {path, "host", host}, {pipe(t, twoContexts), "host", host},
	} {
		c, err := f.Other("pod-", test.path, test.context).Config(ignore)
		must(t, err)
		if got := fmt.Sprint(c.Host, " ", c.BearerToken, " ", c.Impersonate.UserName, " ", c.Impersonate.Groups); got != test.want {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}

func TestErrorNamesWhatIsMissing(t *testing.T) {
	for _, test := range []struct{ kubeconfig, flags, want string }{
		{twoContexts, "", "has no current context. Pass one of its contexts with --context: host, tenant"},
		{twoContexts, "--context=typo", `the context "typo" does not exist in the kubeconfig`},
		{twoContexts + "current-context: gone", "", `the context "gone" does not exist in the kubeconfig`},
		{"contexts: [{name: a, context: {cluster: gone}}]", "--context=a", `refers to the cluster "gone"`},
		{"users: [{name: a, user: {token: a}}]", "", "has no contexts"},
		{twoContexts, "--context=host --cluster=typo", `cluster "typo" does not exist`},
		{"", "", "is empty"},
		{"{", "", "can't load the kubeconfig"},
	} {
		f := parse(t, strings.Fields(test.flags+" --kubeconfig="+pipe(t, test.kubeconfig))...)
		f.Pin()
		if _, err := f.Config(ignore); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%+v: %v", test, err)
		}
	}
	if _, err := parse(t).Config(ignore); err == nil || !strings.Contains(err.Error(), "no kubeconfig was found") {
		t.Errorf("without a file: %v", err)
	}
}

// TestMissingContextOnNode must not switch to the administrator of the node's own cluster.
func TestMissingContextOnNode(t *testing.T) {
	original := onNodes
	t.Cleanup(func() { onNodes = original })
	for content, isFound := range map[string]bool{"": true, twoContexts: false} {
		onNodes = []string{pipe(t, twoContexts+"current-context: host")}
		f := parse(t)
		t.Setenv("KUBECONFIG", pipe(t, content))
		f.Pin()
		f.kubeconfig.path = "" // as if the content came from the home directory
		t.Setenv("KUBECONFIG", "")
		if _, err := f.Config(ignore); (err == nil) != isFound {
			t.Errorf("with the kubeconfig %q: %v", content, err)
		}
	}
}

// TestLoginPrecedesRequests checks that a credential plugin runs once, and before the time of any request begins.
func TestLoginPrecedesRequests(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer issued" {
			w.WriteHeader(http.StatusForbidden)
		}
		_, _ = w.Write([]byte("{}")) // the client reports a failure
	}))
	defer server.Close()
	logins := filepath.Join(t.TempDir(), "logins")
	script := `printf x >> ` + logins + `
		echo '{"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", "status": {"token": "issued"}}'`
	f := parse(t, "--kubeconfig", pipe(t, fmt.Sprintf(`
clusters: [{name: c, cluster: {server: %q, insecure-skip-tls-verify: true}}]
users: [{name: u, user: {exec: {apiVersion: client.authentication.k8s.io/v1, interactiveMode: Never, command: sh, args: [-c, %q]}}}]
contexts: [{name: c, context: {cluster: c, user: u}}]
current-context: c`, server.URL, script)))
	wantOneLogin := func() {
		t.Helper()
		if marks, err := os.ReadFile(logins); len(marks) != 1 {
			t.Fatalf("the plugin has run %d times: %v", len(marks), err)
		}
	}
	_, err := f.Config(ignore)
	must(t, err)
	wantOneLogin()
	client, err := f.Connect(ignore)
	must(t, err)
	_, err = client.Newer(t.Context())
	must(t, err)
	wantOneLogin()
}
