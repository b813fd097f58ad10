// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package bootstrap

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"go.etcd.io/etcd/api/v3/version"
	"go.uber.org/goleak"

	"keelson.io/keelson/etcdapi/peerapi"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// answerMembers answers a question about the members, and returns when the whole answer is sent.
func answerMembers(t *testing.T, w http.ResponseWriter, cluster, members string) {
	w.Header().Set(peerapi.ClusterIDHeader, cluster)
	w.Header().Set("Content-Length", strconv.Itoa(len(members)))
	_, err := io.WriteString(w, members)
	if err := errors.Join(err, http.NewResponseController(w).Flush()); err != nil {
		t.Error(err)
	}
}

// Without a quorum it is unknown which view is the newest. A view that has the added member counts. As in etcd, the
// member need not advertise its URL, because the cluster knows it.
func TestJoinWithoutAQuorum(t *testing.T) {
	const joiner, lost = "http://127.0.0.1:9", "http://127.0.0.1:10"
	views := []string{ // of two members, of which the first lags behind
		`{"id":3,"peerURLs":["` + joiner + `"],"name":"old","clientURLs":["http://127.0.0.1:11"]}`,
		`{"id":4,"peerURLs":["` + joiner + `"]}`,
	}
	for late := range views {
		var servers [2]*httptest.Server
		first := make(chan struct{})
		for i := range servers {
			mux := http.NewServeMux()
			mux.HandleFunc(peerapi.MembersPath, func(w http.ResponseWriter, _ *http.Request) {
				if i == late {
					<-first
				}
				answerMembers(t, w, "7", fmt.Sprintf(`[{"id":1,"peerURLs":[%q]},{"id":2,"peerURLs":[%q]},{"id":5,"peerURLs":[%q]},%s]`,
					servers[0].URL, servers[1].URL, lost, views[i]))
				if i != late {
					close(first)
				}
			})
			mux.HandleFunc(peerapi.VersionPath, func(w http.ResponseWriter, _ *http.Request) {
				fmt.Fprintf(w, `{"etcdserver":%q,"etcdcluster":%q}`, version.Version, majorMinorText(t, 0))
			})
			servers[i] = httptest.NewServer(mux)
			defer servers[i].Close()
		}
		rt := &http.Transport{}
		defer rt.CloseIdleConnections()
		identity, _, err := InitialCluster{
			Name: "d", Members: "a=" + servers[0].URL + ",b=" + servers[1].URL + ",c=" + lost + ",d=" + joiner,
			AdvertisePeerURLs: []string{"http://localhost:2380"}, // the default
		}.Join(t.Context(), rt)
		if err != nil || identity.MemberID != 4 {
			t.Errorf("view %d comes late: %+v, %v", late, identity, err)
		}
	}
}

// A founder that is stopped while it waits for answers returns an error. It does not count the cluster as new.
func TestCheckNewIsStopped(t *testing.T) {
	asked := make(chan struct{})
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		close(asked)
		<-r.Context().Done()
	}))
	defer silent.Close()
	ctx, cancel := context.WithCancel(t.Context())
	go func() { <-asked; cancel() }()
	cluster := InitialCluster{
		Name: "a", Members: "a=http://127.0.0.1:9,b=" + silent.URL, AdvertisePeerURLs: []string{"http://127.0.0.1:9"},
	}
	rt := &http.Transport{}
	defer rt.CloseIdleConnections()
	if _, err := cluster.CheckNew(ctx, rt, Identity{}); err == nil {
		t.Error("the cluster counts as new")
	}
}

// A founder that its flags call the only member is refused if members connect with it that joined later.
func TestFounderIsCalled(t *testing.T) {
	founder := Identity{ClusterID: 0x10, MemberID: 0x20}
	for name, tc := range map[string]struct {
		cluster, to string
		refused     bool
	}{
		"by its cluster":                               {"10", "20", true},
		"by its cluster, which was restored":           {"11", "20", true},
		"by its cluster, to which it was added again":  {"10", "21", true},
		"by another cluster, which had a member there": {"11", "21", false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				calls, call := make(chan http.Header, 1), http.Header{}
				call.Set(peerapi.ClusterIDHeader, tc.cluster)
				call.Set("X-Raft-To", tc.to)
				calls <- call
				err := founder.CheckCalls(t.Context(), calls)
				if (err != nil) != tc.refused || err != nil && !strings.Contains(err.Error(), "has already been bootstrapped") {
					t.Errorf("%v", err)
				}
			})
		})
	}
}

