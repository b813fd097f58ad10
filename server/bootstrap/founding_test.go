// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"keelson.io/keelson/etcdapi/peerapi"
)

// scripted has members that give their answers one after the other, and then repeat the last. The keys of answers are
// the members' URLs.
type scripted struct {
	founder Identity
	mu      sync.Mutex
	answers map[string][]string
}

func (s *scripted) RoundTrip(r *http.Request) (*http.Response, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	url := "http://" + r.URL.Host
	answer := s.answers[url][0]
	if len(s.answers[url]) > 1 {
		s.answers[url] = s.answers[url][1:]
	}
	header, code, clientURLs := http.Header{}, http.StatusOK, "[]"
	switch answer {
	case "silent":
		return nil, errors.New("connection refused")
	case peerapi.Founding, peerapi.Reopening:
		header.Set(peerapi.StartHeader, answer)
		code = http.StatusServiceUnavailable
	case "knows it":
		clientURLs = `["http://a"]`
	case "runs":
	}
	header.Set(peerapi.ClusterIDHeader, types.ID(s.founder.ClusterID).String())
	body := fmt.Sprintf(`[{"id":%d,"peerURLs":["http://a"],"clientURLs":%s}]`, s.founder.MemberID, clientURLs)
	return &http.Response{StatusCode: code, Header: header, Body: io.NopCloser(strings.NewReader(body))}, nil
}

// TestFounding asks the other two founders whether this member, which may have lost its data, may found the cluster.
func TestFounding(t *testing.T) {
	const (
		silent, founding, reopening = "silent", peerapi.Founding, peerapi.Reopening
		runs, knows                 = "runs", "knows it"
		isNew, refused, waits       = "new", "refused", "waits"
	)
	for name, tc := range map[string]struct {
		b, c []string
		want string
	}{
		"all start":                                {[]string{founding}, []string{founding}, isNew},
		"one is off":                               {[]string{silent}, []string{founding}, isNew},
		"one starts later":                         {[]string{silent}, []string{silent, silent, founding}, isNew},
		"the others run, which may be etcds":       {[]string{runs}, []string{runs}, isNew},
		"one has founded and starts again":         {[]string{silent}, []string{reopening, runs}, isNew},
		"nobody else is there":                     {[]string{silent}, []string{silent}, waits},
		"the others know this member":              {[]string{knows}, []string{silent}, refused},
		"they start again":                         {[]string{reopening, knows}, []string{reopening, silent}, refused},
		"they start again later":                   {[]string{silent, silent, silent, knows}, []string{silent}, refused},
		"one has lost its data, too":               {[]string{founding}, []string{reopening, reopening, knows}, refused},
		"one with a log dies before it can answer": {[]string{founding}, []string{reopening, silent}, isNew},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := InitialCluster{Name: "a", Members: "a=http://a:1,b=http://b:1,c=http://c:1", AdvertisePeerURLs: []string{"http://a:1"}}
				identity, err := cluster.Identity(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
				defer cancel()
				members := &scripted{founder: identity, answers: map[string][]string{"http://b:1": tc.b, "http://c:1": tc.c}}
				f, err := cluster.CheckNew(ctx, members, identity)
				if err == nil && !f.New() {
					err = f.Wait(ctx)
				}
				got := isNew
				switch {
				case errors.Is(err, context.DeadlineExceeded):
					got = waits
				case err != nil && strings.Contains(err.Error(), "has already been bootstrapped"):
					got = refused
				case err != nil:
					t.Fatal(err)
				}
				if got != tc.want {
					t.Errorf("%s, want %s; no answer: %q", got, tc.want, f.Missing())
				}
			})
		})
	}
}
