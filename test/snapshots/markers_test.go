// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshots

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"golang.org/x/sync/errgroup"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/test/harness"
	"keelson.io/keelson/test/internal/tools"
)

var realMarkers = flag.Int("markers", 500, "delete markers in MinIO's bucket before the leader changes")

const (
	markersInterval = 5 * time.Second
	logPrefix       = folder + "/" + archive.LogFolder + "/"
	// markerCost makes a walk through 600,000 markers take half a minute.
	markerCost = 50 * time.Microsecond
)

// markerProxy is a proxy before an S3 server. It delays each listing for the delete markers in its range.
type markerProxy struct {
	next http.Handler

	mu      sync.Mutex
	markers []string
	cost    time.Duration // of one marker
	walked  []string      // the listings that have met a marker before stored
	lists   int           // all listings before stored
	stored  time.Time     // when the first PUT of a file of the WAL archive was answered
}

func (p *markerProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if query := r.URL.Query(); r.Method == http.MethodGet && strings.Trim(r.URL.Path, "/") == bucket &&
		!query.Has("uploads") && !query.Has("location") {
		select {
		case <-time.After(p.delay(query)):
		case <-r.Context().Done():
			return
		}
	}
	p.next.ServeHTTP(w, r)
}

// delay returns the time of a listing. A delimiter saves nothing: to learn whether a prefix has an object, S3 walks
// through the markers before it.
func (p *markerProxy) delay(query url.Values) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	prefix := query.Get("prefix")
	after := cmp.Or(query.Get("start-after"), query.Get("marker"))
	n := 0
	for _, key := range p.markers {
		if strings.HasPrefix(key, prefix) && key > after {
			n++
		}
	}
	if p.stored.IsZero() {
		if p.lists++; n > 0 {
			p.walked = append(p.walked, fmt.Sprintf("%d markers for the prefix %q after %q", n, prefix, after))
		}
	}
	return time.Duration(n) * p.cost
}

// note looks at an answer before the member does, so no listing that follows a PUT counts as one before it.
func (p *markerProxy) note(answer *http.Response) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if r := answer.Request; p.stored.IsZero() && r.Method == http.MethodPut && answer.StatusCode == http.StatusOK &&
		strings.HasPrefix(r.URL.Path, "/"+bucket+"/"+logPrefix) {
		p.stored = time.Now()
	}
	return nil
}

// agedCluster is behind a markerProxy, and has the names of the markers that a long time in service would have left.
type agedCluster struct {
	*shipping
	proxy   *markerProxy
	markers []string
}

// startAgedCluster stores old entries, over which the markers are spread, and then recent ones.
func startAgedCluster(t *testing.T, s *storage, markers int) *agedCluster {
	t.Helper()
	keys := filepath.Join(t.TempDir(), "credentials")
	s.credentials(keys, secret)
	place, err := s.location(keys).Open(t.Context(), clockwork.NewRealClock())
	must(t, err)
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: harness.Address(s.port)})
	a := &agedCluster{shipping: &shipping{fixture: &fixture{T: t, place: place}}, proxy: &markerProxy{next: proxy}}
	proxy.ModifyResponse = a.proxy.note
	proxy.ErrorLog = log.New(t.Output(), "", 0)
	front := httptest.NewServer(a.proxy)
	t.Cleanup(front.Close)
	a.members = harness.StartMembers(t, harness.Keelson, 3, harness.Options{Args: []string{
		"--snapshot-schedule=@every 24h", "--snapshot-log-interval=" + markersInterval.String(),
		"--snapshot-s3-endpoint=" + front.URL, "--snapshot-s3-bucket=" + bucket, "--snapshot-s3-folder=" + folder,
		"--snapshot-s3-credentials-file=" + keys,
	}}, nil)
	first := a.after(nil)
	client := a.members[0].Client(t)
	store := func(entries int) {
		value := ""
		for range entries {
			a.puts++
			value = fmt.Sprintf("<value %d>", a.puts)
			_, err := client.Put(t.Context(), "key", value)
			must(t, err)
		}
		a.await(first, value)
	}
	store(100)
	old := int(a.survey().Files.End().Last())
	// A leader's search for the last file may begin some entries before it.
	store(50)
	store(5)
	for i := range markers {
		entry := 1 + i*old/markers
		a.markers = append(a.markers,
			fmt.Sprintf("%s%016x-%012d-%012d-%d.log", logPrefix, uint64(first.Timeline), entry, entry, i))
	}
	return a
}

