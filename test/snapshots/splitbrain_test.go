// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshots

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/etcdapi/peerapi"
	starts "keelson.io/keelson/server/start"
	"keelson.io/keelson/test/harness"
)

// tells returns what a member says at its peer URL, or nothing.
func (s *archivingCluster) tells(m *harness.Server) starts.Process {
	p, _ := starts.Ask(s.Context(), peerapi.NewClient(nil), m.PeerURL()) // it may not listen yet
	return p
}

// awaitGoneOn waits until members have the record that their cluster has gone on beside another one.
func (s *archivingCluster) awaitGoneOn(members ...*harness.Server) {
	for _, m := range members {
		eventually(s.T, m.Name()+" has gone on", func() bool { return len(s.tells(m).Beside) > 0 })
	}
}

// follow stops a member, and gives a shell the command of its advice that begins with some words.
func (s *archivingCluster) follow(m *harness.Server, reason starts.Reason, words string) {
	s.Helper()
	command := regexp.MustCompile(`(keelsonctl ` + words + ` .*?)\. Then`).FindStringSubmatch(reason.Advice)
	if command == nil {
		s.Fatalf("the advice lacks %q: %+v", words, reason)
	}
	m.Stop()
	cmd := exec.CommandContext(s.Context(), "sh", "-c", command[1])
	cmd.Env = append(harness.CleanEnviron(), "PATH="+filepath.Dir(harness.Build(s, harness.Keelsonctl)))
	s.mustRun(cmd, "")
}

// wantLatest checks that "latest" is the write that was stored last.
func (s *archivingCluster) wantLatest() {
	s.Helper()
	s.wantCtl(true, fmt.Sprintf("of revision %d ", s.revision), "restore", s.place, "--at=latest", "--dry-run", "--clone")
}

// TestOldMembersWait boots two old members after a restore. They know of it by the location alone, and by a peer alone.
func TestOldMembersWait(t *testing.T) {
	s := startArchivingCluster(t, 3, "--auto-join")
	first, old := s.members[0], s.members[1:]
	kill(s.members...)
	s.restoreAlone(first)
	first.Restart()
	s.store(first)
	first.Stop()
	for _, m := range old {
		m.Run()
		s.waits(m, "has the backups of")
	}
	kill(old...)

	first.Restart()
	for _, m := range old {
		m.WithArgs("--snapshot-dir=" + t.TempDir()).Run()
		s.waits(m, first.PeerURL())
	}
	kill(s.members...) // they must not take its restart for its end
	for _, m := range old {
		m.Run()
		s.waits(m, "no longer answers")
	}
	kill(old...)

	first.Restart()
	s.wipe(old[0])
	old[0].WithArgs("--snapshot-dir=" + s.place).Run()
	s.revision--
	s.wantKept(old[0])
}

// TestUndoRestore puts an old directory back, whose last write is in no backup, and does what the member says.
func TestUndoRestore(t *testing.T) {
	s := startArchivingCluster(t, 1)
	m := s.members[0]
	old := filepath.Join(t.TempDir(), "old")
	m.Stop()
	m.WithArgs("--snapshot-log-interval=0").Restart()
	unstored, err := m.Client(t).Put(t.Context(), "unstored", "yes")
	s.check(err)
	m.Kill()
	s.check(os.Rename(m.DataDir(), old))
	s.restoreAlone(m)
	m.WithArgs("--snapshot-log-interval=100ms").Restart()
	before := s.revision
	s.store(m)
	successor := s.tells(m).ClusterID
	m.Stop()
	s.wipe(m)
	s.check(os.Rename(old, m.DataDir()))

	m.WithArgs("--overrule-successor=" + successor.String()).Run()
	reason := s.waits(m, fmt.Sprintf("after rev:%d are not in any backup", before))
	for _, want := range []string{"would reuse revisions", fmt.Sprintf("rev:%d (20", unstored.Header.Revision), fmt.Sprintf("rev:%d (20", s.revision)} {
		if !strings.Contains(reason.Why, want) {
			t.Errorf("the reason lacks %q: %s", want, reason.Why)
		}
	}
	s.follow(m, reason, "recover")
	m.Restart()
	s.wantKept(m)
	if got, err := m.Client(t).Get(t.Context(), "unstored"); err != nil || got.Count != 1 {
		t.Errorf("the last write is gone: %v, %v", got, err)
	}
	s.store(m)
	s.wantLatest()
}

