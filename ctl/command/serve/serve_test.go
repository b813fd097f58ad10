// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
)

func TestFlags(t *testing.T) {
	for args, want := range map[string]string{
		"--at teatime":            "a point in time must look like",
		"--delegate":              "Pass --listen, --tls-cert-file and --tls-private-key-file",
		"--delegate --reveal":     "pass --serve-secrets instead",
		"--kubeconfig admin.conf": "--kubeconfig only applies with --delegate",
		"--tls-cert-file tls.crt": "--tls-cert-file only applies with --delegate",
	} {
		cmd := NewCommand(&cli.Env{Output: cli.FormatTable})
		cmd.SetArgs(strings.Fields(args))
		cmd.SetOut(io.Discard)
		cmd.SetErr(io.Discard)
		if err := cmd.ExecuteContext(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("serve %s: %v, want %q", args, err, want)
		}
	}
}

// TestLimiter lets one user take all that it gets. Another one must still be served.
func TestLimiter(t *testing.T) {
	s := newLimiter()
	var greedy *userLimits
	var ends []func()
	for range maxOpenOfUser {
		limits, closeRequest, err := s.open("greedy")
		if err != nil {
			t.Fatal(err)
		}
		greedy = limits
		ends = append(ends, closeRequest)
	}
	if _, _, err := s.open("greedy"); !errors.Is(err, errBusy) {
		t.Errorf("one request too many: %v", err)
	}
	for range maxWorkingOfUser {
		done, err := s.acquire(t.Context(), greedy)
		if err != nil {
			t.Fatal(err)
		}
		ends = append(ends, done, done)
	}
	if greedy.working.TryAcquire(1) {
		t.Error("one more request of the user works")
	}
	modest, closeRequest, err := s.open("modest")
	if err != nil {
		t.Fatal(err)
	}
	done, err := s.acquire(t.Context(), modest)
	if err != nil {
		t.Fatal(err)
	}
	for _, end := range append(ends, done, closeRequest) {
		end()
	}
	if len(s.users) > 0 || !s.working.TryAcquire(maxWorking) {
		t.Errorf("requests are still counted, of %d users", len(s.users))
	}
}

// brokenSource has large ConfigMaps, of which one is encrypted.
type brokenSource struct {
	versions.Source
	encrypted int
}

func (s brokenSource) Read(_ context.Context, q versions.Query, fn func(versions.Version) error) (p versions.Period, err error) {
	for n := 0; n < 20 && err == nil && q.Resource != nil && q.Resource.Plural == "configmaps"; n++ {
		value := fmt.Sprintf(`{"apiVersion":"v1","kind":"ConfigMap","data":{"a":%q}}`, strings.Repeat("x", sendBytes/4))
		if n == s.encrypted {
			value = "k8s:enc:aescbc:v1:key1:0123"
		}
		err = fn(versions.Version{Key: fmt.Sprintf("/registry/configmaps/a/%02d", n), Revision: 2, Value: []byte(value)})
	}
	return versions.Period{Since: 2, Until: 2}, err
}

// TestListThatFails wants an error for an object that can't be read, also if the list has begun.
func TestListThatFails(t *testing.T) {
	for _, encrypted := range []int{1, 19} {
		var log bytes.Buffer
		web := httptest.NewServer(&server{
			past: newPast(t.Context(), &history.Reader{Source: brokenSource{encrypted: encrypted}}), auth: &localAuth{token: "t"},
			limiter: newLimiter(), log: slog.New(slog.NewTextHandler(&log, nil)),
		})
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, web.URL+"/api/v1/configmaps", nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Authorization", "Bearer t")
		response, err := web.Client().Do(r)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(response.Body)
		_ = response.Body.Close()
		web.Close()
		told := response.StatusCode == http.StatusInternalServerError && bytes.Contains(body, []byte("--encryption-config"))
		looksComplete := !told && err == nil
		logged := strings.Contains(log.String(), "--encryption-config")
		if told != (encrypted == 1) || looksComplete || !logged {
			t.Errorf("object %d is encrypted: %s, %.100s, %v, and in the log: %s", encrypted, response.Status, body, err, &log)
		}
	}
}

// FuzzRequest wants that a request which is accepted reads only where the authorizer was asked.
func FuzzRequest(f *testing.F) {
	for _, seed := range []string{
		"/at/rev:4/api/v1/namespaces/a/pods?limit=1&continue=eyJhdCI6eyJyZXZpc2lvbiI6M319", "/api/v1/namespaces/a/nodes",
		"/api/v1/namespaces/a/namespaces/b", "/api/v1/watch/namespaces/a/../pods", "/at//api", "/api/v1/namespaces/a%2Fb/pods/",
	} {
		f.Add(seed)
	}
	all, err := builtins(nil)
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, text string) {
		parsed, err := url.ParseRequestURI(text)
		if err != nil {
			return
		}
		x := &exchange{request: &http.Request{Method: http.MethodGet, URL: parsed}}
		if _, err := x.parsePath(); err != nil {
			return
		}
		if q, err := parseQuery(x.request); err == nil && q.token != nil && q.token.At.Revision <= 0 {
			t.Errorf("the token has the revision %d", q.token.At.Revision)
		}
		i := x.info
		r := (&catalog{resources: all}).find(schema.GroupVersion{Group: i.APIGroup, Version: i.APIVersion}, i.Resource)
		if r == nil || !r.hasPath(i) || i.Namespace == "" {
			return
		}
		key := registry.Key{Prefix: "/registry", Group: r.Group, Resource: r.Plural, Name: cmp.Or(i.Name, "x")}
		if r.Namespaced {
			key.Namespace = i.Namespace
		}
		if read, ok := registry.Parse(key.String()); ok && cmp.Or(read.Namespace, read.Name) != i.Namespace {
			t.Errorf("a right in the namespace %q opens %s", i.Namespace, key)
		}
	})
}
