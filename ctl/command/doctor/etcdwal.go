// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize"

	"keelson.io/keelson/ctl/etcdwal"
	"keelson.io/keelson/datadir"
)

const (
	etcdWALCheck = "etcd's WAL"
	// defaultMaxWALs is etcd's. No advice goes below it.
	defaultMaxWALs = 5
)

// isEtcds says whether etcd's store is the current one of a directory.
func isEtcds(ctx context.Context, dir datadir.Dir) bool {
	found, _ := dir.Inspect(ctx) // it tells the kind also beside an error, as for a member that runs
	return found.Kind == datadir.Etcd
}

// checkEtcdWAL looks for the WAL on this machine, if the cluster has only etcds and no data directory is named.
func (c *clusterChecker) checkEtcdWAL(ctx context.Context, cluster uint64, dir datadir.Dir) {
	has := func(server string) bool {
		return slices.ContainsFunc(c.Members, func(p *probedMember) bool { return p.Server == server })
	}
	if dir.Data != "" || !has("etcd") || has("keelson") {
		return
	}
	if dir == datadir.New("", "") { // no --wal-dir either
		dir.WAL = ""
	}
	c.add(examineEtcdWAL(ctx, func() (*etcdwal.WAL, error) { return etcdwal.OpenLocal(c.Env, dir.WAL, cluster) }))
}

// examineEtcdWAL says how old a snapshot may be for --etcd-wal.
func examineEtcdWAL(ctx context.Context, open func() (*etcdwal.WAL, error)) finding {
	wal, err := open()
	if err != nil {
		return finding{levelWarning, etcdWALCheck, "", fmt.Sprint("doctor could not check how far back the WAL reaches: ", err),
			"Run doctor on a member's node, and pass --data-dir."}
	}
	defer func() { _ = wal.Close() }() // it was only read
	reach, err := wal.Reach(ctx)
	if err != nil {
		return finding{levelWarning, etcdWALCheck, wal.Dir, fmt.Sprint("the WAL cannot be used with --etcd-wal: ", err), ""}
	}
	f := finding{Level: levelOK, Check: etcdWALCheck, Of: wal.Dir}
	f.Text = fmt.Sprintf("it reaches back to entry %d. The WAL contains no Kubernetes Lease to date that entry, "+
		"so doctor cannot tell which --max-wals would cover a day", reach.First)
	if reach.Period > 0 {
		segments := max(reach.SegmentsPerDay, defaultMaxWALs)
		f.Text = fmt.Sprintf("it reaches back %s, to entry %d. At this write rate, --max-wals=%d would cover a day and use %s",
			etcdwal.ShowPeriod(reach.Period), reach.First, segments, humanize.IBytes(uint64(segments)*etcdwal.SegmentBytes))
	}
	if reach.Purged && reach.Period < 24*time.Hour {
		f.Level = levelWarning
		f.Do = "A snapshot that is older than the WAL cannot be rolled forward. Save snapshots often enough that the WAL always " +
			"reaches back to the newest one, or raise --max-wals if the disk has room. See " + etcdwal.Guide + "."
	}
	return f
}
