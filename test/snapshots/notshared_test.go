// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshots

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/test/harness"
)

// markNotShared leaves the note of a follower at a revision in a backup directory.
func markNotShared(t *testing.T, dir string, revision int64) {
	t.Helper()
	place, err := archive.Location{Dir: dir}.Open(t.Context(), clockwork.NewRealClock())
	must(t, err)
	must(t, catalog.Lag{Member: "n1", Leader: "n2", Time: time.Now(), Revision: revision}.Store(t.Context(), place))
}

func keelsonctl(t *testing.T, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), harness.Build(t, harness.Keelsonctl), args...)
	cmd.Env = harness.CleanEnviron()
	return cmd
}

// output runs a command that must succeed.
func output(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return string(out)
}

// TestLocationThatIsNotShared tries each command that could pass stale backups off as the latest, and then the way that
// its refusal names.
func TestLocationThatIsNotShared(t *testing.T) {
	const cause = "do not share this backup location"
	s := startPrimary(t)
	standby := harness.New(t, harness.Keelson, harness.Options{})
	f := s.follow(standby.DataDir())
	last := s.write("last")
	f.await("following", last)
	s.member.Stop()
	markNotShared(t, s.dir, last+1000)
	latest := filepath.Join(s.dir, archive.LatestName)

	refused(t, s.command("rehearse"), cause)
	refused(t, keelsonctl(t, "snapshot", "restore", latest, "--dry-run"), cause)
	refused(t, keelsonctl(t, "snapshot", "status", latest), "pass its name instead of latest")
	if out := output(t, s.command("ls")); !strings.Contains(out, cause) {
		t.Errorf("the list has no warning:\n%s", out)
	}

	refusal, err := s.command("restore", "--at=latest", "--dry-run").CombinedOutput()
	offered := regexp.MustCompile(`--timeline \w+ --at entry:\d+`).Find(refusal)
	if err == nil || offered == nil {
		t.Fatalf("the restore ends with %v:\n%s", err, refusal)
	}
	output(t, s.command("restore", append(strings.Fields(string(offered)), "--dry-run")...))

	refused(t, s.command("promote", asMember(standby)...), cause)
	output(t, s.command("promote", append(asMember(standby), "--force")...))
}

func TestRecoverInALocationThatIsNotShared(t *testing.T) {
	t.Parallel()
	both := harness.StartMembers(t, harness.Keelson, 2, harness.Options{}, nil)
	put, err := both[0].Client(t).Put(t.Context(), "key", "value")
	must(t, err)
	both[0].Kill()
	both[1].Kill()
	dir := t.TempDir()
	recovery := func(flags ...string) *exec.Cmd {
		return keelsonctl(t, append([]string{"recover", dir, "--data-dir", both[0].DataDir()}, flags...)...)
	}
	markNotShared(t, dir, put.Header.Revision+1000)
	refused(t, recovery(), "again with --lose-stored-writes")
	output(t, recovery("--lose-stored-writes", "--dry-run"))
	markNotShared(t, dir, put.Header.Revision) // as the member itself would
	output(t, recovery())
}

func TestEmptyMemberInALocationThatIsNotShared(t *testing.T) {
	l := lose(t, 1)
	m := l.members[0].WithArgs("--snapshot-on-empty-start=restore")
	markNotShared(t, l.place, l.revision+50)
	l.wantRefusal(m, "do not share this backup location")

	must(t, os.RemoveAll(l.place)) // as on a node whose member has never led
	markNotShared(t, l.place, l.revision+50)
	l.wantRefusal(m, "not-shared.json")
}
