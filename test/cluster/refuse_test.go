// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/test/harness"
)

// commandOf returns a server process with the given command line.
func commandOf(ctx context.Context, t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.CommandContext(ctx, harness.Build(t, harness.KeelsonServer), args...)
	cmd.Env = harness.CleanEnviron()
	return cmd
}

// memberArgs returns the flags of a member m1 on free ports.
func memberArgs(t *testing.T, dir string) (args []string, peerURL string) {
	t.Helper()
	client, peerURL := "http://"+harness.Address(harness.FreePort(t)), "http://"+harness.Address(harness.FreePort(t))
	return []string{
		"--name=m1", "--data-dir=" + dir, "--listen-client-urls=" + client, "--advertise-client-urls=" + client,
		"--listen-peer-urls=" + peerURL, "--initial-advertise-peer-urls=" + peerURL,
	}, peerURL
}

// TestFoundingIsRefused starts members with flags that can't start or join a cluster. Each must print one clear line
// and write nothing to disk.
func TestFoundingIsRefused(t *testing.T) {
	t.Parallel()
	keelsonOnly(t)
	nobody := "http://" + harness.Address(harness.FreePort(t))
	for name, tc := range map[string]struct {
		flags func(own string) []string
		words []string
	}{
		"a list without this member": {
			func(own string) []string { return []string{"--initial-cluster=m2=" + own} },
			[]string{"m1", "--initial-cluster"},
		},
		"two members with one URL": {
			func(own string) []string { return []string{"--initial-cluster=m1=" + own + ",m2=" + own} },
			[]string{"--initial-cluster", "m1", "m2"},
		},
		"two members with one name": {
			func(own string) []string { return []string{"--initial-cluster=m1=" + own + ",m1=" + nobody} },
			[]string{"--initial-cluster", "m1"},
		},
		"other URLs than are advertised": {
			func(string) []string { return []string{"--initial-cluster=m1=" + nobody} },
			[]string{"--initial-advertise-peer-urls"},
		},
		"a cluster that is not there": {
			func(own string) []string {
				return []string{"--initial-cluster=m1=" + own + ",m2=" + nobody, "--initial-cluster-state=existing"}
			},
			[]string{"cannot fetch cluster info"},
		},
		"a certificate without a key": {
			func(own string) []string { return []string{"--initial-cluster=m1=" + own, "--peer-cert-file=x.crt"} },
			[]string{"--peer-key-file"},
		},
		"force without data": {
			func(own string) []string { return []string{"--initial-cluster=m1=" + own, "--force-new-cluster"} },
			[]string{"--force-new-cluster"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "data")
			args, own := memberArgs(t, dir)
			ctx, cancel := context.WithTimeout(t.Context(), exitTimeout)
			defer cancel()
			wantOneLine(t, refusal(t, commandOf(ctx, t, append(args, tc.flags(own)...)...)), tc.words...)
			if _, err := os.Stat(dir); !os.IsNotExist(err) {
				t.Errorf("the data directory was made: %v", err)
			}
		})
	}
}

// TestJoiningUninvitedIsRefused starts a member that was not added to the cluster, and a member that has lost its data.
func TestJoiningUninvitedIsRefused(t *testing.T) {
	t.Parallel()
	keelsonOnly(t)
	members := harness.StartMembers(t, harness.Keelson, 3, harness.Options{}, nil)
	cluster := func(own string) string {
		var list []string
		for _, m := range members {
			list = append(list, m.Name()+"="+m.PeerURL())
		}
		return strings.Join(append(list, "m9="+own), ",")
	}
	args, own := memberArgs(t, filepath.Join(t.TempDir(), "data"))
	args[0] = "--name=m9"
	ctx, cancel := context.WithTimeout(t.Context(), exitTimeout)
	defer cancel()
	lines := refusal(t, commandOf(ctx, t, append(args, "--initial-cluster="+cluster(own), "--initial-cluster-state=existing")...))
	wantOneLine(t, lines, "member count is unequal", "etcdctl member add")

	// A member without its data does not know which entries it has acknowledged and how it has voted.
	gone := members[2]
	gone.Kill()
	if err := os.RemoveAll(gone.DataDir()); err != nil {
		t.Fatal(err)
	}
	founders := strings.TrimSuffix(cluster(""), ",m9=")
	for _, state := range []string{"new", "existing"} {
		lines = refusal(t, commandOf(ctx, t, "--name="+gone.Name(), "--data-dir="+gone.DataDir(),
			"--listen-client-urls="+gone.URL(), "--advertise-client-urls="+gone.URL(),
			"--listen-peer-urls="+gone.PeerURL(), "--initial-advertise-peer-urls="+gone.PeerURL(),
			"--initial-cluster="+founders, "--initial-cluster-state="+state))
		wantOneLine(t, lines, "has already been bootstrapped")
	}
}

