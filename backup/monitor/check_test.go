// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package monitor

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/etcdapi/peerapi"
	"keelson.io/keelson/metrics"
)

const (
	firstFile  = "20260601T000000Z-cdf818194e3a8c32-00000001.json"
	secondFile = "20260601T010000Z-cdf818194e3a8c32-00000002.json"
)

// pair is a leader and its follower at revision 7, each with a directory that may be remote.
type pair struct {
	*testing.T
	clock            *clockwork.FakeClock
	leader, follower *Checker
	url              string // of the leader
}

func newPair(t *testing.T) *pair {
	p := &pair{T: t, clock: clockwork.NewFakeClock()}
	member := func(id uint64) *Checker {
		return NewChecker(CheckerOptions{
			Clock: p.clock, Logger: zap.NewNop(), Metrics: metrics.NewBackupLocation(prometheus.NewRegistry()),
			Location: archive.Location{Dir: t.TempDir()}, MemberID: id, Revision: func() int64 { return 7 },
			Peers: peerapi.NewClient(nil), Leader: func() Leader { return Leader{ID: 1, PeerURLs: []string{p.url}} },
		})
	}
	p.leader, p.follower = member(1), member(2)
	p.serve(p.leader.Handler(http.NotFoundHandler()))
	return p
}

func (p *pair) serve(leader http.Handler) {
	server := httptest.NewServer(leader)
	p.Cleanup(server.Close)
	p.url = server.URL
}

func (p *pair) store(c *Checker, name string) {
	p.Helper()
	if err := os.WriteFile(filepath.Join(c.Location.Dir, name), nil, 0o600); err != nil {
		p.Fatal(err)
	}
}

// want lets the follower check after some time.
func (p *pair) want(after time.Duration, want verdict) {
	p.Helper()
	p.clock.Advance(after)
	p.follower.compare(p.Context())
	if p.follower.verdict != want {
		p.Fatalf("the verdict is %d, want %d", p.follower.verdict, want)
	}
	if p.follower.Location.Dir == "" {
		return
	}
	place, err := p.follower.open(p.Context())
	if err != nil {
		p.Fatal(err)
	}
	lag := catalog.ReadLag(p.Context(), place)
	if isBehind := lag.Check(walarchive.Edge{Revision: 7}) != nil; isBehind != (want == notShared) || lag.Check(walarchive.Edge{Revision: 8}) != nil {
		p.Fatalf("the note is %+v", lag)
	}
}

// TestCachedNames checks that a remote directory may show a file late, but not too late.
func TestCachedNames(t *testing.T) {
	p := newPair(t)
	p.want(0, notCompared)
	p.want(time.Hour, notCompared) // the leader has no backup yet
	p.store(p.leader, firstFile)
	p.want(0, notCompared)
	p.store(p.leader, secondFile)
	p.want(cacheTime-time.Second, notCompared)
	p.want(time.Second, notShared)
	p.store(p.follower, firstFile)
	p.want(0, shared)
}

// TestPrunedFile removes the file that a follower has missed. That proves nothing.
func TestPrunedFile(t *testing.T) {
	p := newPair(t)
	p.follower.gracePeriod = 0
	p.store(p.leader, firstFile)
	p.want(0, notCompared)
	if err := os.Remove(filepath.Join(p.leader.Location.Dir, firstFile)); err != nil {
		t.Fatal(err)
	}
	p.store(p.leader, secondFile)
	p.want(0, notCompared)
	p.want(0, notShared)
}

// TestOtherLeaders checks that nothing is claimed of an etcd, or of another member at the leader's URL.
func TestOtherLeaders(t *testing.T) {
	p := newPair(t)
	p.store(p.leader, firstFile)
	p.leader.MemberID = 3
	p.want(0, notCompared)
	p.want(time.Hour, notCompared)
	p.serve(http.NotFoundHandler())
	p.want(0, notCompared)
	p.want(time.Hour, notCompared)
}

// TestBuckets checks that a follower compares the names of buckets, and sends no request while they are the same.
func TestBuckets(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	requests := make(chan string, 100)
	s3 := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { requests <- r.Method + " " + r.URL.Path }))
	defer s3.Close()
	bucket := func(endpoint, prefix string) archive.Location {
		return archive.Location{S3: archive.S3{Endpoint: endpoint, Region: "r", Bucket: "backups", Folder: prefix}}
	}
	p := newPair(t)
	p.leader.Location = bucket("a.invalid", "production")
	p.want(0, notShared)
	p.follower.Location = bucket(s3.URL, "/production/")
	p.follower.hasNoted = false // it has restarted
	p.want(0, notCompared)
	p.follower.Location = bucket(s3.URL, "n2")
	p.want(0, notShared)
	p.leader.Location = bucket("a.invalid", "n2")
	p.want(0, notCompared)
	p.want(0, notCompared)

	close(requests)
	var got []string
	for request := range requests {
		got = append(got, request)
	}
	if want := []string{"PUT /backups/n2/not-shared.json", "DELETE /backups/n2/not-shared.json"}; !slices.Equal(got, want) {
		t.Errorf("the requests are %q, want %q", got, want)
	}
}
