// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshots

import (
	"bytes"
	"encoding/json"
	"flag"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/test/harness"
)

var (
	faultLength = flag.Duration("length", 5*time.Second, "how long members and the S3 server are killed")
	loadRate    = flag.Int("rate", 100, "requests a second")
	restores    = flag.Int("revisions", 3, "how many random revisions are restored")
	logInterval = flag.Duration("interval", 2*time.Second, "the members' --snapshot-log-interval")
)

// busyCluster is a cluster of three members under load, which ships its WAL to an S3 server.
type busyCluster struct {
	*fixture
	s3          *storage
	credentials string
	client      *clientv3.Client
	load        *workload
}

func startBusy(t *testing.T, schedule, interval time.Duration) *busyCluster {
	t.Helper()
	s := &busyCluster{s3: startStorage(t), credentials: filepath.Join(t.TempDir(), "credentials")}
	s.s3.credentials(s.credentials, secret)
	place, err := s.s3.location(s.credentials).Open(t.Context(), clockwork.NewRealClock())
	must(t, err)
	s.fixture = &fixture{T: t, place: place, members: harness.StartMembers(t, harness.Keelson, 3, harness.Options{Args: []string{
		"--snapshot-s3-endpoint=http://" + harness.Address(s.s3.port), "--snapshot-s3-bucket=" + bucket, "--snapshot-s3-folder=" + folder,
		"--snapshot-s3-credentials-file=" + s.credentials, "--snapshot-schedule=@every " + schedule.Round(time.Second).String(),
		"--snapshot-log-interval=" + interval.String(), "--bcrypt-cost=4", harness.SnapshotEachMiB,
	}}, nil)}
	s.members.Age(t, s.s3.arguments(s.credentials)...)
	enableAuth(t, s.members[0].Client(t))
	s.client = rootClient(t, s.members.Endpoints()...)
	s.load = startWorkload(t, s.client, *loadRate)
	return s
}

// command returns a command of keelsonctl snapshot on the backup location.
func (s *busyCluster) command(verb string, args ...string) *exec.Cmd {
	args = slices.Concat([]string{"snapshot", verb}, s.s3.arguments(s.credentials), args)
	cmd := exec.CommandContext(s.Context(), harness.Build(s.T, harness.Keelsonctl), args...)
	cmd.Env = harness.CleanEnviron()
	return cmd
}

// asMember returns the flags that make a directory that of a server, as the only member of its cluster.
func asMember(m *harness.Server) []string {
	return []string{
		"--data-dir=" + m.DataDir(), "--name=" + m.Name(), "--initial-cluster=" + m.Name() + "=" + m.PeerURL(),
		"--initial-advertise-peer-urls=" + m.PeerURL(), "--output=json",
	}
}

// reached runs a command that makes a member, and returns the revision of the old cluster that the member has.
func reached(t *testing.T, cmd *exec.Cmd) int64 {
	t.Helper()
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, &stderr)
	}
	var result struct {
		Revision int64 `json:"snapshot_revision"`
	}
	must(t, json.Unmarshal(out, &result))
	return result.Revision
}

// killLeader kills the leader, and starts it again.
func (s *busyCluster) killLeader() {
	s.Helper()
	var leader *harness.Server
	eventually(s.T, "a member leads", func() bool {
		for _, m := range s.members {
			if status, err := s.client.Status(s.Context(), m.Endpoint()); err == nil && status.Leader == status.Header.MemberId {
				leader = m
			}
		}
		return leader != nil
	})
	leader.Kill()
	leader.Restart()
}

// runFor lets the load go on until a write has been acknowledged after the given time.
func (s *busyCluster) runFor(d time.Duration) {
	s.Helper()
	<-time.After(d) // the length of a phase is a part of the scenario
	seen := s.load.newest()
	eventually(s.T, "a write is acknowledged", func() bool { return s.load.newest() > seen })
}

// loseAll kills all members, deletes their directories, and returns the time of the loss.
func (s *busyCluster) loseAll() time.Time {
	s.Helper()
	lost := time.Now()
	for _, m := range s.members {
		m.Kill()
	}
	s.load.stop()
	for _, m := range s.members {
		must(s.T, os.RemoveAll(m.DataDir()))
	}
	return lost
}

// checkHash checks that a directory, on which no server has run, has the history that the live cluster had at a
// revision. HashKV depends on the last compaction, and the raised revision schedules one. That compaction has not
// begun, so the test can put the live cluster's in its place.
func checkHash(t *testing.T, dataDir string, want liveHash) {
	t.Helper()
	options := sqldb.Options{Path: datadir.New(dataDir, "").Store(), Clock: clockwork.NewRealClock()}
	must(t, sqldb.Amend(t.Context(), options, func(b *sqldb.Builder, _ *sqldb.State) error {
		b.Batch.Settings = append(b.Batch.Settings, sqldb.Setting{Name: sqldb.SettingCompactScheduled, Int: want.compacted})
		return nil
	}))
	store, err := sqlstore.Open(t.Context(), sqlstore.Options{DB: options, NoCompaction: true})
	must(t, err)
	got, err := store.HashKV(t.Context(), want.revision)
	must(t, err)
	must(t, store.Close(t.Context()))
	if got.Hash != want.hash {
		t.Errorf("the restored store has %+v, and the live cluster had %+v", got, want)
	}
}

// TestContinuousBackup checks what is left of a cluster whose leaders were killed under load, whose S3 server was away
// for a while, and which then lost all its directories. The long form is:
//
//	go test ./test/snapshots -run TestContinuousBackup -timeout 1h -v -length 10m -interval 5s -revisions 100
func TestContinuousBackup(t *testing.T) {
	t.Parallel()
	s := startBusy(t, *faultLength/2, *logInterval)
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	phase := func() time.Duration { return time.Duration(random.Int64N(int64(*faultLength / 10))) }
	kills := 0
	outages := 0
	for end := time.Now().Add(*faultLength); kills == 0 || time.Now().Before(end); kills++ {
		outage := kills%3 == 0
		s.runFor(phase())
		if outage {
			s.s3.kill()
			s.runFor(phase())
		}
		s.killLeader()
		if outage {
			s.runFor(phase())
			s.s3.start()
			outages++
		}
	}
	s.runFor(*logInterval * 5 / 2)
	lost := s.loseAll()
	t.Logf("%d leaders were killed, and the S3 server was stopped %d times", kills, outages)

	member := harness.New(t, harness.Keelson, harness.Options{})
	latest := reached(t, s.command("restore", append(asMember(member), "--at=latest")...))
	member.Restart()
	promised := lost.Add(-2 * *logInterval)
	s.load.checkHolds(t, rootClient(t, member.Endpoint()), latest, promised)
	member.Stop()

	// Not every revision up to the latest is promised: a snapshot may be newer than the last file of the log.
	hashes := slices.DeleteFunc(s.load.hashes, func(h liveHash) bool { return h.at.After(promised) })
	if len(hashes) < *restores {
		t.Fatalf("only %d revisions were hashed", len(hashes))
	}
	for _, i := range random.Perm(len(hashes))[:*restores] {
		must(t, os.RemoveAll(member.DataDir()))
		want := hashes[i]
		if got := reached(t, s.command("restore", append(asMember(member), "--at=rev:"+strconv.FormatInt(want.revision, 10))...)); got != want.revision {
			t.Errorf("revision %d was asked for, and %d was restored", want.revision, got)
		}
		checkHash(t, member.DataDir(), want)
	}
	t.Logf("%d of %d revisions were restored and compared", *restores, latest)
}
