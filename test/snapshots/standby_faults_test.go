// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshots

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/test/forgetfs"
	"keelson.io/keelson/test/harness"
)

// primary is one member that ships its WAL to a directory.
type primary struct {
	*testing.T
	dir    string
	member *harness.Server
	client *clientv3.Client
}

func startPrimary(t *testing.T, flags ...string) *primary {
	t.Parallel()
	s := &primary{T: t, dir: t.TempDir()}
	s.member = harness.Start(t, harness.Keelson, harness.Options{Args: append(flags,
		"--snapshot-dir="+s.dir, "--snapshot-schedule=@every 1h", "--snapshot-log-interval="+shortInterval, harness.SnapshotEachMiB,
	)})
	harness.Members{s.member}.Age(t, s.dir)
	s.client = s.member.Client(t)
	s.write("first")
	return s
}

const shortInterval = "200ms"

func (s *primary) command(verb string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(s.Context(), harness.Build(s.T, harness.Keelsonctl), append([]string{"snapshot", verb, s.dir}, args...)...)
	cmd.Env = harness.CleanEnviron()
	return cmd
}

func (s *primary) follow(dataDir string, args ...string) *follower {
	return startFollower(s.T, s.command, dataDir, append(args, "--poll-interval=100ms")...)
}

// put writes a key, and returns the revision.
func (s *primary) put(key string) int64 {
	s.Helper()
	put, err := s.client.Put(s.Context(), key, strings.Repeat(key, 100))
	must(s.T, err)
	return put.Header.Revision
}

// write is put, and waits until the backup location has the write.
func (s *primary) write(key string) int64 {
	s.Helper()
	revision := s.put(key)
	place, err := archive.Location{Dir: s.dir}.Open(s.Context(), clockwork.NewRealClock())
	must(s.T, err)
	eventually(s.T, "the write is shipped", func() bool {
		contents, err := walarchive.Survey(s.Context(), place)
		must(s.T, err)
		periods := contents.Periods()
		return len(periods) > 0 && periods[len(periods)-1].To().Revision >= revision
	})
	return revision
}

// hash returns the hash of the newest revision.
func (s *primary) hash() liveHash {
	s.Helper()
	h, err := s.client.HashKV(s.Context(), s.member.Endpoint(), 0)
	must(s.T, err)
	return liveHash{time.Now(), h.Header.Revision, h.CompactRevision, h.Hash}
}

// TestStandbyStartsNoServer checks that neither keelson nor etcd bootstraps a cluster in a standby, and that other
// commands leave it alone.
func TestStandbyStartsNoServer(t *testing.T) {
	s := startPrimary(t)
	dir := filepath.Join(t.TempDir(), "data")
	f := s.follow(dir, "--max-lag=1s")
	before := f.await("stalled", 2)
	refused(t, s.command("restore", "--follow", "--data-dir="+dir), "another follower is already running")
	refused(t, s.command("restore", "--follow", "--data-dir="+s.member.DataDir()), "already contains a member")
	refused(t, s.command("promote", "--data-dir="+s.member.DataDir()), "is not a standby")
	refused(t, s.command("restore", "--at=latest", "--data-dir="+dir), "is a standby")
	f.kill()
	for kind, cause := range map[harness.Kind]string{harness.Keelson: "snapshot promote", harness.Etcd: "not a directory"} {
		server := harness.New(t, kind, harness.Options{DataDir: dir})
		server.Run()
		<-server.Exited()
		server.Expect(1)
		if !strings.Contains(server.Log(), cause) {
			t.Errorf("%s does not say %q", kind, cause)
		}
	}
	f.start()
	if after := f.await("stalled", before.Revision); after.Lag < before.Lag {
		t.Errorf("a restart has lowered the lag from %v to %v", before.Lag, after.Lag)
	}
	response, err := http.Get("http://" + f.address + "/metrics")
	must(t, err)
	text, err := io.ReadAll(response.Body)
	must(t, err)
	must(t, response.Body.Close())
	if !strings.Contains(string(text), `keelson_standby_condition{condition="stalled"} 1`) || !strings.Contains(string(text), "keelson_standby_lag_seconds ") {
		t.Errorf("the metrics are:\n%s", text)
	}
}

