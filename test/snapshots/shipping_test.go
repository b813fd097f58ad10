// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshots

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/test/harness"
)

// shipping is a cluster with a WAL archive in a directory. Its schedule is never due a second time.
type shipping struct {
	*fixture
	dir  string
	args []string
	puts int
}

func startShipping(t *testing.T, members int, args ...string) *shipping {
	t.Helper()
	s := newShipping(t, args...)
	s.members = harness.StartMembers(t, harness.Keelson, members, harness.Options{Args: s.args}, nil)
	return s
}

// newShipping returns a cluster without members.
func newShipping(t *testing.T, args ...string) *shipping {
	t.Helper()
	s := &shipping{dir: filepath.Join(t.TempDir(), "backups")}
	place, err := archive.Location{Dir: s.dir}.Open(t.Context(), clockwork.NewRealClock())
	if err != nil {
		t.Fatal(err)
	}
	s.args = append([]string{"--snapshot-schedule=@every 24h", "--snapshot-dir=" + s.dir, "--snapshot-log-interval=100ms"}, args...)
	s.fixture = &fixture{T: t, place: place}
	return s
}

var quickElections = []string{"--heartbeat-interval=50", "--election-timeout=500"}

// put writes a new value with a padding through a member, and returns its beginning.
func (s *shipping) put(to *harness.Server, padding int) string {
	s.Helper()
	s.puts++
	value := fmt.Sprintf("<value %d>", s.puts)
	if _, err := to.Client(s.T).Put(s.Context(), "key", value+string(make([]byte, padding))); err != nil {
		s.Fatal(err)
	}
	return value
}

func (s *shipping) survey() walarchive.Contents {
	s.Helper()
	c, err := walarchive.Survey(s.Context(), s.place)
	if err != nil {
		s.Fatal(err)
	}
	return c
}

// replay reads the log after a snapshot. It says whether the entries have all values, and counts the hashes.
func (s *shipping) replay(m *archive.Manifest, values ...string) (found bool, checks int, err error) {
	log := walarchive.In(s.place)
	values = slices.Clone(values)
	r := walarchive.Reader{
		Log: log, At: walarchive.Of(m),
		Check: func(walarchive.Check) error { checks++; return nil },
		Entry: func(e *raftpb.Entry, _ *walarchive.File) error {
			values = slices.DeleteFunc(values, func(v string) bool { return bytes.Contains(e.Data, []byte(v)) })
			return nil
		},
	}
	err = r.Read(s.Context())
	return len(values) == 0, checks, err
}

// await waits until the log after a snapshot has all values.
func (s *shipping) await(m *archive.Manifest, values ...string) {
	s.Helper()
	eventually(s.T, fmt.Sprint("the stored log has ", values), func() bool {
		found, _, err := s.replay(m, values...)
		if err != nil {
			s.Fatal(err)
		}
		return found
	})
}

// after waits for another snapshot than one.
func (s *shipping) after(than *archive.Manifest) (m *archive.Manifest) {
	s.Helper()
	eventually(s.T, "another snapshot", func() bool {
		m = s.newest()
		if m == nil {
			return false
		}
		return than == nil || m.Name != than.Name
	})
	if m.Timeline == 0 {
		s.Fatalf("%s names no timeline", m.Name)
	}
	return m
}

func (s *shipping) leader() (leader *harness.Server) {
	s.Helper()
	eventually(s.T, "a leader", func() bool {
		for _, m := range s.members {
			if (&fixture{T: s.T, members: harness.Members{m}}).metric("etcd_server_is_leader") == 1 {
				leader = m
			}
		}
		return leader != nil
	})
	return leader
}

// quiet checks that no member has counted a gap or a fork.
func (s *shipping) quiet() {
	s.Helper()
	if gaps, forks := s.metric("keelson_snapshot_log_gaps_total"), s.metric("keelson_snapshot_log_forks_total"); gaps+forks > 0 {
		s.Errorf("there are %v gaps and %v forks", gaps, forks)
	}
}

const complete = "keelson_snapshot_log_complete_timestamp_seconds"

// intervals waits for so many intervals after which the WAL archive is complete.
func (s *shipping) intervals(n float64) {
	s.Helper()
	from := 0.0
	eventually(s.T, "the WAL archive is complete", func() bool { from = s.metric(complete); return from > 0 })
	eventually(s.T, "it stays so", func() bool { return s.metric(complete) >= from+n/10 })
}