// TestFounderWithoutData loses the data of a cluster's first member, whose flags name no other member. While the others
// run, it must not found the cluster again. A member that listens on loopback only does not wait for them, but must
// stop when it hears of their leader.
func TestFounderWithoutData(t *testing.T) {
	t.Parallel()
	keelsonOnly(t)
	members := harness.StartMembers(t, harness.Keelson, 1, harness.Options{Args: []string{"--strict-reconfig-check=false"}}, nil)
	for _, name := range []string{"m2", "m3"} {
		joiner := addVoter(t, members, name)
		joiner.Restart()
		members = append(members, joiner)
	}
	founder := members[0]
	founder.Kill()
	if err := os.RemoveAll(founder.DataDir()); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), exitTimeout)
	defer cancel()
	for _, tc := range []struct{ listen, want string }{
		{strings.Replace(founder.PeerURL(), "127.0.0.1", "0.0.0.0", 1), "has already been bootstrapped"},
		{founder.PeerURL(), "leads the same cluster"},
	} {
		lines := refusal(t, commandOf(ctx, t, "--name=m1", "--data-dir="+founder.DataDir(),
			"--listen-client-urls="+founder.URL(), "--advertise-client-urls="+founder.URL(),
			"--listen-peer-urls="+tc.listen, "--initial-advertise-peer-urls="+founder.PeerURL(), "--initial-cluster=m1="+founder.PeerURL()))
		wantOneLine(t, lines, tc.want)
	}
	mustPut(t, pb.NewKVClient(members[1].Conn(t)), "key", "value")
}

// TestStrangersAtThePeerPort sends random bytes, and messages of another cluster's members, to a peer port. The cluster
// must not be disturbed.
func TestStrangersAtThePeerPort(t *testing.T) {
	t.Parallel()
	keelsonOnly(t)
	members := harness.StartMembers(t, harness.Keelson, 3, harness.Options{}, nil)
	stranger := harness.Start(t, harness.Keelson, harness.Options{Name: "stranger"})
	for _, m := range members {
		address := strings.TrimPrefix(m.PeerURL(), "http://")
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.CopyN(conn, rand.Reader, 64<<10); err != nil {
			t.Logf("garbage: %v", err) // the server may close the connection
		}
		conn.Close()
		for _, path := range []string{"/raft", "/raft/snapshot", "/raft/stream/message/1", "/members/promote/1", "/leases", "/members/hashkv"} {
			req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, m.PeerURL()+path, io.LimitReader(rand.Reader, 4<<10))
			if err != nil {
				t.Fatal(err)
			}
			req.Header.Set("X-Etcd-Cluster-ID", "1234")
			resp, err := http.DefaultClient.Do(req)
			if err != nil {
				continue // the server has closed the connection, as it should
			}
			resp.Body.Close()
			if resp.StatusCode < 400 {
				t.Errorf("garbage to %s of %s is answered with %s", path, m.Name(), resp.Status)
			}
		}
	}
	for i, m := range append(members, stranger) {
		key := fmt.Sprintf("after-%d", i)
		if _, err := pb.NewKVClient(m.Conn(t)).Put(t.Context(), &pb.PutRequest{Key: []byte(key)}); err != nil {
			t.Errorf("%s does not work on: %v", m.Name(), err)
		}
	}
}

