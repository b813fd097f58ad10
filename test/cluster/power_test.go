// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"keelson.io/keelson/test/forgetfs"
	"keelson.io/keelson/test/harness"
)

var powerCuts = flag.Int("power-cuts", 4, "how often each TestPower test cuts the power")

// Durations of a sync: on most disks, and on the disk of a cluster's last member.
const (
	fastSync = time.Millisecond
	slowSync = 20 * time.Millisecond
)

// powerDisk is the disk of a server. It loses unsynced data in a loss of power.
type powerDisk struct {
	t      *testing.T
	dir    string
	random *rand.Rand
	disk   *forgetfs.Disk
	opts   forgetfs.Options
	cuts   int
}

// newPowerDisk mounts an empty disk in a new directory. If the test fails, the disk's content is copied to the
// directory for artifacts (-artifacts).
func newPowerDisk(t *testing.T, random *rand.Rand, dir string, syncDelay time.Duration) *powerDisk {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("needs root to mount a file system")
	}
	if _, err := os.Stat("/dev/fuse"); err != nil {
		t.Skipf("needs FUSE: %v", err)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	p := &powerDisk{t: t, dir: dir, random: random, opts: forgetfs.Options{SyncDelay: syncDelay}}
	disk, err := forgetfs.New(dir, random.Uint64(), p.draw())
	if errors.Is(err, syscall.EPERM) {
		t.Skipf("needs the right to mount a file system: %v", err)
	}
	if err != nil {
		t.Fatal(err)
	}
	p.disk = disk
	t.Cleanup(p.close)
	return p
}

// draw selects the properties of the next loss of power at random.
func (p *powerDisk) draw() forgetfs.Options {
	p.opts.Pages = p.random.IntN(2) == 0
	// An etcd does not sync the names of its directories. It can lose all of them on a file system without an ordered
	// journal.
	if serverKind(p.t) == harness.Keelson {
		p.opts.Names = forgetfs.Order(p.random.IntN(2))
	}
	return p.opts
}

// kill kills a server. cut must follow.
func (p *powerDisk) kill(server *harness.Server) {
	p.disk.Off()
	server.Kill()
}

// cut makes the disk of a killed server drop unsynced data.
func (p *powerDisk) cut() {
	p.t.Helper()
	p.cuts++
	p.t.Logf("cut %d of %s: %+v", p.cuts, p.dir, p.opts)
	if err := p.disk.Cut(p.draw()); err != nil {
		p.t.Fatalf("cut the power: %v", err)
	}
}

func (p *powerDisk) close() {
	if p.t.Failed() {
		if err := os.CopyFS(filepath.Join(p.t.ArtifactDir(), filepath.Base(p.dir)), os.DirFS(p.dir)); err != nil {
			p.t.Logf("keep the disk: %v", err)
		}
	}
	if err := p.disk.Close(); err != nil {
		p.t.Errorf("unmount %s: %v", p.dir, err)
	}
}

// TestPowerFirstStart simulates a loss of power while a server creates its data directory or accepts its first writes.
// The server must restart with all acknowledged writes.
//
// This test and TestPower are not parallel: a process that another test starts could inherit a file of the disk.
func TestPowerFirstStart(t *testing.T) {
	random := newRandom(t, "-power-cuts %d", *powerCuts)
	for cuts := 0; cuts < *powerCuts && !t.Failed(); {
		t.Run(fmt.Sprintf("from-%d", cuts), func(t *testing.T) {
			p := newPowerDisk(t, random, filepath.Join(t.TempDir(), "disk"), fastSync)
			server := harness.New(t, serverKind(t), harness.Options{DataDir: filepath.Join(p.dir, "data")})
			conn := server.Conn(t)
			acked := map[string]string{}
			for range 1 + random.IntN(3) {
				server.Run()
				writeUntil(t, conn, acked, time.Duration(random.IntN(800))*time.Millisecond)
				if !server.Running() {
					t.Fatal("the server has ended by itself")
				}
				p.kill(server)
				p.cut()
			}
			cuts += p.cuts
			server.Restart()
			checkAcked(t, pb.NewKVClient(conn), acked)
			t.Logf("%d writes were acknowledged", len(acked))
			if len(acked) >= 10 { // an early cut leaves too few
				server.AwaitSharing(t)
			}
			server.Stop()
			checkFile(t, server)
		})
	}
}

// writeUntil writes new keys for some time, beginning when the server accepts them.
func writeUntil(t *testing.T, conn *grpc.ClientConn, acked map[string]string, limit time.Duration) {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	for serial := len(acked); ctx.Err() == nil; serial++ {
		key := harness.PodKey(serial)
		value := harness.Similar(key, harness.SharingBytes)
		if _, err := pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte(key), Value: []byte(value)}, grpc.WaitForReady(true)); err == nil {
			acked[key] = value
		}
	}
}
