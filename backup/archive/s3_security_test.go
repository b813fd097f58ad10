// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/backup/archive/s3auth"
)

// recorder is a server on this machine that notes its requests.
type recorder struct {
	url      string
	mu       sync.Mutex
	requests []*http.Request
}

func record(t *testing.T, serve http.HandlerFunc) *recorder {
	t.Helper()
	rec := new(recorder)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		rec.mu.Lock()
		rec.requests = append(rec.requests, r)
		rec.mu.Unlock()
		serve(w, r)
	}))
	t.Cleanup(server.Close)
	rec.url = server.URL
	return rec
}

// take returns the requests since the last call, and their methods.
func (rec *recorder) take() (requests []*http.Request, methods string) {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	requests = rec.requests
	rec.requests = nil
	for _, r := range requests {
		methods += " " + r.Method
	}
	return requests, strings.TrimSpace(methods)
}

// accept answers the requests of an upload.
func accept(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
	if r.Method == http.MethodDelete {
		w.WriteHeader(http.StatusNoContent)
		return
	}
	_, _ = io.WriteString(w, "<Result><Bucket>bkt</Bucket><UploadId>1</UploadId></Result>")
}

func TestSmallPutIsOneRequest(t *testing.T) {
	var bodies []string
	log := LogOf(provider(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // the test compares it
		if bodies = append(bodies, r.Method+r.URL.RawQuery+" "+string(body)); len(bodies) == 1 {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	r := bytes.NewReader([]byte("skipped entries"))
	_, err := r.Seek(int64(len("skipped ")), io.SeekStart)
	noError(t, errors.Join(err, log.Put(t.Context(), "name", r)))
	if len(bodies) != 2 || bodies[0] != bodies[1] || bodies[1] != "PUT entries" {
		t.Errorf("want one request and its repetition: %q", bodies)
	}
}

// TestSmallPutFollowsReferral has a bucket that Amazon's global endpoint does not serve. No network is used.
func TestSmallPutFollowsReferral(t *testing.T) {
	s := withKeys(t, S3{Endpoint: "s3.amazonaws.com", Bucket: "bkt", Region: "eu-south-1"})
	clock := clockwork.NewRealClock()
	a, err := s.address()
	source, unread := s3auth.Load(t.Context(), clock, s.CredentialsFile)
	noError(t, errors.Join(err, unread))
	place, err := a.connect(&keys{ctx: t.Context(), source: source}, inMemory(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Host != "bkt.s3.eu-south-1.amazonaws.com" {
			w.WriteHeader(http.StatusBadRequest)
		}
	}), clock)
	noError(t, err)
	noError(t, place.Put(t.Context(), "name", bytes.NewReader([]byte("entries"))))
}

func TestLeftoversOfTheLog(t *testing.T) {
	var ended []string
	log := LogOf(provider(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete {
			ended = append(ended, r.URL.Path)
			w.WriteHeader(http.StatusNoContent)
			return
		}
		const upload = "<Upload><Key>log/%s.tar</Key><UploadId>1</UploadId><Initiated>%s</Initiated></Upload>"
		ago := func(d time.Duration) string { return time.Now().Add(-d).UTC().Format(time.RFC3339) }
		_, _ = fmt.Fprintf(w, "<Result>"+upload+upload+upload+"</Result>", "old", ago(2*leftoverAge), "running", ago(time.Minute), "unknown", "1970-01-01T00:00:00Z")
	}))
	if err := log.backend.(*bucket).removeLeftovers(t.Context()); err != nil || !slices.Equal(ended, []string{"/bkt/log/old.tar"}) {
		t.Errorf("the uploads %q are ended: %v", ended, err)
	}
}

func TestServerSideEncryption(t *testing.T) {
	const header = "X-Amz-Server-Side-Encryption"
	obeys := record(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(header, "some")
		accept(w, r)
	})
	open := func(rec *recorder, sse, key string) Place {
		location := Location{S3: withKeys(t, S3{Endpoint: rec.url, Bucket: "bkt", Region: "r", SSE: sse, KMSKeyID: key})}
		place, err := location.Open(t.Context(), clockwork.NewRealClock())
		noError(t, err)
		return place
	}
	for _, c := range [][2]string{{"AES256", ""}, {"aws:kms", ""}, {"aws:kms", "alias/backups"}} {
		place := open(obeys, c[0], c[1])
		noError(t, place.Put(t.Context(), "small", bytes.NewReader([]byte("text"))))
		noError(t, place.Put(t.Context(), "stream", strings.NewReader("text")))
		requests, methods := obeys.take()
		if methods != "PUT HEAD GET POST PUT POST" {
			t.Fatalf("%v: %s", c, methods)
		}
		for _, r := range []*http.Request{requests[0], requests[3]} {
			if got := [2]string{r.Header.Get(header), r.Header.Get(header + "-Aws-Kms-Key-Id")}; got != c {
				t.Errorf("%s asks for %v, want %v", r.Method, got, c)
			}
		}
	}
	ignores := record(t, accept)
	err := open(ignores, "AES256", "").Put(t.Context(), "name", bytes.NewReader([]byte("text")))
	if _, methods := ignores.take(); !errors.Is(err, ErrRefused) || methods != "PUT HEAD DELETE" {
		t.Errorf("a server that does not encrypt: %s, %v", methods, err)
	}
}