// TestEtcdutlWithoutBump restores an old snapshot by etcdutl, under the old token and under a new one.
func TestEtcdutlWithoutBump(t *testing.T) {
	for _, token := range []string{"etcd-cluster", "restored"} {
		t.Run(token, func(t *testing.T) {
			s := startArchivingCluster(t, 1)
			m := s.members[0]
			file := filepath.Join(t.TempDir(), "nightly.db")
			s.mustRun(exec.CommandContext(t.Context(), harness.Build(t, harness.Etcdctl), "--endpoints="+m.Endpoint(), "snapshot", "save", file), "")
			s.store(m)
			m.Stop()
			s.restoreByEtcdutl(m, file, "--initial-cluster-token="+token)
			m.Run()
			s.follow(m, s.waits(m, fmt.Sprint("rev:", s.revision)), "recover")
			m.Restart()
			s.wantKept(m)
			s.store(m)
			s.wantLatest()
		})
	}
}

// TestEtcdutlWithBump restores three members by etcdutl with the names and the token of a cluster that was restored
// since. So they get the ids of a timeline that has a successor.
func TestEtcdutlWithBump(t *testing.T) {
	s := startArchivingCluster(t, 3, "--auto-join")
	file := filepath.Join(t.TempDir(), "nightly.db")
	first := s.members[0]
	kill(s.members...)
	s.restoreAlone(first)
	first.Restart()
	s.store(first)
	s.mustRun(exec.CommandContext(t.Context(), harness.Build(t, harness.Etcdctl), "--endpoints="+first.Endpoint(), "snapshot", "save", file), "")
	s.store(first)
	first.Stop()

	for _, m := range s.members {
		s.restoreByEtcdutl(m, file)
	}
	first.Run()
	if why := s.waits(first, "would reuse revisions").Why; strings.Contains(why, "not in any backup") || strings.Contains(why, ", ,") {
		t.Errorf("the reason has writes that it never had, or members without names: %s", why)
	}
	first.Stop()

	for _, m := range s.members {
		s.restoreByEtcdutl(m, file, "--bump-revision=1000000000", "--mark-compacted")
	}
	for range 2 {
		restart(s.members...)
		s.store(first)
		kill(s.members...)
	}
	s.wantLatest()
}

// restoreByEtcdutl replaces the directory of a stopped member.
func (s *archivingCluster) restoreByEtcdutl(m *harness.Server, file string, flags ...string) {
	s.wipe(m)
	s.mustRun(exec.CommandContext(s.Context(), harness.Build(s, harness.Etcdutl), append([]string{
		"snapshot", "restore", file, "--data-dir=" + m.DataDir(), "--name=" + m.Name(),
		"--initial-cluster=" + s.members.Cluster(), "--initial-advertise-peer-urls=" + m.PeerURL(),
	}, flags...)...), "")
}

// TestRestoredTwice starts two members at once that were each restored alone.
func TestRestoredTwice(t *testing.T) {
	s := startArchivingCluster(t, 3, "--auto-join")
	kill(s.members...)
	both := s.members[:2]
	for _, m := range both {
		s.restoreAlone(m)
	}
	for _, m := range both {
		m.Run()
	}
	winner := -1
	eventually(t, "one of them serves", func() bool {
		winner = slices.IndexFunc(both, func(m *harness.Server) bool { return s.tells(m).Serves })
		return winner >= 0
	})
	s.store(both[winner])
	s.waits(both[1-winner], "has taken the place")
}

// TestRestoredBesideItsCluster starts a restored member whose idle colleagues serve. After a power cut it boots first.
func TestRestoredBesideItsCluster(t *testing.T) {
	s := startArchivingCluster(t, 3, "--auto-join")
	restored, old := s.members[0], s.members[1:]
	written := s.tells(restored).Written
	restored.Kill()
	s.restoreAlone(restored)
	restored.WithArgs("--snapshot-dir=" + t.TempDir()).Run()
	if reason := s.waits(restored, "is still running"); !strings.Contains(reason.Advice, "--clone") {
		t.Errorf("the advice lacks the way for a copy: %s", reason.Advice)
	}
	s.waits(restored, fmt.Sprintf("never served clients. Its last write is rev:%d of", s.revision))
	if told := s.tells(restored).Written; told.IsZero() || told.After(written) {
		t.Errorf("its last write is of %s, and it tells %s", written, told)
	}
	kill(s.members...)
	restored.Run()
	s.waits(restored, "no longer answers")
	restart(old...)
	s.store(old[0])
	s.waits(restored, " at http://")
}

