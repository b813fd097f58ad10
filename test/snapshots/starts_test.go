// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshots

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/etcdapi/peerapi"
	starts "keelson.io/keelson/server/start"
	"keelson.io/keelson/test/harness"
)

// archivingCluster has a WAL archive, and has compactions, snapshots and restarts behind it.
type archivingCluster struct {
	*lostCluster
	args []string
}

func startArchivingCluster(t *testing.T, n int, args ...string) *archivingCluster {
	t.Parallel()
	s := &archivingCluster{lostCluster: &lostCluster{T: t, place: t.TempDir()}}
	s.args = append(args, harness.SnapshotEachMiB, "--snapshot-schedule=@every 1h", "--snapshot-log-interval=100ms", "--snapshot-dir="+s.place)
	s.members = harness.StartMembers(t, harness.Keelson, n, harness.Options{Args: s.args}, nil)
	s.members.Age(t, s.place)
	s.store(s.members[0])
	return s
}

// store writes the key "kept", and waits until the backups have it.
func (s *archivingCluster) store(m *harness.Server) {
	s.Helper()
	put, err := m.Client(s).Put(s.Context(), "kept", "yes")
	s.check(err)
	s.revision = put.Header.Revision
	eventually(s.T, "the write in the backups", func() bool {
		out, _ := s.ctl("ls", s.place, "--log", "-o", "json")
		var spans []walarchive.Span
		return json.Unmarshal([]byte(out), &spans) == nil && slices.ContainsFunc(spans, func(span walarchive.Span) bool {
			return span.State == walarchive.Restorable && span.From.Revision <= s.revision && s.revision <= span.To.Revision
		})
	})
}

// kill ends members, and keeps their disks.
func kill(members ...*harness.Server) {
	for _, m := range members {
		m.Kill()
	}
}

// restart starts members together, and waits until they serve.
func restart(members ...*harness.Server) {
	for _, m := range members {
		m.Run()
	}
	for _, m := range members {
		m.WaitReady()
	}
}

// wipe gives members new disks.
func (s *archivingCluster) wipe(members ...*harness.Server) {
	for _, m := range members {
		s.check(os.RemoveAll(m.DataDir()))
	}
}

// restoreAlone makes a stopped member the only one of a new cluster.
func (s *archivingCluster) restoreAlone(m *harness.Server, flags ...string) {
	s.Helper()
	s.wipe(m)
	s.wantCtl(true, "", append([]string{
		"restore", s.place, "--at=latest", "--alone", "--name=" + m.Name(), "--data-dir=" + m.DataDir(), "--initial-advertise-peer-urls=" + m.PeerURL(),
	}, flags...)...)
}

// waits returns the reason of a member, as its client port tells it, once that has a text.
func (s *archivingCluster) waits(m *harness.Server, text string) (r starts.Reason) {
	s.Helper()
	eventually(s.T, fmt.Sprintf("%s waits with %q", m.Name(), text), func() bool {
		ctx, cancel := context.WithTimeout(s.Context(), 5*time.Second)
		defer cancel()
		p, err := starts.Ask(ctx, peerapi.NewClient(&http.Transport{DisableKeepAlives: true}), m.URL())
		if err == nil && p.Reason != nil {
			r = *p.Reason
		}
		return strings.Contains(r.Why, text)
	})
	return r
}

func (s *archivingCluster) recover(m *harness.Server, args ...string) *exec.Cmd {
	return exec.CommandContext(s.Context(), harness.Build(s, harness.Keelsonctl), append([]string{"recover", "--data-dir=" + m.DataDir()}, args...)...)
}

func (s *archivingCluster) mustRun(cmd *exec.Cmd, text string) {
	s.Helper()
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), text) {
		s.Fatalf("%s should say %q: %v\n%s", cmd, text, err, out)
	}
}

// setBack stores writes, and then gives members the disks that they had before.
func (s *archivingCluster) setBack(members ...*harness.Server) {
	images := s.TempDir()
	for _, m := range s.members {
		m.Stop()
	}
	for _, m := range members {
		s.check(os.CopyFS(filepath.Join(images, m.Name()), os.DirFS(m.DataDir())))
	}
	restart(s.members...)
	for range 3 {
		s.store(s.members[0])
	}
	kill(s.members...)
	s.wipe(members...)
	for _, m := range members {
		s.check(os.Rename(filepath.Join(images, m.Name()), m.DataDir()))
	}
}

// TestSetBack reverts all disks. No member serves before a person gives the stored writes up.
func TestSetBack(t *testing.T) {
	for _, n := range []int{1, 3} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			s := startArchivingCluster(t, n)
			s.setBack(s.members...)
			for _, m := range s.members {
				m.Run()
			}
			for _, m := range s.members {
				s.waits(m, "the backups have writes that this member lacks")
			}
			m := s.members[0]
			s.wantCtl(false, "Stop keelson first", "restore", s.place, "--at=latest", "--name="+m.Name(), "--data-dir="+m.DataDir())
			kill(s.members...)
			refused(t, s.recover(m, s.place), "--lose-stored-writes")
			s.mustRun(s.recover(m, "--dry-run"), "pass the backup location as LOCATION")
			s.mustRun(s.recover(m, s.place, "--lose-stored-writes"), "The last write of this member was at 20")
			s.mustRun(s.recover(m, s.place), "nothing was changed")
			m.Restart()
			s.wantKept(m)
			s.store(m)
			s.wantCtl(true, fmt.Sprintf("of revision %d ", s.revision), "restore", s.place, "--at=latest", "--dry-run")
		})
	}
}

