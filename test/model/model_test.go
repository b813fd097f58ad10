// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package model_test

import (
	"flag"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/test/harness"
)

// Environment variables replace the flags in a test run over several packages.
var (
	opsFlag  = flag.Int("ops", envInt("KEELSON_MODEL_OPS"), "number of random operations; 0: 20000, or 3000 with -short")
	seedFlag = flag.Int("seed", envInt("KEELSON_MODEL_SEED"), "seed of the random operations; 0: from the clock")
	selfFlag = flag.Bool("self", false, "put a second etcd in keelson's place, to test the model")
)

func envInt(name string) int {
	n, err := strconv.Atoi(os.Getenv(name))
	if err != nil {
		return 0
	}
	return n
}

// firstRestart is the step of the first kill of the servers. Further kills follow each time the number of steps has
// doubled.
const firstRestart = 2500

// sharingSteps is the number of steps between two looks for rows that share a base.
const sharingSteps = 200

// servers starts the servers that are compared: an etcd, and a keelson or, with -self, a second etcd.
func servers(t *testing.T) []*target {
	// A killed process does not lose data in the kernel's cache.
	etcd := harness.Options{Args: []string{"--unsafe-no-fsync", "--log-level=error", "--watch-progress-notify-interval=200ms"}}
	targets := []*target{newTarget(t, "etcd", harness.Start(t, harness.Etcd, etcd))}
	if *selfFlag {
		return append(targets, newTarget(t, "etcd2", harness.Start(t, harness.Etcd, etcd)))
	}
	keelson := harness.Options{Args: []string{"--watch-progress-notify-interval=200ms"}}
	return append(targets, newTarget(t, "keelson", harness.Start(t, harness.Keelson, keelson)))
}

// The model, etcd and keelson return the same responses, errors, events and hashes for random operations.
func TestRandomOperations(t *testing.T) {
	ops, seed := *opsFlag, uint64(*seedFlag)
	if ops == 0 {
		ops = 20000
		if testing.Short() {
			ops = 3000
		}
	}
	if seed == 0 {
		seed = uint64(time.Now().UnixNano() % 1e9)
	}
	t.Logf("seed %d, %d operations", seed, ops)
	targets := servers(t)
	r := newRun(t, seed, targets)
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), store: r.store, streams: r.streams}
	nextRestart, shared := firstRestart, *selfFlag
	start := time.Now()
	for r.step < ops {
		op := g.next()
		// This must not depend on the number of operations, because a shorter run with the same seed must be the
		// beginning of a longer one.
		if r.step == nextRestart {
			op, nextRestart = restart{}, 2*nextRestart
		}
		r.do(op)
		// A look at the end could come just after a deletion of all keys and a compaction.
		shared = shared || r.step%sharingSteps == 0 && harness.SharedRows(t, targets[1].server.DataDir()) > 0
	}
	if !shared && ops >= 5*sharingSteps {
		t.Error("no row has shared a base")
	}
	r.drainAll()
	r.compare(&pb.HashKVRequest{})
	t.Logf("%d operations and %d events in %v, revision %d\n%v", ops, r.events, time.Since(start).Round(time.Second), r.store.Revision(), r.tally)
}
