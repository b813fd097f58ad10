// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package schedule

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/metrics"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/test/forgetfs"
)

// fixture is a schedule whose steps and clock are the test's.
type fixture struct {
	*testing.T
	*runner
	clock *clockwork.FakeClock
	free  uint64 // bytes
	index uint64 // of the last entry
}

// newFixture returns a daily schedule with an empty store and an empty folder.
func newFixture(t *testing.T) *fixture {
	t.Helper()
	store, err := sqlstore.Open(t.Context(), sqlstore.Options{
		DB: sqldb.Options{Path: filepath.Join(t.TempDir(), "keelson.db"), Clock: clockwork.NewRealClock()},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := store.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	times, err := ParseTimes("@every 24h")
	if err != nil {
		t.Fatal(err)
	}
	f := &fixture{T: t, clock: clockwork.NewFakeClockAt(time.Date(2026, time.June, 1, 0, 0, 0, 0, time.UTC)), free: math.MaxInt64}
	f.runner = &runner{Options: Options{
		Clock: f.clock, Logger: zap.NewNop(), Metrics: metrics.NewSnapshots(prometheus.NewRegistry(), archive.Reasons),
		Times: times, Location: archive.Location{Dir: t.TempDir()}, Format: archive.FormatNative,
		TempDir: t.TempDir(), FreeBytes: func() (uint64, error) { return f.free, nil }, Store: store,
		CatchUp: func(context.Context) error { return nil }, Leads: func() bool { return true },
	}}
	return f
}

// size returns the bytes of the files in a folder.
func (f *fixture) size(dir string) (bytes uint64) {
	f.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		f.Error(err)
	}
	for _, e := range entries {
		info, err := e.Info()
		if err != nil {
			f.Error(err)
			continue
		}
		bytes += uint64(info.Size())
	}
	return bytes
}

// want checks the number of snapshots in the folder.
func (f *fixture) want(snapshots int) {
	f.Helper()
	place, err := f.Location.Open(f.Context(), f.clock)
	if err != nil {
		f.Fatal(err)
	}
	if all, err := archive.List(f.Context(), place); err != nil || len(all) != snapshots {
		f.Fatalf("there are %d snapshots, want %d: %v", len(all), snapshots, err)
	}
}

// TestReserve checks that a snapshot in a folder on the data's disk leaves the reserve free.
func TestReserve(t *testing.T) {
	f := newFixture(t)
	f.ReserveBytes = 1 << 20
	snapshot, err := f.Store.OpenSnapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := snapshot.Body.Close(); err != nil {
		t.Fatal(err)
	}
	disk := uint64(snapshot.Size) + f.ReserveBytes // enough for the temporary copy
	f.FreeBytes = func() (uint64, error) { return disk - f.size(f.Options.TempDir) - f.size(f.Location.Dir), nil }
	f.step(t.Context())
	f.want(0)
	if used := f.size(f.Options.TempDir) + f.size(f.Location.Dir); used != 0 {
		t.Errorf("%d bytes are left behind", used)
	}
	disk += uint64(snapshot.Size) + 1<<20
	f.step(t.Context())
	f.want(1)
}

// TestReserveDuringCopy fills the disk while the store is copied to it.
func TestReserveDuringCopy(t *testing.T) {
	f := newFixture(t)
	f.FreeBytes = func() (uint64, error) {
		if entries, err := os.ReadDir(f.Options.TempDir); err != nil || len(entries) > 0 {
			return 0, err
		}
		return math.MaxInt64, nil
	}
	if _, _, err := f.copyStore(t.Context()); !errors.Is(err, archive.ErrNoSpace) {
		t.Errorf("the copy ends with %v", err)
	}
	if left := f.size(f.Options.TempDir); left > 0 {
		t.Errorf("%d bytes are left behind", left)
	}
}

// fillDisk makes the disk full as soon as full is closed.
func (f *fixture) fillDisk(full <-chan struct{}) {
	f.Clock = clockwork.NewRealClock() // by which connections end
	f.ReserveBytes = 1 << 30
	f.FreeBytes = func() (uint64, error) {
		select {
		case <-full:
			return 0, nil
		default:
			return math.MaxInt64, nil
		}
	}
}

// TestReserveOnFastDisk fills a disk with 300 MB/s. The copy must be given up before the server deletes its history of
// objects.
func TestReserveOnFastDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const needed = 64 << 20
		start := time.Now()
		free := func() (uint64, error) {
			return uint64(max(0, 512<<20-300e3*time.Since(start).Milliseconds())), nil
		}
		r := &runner{Options: Options{Clock: clockwork.NewRealClock(), FreeBytes: free, ReserveBytes: 128<<20 + needed}}
		ctx, cancel := context.WithCancelCause(t.Context())
		r.watchSpace(ctx, cancel)
		if left, _ := free(); left < needed || !errors.Is(context.Cause(ctx), archive.ErrNoSpace) {
			t.Errorf("%d bytes are left: %v", left, context.Cause(ctx))
		}
	})
}

