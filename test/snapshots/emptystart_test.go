// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshots

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/test/agekey"
	"keelson.io/keelson/test/harness"
)

// lostCluster is a cluster whose members are stopped and have no data. Only its WAL archive has the key "kept". Its
// only snapshot is empty, unless the members have the flag harness.SnapshotEachMiB: the cluster is then aged.
type lostCluster struct {
	*testing.T
	members  harness.Members
	place    string
	revision int64
}

func lose(t *testing.T, n int, args ...string) *lostCluster {
	t.Parallel()
	l := &lostCluster{T: t, place: t.TempDir()}
	args = append(args, "--snapshot-schedule=@every 1h", "--snapshot-log-interval=100ms", "--snapshot-dir="+l.place)
	l.members = harness.StartMembers(t, harness.Keelson, n, harness.Options{Args: args}, nil)
	reaches := func() bool {
		out, _ := l.ctl("ls", l.place, "-o", "json")
		var listed []struct {
			To walarchive.Edge `json:"restorable_to"`
		}
		return json.Unmarshal([]byte(out), &listed) == nil && len(listed) > 0 && listed[0].To.Revision >= max(l.revision, 1)
	}
	eventually(t, "the first snapshot", reaches)
	if slices.Contains(args, harness.SnapshotEachMiB) {
		l.members.Age(t, l.place)
	}
	put, err := l.members[0].Client(t).Put(t.Context(), "kept", "yes")
	l.check(err)
	l.revision = put.Header.Revision
	eventually(t, "the write in the log", reaches)
	for _, m := range l.members {
		m.Kill()
		l.check(os.RemoveAll(m.DataDir()))
	}
	return l
}

func (l *lostCluster) check(err error) {
	l.Helper()
	if err != nil {
		l.Fatal(err)
	}
}

// ctl runs keelsonctl snapshot.
func (l *lostCluster) ctl(args ...string) (string, error) {
	out, err := exec.CommandContext(l.Context(), harness.Build(l, harness.Keelsonctl), append([]string{"snapshot"}, args...)...).CombinedOutput()
	return string(out), err
}

func (l *lostCluster) wantCtl(succeeds bool, text string, args ...string) {
	l.Helper()
	if out, err := l.ctl(args...); (err == nil) != succeeds || !strings.Contains(out, text) {
		l.Fatalf("%q should say %q: %v\n%s", args, text, err, out)
	}
}

// wantRefusal starts a member, which must end and leave no log.
func (l *lostCluster) wantRefusal(m *harness.Server, text string) {
	l.Helper()
	before := len(m.Log())
	m.Run()
	select {
	case <-m.Exited():
	case <-time.After(time.Minute):
	}
	l.wantRefused(m, before, text)
}

// wantRefused checks how a member has ended, by its server log from the offset before on.
func (l *lostCluster) wantRefused(m *harness.Server, before int, text string) {
	l.Helper()
	m.Expect(1)
	if _, err := os.Stat(filepath.Join(m.DataDir(), "member", "wal")); !errors.Is(err, os.ErrNotExist) || !strings.Contains(m.Log()[before:], text) {
		l.Fatalf("want %q and no log: %v\n%s", text, err, m.Log()[before:])
	}
}

func (l *lostCluster) wantKept(m *harness.Server) {
	l.Helper()
	m.WaitReady()
	client := m.Client(l)
	eventually(l.T, "the key on "+m.Name(), func() bool {
		got, err := client.Get(l.Context(), "kept") // a learner answers with an error
		if err != nil {
			return false
		}
		if got.Count != 1 || got.Header.Revision <= l.revision {
			l.Fatalf("%s has %v", m.Name(), got)
		}
		return true
	})
}

func awaitLine(t *testing.T, m *harness.Server, text string) {
	t.Helper()
	eventually(t, text, func() bool { return strings.Contains(m.Log(), text) })
}

