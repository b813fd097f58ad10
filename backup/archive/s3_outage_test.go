// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
)

// memoryBucket is an S3 server with the bucket bkt. A page of its listings has two names at most.
type memoryBucket struct {
	mu      sync.Mutex
	objects map[string]string
	locked  bool // it refuses to replace an object
	listed  int  // names in all its listings
}

func (m *memoryBucket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	m.mu.Lock()
	defer m.mu.Unlock()
	name := strings.TrimPrefix(r.URL.Path, "/bkt/")
	content, exists := m.objects[name]
	switch {
	case r.URL.Query().Has("location"):
		_, _ = io.WriteString(w, "<LocationConstraint>r</LocationConstraint>") // the client tells
	case name == "":
		m.list(w, r)
	case r.Method == http.MethodPut && exists && m.locked:
		refuseWith(w, http.StatusForbidden, "RetentionPolicyNotMet")
	case r.Method == http.MethodPut:
		body, _ := io.ReadAll(r.Body) // the test reads it back
		m.objects[name] = string(body)
	case exists:
		w.Header().Set("ETag", fmt.Sprintf(`"%d"`, len(content)))
		http.ServeContent(w, r, name, time.Now(), strings.NewReader(content))
	default:
		refuseWith(w, http.StatusNotFound, "NoSuchKey")
	}
}

func (m *memoryBucket) list(w http.ResponseWriter, r *http.Request) {
	type object struct{ Key string }
	var page struct {
		XMLName               xml.Name `xml:"ListBucketResult"`
		Contents              []object
		IsTruncated           bool
		NextContinuationToken string
	}
	q := r.URL.Query()
	names := Query{Prefix: q.Get("prefix"), After: max(q.Get("start-after"), q.Get("continuation-token"))}
	size := 2
	if q.Get("max-keys") == "1" {
		size = 1
	}
	for _, name := range slices.Sorted(maps.Keys(m.objects)) {
		switch {
		case !names.has(name):
		case len(page.Contents) == size:
			page.IsTruncated = true
		default:
			page.Contents = append(page.Contents, object{name})
			page.NextContinuationToken = name
		}
	}
	m.listed += len(page.Contents)
	_ = xml.NewEncoder(w).Encode(page) // the client tells
}

// hurried is a clock whose pauses take no time.
type hurried struct{ *clockwork.FakeClock }

func (h hurried) After(d time.Duration) <-chan time.Time {
	over := h.FakeClock.After(d)
	h.Advance(d)
	return over
}

// openAt opens the bucket bkt of a server. Without a region, the client first asks for that.
func openAt(t *testing.T, url string, patience time.Duration) Place {
	t.Helper()
	l := Location{S3: withKeys(t, S3{Endpoint: url, Bucket: "bkt"}), Session: &Session{Patience: patience}}
	place, err := l.Open(t.Context(), hurried{clockwork.NewFakeClockAt(time.Now())})
	if err != nil {
		t.Fatal(err)
	}
	return place
}

func readAll(t *testing.T, place Place, name string) (string, error) {
	t.Helper()
	body, err := place.Open(t.Context(), name)
	if err != nil {
		return "", err
	}
	content, err := io.ReadAll(body)
	return string(content), errors.Join(err, body.Close())
}

// fault spoils the answer of a server.
type fault func(w http.ResponseWriter, answer *httptest.ResponseRecorder)

// cutAfter sends a share of an answer's body, and ends the connection.
func cutAfter(percent int, tellsLength, resets bool) fault {
	return func(w http.ResponseWriter, answer *httptest.ResponseRecorder) {
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			panic(err)
		}
		body := answer.Body.Bytes()
		answer.Header().Del("Content-Length")
		if tellsLength {
			answer.Header().Set("Content-Length", strconv.Itoa(len(body)))
		}
		// The client tells of all these errors.
		_, _ = fmt.Fprintf(conn, "HTTP/1.1 %d Some Status\r\n", answer.Code)
		_ = answer.Header().Write(conn)
		_, _ = fmt.Fprintf(conn, "\r\n%s", body[:len(body)*percent/100])
		if resets {
			_ = conn.(*net.TCPConn).SetLinger(0)
		}
		_ = conn.Close()
	}
}

var faults = map[string]fault{
	"502":                  func(w http.ResponseWriter, _ *httptest.ResponseRecorder) { w.WriteHeader(http.StatusBadGateway) },
	"408":                  func(w http.ResponseWriter, _ *httptest.ResponseRecorder) { w.WriteHeader(http.StatusRequestTimeout) },
	"524":                  func(w http.ResponseWriter, _ *httptest.ResponseRecorder) { w.WriteHeader(524) },
	"504":                  func(w http.ResponseWriter, _ *httptest.ResponseRecorder) { w.WriteHeader(http.StatusGatewayTimeout) },
	"no answer":            func(http.ResponseWriter, *httptest.ResponseRecorder) { panic(http.ErrAbortHandler) },
	"no body":              cutAfter(0, true, false),
	"half a body":          cutAfter(50, true, false),
	"half without a size":  cutAfter(50, false, false),
	"half, and then reset": cutAfter(50, true, true),
}

// spoiling serves a bucket, and spoils the answers to the GET requests for which spoils returns true.
func spoiling(t *testing.T, m *memoryBucket, f fault, spoils func(r *http.Request) bool) *recorder {
	t.Helper()
	var mu sync.Mutex
	return record(t, func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		w.Header().Set("Connection", "close") // on a connection that was used, net/http repeats a request by itself
		if r.Method != http.MethodGet || !spoils(r) {
			m.ServeHTTP(w, r)
			return
		}
		answer := httptest.NewRecorder()
		m.ServeHTTP(answer, r)
		f(w, answer)
	})
}

