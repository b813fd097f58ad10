// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/test/harness"
)

func TestUnreadServerLog(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "log")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	pipe, err := syscall.Open(path, syscall.O_RDWR|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Close(pipe) }) // nobody wants its content
	for err == nil {                              // until it is full
		_, err = syscall.Write(pipe, []byte{'\n'})
	}
	s := harness.Start(t, harness.Keelson, harness.Options{Args: []string{"--log-outputs=" + path}})
	mustPut(t, pb.NewKVClient(s.Conn(t)), "k", "v")
	s.Stop()
}

func TestHealthyClusterIsQuiet(t *testing.T) {
	t.Parallel()
	members := harness.StartMembers(t, harness.Keelson, 3, harness.Options{Args: harness.Patient}, nil)
	c := members.Client(t)
	var callers sync.WaitGroup
	for range 8 {
		callers.Go(func() {
			for range 300 {
				if err := putWithin(t, c, serveTimeout); err != nil {
					t.Error(err)
				}
			}
		})
	}
	callers.Wait()
	for _, m := range members {
		if lines := strings.Count(m.Log(), "unstable log"); lines > 0 {
			t.Errorf("%s has %d lines about the unstable log", m.Name(), lines)
		}
	}
}