// TestShippingAlone follows a member through a compaction, idle time, a kill and a stop.
func TestShippingAlone(t *testing.T) {
	t.Parallel()
	s := startShipping(t, 1)
	member := s.members[0]
	first := s.after(nil)
	values := []string{s.put(member, 0), s.put(member, 0)}
	if _, err := member.Client(t).Compact(t.Context(), 3); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the hash of the compaction is stored", func() bool {
		s.put(member, 0)
		_, checks, _ := s.replay(first)
		return checks > 0
	})
	s.intervals(3)
	files := s.survey().Files
	if s.intervals(3); s.survey().Files.End().Last() != files.End().Last() {
		t.Error("an idle member stores files")
	}
	if end := files.End(); end.Revision != int64(s.puts)+1 {
		t.Errorf("after %d puts, the last file is %s", s.puts, end)
	}
	values = append(values, s.put(member, 0))
	member.Kill()
	member.WithArgs("--snapshot-log-interval=1h").Restart()
	s.await(first, values...)
	s.quiet()
	last := s.put(member, 0)
	member.Stop()
	if found, _, err := s.replay(first, last); !found || err != nil {
		t.Errorf("the last write before a stop is not stored: %v", err)
	}
	if n := len(s.survey().Snapshots); n > 2 { // the second one names the longer interval
		t.Errorf("there are %d snapshots:\n%s", n, member.Log())
	}
}

// TestShippingIsNoCopy wants raft snapshots of a member that reads its own WAL all the time.
func TestShippingIsNoCopy(t *testing.T) {
	t.Parallel()
	s := startShipping(t, 1, "--snapshot-count=5")
	member := s.members[0]
	first := s.after(nil)
	s.await(first, s.put(member, 0))
	saved := func() int { return strings.Count(member.Log(), "saved snapshot to disk") }
	before := saved()
	eventually(t, "three raft snapshots", func() bool {
		s.await(first, s.put(member, 0))
		return saved() >= before+3
	})
}

// TestSlowFirstSnapshot writes while the first snapshot is on its way, as that of a large store is for minutes.
func TestSlowFirstSnapshot(t *testing.T) {
	t.Parallel()
	held, release := context.WithCancel(t.Context())
	var uploads atomic.Int32
	s := startGated(t, func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if r.Method == http.MethodPut && strings.Contains(r.URL.Path, ".db") {
			uploads.Add(1)
			<-held.Done()
		}
		server.ServeHTTP(w, r)
	})
	defer release()
	s.bootstrap(1, s.gate)
	eventually(t, "the upload of the snapshot", func() bool { return uploads.Load() > 0 })
	var values []string
	// The leader counts its files after each look at the location.
	eventually(t, "a look at the location beside the upload", func() bool {
		values = append(values, s.put(s.members[0], 0))
		return s.metric("keelson_snapshot_log_files") > 3
	})
	release()
	s.intervals(15)
	if n := uploads.Load(); n != 1 {
		t.Fatalf("%d snapshots were stored, and the log continues the first one", n)
	}
	s.await(s.after(nil), values...)
}

// TestShippingThroughElections loses one leader, stops the next, and then forces a new cluster.
func TestShippingThroughElections(t *testing.T) {
	t.Parallel()
	s := startShipping(t, 3, append(quickElections, "--snapshot-format=native")...)
	first := s.after(nil)
	var values []string
	for _, end := range []func(*harness.Server){(*harness.Server).Kill, (*harness.Server).Stop} {
		leader := s.leader()
		values = append(values, s.put(leader, 0))
		end(leader)
		values = append(values, s.put(s.leader(), 0))
		s.await(first, values...)
		leader.Restart()
	}
	s.quiet()
	survivor := s.leader()
	for _, m := range s.members {
		m.Kill()
	}
	survivor.WithArgs("--force-new-cluster", "--snapshot-log-interval=0").Restart()
	survivor.Kill()
	survivor.WithArgs("--force-new-cluster=false", "--snapshot-log-interval=100ms").Restart()
	eventually(t, "a forced cluster has a new timeline", func() bool { return s.after(nil).Timeline != first.Timeline })
	s.await(s.after(nil), s.put(survivor, 0))
	s.quiet()
}