// TestOnlyMemberRestoresItself loses an encrypted member twice. The second backups have another cluster id.
func TestOnlyMemberRestoresItself(t *testing.T) {
	key, err := agekey.Generate()
	if err != nil {
		t.Fatal(err)
	}
	l := lose(t, 1, "--snapshot-encrypt-to="+key.Recipient().String(), harness.SnapshotEachMiB)
	keyFile := filepath.Join(t.TempDir(), "key")
	harness.WriteFile(t, keyFile, []byte(key.String()))
	l.wantCtl(true, "pass --identity", "verify", l.place, "--log")
	l.wantCtl(true, "The WAL archive is intact", "verify", l.place, "--log", "--identity", keyFile)

	m := l.members[0]
	l.wantRefusal(m, "--data-dir "+m.DataDir()+" --identity KEY_FILE --at latest")
	l.wantRefusal(m.WithArgs(restoresItself), "encrypted")
	l.check(os.MkdirAll(filepath.Join(m.DataDir(), "unfinished", "member"), 0o700)) // of a killed restore
	m.WithArgs("--snapshot-restore-identity=" + keyFile).Run()
	l.wantKept(m)

	put, err := m.Client(t).Put(t.Context(), "kept", "again")
	l.check(err)
	l.revision = put.Header.Revision
	eventually(t, "the second timeline", func() bool {
		out, _ := l.ctl("ls", l.place, "--log")
		return strings.Count(out, "restorable") == 2
	})
	m.Stop()
	l.check(os.RemoveAll(m.DataDir()))
	m.WithArgs("--auto-join").Run()
	l.wantKept(m)
}

// TestYoungMemberRestoresItself has all its data in the log.
func TestYoungMemberRestoresItself(t *testing.T) {
	l := lose(t, 1)
	l.members[0].WithArgs(restoresItself).Run()
	l.wantKept(l.members[0])
}

const restoresItself = "--snapshot-on-empty-start=restore"

// awaitMissingDir starts a member, and returns when it waits for its backup directory.
func awaitMissingDir(t *testing.T, m *harness.Server) {
	t.Helper()
	const advice = "Mount the file system"
	before := strings.Count(m.Log(), advice)
	m.Run()
	eventually(t, "the advice to mount the directory", func() bool { return strings.Count(m.Log(), advice) > before })
}

// TestBackupsMountedLate starts a member twice before its backup directory appears.
func TestBackupsMountedLate(t *testing.T) {
	l := lose(t, 1)
	late := filepath.Join(t.TempDir(), "backups")
	m := l.members[0].WithArgs(restoresItself, "--snapshot-dir="+late)
	awaitMissingDir(t, m)
	m.Kill()
	awaitMissingDir(t, m.WithArgs("--auto-join"))
	l.check(os.Symlink(l.place, late)) // fails if the member has created the directory
	l.wantKept(m)
}

// TestNewClusterWithoutBackupDir has the ways in which a new cluster starts although its member would restore itself.
func TestNewClusterWithoutBackupDir(t *testing.T) {
	t.Parallel()
	args := func(dir string) []string {
		return []string{restoresItself, "--snapshot-schedule=@hourly", "--snapshot-dir=" + dir}
	}
	harness.Start(t, harness.Keelson, harness.Options{Args: args(t.TempDir())})
	harness.Start(t, harness.Keelson, harness.Options{
		Args: args(filepath.Join(t.TempDir(), "namespace", "release")),
		Env:  []string{"ETCD_SNAPSHOT_CREATE_DIR=true"}, // as in the chart
	})

	dir := filepath.Join(t.TempDir(), "backups")
	m := harness.New(t, harness.Keelson, harness.Options{Args: args(dir)})
	awaitMissingDir(t, m)
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	m.WaitReady()
}

// TestJoinWithoutBackupDir has a member whose backup directory is missing rejoin, and then restart with its data.
func TestJoinWithoutBackupDir(t *testing.T) {
	t.Parallel()
	args := []string{"--auto-join", restoresItself, "--snapshot-schedule=@hourly", "--snapshot-log-interval=1s", "--snapshot-dir=" + t.TempDir()}
	m := harness.StartMembers(t, harness.Keelson, 3, harness.Options{Args: args}, nil)[2]
	m.Stop()
	if err := os.RemoveAll(m.DataDir()); err != nil {
		t.Fatal(err)
	}
	m.WithArgs("--snapshot-dir=" + filepath.Join(t.TempDir(), "missing")).Run()
	awaitLine(t, m, "this member was promoted")
	m.Stop()
	m.WithArgs("--snapshot-dir=" + filepath.Join(t.TempDir(), "missing")).Restart()
}

// TestMemberWithOnlySnapshots loses the disk of a member that has no WAL archive, and restores the member.
func TestMemberWithOnlySnapshots(t *testing.T) {
	t.Parallel()
	l := &lostCluster{T: t, place: filepath.Join(t.TempDir(), "backups")}
	f := start(t, 1, archive.Location{Dir: l.place}, "--snapshot-dir="+l.place)
	m := f.members[0]
	put, err := m.Client(t).Put(t.Context(), "kept", "yes")
	l.check(err)
	l.revision = put.Header.Revision
	eventually(t, "a snapshot with the key", func() bool {
		newest := f.newest()
		return newest != nil && newest.Revision == l.revision
	})
	m.Stop()
	l.check(os.RemoveAll(m.DataDir()))
	l.wantRefusal(m, "its backup location has backups")
	l.wantRefusal(m, "--data-dir "+m.DataDir()+" --at latest --alone")
	l.wantCtl(true, "", "restore", l.place, "--name", m.Name(), "--initial-advertise-peer-urls", m.PeerURL(),
		"--data-dir", m.DataDir(), "--at", "latest", "--alone")
	m.Run()
	l.wantKept(m)
}

