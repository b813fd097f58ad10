// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"keelson.io/keelson/test/harness"
)

// The tests here check that a member in trouble leaves its own clients no worse off than an etcd would.

// watchQuietKey watches a key at one member, by etcd's library and by plain gRPC, and compacts the revision at which
// they began. The function that it returns writes the key, and wants the event from both.
func watchQuietKey(t *testing.T, s *harness.Server) (wantEvent func()) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 4*serveTimeout)
	t.Cleanup(cancel)
	c := s.Client(t)
	library := c.Watch(ctx, "quiet", clientv3.WithCreatedNotify())
	<-library
	plain, err := pb.NewWatchClient(s.Conn(t)).Watch(ctx)
	if err != nil {
		t.Fatal(err)
	}
	create := &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("quiet")}}
	sent := plain.Send(&pb.WatchRequest{RequestUnion: create})
	_, created := plain.Recv()
	kv := clientv3.RetryKVClient(c)
	mustPut(t, kv, "busy", "")
	_, compacted := c.Compact(ctx, mustPut(t, kv, "busy", ""))
	if err := errors.Join(sent, created, compacted); err != nil {
		t.Fatal(err)
	}
	return func() {
		t.Helper()
		s.WaitReady()
		mustPut(t, kv, "quiet", "")
		if response, err := plain.Recv(); len(response.GetEvents()) != 1 {
			t.Errorf("the plain watch gets %v, %v", response, err)
		}
		for response := range library {
			if len(response.Events) == 1 {
				return
			}
		}
		t.Error("the watch of etcd's library has ended")
	}
}

func TestStreamsOutlastStall(t *testing.T) {
	t.Parallel()
	members := harness.StartMembers(t, harness.Keelson, 3, harness.Options{}, nil)
	s := members[0]
	giveLeadership(t, members, members[1])
	wantEvent := watchQuietKey(t, s)
	repair := harness.DelaySyncs(t, s.PID(), harness.Hung)
	lease, err := members[1].Client(t).Grant(t.Context(), 600)
	if err != nil {
		t.Fatal(err)
	}
	wantSoon(t, "the watch to be sent away", func() error {
		if strings.Contains(mustAnswer(t, s.URL()+"/metrics"), "\nkeelson_member_sick_refusals_total 0\n") {
			return errors.New("no refusal is counted")
		}
		return nil
	})
	ctx, cancel := context.WithTimeout(t.Context(), serveTimeout)
	defer cancel()
	if _, err := s.Client(t).KeepAliveOnce(ctx, lease.ID); err != nil {
		t.Errorf("a renewal, which needs no disk: %v", err)
	}
	repair()
	wantEvent()
}

func TestWatchesOutlastLostQuorum(t *testing.T) {
	t.Parallel()
	members := harness.StartMembers(t, harness.Keelson, 3, harness.Options{}, nil)
	wantEvent := watchQuietKey(t, members[0])
	members[1].Kill()
	members[2].Kill()
	awaitMetric(t, members[0], `keelson_member_sick{cause="no_leader"} 1`)
	members[1].Run()
	wantEvent()
}

func TestReserveOfOneMember(t *testing.T) {
	t.Parallel()
	members := harness.StartMembers(t, harness.Keelson, 3, harness.Options{Args: harness.Patient}, nil)
	fill := func(s *harness.Server) {
		s.Stop()
		s.WithArgs(fmt.Sprint("--disk-reserve-bytes=", 1<<60)).Restart()
	}
	s := members[0]
	fill(s)
	c := s.Client(t)
	giveLeadership(t, members, s)
	awaitMetric(t, s, "etcd_server_is_leader 0")
	if err := putWithin(t, c, serveTimeout); err != nil {
		t.Errorf("while the others have room: %v", err)
	}
	wantProbes(t, s, true)
	wantDoctor(t, s, "below the reserve")

	fill(members[1])
	wantSoon(t, "the reserve to act", func() error {
		if err := putWithin(t, c, serveTimeout); status.Code(err) != codes.ResourceExhausted {
			return errors.Join(errors.New("a put is not refused"), err)
		}
		return nil
	})
}

func TestFullDiskOfOneMember(t *testing.T) {
	t.Parallel()
	disk := smallDisk(t)
	dirs := t.TempDir()
	data := filepath.Join(disk, "data")
	if err := errors.Join(os.Mkdir(data, 0o700), os.Symlink(data, filepath.Join(dirs, "m1"))); err != nil {
		t.Fatal(err)
	}
	members := harness.StartMembers(t, harness.Keelson, 3, harness.Options{DataDir: dirs, Args: harness.Patient}, nil)
	s := members[0]
	ballast := fillDisk(t, disk)
	awaitMetric(t, s, "etcd_server_is_leader 0")
	roomy := pb.NewKVClient(members[1].Conn(t))
	for n := range 150 { // more than the WAL has allocated
		mustPut(t, roomy, fullKey(n), harness.Noise(1<<20))
	}
	awaitSaid(t, s, `"sends-clients-away":true`)
	wantProbes(t, s, false)
	all := clientv3.RetryKVClient(members.Client(t))
	for range 30 {
		mustPut(t, all, "k", "v")
	}
	if err := errors.Join(os.Remove(ballast), syscall.Mount("", disk, "", syscall.MS_REMOUNT, "size=2g")); err != nil {
		t.Fatal(err)
	}
	s.WaitReady()
}

func TestCorruptMemberServesSoundRows(t *testing.T) {
	t.Parallel()
	members := harness.StartMembers(t, harness.Keelson, 3, harness.Options{Args: harness.Patient}, nil)
	s := members[0]
	storeSecret(t, s)
	giveLeadership(t, members, s)
	flipSecret(t, s)
	kv := pb.NewKVClient(s.Conn(t))
	if _, err := kv.Range(t.Context(), &pb.RangeRequest{Key: []byte(secretKey)}); status.Convert(err).Message() != sentAway {
		t.Errorf("the corrupt row: %v", err)
	}
	awaitMetric(t, s, "etcd_server_is_leader 0")
	mustPut(t, kv, "k", "v")
	if got, err := kv.Range(t.Context(), &pb.RangeRequest{Key: []byte("/filler/5")}); len(got.GetKvs()) != 1 {
		t.Errorf("a sound row: %v", err)
	}
}