// changeLeader returns the time from the death of the leader to the first file of the next one. No listing may meet a
// marker before that file.
func (a *agedCluster) changeLeader(cost time.Duration) (took time.Duration) {
	a.Helper()
	p := a.proxy
	a.leader().Kill()
	killed := time.Now()
	p.mu.Lock()
	p.markers = a.markers
	p.cost = cost
	p.lists = 0
	p.stored = time.Time{}
	p.mu.Unlock()
	a.leader()
	elected := time.Since(killed)
	eventually(a.T, "the new leader stores a file", func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		took = p.stored.Sub(killed)
		return !p.stored.IsZero()
	})
	p.mu.Lock()
	defer p.mu.Unlock()
	a.Logf("%d markers: the first file is stored %v after the kill, and after %d listings; a leader was seen after %v",
		len(a.markers), took, p.lists, elected)
	if p.lists == 0 || len(p.walked) > 0 {
		a.Errorf("%d listings came before the first file, and these have met markers: %q", p.lists, p.walked)
	}
	return took
}

// TestMarkersInMock changes the leader over the markers of five weeks. It counts, so a slow machine does not fail it.
func TestMarkersInMock(t *testing.T) {
	harness.Long(t)
	startAgedCluster(t, startStorage(t), 600_000).changeLeader(markerCost)
}

// TestMarkersInMinIO changes the leader over real markers. With -markers=20000, they are those of more than a day.
func TestMarkersInMinIO(t *testing.T) {
	harness.Long(t)
	s, client := startVersioned(t)
	a := startAgedCluster(t, s, *realMarkers)
	var group errgroup.Group
	group.SetLimit(8)
	for _, key := range a.markers {
		group.Go(func() error { // MinIO leaves no marker for a key that never had an object
			_, err := client.PutObject(t.Context(), bucket, key, strings.NewReader("x"), 1, minio.PutObjectOptions{})
			return errors.Join(err, client.RemoveObject(t.Context(), bucket, key, minio.RemoveObjectOptions{}))
		})
	}
	must(t, group.Wait())
	found := 0
	begun := time.Now()
	versions := minio.ListObjectsOptions{Prefix: logPrefix, WithVersions: true}
	for o := range client.ListObjects(t.Context(), bucket, versions) {
		must(t, o.Err)
		if o.IsDeleteMarker {
			found++
		}
	}
	t.Logf("a listing of all versions takes %v", time.Since(begun))
	if found < len(a.markers) {
		t.Fatalf("the bucket has %d markers, want %d", found, len(a.markers))
	}
	if took := a.changeLeader(0); took > 2*markersInterval {
		t.Errorf("the first file has taken %v, which is more than two intervals", took)
	}
}

// startVersioned starts MinIO with a bucket that keeps versions.
func startVersioned(t *testing.T) (*storage, *minio.Client) {
	t.Helper()
	programs, err := tools.MinIO.Find(t.Context())
	if errors.Is(err, tools.ErrMissing) {
		t.Skip("only MinIO keeps delete markers: ", err)
	}
	must(t, err)
	s := &storage{t: t, dir: t.TempDir(), port: harness.FreePort(t)}
	address := harness.Address(s.port)
	s.command = []string{programs[0], "server", s.dir, "--address=" + address, "--certs-dir=" + t.TempDir()}
	s.start()
	t.Cleanup(s.kill)
	client, err := minio.New(address, &minio.Options{Creds: credentials.NewStaticV4("keelson", secret, "")})
	must(t, err)
	eventually(t, "MinIO makes the bucket", func() bool {
		return client.MakeBucket(t.Context(), bucket, minio.MakeBucketOptions{}) == nil
	})
	must(t, client.EnableVersioning(t.Context(), bucket))
	return s, client
}