// longContent has no two equal parts, so that a byte in a wrong place shows.
var longContent = fmt.Sprint(rand.New(rand.NewPCG(1, 1)).Perm(10_000))

func fiveObjects() *memoryBucket {
	return &memoryBucket{objects: map[string]string{"log/a": longContent, "log/b": "", "log/c": "", "log/d": "", "log/e": ""}}
}

// listAndRead returns an error unless a place has the log of fiveObjects.
func listAndRead(t *testing.T, place Place) error {
	t.Helper()
	log := LogOf(place)
	objects, err := log.List(t.Context())
	if err != nil {
		return err
	}
	names := ""
	for _, o := range objects {
		names += o.Name
	}
	content, err := readAll(t, log, "a")
	if err != nil {
		return err
	}
	if names != "abcde" || content != longContent {
		t.Errorf("the names are %q, and the object has %d bytes that should be %d", names, len(content), len(longContent))
	}
	return nil
}

// TestReadsOutlastFaults spoils every second request: that for the region, each page, and the download.
func TestReadsOutlastFaults(t *testing.T) {
	for name, f := range faults {
		requests := 0
		server := spoiling(t, fiveObjects(), f, func(*http.Request) bool {
			requests++
			return requests%2 == 1
		})
		if err := listAndRead(t, openAt(t, server.url, 0)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestOutagesEnd has a fault that stays. A reader without patience soon gives up, and one with patience does so later:
// 41 pauses fill three minutes.
func TestOutagesEnd(t *testing.T) {
	for name, f := range faults {
		server := spoiling(t, fiveObjects(), f, func(*http.Request) bool { return true })
		for patience, want := range map[time.Duration]int{0: attempts, DefaultPatience: 42} {
			err := listAndRead(t, openAt(t, server.url, patience))
			requests, _ := server.take()
			if reason := Reason(err); len(requests) != want || !slices.Contains([]string{"refused", "unreachable"}, reason) {
				t.Errorf("%s, with a patience of %s: after %d requests, want %d: %v", name, patience, len(requests), want, err)
			}
		}
	}
}

// TestDownloadGoesOn cuts each connection after half of what is left.
func TestDownloadGoesOn(t *testing.T) {
	cuts := 0
	server := spoiling(t, fiveObjects(), faults["half a body"], func(r *http.Request) bool {
		if r.URL.Path == "/bkt/log/a" {
			cuts++
		}
		return 0 < cuts && cuts <= 10
	})
	if err := listAndRead(t, openAt(t, server.url, 0)); err != nil {
		t.Errorf("ten cuts with progress between them: %v", err)
	}
}

// TestDownloadAfterOneCut changes the server when the first connection is cut.
func TestDownloadAfterOneCut(t *testing.T) {
	for name, test := range map[string]struct {
		change func(m *memoryBucket, r *http.Request)
		want   error
	}{
		"no ranges": {func(_ *memoryBucket, r *http.Request) { r.Header.Del("Range") }, nil},
		"replaced":  {func(m *memoryBucket, _ *http.Request) { m.objects["log/a"] = "new" + longContent }, ErrUnreachable},
	} {
		m := fiveObjects()
		server := spoiling(t, m, faults["half a body"], func(r *http.Request) bool {
			if r.Header.Get("Range") != "" {
				test.change(m, r)
				return false
			}
			return r.URL.Path == "/bkt/log/a"
		})
		if err := listAndRead(t, openAt(t, server.url, 0)); !errors.Is(err, test.want) {
			t.Errorf("%s: got %v, want %v", name, err, test.want)
		}
	}
}

// TestRefusedConnections waits for a server that has gone away, and not for an address that has never answered.
func TestRefusedConnections(t *testing.T) {
	server := httptest.NewServer(fiveObjects())
	known := openAt(t, server.URL, DefaultPatience)
	unknown := openAt(t, server.URL, DefaultPatience)
	if err := listAndRead(t, known); err != nil {
		t.Fatal(err)
	}
	server.Close()
	_, refused := readAll(t, unknown, "log/a")
	if !errors.Is(refused, ErrUnreachable) {
		t.Fatalf("a closed port: %v", refused)
	}
	if err := unknown.backend.(*bucket).await(t.Context(), new(outage), refused); err == nil {
		t.Error("a read waits for an address that has never answered")
	}
	if err := known.backend.(*bucket).await(t.Context(), new(outage), refused); err != nil {
		t.Errorf("a read does not wait for a server that has answered: %v", err)
	}
}

func TestDirectoryBucketIsNamed(t *testing.T) {
	server := record(t, func(w http.ResponseWriter, _ *http.Request) { refuseWith(w, http.StatusBadRequest, "InvalidRequest") })
	for name, want := range map[string]bool{"backups--usw2-az1--x-s3": true, "backups": false} {
		location := Location{S3: withKeys(t, S3{Endpoint: server.url, Bucket: name, Region: "r"})}
		place, err := location.Open(t.Context(), clockwork.NewRealClock())
		if err != nil {
			t.Fatal(err)
		}
		_, err = Scheduled(place).List(t.Context())
		if !errors.Is(err, ErrRefused) || strings.HasSuffix(err.Error(), "Use a general purpose bucket") != want {
			t.Errorf("%s: %v", name, err)
		}
	}
}
