// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/backup/archive/s3auth"
)

const (
	providerSecret = "long-pa#ss;word"
	providerToken  = "the-session-token"
)

// withKeys adds a credentials file to settings.
func withKeys(t *testing.T, s S3) S3 {
	t.Helper()
	t.Setenv("AWS_PROFILE", "")
	s.CredentialsFile = filepath.Join(t.TempDir(), "credentials")
	text := "[default]\naws_access_key_id = id\naws_secret_access_key = " + providerSecret + "\naws_session_token = " + providerToken
	if err := os.WriteFile(s.CredentialsFile, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return s
}

// provider returns a bucket of a server on this machine.
func provider(t *testing.T, serve http.HandlerFunc) Place {
	t.Helper()
	server := httptest.NewServer(serve)
	t.Cleanup(server.Close)
	place, err := Location{S3: withKeys(t, S3{Endpoint: server.URL, Bucket: "bkt", Region: "r"})}.Open(t.Context(), clockwork.NewRealClock())
	if err != nil {
		t.Fatal(err)
	}
	return place
}

// inMemory answers the requests for all hosts without a network.
type inMemory http.HandlerFunc

func (serve inMemory) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	serve(w, r)
	return w.Result(), nil
}

var authorization = regexp.MustCompile(`Credential=id/(.*?), ?SignedHeaders=(.*?), ?Signature=(.*)`)

// isSigned checks a request's signature, of version 4.
func isSigned(r *http.Request) bool {
	found := authorization.FindStringSubmatch(r.Header.Get("Authorization"))
	body := r.Header.Get("X-Amz-Content-Sha256")
	if found == nil || strings.HasPrefix(body, "STREAMING") { // its pieces would be signed for the former host
		return false
	}
	headers := r.Header.Clone()
	text := ""
	headers.Set("host", cmp.Or(r.Host, r.URL.Host))
	for name := range strings.SplitSeq(found[2], ";") {
		text += name + ":" + headers.Get(name) + "\n"
	}
	request := sha256.Sum256([]byte(strings.Join([]string{r.Method, r.URL.EscapedPath(), r.URL.RawQuery, text, found[2], body}, "\n")))
	key := []byte("AWS4" + providerSecret)
	for _, part := range append(strings.Split(found[1], "/"), fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", headers.Get("X-Amz-Date"), found[1], request)) {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(part))
		key = mac.Sum(nil)
	}
	return fmt.Sprintf("%x", key) == found[3]
}

// TestHostsOfRequests checks where the requests of an upload go, and that they are signed for that host.
func TestHostsOfRequests(t *testing.T) {
	for _, test := range []struct {
		S3
		refuses, want string
	}{
		{S3: S3{Endpoint: "s3.eu-central-1.amazonaws.com"}, want: "bkt.s3.eu-central-1.amazonaws.com"},
		{S3: S3{Endpoint: "http://s3-eu-west-1.amazonaws.com"}, want: "bkt.s3-eu-west-1.amazonaws.com"},
		{S3: S3{Endpoint: "s3.dualstack.eu-west-1.amazonaws.com"}, want: "bkt.s3.dualstack.eu-west-1.amazonaws.com"},
		{S3: S3{Endpoint: "s3-fips.us-east-2.amazonaws.com"}, want: "bkt.s3-fips.us-east-2.amazonaws.com"},
		{S3: S3{Endpoint: "s3.xx-new-9.amazonaws.com"}, want: "bkt.s3.xx-new-9.amazonaws.com"},
		{S3: S3{Endpoint: "s3.us-west-2.amazonaws.com:8443", BucketLookup: "path"}, want: "s3.us-west-2.amazonaws.com:8443"},
		{S3: S3{Endpoint: "s3.amazonaws.com"}, want: "bkt.s3.amazonaws.com"},
		{S3: S3{Endpoint: "s3.amazonaws.com", Region: "eu-west-1"}, want: "bkt.s3.amazonaws.com"},
		{S3: S3{Endpoint: "s3.amazonaws.com", Region: "eu-south-1"}, refuses: "bkt.s3.amazonaws.com", want: "bkt.s3.amazonaws.com bkt.s3.eu-south-1.amazonaws.com"},
		{S3: S3{Endpoint: "s3.example.com"}, want: "s3.example.com"},
		{S3: S3{Endpoint: "s3.example.com", BucketLookup: "dns"}, want: "bkt.s3.example.com"},
	} {
		s := withKeys(t, filled(test.S3))
		clock := clockwork.NewRealClock()
		a, err := s.address()
		source, unread := s3auth.Load(t.Context(), clock, s.CredentialsFile)
		if err := errors.Join(err, unread); err != nil {
			t.Fatal(err)
		}
		var hosts []string
		place, err := a.connect(&keys{ctx: t.Context(), source: source}, inMemory(func(w http.ResponseWriter, r *http.Request) {
			hosts = append(hosts, r.URL.Host)
			if !isSigned(r) {
				t.Errorf("%s %s has a wrong signature", r.Method, r.URL)
			}
			if r.URL.Host == test.refuses {
				w.WriteHeader(http.StatusBadRequest)
			}
			_, _ = io.WriteString(w, "<Result><Bucket>bkt</Bucket><UploadId>1</UploadId></Result>") // to memory
		}), clock)
		if err == nil {
			err = place.Put(t.Context(), "name", strings.NewReader("text"))
		}
		if got := strings.Join(slices.Compact(hosts), " "); err != nil || got != test.want {
			t.Errorf("%+v: the requests go to %s: %v", test.S3, got, err)
		}
	}
}

