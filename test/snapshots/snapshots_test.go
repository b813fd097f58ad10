// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshots

import (
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"
	"testing"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/test/harness"
)

// fixture is a cluster that stores snapshots every second.
type fixture struct {
	*testing.T
	members harness.Members
	place   archive.Place
}

func start(t *testing.T, n int, location archive.Location, args ...string) *fixture {
	t.Helper()
	place, err := location.Open(t.Context(), clockwork.NewRealClock())
	if err != nil {
		t.Fatal(err)
	}
	args = append(args, "--snapshot-schedule=@every 1s", "--snapshot-retention=3")
	return &fixture{T: t, place: place, members: harness.StartMembers(t, harness.Keelson, n, harness.Options{Args: args}, nil)}
}

// newest returns the newest snapshot's manifest, or nil if there is none.
func (f *fixture) newest() *archive.Manifest {
	f.Helper()
	all, err := archive.List(f.Context(), f.place)
	if err != nil {
		f.Fatal(err)
	}
	if len(all) == 0 {
		return nil
	}
	m, err := archive.ReadManifest(f.Context(), f.place, all[len(all)-1].Name)
	if errors.Is(err, os.ErrNotExist) {
		return nil // pruned since
	}
	if err != nil {
		f.Fatal(err)
	}
	return m
}

// next waits for a snapshot that is newer than one, and returns it.
func (f *fixture) next(than *archive.Manifest) (m *archive.Manifest) {
	f.Helper()
	eventually(f.T, "the next snapshot", func() bool {
		m = f.newest()
		return m != nil && (than == nil || m.Time.After(than.Time))
	})
	return m
}

// verify reads all of a snapshot, and compares it with its manifest.
func (f *fixture) verify(m *archive.Manifest) error {
	source, err := archive.Find(f.Context(), f.place, m.Name)
	if err != nil {
		return err
	}
	file, err := source.Open(f.Context(), archive.OpenOptions{TempDir: f.TempDir()})
	if err != nil {
		return err
	}
	_, err = file.Verify(f.Context())
	return errors.Join(err, file.Close())
}

// metric returns the sum of a metric over the members that run.
func (f *fixture) metric(name string) (sum float64) {
	f.Helper()
	for _, m := range f.members {
		if !m.Running() {
			continue
		}
		response, err := http.Get(m.URL() + "/metrics")
		if err != nil {
			f.Fatal(err)
		}
		text, err := io.ReadAll(response.Body)
		if err := errors.Join(err, response.Body.Close()); err != nil {
			f.Fatal(err)
		}
		found := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(name) + ` (.*)$`).FindSubmatch(text)
		if found == nil {
			f.Fatalf("%s has no %s", m.Name(), name)
		}
		value, err := strconv.ParseFloat(string(found[1]), 64)
		if err != nil {
			f.Fatal(err)
		}
		sum += value
	}
	return sum
}

// TestFolder checks that a single member stores native snapshots in a folder, and prunes them.
func TestFolder(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "backups")
	f := start(t, 1, archive.Location{Dir: dir}, "--snapshot-dir="+dir, "--snapshot-format=native")
	if _, err := f.members[0].Client(t).Put(t.Context(), "/registry/secrets/default/token", "k8s:enc:kms:v2:vault:..."); err != nil {
		t.Fatal(err)
	}
	first := f.next(nil)
	eventually(t, "the first snapshot is pruned", func() bool {
		_, err := archive.ReadManifest(t.Context(), f.place, first.Name)
		return errors.Is(err, os.ErrNotExist)
	})
	f.members[0].Stop()
	m := f.newest()
	if err := f.verify(m); err != nil {
		t.Error(err)
	}
	if len(m.Encryption) != 1 || m.Encryption[0].Key != "vault" || len(m.Members) != 1 || m.Format != archive.FormatNative {
		t.Errorf("the manifest is %+v", m)
	}
	if all, err := archive.List(t.Context(), f.place); err != nil || len(all) > 4 {
		t.Errorf("there are %d snapshots: %v", len(all), err)
	}
}

