// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// soakFault ends a process. None ends the first member.
type soakFault struct {
	name   string
	leader int // during the fault
	// begin returns what ends the fault.
	begin func(c *soakCluster) (end func() error, err error)
}

// soakFaults take turns, one for each day.
var soakFaults = []soakFault{
	{"restart of the leader", 1, func(c *soakCluster) (func() error, error) {
		return c.starter(1), c.members[1].stop()
	}},
	{"kill of a follower", 0, func(c *soakCluster) (func() error, error) {
		return c.starter(2), c.members[2].kill()
	}},
	{"outage of S3", 0, func(c *soakCluster) (func() error, error) {
		if c.backups == nil {
			return func() error { return nil }, nil
		}
		return c.backups.start, c.backups.s3.kill()
	}},
	{"kill of the leader", 1, func(c *soakCluster) (func() error, error) {
		return c.starter(1), c.members[1].kill()
	}},
	{"loss of a disk", 0, func(c *soakCluster) (func() error, error) {
		err := c.members[2].kill()
		if c.backups != nil { // an etcd keeps its disk, because it would not join again by itself
			err = errors.Join(err, os.RemoveAll(c.places[2].dataDir))
		}
		return c.starter(2), err
	}},
}

// inject lets a fault last from a tenth of the day to its middle. Then the first member leads again, so that it does
// most of the leader's work.
func (c *soakCluster) inject(ctx context.Context, fault soakFault, day time.Duration) error {
	if err := errors.Join(c.lead(ctx, fault.leader), sleep(ctx, day/10)); err != nil {
		return err
	}
	end, err := fault.begin(c)
	if err != nil {
		return err
	}
	if err := errors.Join(sleep(ctx, day/2-day/10), end()); err != nil {
		return err
	}
	if err := c.awaitHealthy(ctx); err != nil {
		return err
	}
	return c.lead(ctx, 0)
}

// starter returns a function that starts member i again.
func (c *soakCluster) starter(i int) func() error {
	return func() error {
		m, err := startMember(c.peer, c.places, i)
		if err == nil {
			c.members[i] = m
		}
		return err
	}
}

// lead makes member i the leader.
func (c *soakCluster) lead(ctx context.Context, i int) error {
	return retry(ctx, func(ctx context.Context) error {
		status, err := pb.NewMaintenanceClient(c.client.conn(i)).Status(ctx, &pb.StatusRequest{})
		if err != nil || status.Leader == status.Header.MemberId {
			return err
		}
		errs := []error{fmt.Errorf("member %d does not lead", i+1)}
		for _, conn := range c.client.conns { // only the leader accepts it
			_, err := pb.NewMaintenanceClient(conn).MoveLeader(ctx, &pb.MoveLeaderRequest{TargetID: status.Header.MemberId})
			errs = append(errs, err)
		}
		return errors.Join(errs...)
	})
}