// TestShippingAfterGap lets the archive lose files while the member runs, and the member lose the entries that follow.
func TestShippingAfterGap(t *testing.T) {
	t.Parallel()
	s := startShipping(t, 1)
	member := s.members[0]
	first := s.after(nil)
	s.await(first, s.put(member, 0))
	s.intervals(13)
	if err := os.RemoveAll(filepath.Join(s.dir, archive.LogFolder)); err != nil {
		t.Fatal(err)
	}
	second := s.after(first)
	s.await(second, s.put(member, 0))
	if gaps := s.metric("keelson_snapshot_log_gaps_total"); gaps != 1 {
		t.Errorf("%v gaps after files were removed", gaps)
	}

	member.Stop()
	member.WithArgs("--snapshot-log-interval=0", "--max-wals=1", "--snapshot-count=5").Restart()
	eventually(t, "the first segment is removed", func() bool {
		s.put(member, 1400<<10)
		left, err := filepath.Glob(filepath.Join(member.DataDir(), "member", "wal", "0000000000000000-*.wal"))
		return err == nil && len(left) == 0
	})
	member.Stop()
	member.WithArgs("--snapshot-log-interval=100ms").Restart()
	third := s.after(second)
	s.await(third, s.put(member, 0))
	if gaps := s.metric("keelson_snapshot_log_gaps_total"); gaps != 1 || third.Timeline != first.Timeline {
		t.Errorf("%v gaps after entries were lost; the timeline was %s and is %s", gaps, first.Timeline, third.Timeline)
	}
	if _, _, err := s.replay(second); err == nil {
		t.Error("the log is read across the gap")
	}
}

// TestShippingNoticesClones starts a copy of a member's directory: one that is behind the archive, and one beside its
// original.
func TestShippingNoticesClones(t *testing.T) {
	t.Parallel()
	for _, beside := range []bool{false, true} {
		t.Run(fmt.Sprint("beside=", beside), func(t *testing.T) {
			t.Parallel()
			s := startShipping(t, 1)
			member := s.members[0]
			first := s.after(nil)
			member.Stop()
			dir := filepath.Join(t.TempDir(), "clone")
			if err := os.CopyFS(dir, os.DirFS(member.DataDir())); err != nil {
				t.Fatal(err)
			}
			clone := harness.New(t, harness.Keelson, harness.Options{DataDir: dir, Args: s.args})
			s.members = append(s.members, clone)
			member.Restart()
			s.await(first, s.put(member, 0))
			if beside {
				// The clone writes unseen, as if both had listed the archive before either stored a file.
				hidden := filepath.Join(t.TempDir(), "hidden")
				clone.WithArgs("--snapshot-dir=" + hidden).Restart()
				eventually(t, "the clone stores a file", func() bool {
					files, _ := filepath.Glob(filepath.Join(hidden, archive.LogFolder, "*.log"))
					return len(files) > 0
				})
				clone.Stop()
				files, _ := filepath.Glob(filepath.Join(hidden, archive.LogFolder, "*"))
				for _, file := range files {
					if err := os.Rename(file, filepath.Join(s.dir, archive.LogFolder, filepath.Base(file))); err != nil {
						t.Fatal(err)
					}
				}
			} else {
				member.Stop()
				// A member that sees later writes in the location waits. So the location is down at its start.
				link := filepath.Join(t.TempDir(), "link")
				harness.WriteFile(t, link, nil)
				member = clone.WithArgs("--snapshot-dir=" + link)
				member.Restart()
				if err := errors.Join(os.Symlink(s.dir, link+".new"), os.Rename(link+".new", link)); err != nil {
					t.Fatal(err)
				}
			}
			next := s.after(first)
			if forks := s.metric("keelson_snapshot_log_forks_total"); forks != 1 || next.Timeline == first.Timeline {
				t.Errorf("%v forks; the timeline was %s and is %s", forks, first.Timeline, next.Timeline)
			}
			s.await(next, s.put(member, 0))
		})
	}
}

// TestShippingNoticesOldFork adds a file that contradicts one from before the newest snapshot. Only retention sees it.
func TestShippingNoticesOldFork(t *testing.T) {
	t.Parallel()
	s := startShipping(t, 1)
	member := s.members[0]
	first := s.after(nil)
	s.await(first, s.put(member, 0))
	f := *s.survey().Files.End()
	s.await(first, s.put(member, 0))
	member.Stop()
	member.WithArgs("--snapshot-log-bytes=1048576").Restart()
	s.put(member, 600<<10)
	s.put(member, 600<<10)
	second := s.after(first)
	s.await(second, s.put(member, 0))
	member.Stop()
	f.After.Hash[0]++
	harness.WriteFile(t, filepath.Join(s.dir, archive.LogFolder, f.Name()), nil)
	member.Restart()
	if next := s.after(second); next.Timeline == first.Timeline || s.metric("keelson_snapshot_log_forks_total") != 1 {
		t.Errorf("the timeline was %s and is %s", first.Timeline, next.Timeline)
	}
	eventually(t, "the number of files", func() bool { return s.metric("keelson_snapshot_log_files") > 3 })
}