// TestSmallLogDisk checks that a member makes snapshots if its log has a disk of its own, which is too small for them.
func TestSmallLogDisk(t *testing.T) {
	disk := t.TempDir()
	if err := syscall.Mount("tmpfs", disk, "tmpfs", 0, "size=400m"); err != nil {
		t.Skipf("can't mount a small file system (it takes root): %v", err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(disk, 0); err != nil {
			t.Error(err)
		}
	})
	dir := filepath.Join(t.TempDir(), "backups")
	f := start(t, 1, archive.Location{Dir: dir}, "--snapshot-dir="+dir, "--wal-dir="+filepath.Join(disk, "wal"))
	f.next(nil)
}

// TestHungFile checks that a member ends while its snapshots wait for a file that never answers, as on a network file
// system whose server is gone. The file is a pipe that nobody writes.
func TestHungFile(t *testing.T) {
	s := &storage{t: t, port: harness.FreePort(t)} // it does not run
	credentials := filepath.Join(t.TempDir(), "credentials")
	s.credentials(credentials, secret)
	f := start(t, 1, s.location(credentials), "--snapshot-s3-endpoint=http://"+harness.Address(s.port), "--snapshot-s3-bucket="+bucket,
		"--snapshot-s3-credentials-file="+credentials, "--snapshot-on-empty-start=found")
	if err := syscall.Mkfifo(credentials+".new", 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(credentials+".new", credentials); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the member reads the pipe", func() bool {
		pipe, err := os.OpenFile(credentials, os.O_WRONLY|syscall.O_NONBLOCK, 0) // fails until the pipe has a reader
		if err == nil {
			t.Cleanup(func() { _ = pipe.Close() })
		}
		return err == nil
	})
	f.members[0].Stop()
}

// TestBucket checks that another member goes on when the one that makes the snapshots is killed, that failures of the
// S3 server are counted and caught up, and that a changed object is found.
func TestBucket(t *testing.T) {
	harness.Long(t)
	s := startVersity(t)
	credentials := filepath.Join(t.TempDir(), "credentials")
	s.credentials(credentials, secret)
	own := credentials + "-of-the-test"
	s.credentials(own, secret)
	f := start(t, 3, s.location(own), "--snapshot-s3-endpoint=http://"+harness.Address(s.port), "--snapshot-s3-bucket="+bucket,
		"--snapshot-s3-folder="+folder, "--snapshot-s3-credentials-file="+credentials)
	before := f.next(nil)
	for _, m := range f.members {
		status, err := m.Client(t).Status(t.Context(), m.Endpoint())
		if err != nil {
			t.Fatal(err)
		}
		if archive.ID(status.Header.MemberId) == before.MemberID {
			m.Kill()
		}
	}
	after := f.next(before)
	eventually(t, "another member makes a snapshot", func() bool {
		after = f.next(after)
		return after.MemberID != before.MemberID
	})
	if after.ClusterID != before.ClusterID {
		t.Errorf("the cluster was %s and is %s", before.ClusterID, after.ClusterID)
	}

	s.credentials(credentials, "wrong")
	eventually(t, "the S3 server refuses the members", func() bool { return f.metric(`keelson_snapshot_failures_total{reason="refused"}`) > 0 })
	s.credentials(credentials, secret)
	after = f.next(f.newest())
	s.kill()
	eventually(t, "the S3 server is missed", func() bool { return f.metric(`keelson_snapshot_failures_total{reason="unreachable"}`) > 0 })
	s.start()
	f.next(after)
	for _, m := range f.members {
		if m.Running() {
			m.Stop()
		}
	}

	last := f.newest()
	if err := f.verify(last); err != nil {
		t.Error(err)
	}
	path := s.object(last.Name + ".db")
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	data[len(data)/2] ^= 1
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := f.verify(last); !errors.Is(err, archive.ErrDamaged) {
		t.Errorf("a changed object: %v", err)
	}
}
