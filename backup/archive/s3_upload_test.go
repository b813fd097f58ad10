// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/iotest"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/backup/archive/s3auth"
)

// strictServer accepts uploads only with a stated length, with both checksums, and without a streaming signature.
type strictServer struct {
	t *testing.T
	// fails returns the HTTP status with which a step fails, or 0.
	fails func(step string) int

	mu    sync.Mutex
	steps []string
	data  []byte
}

// stepOf names a request of an upload.
func stepOf(r *http.Request) string {
	query := r.URL.Query()
	switch {
	case r.Method == http.MethodDelete:
		return "abort"
	case query.Has("uploads"):
		return "begin"
	case query.Has("partNumber"):
		return "part" + query.Get("partNumber")
	case query.Has("uploadId"):
		return "complete"
	}
	return "whole"
}

func (s *strictServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.Method == http.MethodGet {
		_, _ = io.WriteString(w, "<ListMultipartUploadsResult/>") // the client has its own error
		return
	}
	step := stepOf(r)
	s.steps = append(s.steps, step)
	body, err := io.ReadAll(r.Body)
	if err != nil || len(r.TransferEncoding) > 0 || !isSigned(r) {
		s.t.Errorf("%s has the transfer encoding %q and the headers %v: %v", step, r.TransferEncoding, r.Header, err)
	}
	if status := s.fails(step); status != 0 {
		w.WriteHeader(status)
		return
	}
	switch r.Method {
	case http.MethodPut:
		s.checkSums(r, body)
		s.data = append(s.data, body...)
		w.Header().Set("ETag", `"1"`)
	case http.MethodPost:
		_, _ = io.WriteString(w, "<Result><Bucket>bkt</Bucket><UploadId>1</UploadId></Result>") // as above
	case http.MethodDelete:
		w.WriteHeader(http.StatusNoContent)
	}
}

func (s *strictServer) checkSums(r *http.Request, body []byte) {
	md5Sum := md5.Sum(body)
	hasMD5 := r.Header.Get("Content-MD5") == base64.StdEncoding.EncodeToString(md5Sum[:])
	hasSHA256 := r.Header.Get("X-Amz-Content-Sha256") == fmt.Sprintf("%x", sha256.Sum256(body))
	if !hasMD5 || !hasSHA256 {
		s.t.Errorf("%s has wrong checksums: %v", r.URL, r.Header)
	}
}

// open returns a bucket at an endpoint. Whatever its host is, all connections go to a server on this machine.
func (s *strictServer) open(endpoint string) *bucket {
	s.t.Helper()
	server := httptest.NewUnstartedServer(s)
	s.t.Cleanup(server.Close)
	transport := &http.Transport{DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, server.Listener.Addr().String())
	}}
	if strings.HasPrefix(endpoint, "https:") {
		server.StartTLS()
		transport.TLSClientConfig = server.Client().Transport.(*http.Transport).TLSClientConfig
		transport.TLSClientConfig.ServerName = "example.com" // in the server's certificate
	} else {
		server.Start()
	}
	settings := withKeys(s.t, S3{Endpoint: endpoint, Bucket: "bkt", Region: "auto"})
	clock := clockwork.NewRealClock()
	a, err := settings.address()
	noError(s.t, err)
	source, err := s3auth.Load(s.t.Context(), clock, settings.CredentialsFile)
	noError(s.t, err)
	b, err := a.connect(&keys{ctx: s.t.Context(), source: source}, transport, clock)
	noError(s.t, err)
	return b
}

func (s *strictServer) wantSteps(want string) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if got := strings.Join(s.steps, " "); got != want {
		s.t.Errorf("the requests are %q, want %q", got, want)
	}
}

// The client has rules of its own for Google's host name, and for connections without TLS.
func TestEveryServerGetsTheSameUploads(t *testing.T) {
	data := make([]byte, partBytes+1)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data) // never fails
	for _, endpoint := range []string{"https://storage.googleapis.com", "http://storage.googleapis.com", "https://s3.example.com"} {
		for _, test := range []struct {
			size     int
			isStream bool
			want     string
		}{
			{100, false, "whole"},
			{0, true, "begin part1 complete"},
			{partBytes, true, "begin part1 complete"},
			{partBytes + 1, true, "begin part1 part2 complete"},
		} {
			t.Run(fmt.Sprint(endpoint, " ", test.size), func(t *testing.T) {
				server := &strictServer{t: t, fails: func(string) int { return 0 }}
				body := io.Reader(bytes.NewReader(data[:test.size]))
				if test.isStream {
					body = io.MultiReader(body)
				}
				noError(t, server.open(endpoint).Put(t.Context(), "name", body))
				server.wantSteps(test.want)
				if !bytes.Equal(server.data, data[:test.size]) {
					t.Errorf("the server has received %d other bytes", len(server.data))
				}
			})
		}
	}
}

func TestFailedUploadIsAborted(t *testing.T) {
	for name, test := range map[string]struct {
		rejected, cancelledAt string
		readError             error
		want                  string
	}{
		"a rejected part":     {rejected: "part1", want: "begin part1 abort"},
		"a rejected end":      {rejected: "complete", want: "begin part1 complete abort"},
		"an interruption":     {cancelledAt: "part1", rejected: "part1", want: "begin part1 abort"},
		"data that is cut":    {readError: io.ErrUnexpectedEOF, want: "begin abort"},
		"an error around EOF": {readError: fmt.Errorf("cannot read: %w", io.EOF), want: "begin abort"},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			server := &strictServer{t: t, fails: func(step string) int {
				if step == test.cancelledAt {
					cancel()
				}
				if step == test.rejected {
					return http.StatusForbidden
				}
				return 0
			}}
			body := io.Reader(strings.NewReader("text"))
			if test.readError != nil {
				body = io.MultiReader(body, iotest.ErrReader(test.readError))
			}
			if err := server.open("https://storage.googleapis.com").Put(ctx, "name", body); err == nil {
				t.Error("the upload has succeeded")
			}
			server.wantSteps(test.want)
		})
	}
}

func TestPartIsSentAgain(t *testing.T) {
	server := &strictServer{t: t}
	server.fails = func(string) int {
		if slices.Equal(server.steps, []string{"begin", "part1"}) {
			return http.StatusServiceUnavailable
		}
		return 0
	}
	noError(t, server.open("https://s3.example.com").Put(t.Context(), "name", strings.NewReader("text")))
	server.wantSteps("begin part1 part1 complete")
	if string(server.data) != "text" {
		t.Errorf("the server has received %q", server.data)
	}
}
