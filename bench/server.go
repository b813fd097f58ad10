// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
)

// healthyTimeout bounds a start, a replay of the log of a big store included.
const healthyTimeout = 2 * time.Minute

// timePerGigabyte of objects is added to that limit.
const timePerGigabyte = time.Minute

// server is a peer that runs: one process, or one for each member of a cluster.
type server struct {
	peer *peer
	// addresses are where the members serve clients.
	addresses []string
	// startup is the time from the start of the processes until each answered a linearizable read.
	startup time.Duration
	members []*process
	places  []place // of the members
	dataDir string  // has a folder for each member
	// timeout bounds the start of a member.
	timeout  time.Duration
	identity *identity // for mutual TLS, or nil
	quota    int64
	dataset  dataset
	grouped  bool     // see setup
	groups   cleanups // remove the members' cgroups
}

// startServer starts p with the members of a setup, on data directories below dataDir, and returns when all answer.
func startServer(ctx context.Context, p *peer, dataDir string, want setup) (_ *server, err error) {
	s := &server{peer: p, dataDir: dataDir, timeout: healthyTimeout, quota: quotaBytes, grouped: want.grouped}
	s.dataset = dataset{objects: want.objects, checks: make(map[string]cacheCheck)}
	if err := os.MkdirAll(dataDir, 0o700); err != nil {
		return nil, err
	}
	if o := want.objects; o != nil {
		s.timeout += time.Duration(o.volume()/1e9) * timePerGigabyte
		s.quota = max(s.quota, 6*o.volume()) // three versions of each object, in pages that are half full
	}
	if want.objects != nil && !want.objects.plain {
		if s.identity, err = newIdentity(dataDir); err != nil {
			return nil, err
		}
	}
	for i := range want.members {
		m, err := s.newPlace(i)
		if err != nil {
			return nil, err
		}
		s.places = append(s.places, m)
		s.addresses = append(s.addresses, m.client)
	}
	if err := s.start(ctx); err != nil {
		return nil, errors.Join(err, s.stop(), s.logTail())
	}
	return s, nil
}

// start starts a process for each place and returns when all answer.
func (s *server) start(ctx context.Context) error {
	began := time.Now()
	for i := range s.places {
		m, err := s.startPlace(i)
		if err != nil {
			return err
		}
		s.members = append(s.members, m)
	}
	err := s.awaitHealthy(ctx)
	s.startup = time.Since(began)
	return err
}

// dial returns a client of n connections, with TLS if the server has it.
func (s *server) dial(n int) (*client, error) { return dial(s.addresses, n, s.security()) }

func (s *server) security() grpc.DialOption {
	if s.identity == nil {
		return grpc.EmptyDialOption{}
	}
	return grpc.WithTransportCredentials(credentials.NewTLS(s.identity.client))
}

// startMember starts the process of member i.
func startMember(p *peer, cluster []place, i int, args ...string) (*process, error) {
	return startProcess(memberLog(p, i), p.binary, append(p.args(cluster, i), args...)...)
}

func memberLog(p *peer, i int) string {
	return filepath.Join(filepath.Dir(p.binary), fmt.Sprintf("%s.%d.log", p.name, i+1))
}

// startPlace starts member i, in a cgroup if the server wants one and can have one.
func (s *server) startPlace(i int) (*process, error) {
	if s.grouped {
		if group, err := newCgroup(0); err == nil {
			s.groups.onClose(group.remove)
			return group.start(memberLog(s.peer, i), s.peer.binary, s.peer.args(s.places, i)...)
		}
	}
	return startMember(s.peer, s.places, i)
}

// newPlace chooses where member i of a cluster is.
func (s *server) newPlace(i int) (place, error) {
	m := place{name: fmt.Sprintf("bench%d", i+1), identity: s.identity, quota: s.quota}
	m.dataDir = filepath.Join(s.dataDir, m.name)
	err := os.MkdirAll(m.dataDir, 0o700)
	if err != nil {
		return m, err
	}
	if m.client, err = freeAddress(); err == nil {
		m.member, err = freeAddress()
	}
	return m, err
}

// awaitHealthy returns when every member answers a linearizable read.
func (s *server) awaitHealthy(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	for i, m := range s.members {
		if err := s.awaitMember(ctx, s.addresses[i], m); err != nil {
			return fmt.Errorf("%s does not become healthy: %w", s.peer.name, err)
		}
	}
	return nil
}

func (s *server) awaitMember(ctx context.Context, address string, m *process) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-m.exited:
			cancel()
		case <-ctx.Done():
		}
	}()
	c, err := dial([]string{address}, 1, s.security())
	if err != nil {
		return err
	}
	defer c.close()
	for {
		_, err := c.kv(0).Range(ctx, &pb.RangeRequest{Key: []byte("health")})
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(time.Millisecond):
		}
	}
}

// usage is what all members together have used and hold.
func (s *server) usage() (usage, error) {
	var all usage
	for _, m := range s.members {
		u, err := m.usage()
		if err != nil {
			return all, err
		}
		all.cpu += u.cpu
		all.writtenBytes += u.writtenBytes
		all.memoryBytes += u.memoryBytes
	}
	return all, nil
}

// stop stops all members, gracefully if it can.
func (s *server) stop() error {
	var errs []error
	for _, m := range s.members {
		if err := m.stop(); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", s.peer.name, err))
		}
	}
	return errors.Join(append(errs, s.groups.close())...)
}

// pause stops the members until resume.
func (s *server) pause() error {
	err := s.stop()
	if err != nil {
		err = errors.Join(err, s.logTail())
	}
	s.members = nil
	return err
}

// resume starts the members unless they run.
func (s *server) resume(ctx context.Context) error {
	if s.members != nil {
		return nil
	}
	return s.start(ctx)
}

// logTail returns the end of what the members printed, as an error.
func (s *server) logTail() error {
	var errs []error
	for _, m := range s.members {
		errs = append(errs, m.logTail())
	}
	return errors.Join(errs...)
}