func TestJoinOnlyWhatIsCompatible(t *testing.T) {
	own := majorMinorText(t, 0)
	next := majorMinorText(t, 1)
	for name, c := range map[string]struct {
		clusters  []string // of each member; empty: it fails
		downgrade bool
		want      bool
	}{
		"the same":                         {[]string{own}, false, true},
		"older":                            {[]string{"3.0.0"}, false, true},
		"newer":                            {[]string{next}, false, false},
		"newer, being downgraded":          {[]string{next}, true, true},
		"the same, being downgraded":       {[]string{own}, true, false},
		"of another age":                   {[]string{"2.3.0"}, false, false},
		"undecided":                        {[]string{"not_decided", "not_decided"}, false, false},
		"one knows":                        {[]string{"not_decided", "", own}, false, true},
		"one knows better":                 {[]string{own, next}, false, false},
		"nobody answers":                   {[]string{"", ""}, false, false},
		"nobody is there":                  {nil, false, false},
		"newer than the next, downgrading": {[]string{majorMinorText(t, 2)}, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			var urls []string
			for _, cluster := range c.clusters {
				mux := http.NewServeMux()
				if cluster != "" {
					mux.HandleFunc(peerapi.VersionPath, func(w http.ResponseWriter, _ *http.Request) {
						fmt.Fprintf(w, `{"etcdserver":%q,"etcdcluster":%q}`, version.Version, cluster)
					})
				}
				s := httptest.NewServer(mux)
				defer s.Close()
				urls = append(urls, s.URL)
			}
			rt := &http.Transport{}
			defer rt.CloseIdleConnections()
			err := checkCompatible(t.Context(), peerapi.NewClient(rt), urls, c.downgrade)
			if (err == nil) != c.want || err != nil && !strings.HasPrefix(err.Error(), "incompatible with current running cluster") {
				t.Errorf("%v", err)
			}
		})
	}
}

// TestJoinNoEtcd34: keelson's first entry would end such a member, and all later starts of it.
func TestJoinNoEtcd34(t *testing.T) {
	for _, v := range []struct{ server, cluster string }{
		{"3.4.30", "3.4.0"}, {"3.4.30", "3.0.0"}, {"3.4.30", "not_decided"},
	} {
		answers := said{http.StatusOK, fmt.Appendf(nil, `{"etcdserver":%q,"etcdcluster":%q}`, v.server, v.cluster)}
		err := checkCompatible(t.Context(), peerapi.NewClient(answers), []string{"http://127.0.0.1:1"}, false)
		if err == nil || !strings.Contains(err.Error(), "Upgrade all members to etcd 3.5 first") {
			t.Errorf("%+v: %v", v, err)
		}
	}
	// The cluster's version stays while a member is stopped, which may be this one, or an etcd 3.4.
	raised := said{http.StatusOK, []byte(`{"etcdserver":"3.5.24","etcdcluster":"3.4.0"}`)}
	one, two := "http://127.0.0.1:1", "http://127.0.0.1:2"
	if err := checkCompatible(t.Context(), peerapi.NewClient(raised), []string{one}, false); err != nil {
		t.Errorf("all others are of etcd 3.5: %v", err)
	}
	err := checkCompatible(t.Context(), peerapi.NewClient(except{raised, two}), []string{one, two}, false)
	if err == nil || !strings.Contains(err.Error(), "Upgrade all members to etcd 3.5 first") {
		t.Errorf("one does not answer: %v", err)
	}
}

// except is a RoundTripper for which one member does not answer.
type except struct {
	http.RoundTripper
	url string
}

func (e except) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.HasPrefix(r.URL.String(), e.url) {
		return nil, errors.New("no answer")
	}
	return e.RoundTripper.RoundTrip(r)
}

// majorMinorText returns this server's version in the form of a cluster's, with on added to the minor version.
func majorMinorText(t *testing.T, on int) string {
	t.Helper()
	var major, minor int
	if _, err := fmt.Sscanf(version.Version, "%d.%d.", &major, &minor); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%d.%d.0", major, minor+on)
}

// said is a member that gives the same answer to all questions.
type said struct {
	code int
	body []byte
}

func (s said) RoundTrip(*http.Request) (*http.Response, error) {
	header := http.Header{}
	header.Set(peerapi.ClusterIDHeader, "1")
	return &http.Response{StatusCode: s.code, Header: header, Body: io.NopCloser(bytes.NewReader(s.body))}, nil
}

// FuzzPeerAnswer gives a joining member arbitrary answers. Join must fail, because no answer has the cluster's version.
func FuzzPeerAnswer(f *testing.F) {
	for _, body := range []string{
		`[{"id":1,"peerURLs":["http://127.0.0.1:1"]},{"id":2,"peerURLs":["http://127.0.0.1:2"]}]`, `[{"id":1},null]`, `{"etcdcluster":"3.6.0"}`, "true", "",
	} {
		f.Add(http.StatusOK, []byte(body))
		f.Add(http.StatusNotFound, []byte(body))
	}
	cluster := InitialCluster{Name: "a", Members: "a=http://127.0.0.1:1,b=http://127.0.0.1:2", AdvertisePeerURLs: []string{"http://127.0.0.1:1"}}
	f.Fuzz(func(t *testing.T, code int, body []byte) {
		if _, _, err := cluster.Join(t.Context(), said{code, body}); err == nil {
			t.Error("it joins")
		}
	})
}
