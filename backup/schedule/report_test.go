// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package schedule

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"keelson.io/keelson/backup/archive"
)

// awaitFailing waits until the schedule has so many series of keelson_snapshot_failing.
func (f *fixture) awaitFailing(series int) {
	f.Helper()
	for deadline := time.Now().Add(time.Minute); testutil.CollectAndCount(f.Metrics.Failing) != series; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			f.Fatalf("there are not %d series", series)
		}
	}
}

func (f *fixture) wantFailing(reason, cause string) {
	f.Helper()
	f.awaitFailing(1)
	if testutil.ToFloat64(f.Metrics.Failing.WithLabelValues(reason, cause)) != 1 {
		f.Errorf("the schedule does not fail with %s, %s", reason, cause)
	}
}

// TestFailingEnds checks that only the last failure is exported, and only until an attempt succeeds.
func TestFailingEnds(t *testing.T) {
	f := newFixture(t)
	good := f.Location
	f.Location.Dir = filepath.Join(os.DevNull, "backups")
	f.step(t.Context())
	f.wantFailing("other", "NotWritable")
	f.Location = good
	f.free = 0
	f.step(t.Context())
	f.wantFailing("no_space", "")
	f.free = 1 << 40
	f.step(t.Context())
	f.awaitFailing(0)
}

// TestEmptyBesideSnapshots has an empty cluster with a new id in the place of one that had objects.
func TestEmptyBesideSnapshots(t *testing.T) {
	f, lost := newFixture(t), newFixture(t)
	lost.Location = f.Location
	lost.Origin.ClusterID = 7
	lost.write()
	lost.step(t.Context())
	f.step(t.Context())
	f.want(1)
	f.wantFailing("other", "OtherStore")
	for origin, want := range map[string]float64{"own": 0, "other": 1} {
		if objects := testutil.ToFloat64(f.Metrics.Objects.WithLabelValues(origin)); objects != want {
			t.Errorf("%s: %v objects", origin, objects)
		}
	}
}

// TestPruningFails checks that the failure is exported while the next snapshot is not due.
func TestPruningFails(t *testing.T) {
	f := newFixture(t)
	f.Policy = archive.Policy{Last: 1}
	f.step(t.Context())
	place, err := f.Location.Open(t.Context(), f.clock)
	if err != nil {
		t.Fatal(err)
	}
	f.clock.Advance(24 * time.Hour)
	if err := f.make(t.Context(), place.With(unremovable{place})); err == nil {
		t.Fatal("the old snapshot was pruned")
	}
	f.step(t.Context())
	f.wantFailing("refused", "")
	f.clock.Advance(24 * time.Hour)
	f.step(t.Context())
	f.awaitFailing(0)
}

// unremovable is a place whose key lacks the right to delete.
type unremovable struct{ archive.Backend }

func (unremovable) Remove(context.Context, string) error { return archive.ErrRefused }

// TestFollowerWithoutCredentials checks that a member tells of its credentials before it leads, until they are there.
func TestFollowerWithoutCredentials(t *testing.T) {
	t.Setenv("AWS_PROFILE", "")
	f := newFixture(t)
	file := filepath.Join(t.TempDir(), "credentials")
	f.Location = archive.Location{S3: archive.S3{Endpoint: "http://127.0.0.1:1", Bucket: "bkt", CredentialsFile: file}}
	changed := make(chan struct{})
	done := make(chan struct{})
	go func() {
		defer close(done)
		f.follow(t.Context(), changed)
	}()
	f.wantFailing("credentials", "")
	if err := os.WriteFile(file, []byte("aws_access_key_id=a\naws_secret_access_key=b"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := f.clock.BlockUntilContext(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	f.clock.Advance(followPause)
	f.awaitFailing(0)
	close(changed)
	<-done
}

// unlisted is a folder whose file system hangs until a channel is closed.
type unlisted struct {
	archive.Backend
	asked, answers chan struct{}
}

func (unlisted) String() string { return "/mnt/backups" }

func (u unlisted) Select(ctx context.Context, _ archive.Query) ([]archive.Object, error) {
	close(u.asked)
	<-u.answers
	return nil, ctx.Err()
}

// TestReserveWhileListHangs fills the disk while the folder does not list its snapshots.
func TestReserveWhileListHangs(t *testing.T) {
	f := newFixture(t)
	asked := make(chan struct{})
	answers := make(chan struct{})
	saved := make(chan error)
	f.fillDisk(asked)
	go func() {
		_, err := Once(t.Context(), f.Options, archive.Place{}.With(unlisted{asked: asked, answers: answers}))
		saved <- err
	}()
	await(t, asked)
	for tick := time.Tick(10 * time.Millisecond); f.size(f.Options.TempDir) > 0; <-tick {
	}
	close(answers)
	if err := <-saved; !errors.Is(err, archive.ErrNoSpace) {
		t.Errorf("the attempt ends with %v", err)
	}
}

func TestFolderHangs(t *testing.T) {
	f := newFixture(t)
	answers := make(chan struct{})
	done := make(chan error)
	go func() {
		_, err := f.list(t.Context(), archive.Place{}.With(unlisted{asked: make(chan struct{}), answers: answers}))
		done <- err
	}()
	if err := f.clock.BlockUntilContext(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	f.clock.Advance(listLimit)
	f.wantFailing("other", "FolderHangs")
	close(answers)
	if err := <-done; err != nil {
		t.Error(err)
	}
}
