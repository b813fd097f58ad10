// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package monitoring

import (
	"database/sql"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"
	_ "modernc.org/sqlite" // to read and to damage databases

	"keelson.io/keelson/test/forgetfs"
	"keelson.io/keelson/test/harness"
)

// trouble is a member whose certificate expires in an hour, whose snapshots fail, and whose log is on a slow disk.
type trouble struct {
	*harness.Server
	slowDisk bool // false if this machine can't mount one
}

// slowSync is the duration of a sync on the slow disk.
const slowSync = 150 * time.Millisecond

func startTrouble(t *testing.T, opts harness.Options) *trouble {
	t.Helper()
	m := &trouble{}
	disk := t.TempDir()
	if os.Geteuid() == 0 {
		slow, err := forgetfs.New(disk, 1, forgetfs.Options{SyncDelay: slowSync})
		if m.slowDisk = err == nil; m.slowDisk {
			t.Cleanup(func() { _ = slow.Close() }) // an error only means that it was unmounted before
		}
	}
	opts.Args = append(opts.Args, "--wal-dir="+filepath.Join(disk, "wal"), fmt.Sprintf("--quota-backend-bytes=%d", quotaBytes),
		"--snapshot-schedule=@daily", "--snapshot-s3-bucket=backups", "--snapshot-on-empty-start=found",
		"--snapshot-s3-endpoint=http://"+harness.Address(harness.FreePort(t))) // nobody listens there
	opts.Env = []string{"AWS_ACCESS_KEY_ID=keelson", "AWS_SECRET_ACCESS_KEY=keelson"}
	m.Server = harness.Start(t, harness.Keelson, opts)
	return m
}

// Sizes of the values that fill the quota.
const (
	quotaBytes = 24 << 20
	valueBytes = 512 << 10
)

// database opens a member's database. One connection is used, so that a transaction stays open between calls.
func database(t *testing.T, s *harness.Server) *sql.DB {
	t.Helper()
	db, err := sql.Open("sqlite", filepath.Join(s.DataDir(), "member/snap/keelson.db"))
	if err != nil {
		t.Fatal(err)
	}
	db.SetMaxOpenConns(1)
	t.Cleanup(func() { _ = db.Close() })
	return db
}

func execute(t *testing.T, db *sql.DB, statements ...string) {
	t.Helper()
	for _, s := range statements {
		if _, err := db.ExecContext(t.Context(), s); err != nil {
			t.Fatalf("%s: %v", s, err)
		}
	}
}

// begin gives the member its other faults: a process reads its database and does not end, and its quota is reached.
func (m *trouble) begin(t *testing.T) {
	t.Helper()
	execute(t, database(t, m.Server), "BEGIN", "SELECT count(*) FROM setting")
	client, value := m.Client(t), strings.Repeat("x", valueBytes)
	for i := range 2 * quotaBytes / valueBytes {
		if _, err := client.Put(t.Context(), fmt.Sprintf("/registry/secrets/default/large-%d", i), value); err != nil {
			if !strings.Contains(err.Error(), "database space exceeded") {
				t.Fatal(err)
			}
			return
		}
	}
	t.Fatal("the quota has no effect")
}

// testTrouble checks the alerts for the member with faults.
func (f *fixture) testTrouble(t *testing.T) {
	f.wantAlerts(t, troubleJob, "KeelsonCertificateExpires", "KeelsonBackupOverdue", "KeelsonWritesRefused", "KeelsonQuotaFillsUp",
		"KeelsonFileHeldOpen", "etcdDatabaseQuotaLowSpace")
	if f.trouble.slowDisk {
		f.wantAlerts(t, troubleJob, "KeelsonSyncSlow")
	} else {
		t.Log("without root and FUSE there is no slow disk")
	}

	// SQLite's writes fail as on a full disk: first those of new rows, then those that delete compacted rows.
	client := f.trouble.Client(t)
	f.trouble.limitLog(t, 0)
	response, err := client.Delete(t.Context(), "/registry/secrets/default/large-", clientv3.WithPrefix())
	if err != nil {
		t.Fatal(err)
	}
	f.wantAlerts(t, troubleJob, "KeelsonWriterBehind")
	f.trouble.limitLog(t, 1<<30)
	eventually(t, "the rows are written", func() bool { return !slices.Contains(f.firing(troubleJob, ""), "KeelsonWriterBehind") })
	f.trouble.limitLog(t, 64<<10)
	if _, err := client.Compact(t.Context(), response.Header.Revision); err != nil {
		t.Fatal(err)
	}
	f.wantAlerts(t, troubleJob, "KeelsonCompactionBehind")
}