// TestStandbyAtGap checks that a standby keeps its state at a gap, and goes on from a newer snapshot.
func TestStandbyAtGap(t *testing.T) {
	s := startPrimary(t)
	member := harness.New(t, harness.Keelson, harness.Options{})
	f := s.follow(member.DataDir())
	before := f.await("following", s.write("before"))
	f.kill()
	s.write("in the gap")
	lost, err := filepath.Glob(filepath.Join(s.dir, archive.LogFolder, "*"))
	must(t, err)
	s.write("after")
	for _, path := range lost {
		must(t, os.Remove(path))
	}
	s.member.Stop()
	f.start()
	if at := f.await("gap", 0); at.Revision != before.Revision {
		t.Errorf("the standby was at %+v, and is at %+v", before, at)
	}
	refused(t, s.command("promote", asMember(member)...), "the standby cannot apply")

	s.member.WithArgs("--snapshot-schedule=@every 1s").Restart()
	f.await("following", s.put("after a snapshot"))
	want := s.hash()
	s.member.Stop()
	if stores, _ := filepath.Glob(filepath.Join(member.DataDir(), "standby", "store-*")); len(stores) != 1 {
		t.Errorf("the standby keeps %v", stores)
	}
	must(t, os.RemoveAll(s.dir)) // the backup location is lost, too
	reached(t, s.command("promote", asMember(member)...))
	checkHash(t, member.DataDir(), want)
}

// TestStandbyAtNewTimeline checks that a standby follows into a restored cluster, unless the operator has named its
// timeline.
func TestStandbyAtNewTimeline(t *testing.T) {
	s := startPrimary(t)
	member := harness.New(t, harness.Keelson, harness.Options{})
	free := s.follow(t.TempDir())
	before := free.await("following", s.write("before"))
	pinned := s.follow(member.DataDir(), "--timeline="+before.Timeline)
	pinned.await("following", before.Revision)
	s.member.Stop()
	must(t, os.RemoveAll(s.member.DataDir()))
	reached(t, s.command("restore", append(asMember(s.member), "--at=latest")...))
	s.member.Restart()
	revision := s.write("after")
	free.await("following", revision)
	s.follow(t.TempDir()).await("following", revision)
	if at := pinned.await("superseded", 0); at.Revision != before.Revision || at.Timeline != before.Timeline {
		t.Errorf("the standby was at %+v, and is at %+v", before, at)
	}
	refused(t, s.command("promote", asMember(member)...), "has replaced the standby")
	refused(t, s.command("restore", "--follow", "--data-dir="+t.TempDir(), "--timeline=abc"), "must select the timeline")
}

// TestStandbyErasesSecrets deletes and compacts Secrets that are larger than a page.
func TestStandbyErasesSecrets(t *testing.T) {
	s := startPrimary(t, harness.KeepNoSecrets)
	dir := t.TempDir()
	plain := "PLAINTEXT"
	f := s.follow(dir)
	has := func() bool {
		files, _ := filepath.Glob(filepath.Join(dir, "standby", "*", "member", "snap", "*"))
		return slices.ContainsFunc(files, func(path string) bool {
			data, _ := os.ReadFile(path) // the file may be gone
			return bytes.Contains(data, []byte(plain))
		})
	}
	for i := range 5 {
		_, err := s.client.Put(t.Context(), fmt.Sprint("/registry/secrets/shop/", i), strings.Repeat(fmt.Sprint(plain, i), 10_000))
		must(t, err)
	}
	eventually(t, "the standby has the Secrets", has)
	_, err := s.client.Delete(t.Context(), "/registry/secrets/", clientv3.WithPrefix())
	must(t, err)
	for range 2 {
		_, err = s.client.Compact(t.Context(), s.put("next"))
		must(t, err)
	}
	f.await("following", s.put("last"))
	eventually(t, "the standby has erased them", func() bool { return !has() })
}

