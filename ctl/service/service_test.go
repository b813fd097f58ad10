// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package service

import (
	"context"
	"encoding/pem"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"keelson.io/keelson/ctl/versions"
)

// fieldsOf lists the fields that a type has in CBOR.
func fieldsOf(t reflect.Type) string {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct || t == reflect.TypeFor[time.Time]() {
		return ""
	}
	var names []string
	for _, field := range reflect.VisibleFields(t) {
		if field.IsExported() && !field.Anonymous {
			names = append(names, field.Name+fieldsOf(field.Type))
		}
	}
	return "{" + strings.Join(names, " ") + "}"
}

// TestFormat fails for a renamed field, which would break a plugin of another release. For a new field, first check
// what it would show to a confined user. An older service rejects a request with a new field, so tag such a field with
// omitzero.
func TestFormat(t *testing.T) {
	const resource = "{Group Plural Namespaced}"
	const query = "{Prefix Resource" + resource + " Group" + resource + " Except" + resource + " Namespace Name Keys AnyPrefix Facts " +
		"Since{Revision Time} Until{Revision Time} Changed Withheld Detail Masked OnlyDeletions OnlyPending}"
	const version = "{Key Object{Prefix Group Resource Namespace Name} Revision Time Approximate Next Earlier Before Created " +
		"CreateRevision Deleted Assumed Withheld Value StoredSize}"
	const access = "{Prefix Newest IsConfined HidesNamespace ClosedSecrets HasKeys}"
	const period = "{Since Until SinceMax UntilMax Oldest OldestTime Named Shorter Crowded Corrupt HasBackups NoBackups Restricted Ended " +
		"GapAfter GapUntil Time MaskID Apart" + resource + " Others OthersTime HasUnaskedMember NamespaceCreated Closed" + resource + "}"
	for value, want := range map[any]string{
		new(Request): "{Command Namespace Newest Query" + query + " Owners PendingSince Received" + resource + "}",
		new(Answer):  "{Version" + version + " End{Failure{Code Message} Access" + access + " Period" + period + " Hidden Possible Living Pending}}",
	} {
		if got := fieldsOf(reflect.TypeOf(value)); got != want {
			t.Errorf("%T:\n got %s\nwant %s", value, got, want)
		}
	}
}

// routeTo returns a Route to a new server, for a user with a token.
func routeTo(t *testing.T, config *rest.Config, handler http.HandlerFunc) *Route {
	t.Helper()
	server := httptest.NewTLSServer(handler)
	t.Cleanup(server.Close)
	file := filepath.Join(t.TempDir(), "ca.crt")
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	config.BearerToken = "credential"
	return &Route{URL: server.URL, CAFile: file, Config: func() (*rest.Config, error) { return config, nil }}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want %q", err, text)
	}
}

func TestCredentialGoesNowhereElse(t *testing.T) {
	var requests atomic.Int64
	count := func(http.ResponseWriter, *http.Request) { requests.Add(1) }

	impersonating := routeTo(t, &rest.Config{Impersonate: rest.ImpersonationConfig{UserName: "ann"}}, count)
	_, err := impersonating.Open(t.Context(), "")
	wantError(t, err, "Remove --as")

	untrusted := routeTo(t, &rest.Config{TLSClientConfig: rest.TLSClientConfig{Insecure: true}}, count)
	untrusted.CAFile = ""
	_, err = untrusted.Open(t.Context(), "")
	wantError(t, err, "--history-ca-file")

	target := routeTo(t, &rest.Config{}, count).URL
	redirecting := routeTo(t, &rest.Config{}, func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, target, http.StatusTemporaryRedirect)
	})
	_, err = redirecting.Open(t.Context(), "")
	wantError(t, err, "another server has answered")

	if requests.Load() > 0 {
		t.Errorf("%d requests have arrived", requests.Load())
	}
	for _, url := range []string{"", "http://example.com", "example.com", "https://ann:password@example.com", "https:///path"} {
		wantError(t, CheckURL(url), "must be an https URL")
	}
}

// sourceOf returns a Source at revision 10, whose service answers each query with the same answers.
func sourceOf(t *testing.T, answers ...Answer) *Source {
	t.Helper()
	route := routeTo(t, &rest.Config{}, func(w http.ResponseWriter, r *http.Request) {
		var request Request
		body, err := io.ReadAll(r.Body)
		if err := errors.Join(err, RequestDecoding.Unmarshal(body, &request)); err != nil {
			t.Error(err)
		}
		sent := answers
		if request.Query == nil {
			sent = []Answer{{End: &End{Access: Access{Newest: 10}}}}
		}
		for _, a := range sent {
			_ = Encoding.NewEncoder(w).Encode(a) // the client reports a failure
		}
	})
	source, err := route.Open(t.Context(), "shop")
	if err != nil {
		t.Fatal(err)
	}
	return source
}

const key = "/registry/roles/shop/not-utf8-\xff"

var everything = versions.Selection{Prefix: "/registry"}

func TestAnswerWithoutAnEnd(t *testing.T) {
	source := sourceOf(t, Answer{Version: &versions.Version{Key: key}})
	_, err := source.Read(t.Context(), versions.Query{Selection: everything}, func(versions.Version) error { return nil })
	wantError(t, err, "broke off")
}

func TestSourceStaysAtItsRevision(t *testing.T) {
	source := sourceOf(t, Answer{Version: &versions.Version{Key: key, Revision: 9, Next: 11}}, Answer{End: &End{}})
	var got []versions.Version
	_, err := source.Read(t.Context(), versions.Query{Selection: everything}, func(v versions.Version) error {
		got = append(got, v)
		return nil
	})
	if err != nil || len(got) != 1 || got[0].Key != key || got[0].Next != 0 {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestFollow(t *testing.T) {
	source := sourceOf(t,
		Answer{Version: &versions.Version{Key: key, Revision: 12, Deleted: true}},
		Answer{Version: &versions.Version{Key: key, Revision: 11, Next: 12, Value: []byte("new")}},
		Answer{Version: &versions.Version{Key: key, Revision: 9, Next: 11, Value: []byte("old"), Earlier: true}},
		Answer{End: &End{Period: versions.Period{Named: 5}}})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var got []string
	err := source.Follow(ctx, everything, 10, func(v versions.Version) error {
		got = append(got, string(v.Before)+">"+string(v.Value))
		cancel()
		return nil
	})
	if !errors.Is(err, context.Canceled) || strings.Join(got, " ") != "old>new new>" {
		t.Errorf("got %q, %v", got, err)
	}
	wantError(t, source.Follow(t.Context(), everything, 4, nil), "fallen behind")
}

func TestFollowEndsAtARefusal(t *testing.T) {
	source := sourceOf(t, Answer{End: &End{Failure: &Failure{Code: http.StatusForbidden, Message: "no role"}}})
	ctx, cancel := context.WithTimeout(t.Context(), followEvery*followFailures/2)
	defer cancel()
	wantError(t, source.Follow(ctx, everything, 10, nil), "no role")
}
