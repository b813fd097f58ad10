// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/dustin/go-humanize"

	"keelson.io/keelson/server/memory"
)

// A relay counts towards the memory limit of the member's container. On cgroup v2, the kernel kills all processes of a
// container that exceeds its limit, so the relay has to leave before that.
const (
	// lowestLimit is the lowest memory limit with which the caller starts a relay at all. A relay takes about 8 MiB
	// before it can check anything, and a member leaves only a fifth of its limit unused.
	lowestLimit = 256 << 20
	// roomToStart is the free memory without which a relay does not start, and roomToStay that without which it ends.
	roomToStart = 32 << 20
	roomToStay  = 16 << 20
	roomPeriod  = 200 * time.Millisecond
)

// shortOfMemory begins the error of a relay that has no room. The caller recognizes it, to give the right advice.
const shortOfMemory = "the member is close to its memory limit"

const raiseLimit = "raise the member's memory limit (see docs/operations.md#memory), or " + useNode

// checkLimit returns an error if the memory limit in a Pod's spec is too low for a relay. 0 means no limit.
func checkLimit(limit int64) error {
	if limit <= 0 || limit >= lowestLimit {
		return nil
	}
	return &failure{fmt.Sprintf("the member's memory limit is %s, and running keelsonctl beside a member with less than %s could get "+
		"the member OOMKilled", humanize.IBytes(uint64(limit)), humanize.IBytes(lowestLimit)), raiseLimit}
}

// shrink keeps this process small. If the kernel kills only one process of the container, it must choose the relay.
func shrink() {
	runtime.GOMAXPROCS(1)
	debug.SetGCPercent(10)
	_ = os.WriteFile("/proc/self/oom_score_adj", []byte("1000"), 0) // a sandbox may lack the file
}

// checkRoom returns an error if less than some bytes are left below the limit of a cgroup.
func checkRoom(cgroup string, need uint64) error {
	usage, hasLimit := memory.ContainerUsage(cgroup)
	if !hasLimit || usage.Used+need <= usage.Limit {
		return nil
	}
	return fmt.Errorf("%s (%s of %s are in use), so keelsonctl must not run beside it", shortOfMemory,
		humanize.IBytes(usage.Used), humanize.IBytes(usage.Limit))
}

// watchRoom returns an error as soon as the member needs the relay's memory, or nil when ctx ends.
func watchRoom(ctx context.Context, cgroup string) error {
	tick := time.NewTicker(roomPeriod)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		if err := checkRoom(cgroup, roomToStay); err != nil {
			return err
		}
	}
}
