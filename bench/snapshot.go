// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// readSnapshot reads a snapshot of the store and drops it.
func readSnapshot(ctx context.Context, c *client) error { return copySnapshot(ctx, c, io.Discard) }

func copySnapshot(ctx context.Context, c *client, to io.Writer) error {
	stream, err := pb.NewMaintenanceClient(c.conn(1)).Snapshot(ctx, &pb.SnapshotRequest{})
	for err == nil {
		var part *pb.SnapshotResponse
		if part, err = stream.Recv(); err == nil {
			_, err = to.Write(part.Blob)
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// snapshotOf runs the part of a row that counts when the server is at rest.
func snapshotOf(ctx context.Context, s *server, run func(c *client) (float64, latencies, error)) (measurement, error) {
	c, err := s.dial(2)
	if err != nil {
		return measurement{}, err
	}
	defer c.close()
	if _, err := s.rest(ctx); err != nil {
		return measurement{}, err
	}
	return s.metered(ctx, func() (float64, latencies, error) { return run(c) })
}

// snapshotTime is how long a snapshot takes.
func snapshotTime(ctx context.Context, s *server) (measurement, error) {
	return snapshotOf(ctx, s, func(c *client) (float64, latencies, error) {
		start := time.Now()
		err := readSnapshot(ctx, c)
		return inMilliseconds(time.Since(start)), nil, err
	})
}

// snapshotStall is the longest put during a snapshot.
func snapshotStall(ctx context.Context, s *server) (measurement, error) {
	return snapshotOf(ctx, s, func(c *client) (float64, latencies, error) {
		return putsBeside(ctx, c, 0, func() error { return readSnapshot(ctx, c) })
	})
}

// snapshotMemory is how much more memory than before is resident at a time during a snapshot.
func snapshotMemory(ctx context.Context, s *server) (measurement, error) {
	return snapshotOf(ctx, s, func(c *client) (float64, latencies, error) {
		before, err := s.peakMemory()
		if err == nil {
			err = readSnapshot(ctx, c)
		}
		if err != nil {
			return 0, nil, err
		}
		peak, err := field(s.members[0].proc("status"), "VmHWM:")
		return float64(peak<<10-before) / 1e6, nil, err
	})
}

// peakMemory has the kernel forget the peak of the first member's memory, and returns what is resident.
func (s *server) peakMemory() (int64, error) {
	if err := os.WriteFile(s.members[0].proc("clear_refs"), []byte("5"), 0); err != nil {
		return 0, fmt.Errorf("reset the peak of the memory: %w", err)
	}
	resident, err := field(s.members[0].proc("status"), "VmRSS:")
	return resident << 10, err
}
