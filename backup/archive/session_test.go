// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
)

func refuseWith(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	_, _ = fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code) // the client tells
}

func readObject(t *testing.T, l Location, clock clockwork.Clock) error {
	place, err := l.Open(t.Context(), clock)
	if err != nil {
		return err
	}
	body, err := place.Open(t.Context(), "object")
	if err != nil {
		return err
	}
	return body.Close()
}

// TestReadsWaitForBusyServers has a server refuse more requests than the client repeats by itself.
func TestReadsWaitForBusyServers(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	var busy atomic.Int32
	server := record(t, func(w http.ResponseWriter, r *http.Request) {
		if busy.Add(-1) >= 0 {
			refuseWith(w, http.StatusServiceUnavailable, "SlowDown")
		} else {
			accept(w, r)
		}
	})
	for patience, want := range map[time.Duration]error{0: ErrRefused, DefaultPatience: nil} {
		busy.Store(attempts + 1)
		l := Location{S3: S3{Endpoint: server.url, Bucket: "bkt", Region: "r"}, Session: &Session{Patience: patience}}
		if err := readObject(t, l, clockwork.NewRealClock()); !errors.Is(err, want) {
			t.Errorf("with a patience of %s: got %v, want %v", patience, err, want)
		}
	}
}

// TestSessionKeepsValidKeys opens a location again and again while the token service is down.
func TestSessionKeepsValidKeys(t *testing.T) {
	clock := clockwork.NewFakeClockAt(time.Now())
	var down, ended atomic.Bool
	var issued atomic.Int32
	service := record(t, func(w http.ResponseWriter, _ *http.Request) {
		if down.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		_, _ = fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">
			<AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>key%d</AccessKeyId><SecretAccessKey>secret</SecretAccessKey>
			<Expiration>%s</Expiration></Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`,
			issued.Add(1), clock.Now().Add(time.Hour).UTC().Format(time.RFC3339))
	})
	server := record(t, func(w http.ResponseWriter, r *http.Request) {
		if ended.Load() && strings.Contains(r.Header.Get("Authorization"), "key1/") {
			refuseWith(w, http.StatusForbidden, "InvalidAccessKeyId")
			return
		}
		w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
		_, _ = io.WriteString(w, "content")
	})
	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte("token"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", token)
	t.Setenv("AWS_ROLE_ARN", "arn:aws:iam::123456789012:role/backups")
	l := Location{S3: S3{Endpoint: server.url, Bucket: "bkt", Region: "r", Role: "web-identity", RoleEndpoint: service.url}, Session: new(Session)}
	expect := func(when string, want error, keys int32) {
		t.Helper()
		if err := readObject(t, l, clock); !errors.Is(err, want) || issued.Load() != keys {
			t.Fatalf("%s: got %v after %d keys, want %v after %d", when, err, issued.Load(), want, keys)
		}
	}
	expect("at first", nil, 1)
	down.Store(true)
	clock.Advance(55 * time.Minute)
	expect("when the renewal fails", nil, 1)
	down.Store(false)
	ended.Store(true)
	expect("when the keys are withdrawn", ErrRefused, 1)
	expect("after that", nil, 2)
	down.Store(true)
	clock.Advance(61 * time.Minute)
	expect("when the keys have expired", errCredentials, 2)
}

// TestNamesWithColonsInManifests reads the names of keys in each form that a release has stored.
func TestNamesWithColonsInManifests(t *testing.T) {
	whole := []Encryption{{"aescbc", "v1", "key-09:05:00Z", 1}, {"aescbc", "v1", "key-09:40:00Z", 2}}
	cut := []Encryption{{"aescbc", "v1", "key-09", 3}}
	manifest := func(names []Encryption) Manifest {
		return Manifest{Version: 1, Name: "name", Format: FormatNative, Content: Content{Encryption: names}}
	}
	surveyed := manifest(whole)
	for name, test := range map[string]struct {
		stored storedManifest
		want   []Encryption
	}{
		"whole names": {storedManifest{Manifest: manifest(whole)}, whole},
		"cut names":   {storedManifest{Manifest: manifest(cut)}, cut},
		"both":        {storedManifest{Manifest: manifest(cut), WholeNames: whole}, whole},
	} {
		text, err := json.Marshal(test.stored)
		must(t, err)
		read, err := parseManifest("name", text)
		if err != nil || !slices.Equal(read.Encryption, test.want) || !read.describes(&surveyed) {
			t.Errorf("%s: the manifest is read as %+v, %v", name, read, err)
		}
	}
}