// TestReserveDuringUpload fills the disk while an S3 server does not answer. The copy of the store must not wait for
// the answer.
func TestReserveDuringUpload(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	f := newFixture(t)
	sent, done := make(chan struct{}), make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer := "<ListBucketResult/>"
		switch r.Method {
		case http.MethodPost:
			answer = "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>"
		case http.MethodPut:
			close(sent)
			<-done
		}
		_, _ = io.WriteString(w, answer) // the client has its own error
	}))
	defer server.Close()
	defer close(done)
	f.fillDisk(sent)
	f.Location = archive.Location{S3: archive.S3{Endpoint: server.URL, Bucket: "bucket", Region: "r"}}
	f.step(t.Context())
	if failures := testutil.ToFloat64(f.Metrics.Failures.WithLabelValues("no_space")); failures != 1 {
		t.Errorf("%.0f failures are counted for the full disk", failures)
	}
	if left := f.size(f.Options.TempDir); left > 0 {
		t.Errorf("%d bytes are left behind", left)
	}
}

// hanging is a folder of a network file system whose server is gone: Put does not end with its context.
type hanging struct {
	archive.Backend
	begun, done chan struct{}
}

// Select implements archive.Backend.
func (hanging) Select(context.Context, archive.Query) ([]archive.Object, error) { return nil, nil }

// Put implements archive.Backend.
func (h hanging) Put(context.Context, string, io.Reader) error {
	close(h.begun)
	<-h.done
	return syscall.EIO
}

// TestReserveDuringHang fills the disk while a call to a network file system hangs.
func TestReserveDuringHang(t *testing.T) {
	f := newFixture(t)
	folder := hanging{begun: make(chan struct{}), done: make(chan struct{})}
	place := archive.Place{}.With(folder)
	f.fillDisk(folder.begun)
	saved := make(chan error)
	go func() {
		_, err := Once(t.Context(), f.Options, place)
		saved <- err
	}()
	await(t, folder.begun)
	for tick := time.Tick(10 * time.Millisecond); f.size(f.Options.TempDir) > 0; <-tick {
	}
	close(folder.done)
	if err := <-saved; !errors.Is(err, archive.ErrNoSpace) {
		t.Errorf("the attempt ends with %v", err)
	}
}