// TestOpenPeerPortIsWarnedOf checks the warning for a peer port without TLS, whose clients can change all data.
func TestOpenPeerPortIsWarnedOf(t *testing.T) {
	t.Parallel()
	keelsonOnly(t)
	port := harness.FreePort(t)
	server := harness.Start(t, harness.Keelson, harness.Options{Args: []string{fmt.Sprintf("--listen-peer-urls=http://0.0.0.0:%d", port)}})
	if !strings.Contains(server.Log(), "PEER TRAFFIC IS NOT PROTECTED") {
		t.Error("a peer port that is open to strangers is not warned of")
	}
	if closed := harness.Start(t, harness.Keelson, harness.Options{}); strings.Contains(closed.Log(), "NOT PROTECTED") {
		t.Error("a peer port on loopback is warned of")
	}
}

// TestRemovedMemberStops removes a member. The member must log the reason and exit with code 0, also when it starts
// again.
func TestRemovedMemberStops(t *testing.T) {
	t.Parallel()
	keelsonOnly(t)
	members := harness.StartMembers(t, harness.Keelson, 3, harness.Options{}, nil)
	ctx, cancel := context.WithTimeout(t.Context(), healTimeout)
	defer cancel()
	status, err := pb.NewMaintenanceClient(members[2].Conn(t)).Status(ctx, &pb.StatusRequest{})
	if err != nil {
		t.Fatal(err)
	}
	cluster := pb.NewClusterClient(members[0].Conn(t))
	for {
		_, err = cluster.MemberRemove(ctx, &pb.MemberRemoveRequest{ID: status.Header.MemberId})
		if err == nil {
			break
		}
		// The request is refused until the members have been connected for some seconds.
		select {
		case <-ctx.Done():
			t.Fatalf("remove a member: %v", err)
		case <-time.After(100 * time.Millisecond):
		}
	}
	const reason = "the member has been permanently removed from the cluster"
	// The others may tell the member before it has applied its removal. Its directory then does not know of it.
	says := regexp.MustCompile("stopping: (" + regexp.QuoteMeta(members[2].DataDir()) + ": )?" + reason)
	for start, before := 0, 0; start < 2; start++ {
		if start > 0 {
			before = len(members[2].Log())
			members[2].Run()
		}
		select {
		case <-members[2].Exited():
		case <-ctx.Done():
			t.Fatal("a removed member runs on")
		}
		members[2].Expect(0)
		if !says.MatchString(members[2].Log()[before:]) {
			t.Errorf("a removed member does not say %q", says)
		}
	}
	if _, err := pb.NewKVClient(members[0].Conn(t)).Put(ctx, &pb.PutRequest{Key: []byte("k")}); err != nil {
		t.Errorf("two of three do not work on: %v", err)
	}
}

// TestMemberRemovedWhileAway removes a stopped member. When the member restarts, the others tell it about the removal.
// It must exit with code 0 at each start.
func TestMemberRemovedWhileAway(t *testing.T) {
	t.Parallel()
	keelsonOnly(t)
	members := harness.StartMembers(t, harness.Keelson, 3, harness.Options{Args: []string{"--strict-reconfig-check=false"}}, nil)
	ctx, cancel := context.WithTimeout(t.Context(), healTimeout)
	defer cancel()
	away := members[2]
	status, err := pb.NewMaintenanceClient(away.Conn(t)).Status(ctx, &pb.StatusRequest{})
	if err != nil {
		t.Fatal(err)
	}
	mustPut(t, pb.NewKVClient(members[0].Conn(t)), "key", "value")
	away.Stop()
	if _, err := pb.NewClusterClient(members[0].Conn(t)).MemberRemove(ctx, &pb.MemberRemoveRequest{ID: status.Header.MemberId}); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		away.Run()
		select {
		case <-away.Exited():
		case <-ctx.Done():
			t.Fatal("a removed member runs on")
		}
		away.Expect(0)
	}
	if !strings.Contains(away.Log(), "the member has been permanently removed from the cluster") {
		t.Error("it does not say why it ends")
	}
}