// TestBootstrapOnPurpose also has a backup location that can't be listed.
func TestBootstrapOnPurpose(t *testing.T) {
	l := lose(t, 1)
	m := l.members[0]
	found := []string{"--snapshot-schedule=@every 1h", "--snapshot-dir=" + l.place, "--snapshot-on-empty-start=found"}
	for _, args := range [][]string{found, append(found, "--snapshot-log-interval=1s")} {
		before := len(m.Log())
		m.ReplaceArgs(args...).Restart()
		if m.Kill(); !strings.Contains(m.Log()[before:], "bootstrapping an empty cluster, although") {
			t.Errorf("no warning with %q", args)
		}
		l.check(os.RemoveAll(m.DataDir()))
	}
	broken := filepath.Join(t.TempDir(), "file")
	harness.WriteFile(t, broken, nil)
	m.ReplaceArgs(found[0], "--snapshot-dir="+broken).Run()
	awaitLine(t, m, "cannot confirm that the cluster is new")
	l.check(os.Remove(broken))
	m.WaitReady()
}

// TestEmptyMembersJoinTheRestoredOne starts three empty members, of which none may bootstrap or restore.
func TestEmptyMembersJoinTheRestoredOne(t *testing.T) {
	l := lose(t, 3, "--auto-join", restoresItself)
	for _, m := range l.members {
		m.Run()
	}
	for _, m := range l.members {
		awaitLine(t, m, "its backup location has backups")
	}
	first := l.members[0]
	first.Stop()
	l.wantCtl(true, "", "restore", l.place, "--at", "latest", "--alone", "--name", first.Name(), "--data-dir", first.DataDir())
	first.Run()
	for _, m := range l.members {
		l.wantKept(m)
	}
}

// TestLateInitialMemberFollows starts an initial member after the others have backed up their new cluster.
func TestLateInitialMemberFollows(t *testing.T) {
	l := lose(t, 3)
	for _, m := range l.members[:2] {
		m.Run()
		awaitLine(t, m, "add any other members with etcdctl member add")
	}
	kill(l.members[:2]...)

	l.place = t.TempDir()
	for _, m := range l.members[:2] {
		m.WithArgs("--snapshot-dir=" + l.place).Run()
	}
	l.members[0].WaitReady()
	_, err := l.members[0].Client(t).Put(t.Context(), "kept", "anew")
	l.check(err)
	eventually(t, "the write in the log", func() bool {
		out, _ := l.ctl("ls", l.place, "--log")
		return strings.Contains(out, "-2 ")
	})
	l.revision = 0
	l.members[2].WithArgs("--snapshot-dir=" + l.place).Run()
	l.wantKept(l.members[2])
}

// TestCommandsOnCorruptArchive corrupts the last file of a WAL archive, and then drops the archive.
func TestCommandsOnCorruptArchive(t *testing.T) {
	l := lose(t, 1)
	files, err := filepath.Glob(filepath.Join(l.place, "log", "[0-9a-f]*"))
	l.check(err)
	last := files[len(files)-1]
	f, _ := walarchive.ParseName(filepath.Base(last))
	l.wantCtl(true, "no snapshot to remove", "prune", l.place, "--keep=1", "--keep-log=1h")
	l.check(os.Truncate(last, 10))
	l.wantCtl(false, "corrupt", "verify", l.place, "--log")

	f.Before.Index, f.After.Index = f.Last()+5, f.Last()+6
	harness.WriteFile(t, filepath.Join(l.place, "log", f.Name()), nil)
	l.wantCtl(true, "has a gap", "ls", l.place)
	l.wantCtl(false, "has a gap", "verify", l.place, "--log")

	l.wantCtl(false, "has no WAL archive of the timeline", "prune", l.place, "--drop-log=1")
	l.wantCtl(true, "would remove", "prune", l.place, "--drop-log="+f.After.Timeline.String(), "--dry-run")
	l.wantCtl(true, "removed", "prune", l.place, "--drop-log="+f.After.Timeline.String())
	l.wantCtl(false, "has no WAL archive", "verify", l.place, "--log")
}