func TestWrongSecuritySettings(t *testing.T) {
	for want, s := range map[string]S3{
		"must be AES256": {SSE: "yes"}, "requires the " +
			"server-side": {SSE: "AES256", KMSKeyID: "k"}, "not the name of": {Role: "arn:aws:iam::1:role/a"},
		"itself is not set": {RoleEndpoint: "http://127.0.0.1:1"}, "Choose one": {Role: "instance", CredentialsFile: "f"},
		"endpoint of the S3 role": {Role: "instance", RoleEndpoint: "ftp://a"},
	} {
		s.Endpoint = "127.0.0.1:1"
		s.Bucket = "bkt"
		if err := (Location{S3: s}).Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q: %v", want, err)
		}
	}
}

// TestRoles has one mock for all services. Each case names it, so that no default address is used.
func TestRoles(t *testing.T) {
	const (
		token       = "the-web-token"
		webVariable = "AWS_WEB_IDENTITY_TOKEN_FILE"
		relative    = "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"
		full        = "AWS_CONTAINER_CREDENTIALS_FULL_URI"
	)
	tokenFile := filepath.Join(t.TempDir(), "token")
	noError(t, os.WriteFile(tokenFile, []byte(token), 0o600))
	expires := time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
	service := record(t, func(w http.ResponseWriter, r *http.Request) {
		const namespace = ` xmlns="https://sts.amazonaws.com/doc/2011-06-15/"`
		switch {
		case r.FormValue("RoleArn") == "refused":
			w.WriteHeader(http.StatusForbidden)
			_, _ = fmt.Fprintf(w, "<ErrorResponse%s><Error><Code>AccessDenied</Code><Message>%s</Message></Error></ErrorResponse>", namespace, token)
		case r.FormValue("WebIdentityToken") == token:
			_, _ = fmt.Fprintf(w, "<AssumeRoleWithWebIdentityResponse%s><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>web</AccessKeyId>"+
				"<SecretAccessKey>s</SecretAccessKey><SessionToken>session</SessionToken><Expiration>%s</Expiration>"+
				"</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>", namespace, expires)
		case r.URL.Path == "/empty":
			_, _ = io.WriteString(w, "{}")
		case r.URL.Path == "/latest/api/token", strings.HasSuffix(r.URL.Path, "/security-credentials/"):
			_, _ = io.WriteString(w, "machine")
		default:
			_, _ = fmt.Fprintf(w, `{"Code": "Success", "AccessKeyId": %q, "SecretAccessKey": "s", "Token": "session", "Expiration": %q}`, filepath.Base(r.URL.Path), expires)
		}
	})
	s3 := record(t, accept)
	for _, c := range []struct {
		role     string
		env      map[string]string
		key, err string
		asks     string // the methods of the requests for keys
	}{
		{role: "web-identity", env: map[string]string{webVariable: tokenFile, relative: "/task"}, key: "web", asks: "POST"},
		{role: "container", env: map[string]string{relative: "/task"}, key: "task", asks: "GET"},
		{role: "container", env: map[string]string{full: service.url + "/pod", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": tokenFile}, key: "pod", asks: "GET"},
		{role: "instance", env: map[string]string{"AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "b"}, key: "machine", asks: "PUT GET GET"},
		{env: map[string]string{webVariable: tokenFile, full: service.url}, err: "AWS_ACCESS_KEY_ID"},
		{role: "web-identity", err: webVariable + " is not set"},
		{role: "container", err: "neither"},
		{role: "container", env: map[string]string{webVariable: tokenFile, relative: "/task"}, err: "selects the role web-identity"},
		{role: "instance", env: map[string]string{relative: "/task"}, err: "selects the role container"},
		{role: "instance", env: map[string]string{"AWS_EC2_METADATA_DISABLED": "true"}, err: "disables"},
		{role: "container", env: map[string]string{relative: "/empty"}, err: "contains no access key", asks: "GET"},
		{role: "web-identity", env: map[string]string{webVariable: tokenFile, "AWS_ROLE_ARN": "refused"}, err: "AccessDenied", asks: "POST"},
	} {
		t.Run(c.role, func(t *testing.T) {
			for _, v := range os.Environ() {
				if name, _, _ := strings.Cut(v, "="); strings.HasPrefix(name, "AWS_") {
					t.Setenv(name, "")
				}
			}
			t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", service.url)
			t.Setenv("AWS_ENDPOINT_URL_STS", service.url)
			for name, value := range c.env {
				t.Setenv(name, value)
			}
			s := S3{Endpoint: s3.url, Bucket: "bkt", Region: "r", Role: c.role}
			if c.env[full] == "" {
				s.RoleEndpoint = service.url
			}
			clock := clockwork.NewFakeClockAt(time.Now())
			place, err := Location{S3: s}.Open(t.Context(), clock)
			if _, asked := service.take(); asked != c.asks {
				t.Errorf("the service gets %q, want %q", asked, c.asks)
			}
			if c.err != "" {
				if Reason(err) != "credentials" || !strings.Contains(err.Error(), c.err) || strings.Contains(err.Error(), token) {
					t.Errorf("want %q: %v", c.err, err)
				}
				return
			}
			noError(t, err)
			for _, renews := range []bool{false, true} {
				noError(t, place.Remove(t.Context(), "name"))
				requests, _ := s3.take()
				_, asked := service.take()
				if h := requests[0].Header; renews != (asked != "") || !strings.Contains(h.Get("Authorization"), "Credential="+c.key+"/") || h.Get("X-Amz-Security-Token") != "session" {
					t.Errorf("renews %t: the service gets %q, and S3 %v", renews, asked, h)
				}
				clock.Advance(55 * time.Minute)
			}
		})
	}
}