// TestShippingBesideOthers begins a timeline in a cluster with an etcd, and with a keelson that has no backups.
func TestShippingBesideOthers(t *testing.T) {
	t.Parallel()
	s := newShipping(t)
	s.members = harness.StartMixed(t, []harness.Kind{harness.Keelson, harness.Etcd, harness.Keelson}, harness.Options{Args: quickElections}, nil)
	own := s.members[0]
	own.Stop()
	own.WithArgs(s.args...).Restart()
	status, err := own.Client(t).Status(t.Context(), own.Endpoint())
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "the member with the flag leads", func() bool {
		_, err := s.leader().Client(t).MoveLeader(t.Context(), status.Header.MemberId)
		return err == nil
	})
	first := s.after(nil)
	for _, m := range s.members {
		s.await(first, s.put(m, 0))
		if got, err := m.Client(t).Get(t.Context(), "key"); err != nil || got.Header.Revision != int64(s.puts)+1 {
			t.Errorf("%s after %d puts: %v, %v", m.Kind(), s.puts, got, err)
		}
	}
}

var outageMB = flag.Int("outage-mb", 1, "megabytes that are written while the S3 server is down; from 200 on, the leader must hold segments")

// TestShippingToS3 stops the S3 server for a while.
func TestShippingToS3(t *testing.T) {
	t.Parallel()
	storage := startStorage(t)
	credentials := filepath.Join(t.TempDir(), "credentials")
	storage.credentials(credentials, secret)
	location := storage.location(credentials)
	place, err := location.Open(t.Context(), clockwork.NewRealClock())
	if err != nil {
		t.Fatal(err)
	}
	member := harness.Start(t, harness.Keelson, harness.Options{Args: []string{
		"--snapshot-schedule=@every 24h", "--snapshot-log-interval=100ms", "--max-wals=1", "--snapshot-count=5",
		"--snapshot-s3-endpoint=" + location.S3.Endpoint, "--snapshot-s3-bucket=" + bucket, "--snapshot-s3-folder=" + folder,
		"--snapshot-s3-credentials-file=" + credentials,
	}})
	s := &shipping{fixture: &fixture{T: t, place: place, members: harness.Members{member}}}
	first := s.after(nil)
	s.intervals(1)
	storage.kill()
	var values []string
	for range *outageMB {
		values = append(values, s.put(member, 1<<20))
	}
	eventually(t, "a failure", func() bool { return s.metric(`keelson_snapshot_log_failures_total{reason="unreachable"}`) > 0 })
	storage.start()
	s.intervals(1)
	s.await(first, values...)
	s.quiet()
}

// TestShippingWhileLocationIsDown makes the directory unusable for a while, and then writes enough for a snapshot.
func TestShippingWhileLocationIsDown(t *testing.T) {
	t.Parallel()
	s := startShipping(t, 1, "--snapshot-log-bytes=1000000")
	member := s.members[0]
	first := s.after(nil)
	s.intervals(1)
	if err := os.Rename(s.dir, s.dir+".away"); err != nil {
		t.Fatal(err)
	}
	harness.WriteFile(t, s.dir, nil)
	value := s.put(member, 0)
	failures := func() float64 { return s.metric(`keelson_snapshot_log_failures_total{reason="other"}`) }
	eventually(t, "a failure", func() bool { return failures() > 1 })
	before := s.metric(complete)
	failed := failures()
	eventually(t, "more failures", func() bool { return failures() > failed+2 })
	if now := s.metric(complete); now != before {
		t.Errorf("the log counts as complete up to %f, and then %f", before, now)
	}
	eventually(t, "the place is back", func() bool { return os.RemoveAll(s.dir) == nil && os.Rename(s.dir+".away", s.dir) == nil })
	s.await(first, value)
	s.quiet()
	s.put(member, 1000000)
	if next := s.after(first); next.Timeline != first.Timeline {
		t.Errorf("the timeline was %s and is %s", first.Timeline, next.Timeline)
	}
}