// TestMostSetBack reverts two of three disks. The third must lead, or its writes would be lost.
func TestMostSetBack(t *testing.T) {
	s := startArchivingCluster(t, 3)
	s.setBack(s.members[1:]...)
	for _, m := range s.members[1:] {
		m.Run()
	}
	s.waits(s.members[1], "its disk was rolled back")
	s.members[0].Run()
	s.revision--
	for _, m := range s.members {
		s.wantKept(m)
	}
}

// TestDeadLocationStopsNobody restarts a member whose S3 server accepts connections, and never answers.
func TestDeadLocationStopsNobody(t *testing.T) {
	s := startArchivingCluster(t, 1)
	silent, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	s.check(err)
	defer func() { s.check(silent.Close()) }()
	keys := filepath.Join(t.TempDir(), "keys")
	harness.WriteFile(t, keys, []byte("[default]\naws_access_key_id=a\naws_secret_access_key=b\n"))
	m := s.members[0]
	m.Kill()
	m.WithArgs("--snapshot-dir=", "--snapshot-s3-endpoint=http://"+silent.Addr().String(), "--snapshot-s3-bucket=backups",
		"--snapshot-s3-credentials-file="+keys).Restart()
	awaitLine(t, m, "starting without checking it for later writes")
}

// TestOneObjectionStopsBootstrap builds the machines anew, with other names. Only one has mounted the backups.
func TestOneObjectionStopsBootstrap(t *testing.T) {
	for flag, objection := range map[string]string{"--auto-join=false": "objecting", "--auto-join=true": "x blocks the bootstrap"} {
		t.Run(flag, func(t *testing.T) {
			s := startArchivingCluster(t, 1)
			kill(s.members...)
			var anew harness.Members
			for _, name := range []string{"x", "y", "z"} {
				anew = append(anew, harness.New(t, harness.Keelson, harness.Options{Name: name, Args: append(slices.Clone(s.args), flag)}))
			}
			for i, m := range anew {
				m.WithArgs("--initial-cluster=" + anew.Cluster())
				if i > 0 {
					m.WithArgs("--snapshot-dir=" + t.TempDir())
				}
				m.Run()
				if i == 0 {
					s.waits(m, "its backup location has backups")
				}
			}
			for _, m := range anew[1:] {
				s.waits(m, objection)
			}
			s.wantCtl(false, "Stop keelson first", "restore", s.place, "--at=latest", "--data-dir="+anew[0].DataDir())
		})
	}
}

// TestNewAddresses recovers a member on a machine with another address. The others join it there.
func TestNewAddresses(t *testing.T) {
	s := startArchivingCluster(t, 3, "--auto-join")
	for _, m := range s.members {
		m.Stop()
	}
	var moved harness.Members
	for i, m := range s.members {
		o := harness.Options{Name: m.Name(), Args: s.args}
		if i == 0 {
			o.DataDir = m.DataDir()
		}
		moved = append(moved, harness.New(t, harness.Keelson, o))
	}
	s.mustRun(s.recover(moved[0], s.place), "is now a single-node cluster")
	for _, m := range moved[:2] {
		m.WithArgs("--initial-cluster=" + moved.Cluster()).Run()
	}
	s.wantKept(moved[1])
}

// TestPromotionWaits has a cluster that archives its WAL seldom, and whose standby has seen only one file.
func TestPromotionWaits(t *testing.T) {
	t.Parallel()
	s := &archivingCluster{lostCluster: &lostCluster{T: t, place: t.TempDir()}}
	args := []string{"--snapshot-schedule=@every 1h", "--snapshot-log-interval=8s", "--snapshot-dir=" + s.place}
	s.members = harness.StartMembers(t, harness.Keelson, 2, harness.Options{Args: args}, nil)
	command := func(verb string, args ...string) *exec.Cmd {
		return exec.Command(harness.Build(t, harness.Keelsonctl), append([]string{"snapshot", verb, s.place}, args...)...)
	}
	member := harness.New(t, harness.Keelson, harness.Options{})
	f := startFollower(t, command, member.DataDir(), "--poll-interval=100ms")
	s.store(s.members[0])
	f.await("following", s.revision)
	_, err := s.members[0].Client(t).Put(t.Context(), "next", "")
	s.check(err)
	refused(t, command("promote", "--data-dir="+member.DataDir()), "Pass --name and --initial-advertise-peer-urls")
	refused(t, command("promote", asMember(member)...), "the old cluster is still archiving")
}

// TestServingIsNoCopy covers that the member's records do not put off the erasure of deleted Secrets.
func TestServingIsNoCopy(t *testing.T) {
	s := startArchivingCluster(t, 1)
	m := s.members[0]
	content := strings.Repeat("a deleted Secret ", 1000)
	client := m.Client(t)
	_, err := client.Put(t.Context(), "/registry/secrets/shop/key", content)
	s.check(err)
	deleted, err := client.Delete(t.Context(), "/registry/secrets/shop/key")
	s.check(err)
	_, err = client.Compact(t.Context(), deleted.Header.Revision, clientv3.WithCompactPhysical())
	s.check(err)
	for range 6 {
		time.Sleep(15 * time.Second) // each look counts as a copy, too
		log, _ := os.ReadFile(filepath.Join(m.DataDir(), "member", "snap", "keelson.db-wal"))
		if !strings.Contains(string(log), content[:100]) {
			return
		}
	}
	t.Fatal("the -wal file keeps a deleted Secret")
}