// TestUploadsWithoutTime has a server that does not say when uploads began, or gives the beginning of its time.
func TestUploadsWithoutTime(t *testing.T) {
	running := newName(Origin{Time: time.Now()}) + ".db"
	old := newName(Origin{Time: time.Now().Add(-2 * leftoverAge)}) + ".db"
	for _, initiated := range []string{"", "<Initiated>1970-01-01T00:00:00Z</Initiated>"} {
		var ended []string
		place := provider(t, func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodDelete {
				ended = append(ended, r.URL.Path)
				w.WriteHeader(http.StatusNoContent)
				return
			}
			const upload = "<Upload><Key>%s</Key><UploadId>1</UploadId>%s</Upload>"
			_, _ = fmt.Fprintf(w, "<Result>"+upload+upload+"</Result>", running, initiated, old, initiated)
		})
		if err := place.backend.(*bucket).removeLeftovers(t.Context()); err != nil || !slices.Equal(ended, []string{"/bkt/" + old}) {
			t.Errorf("the uploads %q are ended: %v", ended, err)
		}
	}
}

// TestAnswersToDelete covers what servers answer if an object is gone, and if it is not.
func TestAnswersToDelete(t *testing.T) {
	for _, test := range []struct {
		status int
		code   string
		want   error
	}{
		{204, "", nil}, {200, "", nil}, {404, "", nil}, {404, "NoSuchKey", nil}, {404, "NotFound", nil},
		{404, "NoSuchBucket", ErrRefused}, {403, "AccessDenied", ErrRefused}, {200, "AccessDenied", ErrRefused},
	} {
		place := provider(t, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(test.status)
			if test.code != "" {
				_, _ = fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", test.code) // the client has its own error
			}
		})
		if err := place.Remove(t.Context(), "name"); !errors.Is(err, test.want) {
			t.Errorf("%d %s: %v", test.status, test.code, err)
		}
	}
}

// TestCutDownload cuts a download in each of HTTP's ways to frame a body. The snapshot is not to blame.
func TestCutDownload(t *testing.T) {
	for _, frame := range []string{"Content-Length: 1000\r\n\r\n", "Transfer-Encoding: chunked\r\n\r\n3e8\r\n", "Connection: close\r\n\r\n"} {
		place := provider(t, func(w http.ResponseWriter, r *http.Request) {
			rest := frame + "the beginning"
			if r.Method == http.MethodHead {
				rest = "Content-Length: 1000\r\n\r\n"
			}
			conn, _, err := http.NewResponseController(w).Hijack()
			if err != nil {
				t.Error(err)
				return
			}
			_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\nLast-Modified: Fri, 18 Dec 2026 12:00:00 GMT\r\n"+rest)
			_ = conn.Close() // the client has its own errors
		})
		for _, format := range []Format{FormatEtcd, FormatNative} {
			m := &Manifest{Name: "name", Format: format, Size: 1000, DatabaseSize: 1000}
			_, unread := ReadManifest(t.Context(), place, "name")
			for _, err := range []error{unread, m.ReadBack(t.Context(), place), m.Fetch(t.Context(), place, filepath.Join(t.TempDir(), "db"))} {
				if Reason(err) != "unreachable" {
					t.Errorf("%q, %s: %v", frame, format, err)
				}
			}
		}
	}
}

// TestEchoingProxy has an error page that repeats the request.
func TestEchoingProxy(t *testing.T) {
	place := provider(t, func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, "bad header "+r.Header.Get("X-Amz-Security-Token"), http.StatusBadRequest)
	})
	if _, err := place.List(t.Context()); err == nil || !strings.Contains(err.Error(), "bad header") || strings.Contains(err.Error(), providerToken) {
		t.Error(err)
	}
}

// TestCAFile checks a server's certificate against a file as Windows saves it, and against files that are of no use.
func TestCAFile(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "<ListBucketResult/>") // the client has its own error
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	ca := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	for text, want := range map[string]error{"\ufeff" + strings.ReplaceAll(ca, "\n", "\r\n"): nil, "": errCredentials, ca[:100]: errCredentials} {
		s := withKeys(t, S3{Endpoint: server.URL, Bucket: "bkt", Region: "r", CAFile: filepath.Join(t.TempDir(), "ca")})
		if err := os.WriteFile(s.CAFile, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		place, err := Location{S3: s}.Open(t.Context(), clockwork.NewRealClock())
		if err == nil {
			_, err = place.List(t.Context())
		}
		if !errors.Is(err, want) {
			t.Errorf("%.30q: %v", text, err)
		}
	}
}
