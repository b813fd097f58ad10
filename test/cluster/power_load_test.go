// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/test/harness"
)

// TestPower simulates losses of power of a server under load. Sometimes a sync of the log fails first, and the server
// restarts with the data in the kernel's cache. An etcd does not survive that. The checks are those of TestKill.
func TestPower(t *testing.T) { withEachInterval(t, cutPower) }

// withEachInterval runs a test with the default commit interval, and with the long one of the files for k3s.
func withEachInterval(t *testing.T, test func(t *testing.T, args ...string)) {
	t.Run("default interval", func(t *testing.T) { test(t) })
	t.Run("long interval", func(t *testing.T) { test(t, "--backend-batch-interval=15s") })
}

func cutPower(t *testing.T, args ...string) {
	random := newRandom(t, "-power-cuts %d", *powerCuts)
	p := newPowerDisk(t, random, filepath.Join(t.TempDir(), "disk"), fastSync)
	k := newKillTest(t, random, harness.Options{DataDir: filepath.Join(p.dir, "data"), Args: args})
	failed := false // the last stop was caused by a failed sync
	k.end = func() {
		if failed = !failed && k.server.Kind() == harness.Keelson && random.IntN(4) == 0; !failed {
			p.kill(k.server)
			return
		}
		t.Log("a sync of the log fails")
		p.disk.FailWrite(".wal")
		select {
		case <-k.server.Exited():
			k.server.Expect(1)
		case <-time.After(exitTimeout):
			t.Errorf("the server goes on %v after a failed sync", exitTimeout)
			k.server.Kill()
		}
	}
	k.meanwhile = func() {
		checkFile(t, k.server)
		if failed {
			return
		}
		p.cut()
		if random.IntN(killsInStartUp) == 0 {
			killInStartUp(t, k.server, time.Duration(random.IntN(100))*time.Millisecond)
			p.cut()
		}
	}
	k.run(func() bool { return p.cuts < *powerCuts })
}

// TestPowerMembers simulates losses of power of members of a cluster. One member has a slow disk. The checks are those
// of TestMembers.
func TestPowerMembers(t *testing.T) { withEachInterval(t, cutPowerOfMembers) }

func cutPowerOfMembers(t *testing.T, args ...string) {
	random := newRandom(t, "-power-cuts %d -nodes %d", *powerCuts, *nodes)
	root := t.TempDir()
	disks := map[string]*powerDisk{}
	for i := range *nodes {
		name, delay := fmt.Sprintf("m%d", i+1), fastSync
		if i == *nodes-1 {
			delay = slowSync
		}
		disks[name] = newPowerDisk(t, random, filepath.Join(root, name), delay)
	}
	c := newClusterTest(t, random, root, nil, args...)
	cuts := 0
	cut := func(m *harness.Server) {
		disks[m.Name()].kill(m)
		checkFile(t, m)
		disks[m.Name()].cut()
		cuts++
	}
	blows := []blow{
		{"all lose power", func(c *clusterTest) {
			for _, m := range c.members {
				disks[m.Name()].kill(m)
			}
			for _, m := range c.members {
				cut(m)
			}
		}},
		{"one after the other loses power", func(c *clusterTest) {
			for _, m := range c.members {
				cut(m)
				m.Restart()
			}
		}},
		{"the leader loses power", func(c *clusterTest) {
			cut(c.mustLead())
			pause(blowLength)
		}},
	}
	for round := 0; cuts < *powerCuts && !t.Failed(); round++ {
		if round > 0 { // it frees bases shortly before the cut
			if _, err := pb.NewKVClient(c.conns[c.members[0]]).Compact(t.Context(), &pb.CompactionRequest{Revision: c.start}); err != nil {
				t.Fatal(err)
			}
		}
		c.round(round, blows[random.IntN(len(blows))])
	}
	for _, m := range c.members {
		m.AwaitSharing(t)
	}
	t.Logf("%d cuts, %d operations in an order", cuts, c.total)
}
