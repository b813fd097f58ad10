// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"bytes"
	"io"
	"net/http"
	"regexp"
	"testing"
	"time"

	"keelson.io/keelson/test/harness"
)

// expectWrite fails the test unless a server of a kind has a write at a URL, at some time before the test's end. A
// suite that has found another server, or starts one within its process, would pass and prove nothing.
func expectWrite(t *testing.T, kind harness.Kind, url string) {
	if *only != "" {
		t.Log("-only: writes are not checked, because a single test may have none, or end its server right after them")
		return
	}
	seen := make(chan bool)
	go func() {
		for !hasWrite(kind, url) {
			select {
			case <-t.Context().Done():
				seen <- hasWrite(kind, url)
				return
			case <-time.After(50 * time.Millisecond):
			}
		}
		seen <- true
	}()
	t.Cleanup(func() {
		if !<-seen {
			t.Errorf("no %s at %s has shown a write", kind, url)
		}
	})
}

var somePuts = regexp.MustCompile(`(?m)^etcd_mvcc_put_total [1-9]`)

func hasWrite(kind harness.Kind, url string) bool {
	client := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get(url + "/metrics")
	if err != nil {
		return false
	}
	defer func() { _ = response.Body.Close() }()
	metrics, err := io.ReadAll(response.Body)
	found := harness.Etcd
	if bytes.Contains(metrics, []byte("\nkeelson_")) {
		found = harness.Keelson
	}
	return err == nil && found == kind && somePuts.Match(metrics)
}

func TestHasWrite(t *testing.T) {
	for kind, other := range map[harness.Kind]harness.Kind{harness.Keelson: harness.Etcd, harness.Etcd: harness.Keelson} {
		s := harness.Start(t, kind, harness.Options{})
		if hasWrite(kind, s.URL()) {
			t.Errorf("a new %s has a write", kind)
		}
		_, err := s.Client(t).Put(t.Context(), "key", "value")
		check(t, err)
		if !hasWrite(kind, s.URL()) {
			t.Errorf("the write to %s is not seen", kind)
		}
		if hasWrite(other, s.URL()) {
			t.Errorf("the write to %s counts for %s", kind, other)
		}
	}
}