// TestRemovedDuringTheFirstCheck tells a member of its removal while it waits for the hashes of the others at its
// start. It must stop at once. Two of four members stay silent, because a quorum would end the wait.
func TestRemovedDuringTheFirstCheck(t *testing.T) {
	t.Parallel()
	keelsonOnly(t)
	members := harness.StartMembers(t, harness.Keelson, 4, harness.Options{
		Args: []string{"--strict-reconfig-check=false", "--election-timeout=5000"}, // a long timeout extends the check
	}, nil)
	ctx, cancel := context.WithTimeout(t.Context(), healTimeout)
	defer cancel()
	leader, back := members[0], members[3]
	moveLeadership(ctx, t, members, leader)
	mustPut(t, pb.NewKVClient(leader.Conn(t)), "key", "value")
	status, err := pb.NewMaintenanceClient(back.Conn(t)).Status(ctx, &pb.StatusRequest{})
	if err != nil {
		t.Fatal(err)
	}
	back.Stop()
	if _, err := pb.NewClusterClient(leader.Conn(t)).MemberRemove(ctx, &pb.MemberRemoveRequest{ID: status.Header.MemberId}); err != nil {
		t.Fatal(err)
	}
	for _, m := range members[:3] {
		m.Signal(syscall.SIGSTOP)
	}
	begun := strings.Count(back.Log(), "starting initial corruption check") + 1
	passed := strings.Count(back.Log(), "initial corruption checking passed")
	back.Run()
	wantSoon(t, "the check has begun", func() error {
		if strings.Count(back.Log(), "starting initial corruption check") < begun {
			return errors.New("not logged")
		}
		return nil
	})
	leader.Signal(syscall.SIGCONT)
	<-back.Exited()
	back.Expect(0)
	if strings.Count(back.Log(), "initial corruption checking passed") > passed {
		t.Error("it waited for the end of the check")
	}
}

// TestStoppedDuringTheFirstCheck sends SIGTERM to a member that waits for the hashes of the others. It must end
// without an error.
func TestStoppedDuringTheFirstCheck(t *testing.T) {
	keelsonOnly(t)
	members := harness.StartMembers(t, harness.Keelson, 3, harness.Options{}, nil)
	mustPut(t, pb.NewKVClient(members[0].Conn(t)), "key", "value")
	back := members[2]
	back.Stop()
	for _, m := range members[:2] {
		m.Signal(syscall.SIGSTOP)
	}
	back.Run()
	wantSoon(t, "the check has begun", func() error {
		if strings.Count(back.Log(), "starting initial corruption check") < 2 {
			return errors.New("not logged")
		}
		return nil
	})
	asked := time.Now()
	back.Stop()
	back.Expect(-1)
	if took := time.Since(asked); took > 5*time.Second {
		t.Errorf("it took %v", took)
	}
}

// TestLaterClusterIsRefused checks that a server does not start with the data of a cluster with a later version.
func TestLaterClusterIsRefused(t *testing.T) {
	t.Parallel()
	keelsonOnly(t)
	server := harness.Start(t, harness.Keelson, harness.Options{})
	mustPut(t, pb.NewKVClient(server.Conn(t)), "key", "value")
	server.Stop()
	execute(t, databasePath(server), "UPDATE setting SET value = '99.0.0' WHERE name = 'cluster_version'")
	execute(t, databasePath(server), "DELETE FROM setting WHERE name = 'content_sum'")
	lines := refusalOn(t, server)
	wantOneLine(t, lines, "invalid downgrade; server version is lower than determined cluster version", server.DataDir())
}

// TestForceNewCluster loses the quorum permanently, and continues with the data of one member.
func TestForceNewCluster(t *testing.T) {
	t.Parallel()
	keelsonOnly(t)
	members := harness.StartMembers(t, harness.Keelson, 3, harness.Options{}, nil)
	ctx, cancel := context.WithTimeout(t.Context(), healTimeout)
	defer cancel()
	// The survivor must have the write, which the other two could commit without it.
	if _, err := pb.NewKVClient(members[0].Conn(t)).Put(ctx, &pb.PutRequest{Key: []byte("k"), Value: []byte("v")}); err != nil {
		t.Fatal(err)
	}
	for _, m := range members {
		m.Kill()
	}
	survivor := members[0].WithArgs("--force-new-cluster")
	survivor.Restart()
	conn := survivor.Conn(t)
	got, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte("k")})
	if err != nil || len(got.Kvs) != 1 || string(got.Kvs[0].Value) != "v" {
		t.Fatalf("the survivor has %v, %v", got, err)
	}
	list, err := pb.NewClusterClient(conn).MemberList(ctx, &pb.MemberListRequest{Linearizable: true})
	if err != nil || len(list.Members) != 1 || list.Members[0].Name != "m1" {
		t.Errorf("the members are %v, %v", list, err)
	}
}