// TestRecoveredBesideItsCluster lets a recovered member serve where its colleagues don't see it, and then brings it
// back. Both sides go on, store snapshots and restart, until a person chooses.
func TestRecoveredBesideItsCluster(t *testing.T) {
	s := startArchivingCluster(t, 3, "--auto-join")
	alone, old := s.members[0], s.members[1:]
	kill(s.members...)
	s.mustRun(s.recover(alone, s.place), "is now a single-node cluster")
	restart(old...)
	s.store(old[0])
	s.serveUnseen(alone)
	alone.Restart()
	s.awaitGoneOn(old...)
	for _, side := range [][]*harness.Server{{alone}, old} {
		s.store(side[0])
		kill(side...)
		for _, m := range side {
			m.WithArgs("--snapshot-schedule=@every 1s", "--snapshot-retention=1")
		}
		restart(side...)
	}
	for _, m := range []*harness.Server{alone, old[0]} {
		s.store(m)
		s.awaitSnapshot()
	}
	s.wantCtl(false, "the point in time is ambiguous", "restore", s.place, "--at=latest", "--dry-run")

	_, dropped, _ := strings.Cut(s.adviceOf(old), "keelsonctl snapshot prune "+s.place+" --drop-log ")
	alone.Stop()
	s.wantCtl(true, "discards the writes of one of them", "prune", s.place, "--drop-log", dropped)
	s.wantLatest()
	alone.Run()
	s.waits(alone, "has taken the place")
	kill(old...)
	restart(old...)
}

// TestSplitBrainOnSameMachines keeps a restored node, at whose address the other side has a member. The command of its
// advice works after the others have joined. A mistake hides no side that runs.
func TestSplitBrainOnSameMachines(t *testing.T) {
	s := startArchivingCluster(t, 3, "--auto-join")
	alone, old := s.members[0], s.members[1:]
	kill(s.members...)
	s.restoreAlone(alone)
	restart(old...)
	s.store(old[0])
	s.serveUnseen(alone)
	alone.Restart()
	s.store(alone)
	words := func(side ...*harness.Server) []string { return strings.Fields(s.adviceOf(side))[2:] }

	s.wantCtl(true, "discards the writes of one of them", words(old...)...)
	eventually(t, "the side that runs stores its log again", func() bool {
		out, _ := s.ctl("restore", s.place, "--at=latest", "--dry-run") // the text tells
		return strings.Contains(out, "the point in time is ambiguous")
	})

	kill(old...)
	s.wipe(old...)
	restart(old...)
	s.wantCtl(true, "discards the writes of one of them", words(alone)...)
	s.store(old[0])
	s.wantLatest()
}

// TestLeftoverFlag lets a restored member serve where it can't see that the old cluster has gone on. Only a flag that
// names the old cluster gives up its later writes.
func TestLeftoverFlag(t *testing.T) {
	for name, namesOld := range map[string]bool{"of another cluster": false, "of the old cluster": true} {
		t.Run(name, func(t *testing.T) {
			s := startArchivingCluster(t, 1)
			old := s.members[0]
			restored := harness.New(t, harness.Keelson, harness.Options{Name: "m1", Args: s.args})
			s.restoreAlone(restored)
			s.store(old)
			overruled := archive.ID(7)
			if namesOld {
				overruled = s.tells(old).ClusterID
			}
			old.Stop()
			s.serveUnseen(restored)
			restored.WithArgs("--overrule-successor=" + overruled.String()).Restart()
			s.store(restored)
			if namesOld {
				s.wantLatest()
			} else {
				s.wantCtl(false, "the point in time is ambiguous", "restore", s.place, "--at=latest", "--dry-run")
			}
		})
	}
}

// serveUnseen lets the directory of a member serve for a moment, at another address and without backups.
func (s *archivingCluster) serveUnseen(m *harness.Server) {
	unseen := harness.New(s.T, harness.Keelson, harness.Options{Name: m.Name(), DataDir: m.DataDir()})
	unseen.Restart()
	unseen.Stop()
}