// limitLog lets SQLite's -wal file grow by a number of bytes and no more. It does not shrink either, because a process
// reads the database. The member's other files are smaller.
func (m *trouble) limitLog(t *testing.T, more uint64) {
	t.Helper()
	wal, err := os.Stat(filepath.Join(m.DataDir(), "member/snap/keelson.db-wal"))
	if err != nil {
		t.Fatal(err)
	}
	limit := unix.Rlimit{Cur: uint64(wal.Size()) + more, Max: unix.RLIM_INFINITY}
	if err := unix.Prlimit(m.PID(), unix.RLIMIT_FSIZE, &limit, nil); err != nil {
		t.Fatal(err)
	}
}

// testMembers stops members and damages one, until there is no quorum.
func (f *fixture) testMembers(t *testing.T) {
	last := f.members[2]
	last.Stop()
	f.wantAlerts(t, job, "KeelsonQuorumAtRisk", "etcdMembersDown")

	// The other members compact meanwhile: the leader compares the hashes of compactions.
	execute(t, database(t, last), "UPDATE stored SET value = CAST('damaged' AS BLOB), checksum = NULL WHERE key = CAST('"+kinds[5].key(0)+"' AS BLOB)",
		"DELETE FROM setting WHERE name = 'content_sum'")
	client := f.members[0].Client(t)
	response, err := client.Put(t.Context(), "/registry/pods/default/new", "x")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := client.Compact(t.Context(), response.Header.Revision, clientv3.WithCompactPhysical()); err != nil {
		t.Fatal(err)
	}
	// A member that finds a difference at its start does not serve. So nobody answers it until it has stopped asking.
	// With backups that are ahead of it, it would wait for an answer.
	f.members[0].Signal(syscall.SIGSTOP)
	f.members[1].Signal(syscall.SIGSTOP)
	earlier := len(last.Log())
	last.WithArgs("--snapshot-schedule=", "--snapshot-dir=", "--snapshot-log-interval=0").Run()
	eventually(t, "a start without the check", func() bool { return strings.Contains(last.Log()[earlier:], "skipped the initial corruption check") })
	f.members[0].Signal(syscall.SIGCONT)
	f.members[1].Signal(syscall.SIGCONT)
	// The member may never be healthy: the alarm can come first.
	f.wantAlerts(t, job, "KeelsonMembersDiffer")

	f.members[1].Kill()
	last.Kill()
	f.wantAlerts(t, job, "KeelsonQuorumLost", "etcdNoLeader", "etcdInsufficientMembers")
}

// metricName finds the metrics of etcd, and of its libraries, in an expression.
var metricName = regexp.MustCompile(`\b(?:etcd|grpc_server|process|os|go)_[a-z_]+\b`)

// testMixin checks that each metric of etcd's alerts and dashboard has been seen. Some exist only after a failure.
func (f *fixture) testMixin(t *testing.T) {
	used := map[string]bool{}
	for _, group := range f.mixin.alerts.Groups {
		for _, rule := range group.Rules {
			for _, name := range metricName.FindAllString(rule["expr"].(string), -1) {
				used[name] = true
			}
		}
	}
	for _, query := range f.mixin.queries {
		f.query(strings.NewReplacer("$cluster", job, "$__rate_interval", rateOver).Replace(query.Expr)) // must be valid
		for _, name := range metricName.FindAllString(query.Expr, -1) {
			used[name] = true
		}
	}
	if len(used) < 15 {
		t.Errorf("the mixin uses only %v", slices.Sorted(maps.Keys(used)))
	}
	for name := range used {
		if len(f.query("count(last_over_time("+name+`{job="`+job+`"}[1h]))`)) == 0 {
			t.Errorf("etcd's mixin uses %s, which no member exports", name)
		}
	}
}