// TestStandbyAtFork checks that a standby stops for good at the files of a cloned machine.
func TestStandbyAtFork(t *testing.T) {
	s := startPrimary(t)
	s.member.Stop()
	data := t.TempDir()
	place := t.TempDir()
	must(t, os.CopyFS(data, os.DirFS(s.member.DataDir())))
	must(t, os.CopyFS(place, os.DirFS(s.dir)))
	clone := &primary{T: t, dir: place, member: harness.Start(t, harness.Keelson, harness.Options{DataDir: data, Args: []string{
		"--snapshot-dir=" + place, "--snapshot-schedule=@every 1h", "--snapshot-log-interval=" + shortInterval,
	}})}
	clone.client = clone.member.Client(t)
	for i := range 20 {
		clone.put(fmt.Sprint("of the clone ", i))
	}
	s.member.Restart()
	member := harness.New(t, harness.Keelson, harness.Options{})
	f := s.follow(member.DataDir())
	before := f.await("following", s.write("of the original"))
	want := s.hash()
	clone.write("last")
	clone.member.Stop()
	s.member.Stop()
	files, err := filepath.Glob(filepath.Join(place, archive.LogFolder, "*"))
	must(t, err)
	for _, path := range files {
		must(t, os.Rename(path, filepath.Join(s.dir, archive.LogFolder, filepath.Base(path))))
	}
	f.await("forked", 0)
	f.kill()
	must(t, os.RemoveAll(filepath.Join(s.dir, archive.LogFolder)))
	f.start()
	if at := f.await("forked", 0); at.Revision != before.Revision {
		t.Errorf("the standby was at %+v, and is at %+v", before, at)
	}
	refused(t, s.command("promote", asMember(member)...), "data may be wrong")
	reached(t, s.command("promote", append(asMember(member), "--force")...))
	checkHash(t, member.DataDir(), want)
}

// TestStandbyPowerCuts checks that neither a follower nor a promotion loses the store when the power fails.
func TestStandbyPowerCuts(t *testing.T) {
	s := startPrimary(t)
	mount := t.TempDir()
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	options := forgetfs.Options{Names: forgetfs.Unordered, SyncDelay: time.Millisecond}
	disk := forgetfs.Mount(t, mount, options)
	member := harness.New(t, harness.Keelson, harness.Options{DataDir: filepath.Join(mount, "data")})
	cut := func(process *exec.Cmd, after time.Duration) {
		<-time.After(after)
		disk.Off()
		_ = process.Process.Signal(syscall.SIGKILL) // it may have ended
		_ = process.Wait()
		must(t, disk.Cut(options))
	}
	load := startWorkload(t, s.client, *loadRate)
	f := s.follow(member.DataDir())
	for end := time.Now().Add(*faultLength / 2); time.Now().Before(end); f.start() {
		cut(f.process, time.Duration(random.Int64N(int64(500*time.Millisecond))))
	}
	load.stop()
	leases, err := s.client.Leases(t.Context())
	must(t, err)
	for _, lease := range leases.Leases {
		_, _ = s.client.Revoke(t.Context(), lease.ID) // it may have expired, which would write after the hash
	}
	f.await("following", s.put("last"))
	want := s.hash()
	s.member.Stop()
	cut(f.process, 0)

	flags := append(asMember(member), "--force")
	for after := 20 * time.Millisecond; ; after += after / 4 {
		promotion := s.command("promote", flags...)
		must(t, promotion.Start())
		if cut(promotion, after); promotion.ProcessState.Success() {
			break
		} else if after > 10*time.Second {
			break // the next command tells the error
		}
	}
	if got := reached(t, s.command("promote", flags...)); got != want.revision {
		t.Errorf("the member has revision %d of %d", got, want.revision)
	}
	member.Restart()
	all, err := member.Client(t).Get(t.Context(), "last")
	if must(t, err); all.Count != 1 || all.Header.Revision <= want.revision {
		t.Errorf("the member answers %v", all)
	}
	member.Stop()
}