// TestMajorityBootsBesideRecoveredMember has a cluster that has gone on, and never saw that a member was recovered and
// has served. After a power cut they boot one after the other, so the first one is refused before it can have a leader.
func TestMajorityBootsBesideRecoveredMember(t *testing.T) {
	for name, recoveredFirst := range map[string]bool{"it boots first": true, "it boots second": false} {
		t.Run(name, func(t *testing.T) {
			s := startArchivingCluster(t, 3, "--auto-join")
			alone, old := s.members[0], s.members[1:]
			kill(s.members...)
			s.mustRun(s.recover(alone), "is now a single-node cluster")
			s.serveUnseen(alone)
			restart(old...)
			s.store(old[0])
			kill(old...)

			alone.WithArgs("--snapshot-dir=" + t.TempDir()) // it is still cut off from the backups
			if recoveredFirst {
				alone.Restart()
			}
			old[0].Run()
			eventually(t, "the first one has started", func() bool { return s.tells(old[0]).Phase == starts.Started })
			if !recoveredFirst {
				alone.Restart()
			}
			awaitLine(t, old[0], "but this member keeps running")
			old[1].Restart()
			s.store(old[0])
		})
	}
}

// TestLeftBehindMemberEnds has an old member that runs without a leader when the recovered one begins.
func TestLeftBehindMemberEnds(t *testing.T) {
	s := startArchivingCluster(t, 3, "--auto-join")
	alone, old := s.members[0], s.members[1]
	kill(s.members...)
	s.mustRun(s.recover(alone, s.place), "is now a single-node cluster")
	old.Run()
	eventually(t, "the old member has started", func() bool { return s.tells(old).Phase == starts.Started })
	alone.Restart()
	awaitLine(t, old, "Restart this member with its data")
	<-old.Exited()
	old.Expect(1)
	old.Run()
	s.waits(old, "has taken the place")
}

// TestRefusedMemberFollowsItsLeader starts a member that was down while its cluster went on beside a recovered one.
func TestRefusedMemberFollowsItsLeader(t *testing.T) {
	s := startArchivingCluster(t, 5, "--auto-join")
	alone := s.members[0]
	late := s.members[1]
	others := s.members[2:]
	kill(s.members...)
	s.mustRun(s.recover(alone, s.place), "is now a single-node cluster")
	restart(others...)
	s.serveUnseen(alone)
	alone.Restart()
	s.awaitGoneOn(others...)
	late.Run()
	s.awaitGoneOn(late)
	others[0].Stop()
	s.store(late) // the quorum needs it
}

// awaitSnapshot waits until a snapshot has the write that was stored last.
func (s *archivingCluster) awaitSnapshot() {
	eventually(s.T, fmt.Sprint("a snapshot of revision ", s.revision), func() bool {
		place, err := archive.Location{Dir: s.place}.Open(s.Context(), clockwork.NewRealClock())
		s.check(err)
		contents, err := walarchive.Survey(s.Context(), place)
		s.check(err)
		return slices.ContainsFunc(contents.Snapshots, func(m *archive.Manifest) bool { return m.Revision == s.revision })
	})
}

// adviceOf returns what the leader of a side has logged about a split brain.
func (s *archivingCluster) adviceOf(side []*harness.Server) (advice string) {
	eventually(s.T, "the second cluster in the log", func() bool {
		for _, m := range side {
			if found := regexp.MustCompile(`keelsonctl snapshot prune [^"]*`).FindString(m.Log()); found != "" {
				advice = found
			}
		}
		return advice != ""
	})
	return advice
}

// TestProductionRestartsBesideCopies restarts the members one at a time and all at once, while a clone runs, and a
// plain copy that has stored its backups because production was idle.
func TestProductionRestartsBesideCopies(t *testing.T) {
	s := startArchivingCluster(t, 3, "--auto-join")
	for _, flags := range [][]string{{"--clone"}, nil} {
		copied := harness.New(t, harness.Keelson, harness.Options{Name: "m1", Args: s.args})
		s.restoreAlone(copied, flags...)
		copied.Restart()
		if flags == nil {
			s.store(copied)
			s.awaitGoneOn(s.members...)
		}
		kill(s.members...)
		restart(s.members...)
		for _, m := range s.members {
			m.Stop()
			m.Restart()
		}
		s.store(s.members[0])
		copied.Kill()
	}
}