// TestCopyIsSynced cuts the power after the store was copied. What is not synced by then is lost, and would hold up the
// next sync of the log.
func TestCopyIsSynced(t *testing.T) {
	f := newFixture(t)
	disk := forgetfs.Mount(t, f.Options.TempDir, forgetfs.Options{})
	path, _, err := f.copyStore(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	written, err := os.ReadFile(path)
	if err := errors.Join(err, disk.Cut(forgetfs.Options{})); err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadFile(path); err != nil || !bytes.Equal(left, written) {
		t.Errorf("the copy of %d bytes is not the same after a loss of power: %v", len(written), err)
	}
}

// TestFullFolder fills a folder with snapshots. They stay while the retention keeps them, and make room for a new one
// when it does not.
func TestFullFolder(t *testing.T) {
	for _, format := range []archive.Format{archive.FormatNative, archive.FormatEtcd} {
		t.Run(string(format), func(t *testing.T) { testFullFolder(t, format) })
	}
}

func testFullFolder(t *testing.T, format archive.Format) {
	f := newFixture(t)
	f.Format = format
	const room = 3
	for range room {
		f.step(t.Context())
		f.clock.Advance(24 * time.Hour)
	}
	files := func() int {
		entries, err := os.ReadDir(f.Location.Dir)
		if err != nil {
			f.Error(err)
		}
		return len(entries)
	}
	full := files()
	f.FreeBytes = func() (uint64, error) {
		if files() > full {
			return 0, nil
		}
		return math.MaxInt64, nil
	}
	if _, err := f.try(t.Context()); archive.Reason(err) != "full" {
		t.Errorf("the attempt ends with %v", err)
	}
	f.want(room)
	f.Policy = archive.Policy{Last: 1}
	if _, err := f.try(t.Context()); err != nil {
		t.Error(err)
	}
	f.want(1)
}

// TestPauses checks that failures in a row are followed by longer and longer pauses.
func TestPauses(t *testing.T) {
	f := newFixture(t)
	f.free = 0
	for _, minutes := range []time.Duration{1, 2, 4, 8, 16, 32, 60, 60} {
		if pause := f.step(t.Context()); pause != minutes*time.Minute {
			t.Errorf("the pause is %v, want %v", pause, minutes*time.Minute)
		}
	}
	f.free = math.MaxInt64
	f.step(t.Context())
	f.want(1)
	f.free = 0
	f.clock.Advance(24 * time.Hour)
	if pause := f.step(t.Context()); pause != time.Minute {
		t.Errorf("the pause after a success and a failure is %v", pause)
	}
}

// TestListedLate has a place that does not list the newest snapshot yet, as some S3 servers do. The metrics must count
// it, or an alert says that it is overdue.
func TestListedLate(t *testing.T) {
	f := newFixture(t)
	f.step(t.Context())
	listed := f.Location.Dir
	f.Location.Dir = t.TempDir()
	if err := os.CopyFS(f.Location.Dir, os.DirFS(listed)); err != nil {
		t.Fatal(err)
	}
	f.clock.Advance(24 * time.Hour)
	f.step(t.Context())
	f.want(2)
	f.Location.Dir = listed
	f.step(t.Context())
	f.want(1)
	last, due := testutil.ToFloat64(f.Metrics.LastSuccess), testutil.ToFloat64(f.Metrics.Due)
	if now := f.clock.Now(); last != float64(now.Unix()) || due != float64(now.Add(24*time.Hour).Unix()) {
		t.Errorf("at %d, the metrics say that the last snapshot was made at %.0f, and that the next is due at %.0f", now.Unix(), last, due)
	}
}

// TestClockSetBack checks that the schedule goes on by a clock that was set back, and that the retention does not count
// the snapshot from the future.
func TestClockSetBack(t *testing.T) {
	f := newFixture(t)
	f.step(t.Context())
	f.want(1)
	if wait := f.step(t.Context()); wait != 24*time.Hour {
		t.Errorf("the next snapshot is made after %v", wait)
	}
	if due := testutil.ToFloat64(f.Metrics.Due); due != float64(f.clock.Now().Add(24*time.Hour).Unix()) {
		t.Errorf("the metric says that the next snapshot is due at %.0f", due)
	}
	f.clock.Advance(-100 * 24 * time.Hour)
	f.Policy = archive.Policy{Last: 1}
	for range 3 {
		f.step(t.Context())
		f.want(2)
		f.clock.Advance(24 * time.Hour)
	}
}

// sleepyClock is the clock of a machine that slept for some time. Its timers stood still meanwhile.
type sleepyClock struct {
	*clockwork.FakeClock
	slept   atomic.Int64
	waiting chan struct{} // gets an element for each timer of a minute or more
}

func (c *sleepyClock) Now() time.Time { return c.FakeClock.Now().Add(time.Duration(c.slept.Load())) }

func (c *sleepyClock) NewTimer(d time.Duration) clockwork.Timer {
	timer := c.FakeClock.NewTimer(d)
	if d >= time.Minute {
		c.waiting <- struct{}{}
	}
	return timer
}

// TestMachineSlept checks that a snapshot that became due while the machine slept is made when it wakes up.
func TestMachineSlept(t *testing.T) {
	f := newFixture(t)
	clock := &sleepyClock{FakeClock: f.clock, waiting: make(chan struct{}, 1)}
	f.Clock, f.LeaderChanged = clock, func() <-chan struct{} { return nil }
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	var running sync.WaitGroup
	running.Go(func() { Run(ctx, f.Options) })
	defer running.Wait()
	defer cancel()
	for made := range 3 {
		select {
		case <-clock.waiting:
		case <-ctx.Done():
			t.Fatalf("the schedule does not go on after snapshot %d", made)
		}
		f.want(made + 1)
		clock.slept.Add(int64(24 * time.Hour))
		f.clock.Advance(time.Minute)
	}
}

// write applies the next entry of the log, which writes a key.
func (f *fixture) write() {
	f.Helper()
	f.put("key", nil)
}

// put applies the next entry of the log.
func (f *fixture) put(key string, value []byte) {
	f.Helper()
	f.index++
	put := &pb.InternalRaftRequest{Header: &pb.RequestHeader{ID: f.index}, Put: &pb.PutRequest{Key: []byte(key), Value: value}}
	data, err := proto.Marshal(put)
	if err != nil {
		f.Fatal(err)
	}
	out, err := f.Store.Apply([]sqlstore.Entry{{Index: f.index, Term: 1, Data: data}}, nil)
	if err != nil {
		f.Fatal(err)
	}
	if out[0].Err != nil {
		f.Fatal(out[0].Err)
	}
}

// TestNewLeaderBehindSnapshot has a leader that has not applied the last entries yet. The newest snapshot has them.
func TestNewLeaderBehindSnapshot(t *testing.T) {
	old, f := newFixture(t), newFixture(t)
	f.Location = old.Location
	old.write()
	old.step(t.Context())
	f.CatchUp = func(context.Context) error { f.write(); return nil }
	if wait := f.step(t.Context()); wait != 24*time.Hour {
		t.Errorf("the next attempt is made after %v", wait)
	}
}

// TestLeaderCutOff has a leader that is cut off when a snapshot is due. The next leader makes it.
func TestLeaderCutOff(t *testing.T) {
	f := newFixture(t)
	f.step(t.Context())
	f.clock.Advance(24 * time.Hour)
	f.CatchUp = func(context.Context) error {
		f.Leads = func() bool { return false }
		return nil
	}
	f.step(t.Context())
	f.want(1)
}

// TestSizeAfterLeaderChange checks that the next leader exports the size of the last snapshot, and the former one does
// not.
func TestSizeAfterLeaderChange(t *testing.T) {
	old, f := newFixture(t), newFixture(t)
	f.Location = old.Location
	old.step(t.Context())
	size := testutil.ToFloat64(old.Metrics.StoredBytes)
	ctx, cancel := context.WithCancel(t.Context())
	old.LeaderChanged = func() <-chan struct{} { return nil }
	old.Leads = func() bool { cancel(); return false }
	Run(ctx, old.Options)
	f.step(t.Context())
	f.want(1)
	was, is := testutil.ToFloat64(old.Metrics.StoredBytes), testutil.ToFloat64(f.Metrics.StoredBytes)
	if size == 0 || was != 0 || is != size {
		t.Errorf("the former leader says that the snapshot of %.0f bytes has %.0f, and the next one %.0f", size, was, is)
	}
}

// TestOlderLeader has a place whose newest snapshot is of a keelson with a newer manifest, as during an upgrade.
func TestOlderLeader(t *testing.T) {
	f := newFixture(t)
	f.step(t.Context())
	manifests, err := filepath.Glob(filepath.Join(f.Location.Dir, "*.json"))
	if err != nil || len(manifests) != 1 {
		t.Fatalf("there are the manifests %v: %v", manifests, err)
	}
	text, err := os.ReadFile(manifests[0])
	newer := bytes.Replace(text, []byte(`"version": 1`), []byte(`"version": 2`), 1)
	if err := errors.Join(err, os.WriteFile(manifests[0], newer, 0o600)); err != nil || bytes.Equal(newer, text) {
		t.Fatalf("the manifest is %s: %v", newer, err)
	}
	for n := 2; n < 6; n++ { // the retention would remove the first one
		f.clock.Advance(24 * time.Hour)
		f.step(t.Context())
		f.want(n)
	}
}

// TestOtherClusterInPlace has two clusters with the same id and folder. The cluster with the earlier revision must
// neither take the snapshot of the other for its own, nor add one.
func TestOtherClusterInPlace(t *testing.T) {
	f, other := newFixture(t), newFixture(t)
	other.Location = f.Location
	other.write()
	other.step(t.Context())
	for range 2 {
		f.step(t.Context())
		f.want(1)
		f.clock.Advance(24 * time.Hour)
	}
	if due, failures := testutil.ToFloat64(f.Metrics.Due), testutil.ToFloat64(f.Metrics.Failures.WithLabelValues("other")); due != 0 || failures != 2 {
		t.Errorf("%.0f failures are counted, and the next snapshot is due at %.0f", failures, due)
	}
}

// TestEitherDay checks that an expression with both fields for days means either of them, as in cron.
func TestEitherDay(t *testing.T) {
	times, err := ParseTimes("0 3 1,15 * 1")
	if err != nil {
		t.Fatal(err)
	}
	tuesday := time.Date(2027, time.March, 16, 0, 0, 0, 0, time.UTC)
	if next, want := times.Next(tuesday), time.Date(2027, time.March, 22, 3, 0, 0, 0, time.UTC); !next.Equal(want) {
		t.Errorf("after %v comes %v, want the next Monday", tuesday, next)
	}
}

// TestNoMidnight checks the times on a day that begins at 01:00, because daylight saving begins.
func TestNoMidnight(t *testing.T) {
	for _, test := range []struct {
		schedule, zone string
		last, want     string
	}{
		{"@daily", "Africa/Cairo", "2027-04-29T00:00:00+02:00", "2027-04-30T01:00:00+03:00"},
		{"@weekly", "America/Santiago", "2027-08-29T00:00:00-04:00", "2027-09-05T01:00:00-03:00"},
		{"30 0 * * *", "America/Havana", "2027-03-13T00:30:00-05:00", "2027-03-14T01:30:00-04:00"},
	} {
		times, err := ParseTimes(test.schedule)
		zone, unknown := time.LoadLocation(test.zone)
		last, invalid := time.Parse(time.RFC3339, test.last)
		if err := errors.Join(err, unknown, invalid); err != nil {
			t.Fatal(err)
		}
		if next := times.Next(last.In(zone)).Format(time.RFC3339); next != test.want {
			t.Errorf("%s in %s: after %s comes %s, want %s", test.schedule, test.zone, test.last, next, test.want)
		}
	}
}
