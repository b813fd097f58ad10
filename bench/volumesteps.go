// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

func (s *volumeStep) first() place { return s.server.places[0] }

// serveForStep starts the first member on a disk at full speed, and leaves the cache in the step's state.
func (s *volumeStep) serveForStep(ctx context.Context, flags ...string) error {
	if err := s.serve(ctx, s.first(), flags...); err != nil {
		return err
	}
	return errors.Join(s.setSpeed(cloudSpeed), s.removeLearner(ctx), s.coolDown())
}

// change runs work at full speed, and notes the size of the store after it. It keeps the WAL short, because a cluster's
// last entries are small, unlike those of the load.
func (s *volumeStep) change(ctx context.Context, work func(context.Context, *client) error) error {
	s.onClose(s.noteStoreBytes) // after the member's stop, when SQLite's -wal file is empty
	if err := s.serve(ctx, s.first(), "--snapshot-count=100", "--snapshot-catchup-entries=100"); err != nil {
		return err
	}
	return errors.Join(s.removeLearner(ctx), work(ctx, s.client))
}

func (s *volumeStep) noteStoreBytes() error {
	name := "keelson.db"
	if s.isEtcd() {
		name = "db"
	}
	use, err := diskUseOf(filepath.Join(s.first().dataDir, "member/snap", name))
	s.storeBytes = use.bytes
	return err
}

func (s *volumeStep) load(ctx context.Context) error {
	began := time.Now()
	if err := s.change(ctx, s.store.fill); err != nil {
		return err
	}
	history, err := s.server.metric(ctx, "keelson_history_bytes")
	s.result = &volumeResult{row: "load", took: time.Since(began)}
	err = errors.Join(err, s.close())
	s.result.note("store: %d MB; history: %.0f MB", s.storeBytes/1e6, history/1e6)
	s.record()
	return err
}

// tidy removes the versions that earlier steps have written. Otherwise a slow step would enlarge the next one's store.
func (s *volumeStep) tidy(ctx context.Context) error { return s.change(ctx, compactAll) }

// age leaves 6 % of the objects with an old version, for a compaction.
func (s *volumeStep) age(ctx context.Context) error {
	return s.change(ctx, func(ctx context.Context, c *client) error { return s.store.rewrite(ctx, c, 6) })
}

func (s *volumeStep) startAndList(ctx context.Context) error {
	keys, err := s.store.largeSecrets()
	if err != nil {
		return err
	}
	var sent atomic.Int64
	gets := load{callers: 4, perSecond: 4, op: func(ctx context.Context, _ int, _ *rand.Rand) error {
		key := keys[int(sent.Add(1))%len(keys)]
		_, err := s.client.kv(secretConnection).Range(ctx, &pb.RangeRequest{Key: []byte(key)})
		return err
	}}
	if err := s.measure(ctx, "start", alone, func(ctx context.Context) error { return s.serve(ctx, s.first()) }); err != nil {
		return err
	}
	start := s.results[len(s.results)-1]
	getsAndWrites := func(ctx context.Context, work job) (outcome, error) {
		return gets.during(ctx, func(ctx context.Context) error {
			_, err := s.writes(ctx, work)
			return err
		})
	}
	if err := s.measure(ctx, "lists", getsAndWrites, func(ctx context.Context) error {
		began := time.Now()
		err := s.listAll(ctx, wholePage)
		s.result.note("%s s with the start; latencies of gets", figure((start.took + time.Since(began)).Seconds()))
		return err
	}); err != nil || !s.wants("later") {
		return err
	}
	// The first of two periods is not in the table. It gives the member time to collect the garbage of the pages.
	s.result = &volumeResult{row: "later"}
	if _, err := s.writes(ctx, s.wait); err != nil {
		return err
	}
	return s.measure(ctx, "later", s.writes, s.wait)
}

// streams lists as Kubernetes 1.37 does.
func (s *volumeStep) streams(ctx context.Context) error {
	if err := s.serveForStep(ctx); err != nil {
		return err
	}
	return s.measure(ctx, "streams", s.writes, func(ctx context.Context) error { return s.listAll(ctx, streamedPage) })
}

// listAll reads all resources at once, each on a connection of its own.
func (s *volumeStep) listAll(ctx context.Context, read pageReader) error {
	return forEach(ctx, len(s.store.resources), len(s.store.resources), func(ctx context.Context, connection, i int) error {
		r := s.store.resources[i]
		prefix := "/registry/" + r.name
		n, err := listRange(ctx, s.client.kv(connection), read, &pb.RangeRequest{Key: []byte(prefix + "/"), RangeEnd: []byte(prefix + "0")})
		if err == nil && n != r.count {
			return fmt.Errorf("the list has %d of %d %s", n, r.count, r.name)
		}
		return err
	})
}

func (s *volumeStep) wait(ctx context.Context) error { return sleep(ctx, s.cfg.duration) }

// onlyWrites shows which part of the other rows is due to the writes beside them.
func (s *volumeStep) onlyWrites(ctx context.Context) error {
	if err := s.serveForStep(ctx); err != nil {
		return err
	}
	return s.measure(ctx, "writes", s.writes, s.wait)
}

// compaction measures two. A keelson's first one after a start hashes all rows, even if it removes next to nothing.
func (s *volumeStep) compaction(ctx context.Context) error {
	if err := s.serveForStep(ctx); err != nil {
		return err
	}
	newest, err := markCompaction(ctx, s.client)
	if err != nil {
		return err
	}
	if err := s.compact(ctx, "first-compaction", s.store.compacted+1); err != nil {
		return err
	}
	if err := s.coolDown(); err != nil {
		return err
	}
	return s.compact(ctx, "compaction", newest)
}

func (s *volumeStep) compact(ctx context.Context, row string, revision int64) error {
	return s.measure(ctx, row, s.writes, func(ctx context.Context) error {
		if err := s.beginCompaction(ctx, revision); err != nil {
			return err
		}
		return until(ctx, func() (bool, error) {
			finished, err := s.finishedCompaction()
			return finished >= revision, err
		})
	})
}

// beginCompaction does not set Physical, with which a keelson would hurry. Nor does kube-apiserver.
func (s *volumeStep) beginCompaction(ctx context.Context, revision int64) error {
	_, err := s.client.kv(0).Compact(ctx, &pb.CompactionRequest{Revision: revision})
	return err
}

var compactionEnd = regexp.MustCompile(`finished scheduled compaction.*"compact-revision":(\d+),`)

// finishedCompaction returns the revision of the last compaction whose end the first member has logged, or 0.
func (s *volumeStep) finishedCompaction() (int64, error) {
	log, err := os.ReadFile(s.logOf(s.first().name))
	ends := compactionEnd.FindAllSubmatch(log, -1)
	if err != nil || len(ends) == 0 {
		return 0, err
	}
	return strconv.ParseInt(string(ends[len(ends)-1][1]), 10, 64)
}

func (s *volumeStep) scrub(ctx context.Context) error {
	if err := s.serveForStep(ctx, "--scrub-interval=3s", "--enable-pprof"); err != nil {
		return err
	}
	if err := s.awaitScrubIn(ctx, "(*DB).Scrub"); err != nil {
		return err
	}
	if err := s.measure(ctx, "scrub-tree", s.writes, func(ctx context.Context) error {
		return s.awaitScrubIn(ctx, "restInScrub")
	}); err != nil {
		return err
	}
	return s.measure(ctx, "scrub-rows", s.writes, s.wait)
}

// awaitScrubIn returns when the member runs a function. No metric says how far a scrub is.
func (s *volumeStep) awaitScrubIn(ctx context.Context, function string) error {
	return until(ctx, func() (bool, error) {
		stacks, err := s.server.get(ctx, 0, "/debug/pprof/goroutine?debug=1")
		return strings.Contains(stacks, function), err
	})
}

// snapshot sends the request of etcdctl snapshot save, and syncs the file as that command does.
func (s *volumeStep) snapshot(ctx context.Context) error {
	s.disks = append(s.disks, s.location)
	if err := errors.Join(s.clearLocation(ctx, "snapshot"), s.serveForStep(ctx)); err != nil {
		return err
	}
	return s.measure(ctx, "snapshot", s.writes, func(ctx context.Context) error {
		return errors.Join(saveSnapshot(ctx, s.client, s.location.path("snapshot")), s.location.dropCache())
	})
}

// clearLocation removes what the same step has saved in another state of the cache.
func (s *volumeStep) clearLocation(ctx context.Context, name string) error {
	return errors.Join(os.RemoveAll(s.location.path(name)), s.location.trim(ctx))
}

// backup measures a keelson's scheduled backup. The first one is due at once.
func (s *volumeStep) backup(ctx context.Context) error {
	s.disks = append(s.disks, s.location)
	if err := s.clearLocation(ctx, "backup"); err != nil {
		return err
	}
	if err := s.serveForStep(ctx, "--snapshot-schedule=@every 24h", "--snapshot-dir="+s.location.path("backup")); err != nil {
		return err
	}
	return s.measure(ctx, "backup", s.writes, func(ctx context.Context) error {
		return until(ctx, func() (bool, error) {
			series, err := s.server.metrics(ctx, 0)
			if series["keelson_snapshot_failing"] > 0 {
				return false, errors.New("the member cannot make the backup: see its log, with -logs")
			}
			return series["keelson_snapshot_last_success_timestamp_seconds"] > 0, err
		})
	})
}

// secondPlace returns a place on a disk that lasts for this step.
func (s *volumeStep) secondPlace(ctx context.Context) (place, *cloudDisk, error) {
	disk, err := newCloudDisk(ctx, filepath.Join(s.cfg.dir, "disk.second"), s.cfg.volume)
	if err != nil {
		return place{}, nil, err
	}
	s.onClose(disk.close)
	m, err := (&server{dataDir: disk.path("data"), quota: s.server.quota}).newPlace(1)
	return m, disk, err
}

func (s *volumeStep) restore(ctx context.Context) error {
	m, disk, err := s.secondPlace(ctx)
	if err != nil {
		return err
	}
	s.disks = []*cloudDisk{disk, s.location}
	if err := errors.Join(os.Remove(m.dataDir), s.dropCaches()); err != nil {
		return err
	}
	args := []string{
		"snapshot", "restore", "--name=" + m.name, "--data-dir=" + m.dataDir,
		"--initial-cluster=" + m.name + "=" + m.url(m.member), "--initial-advertise-peer-urls=" + m.url(m.member),
	}
	if s.isEtcd() {
		args = append(args, s.location.path("snapshot"))
	} else {
		args = append(args, s.location.path("backup/latest"), "--temp-dir="+disk.path(""))
	}
	if err := s.measure(ctx, "restore", alone, func(ctx context.Context) error { return s.runTool(ctx, args...) }); err != nil {
		return err
	}
	s.disks = []*cloudDisk{disk}
	if err := s.dropCaches(); err != nil {
		return err
	}
	return s.measure(ctx, "restored", alone, func(ctx context.Context) error { return s.serve(ctx, m) })
}

// join comes before the backup, or doctor would report that the backups have ended.
func (s *volumeStep) join(ctx context.Context) error {
	m, disk, err := s.secondPlace(ctx)
	if err != nil {
		return err
	}
	s.disks = append(s.disks, disk)
	if err := s.serveForStep(ctx); err != nil {
		return err
	}
	add := &pb.MemberAddRequest{PeerURLs: []string{m.url(m.member)}, IsLearner: true}
	if _, err := pb.NewClusterClient(s.client.conn(0)).MemberAdd(ctx, add); err != nil {
		return err
	}
	if err := s.measure(ctx, "join", s.writes, func(ctx context.Context) error {
		return errors.Join(s.catchUp(ctx, m), s.countSnapshots(context.WithoutCancel(ctx)))
	}); err != nil {
		return err
	}
	if s.isEtcd() || !s.wants("doctor") {
		return nil
	}
	if err := s.coolDown(); err != nil {
		return err
	}
	return s.measure(ctx, "doctor", s.writes, func(ctx context.Context) error {
		return s.runTool(ctx, "doctor", "--endpoints="+s.first().client+","+m.client)
	})
}

// removeLearner removes the learner of an earlier step, if there is one.
func (s *volumeStep) removeLearner(ctx context.Context) error {
	cluster := pb.NewClusterClient(s.client.conn(0))
	list, err := cluster.MemberList(ctx, &pb.MemberListRequest{})
	for _, old := range list.GetMembers() {
		if old.IsLearner {
			err = removeMember(ctx, cluster, old.ID)
		}
	}
	return err
}

// catchUp starts the learner, and returns when it lacks less than a second of writes.
func (s *volumeStep) catchUp(ctx context.Context, m place) error {
	if _, err := s.startMember([]place{s.first(), m}, "--initial-cluster-state=existing"); err != nil {
		return err
	}
	learner, err := dial([]string{m.client}, 1)
	if err != nil {
		return err
	}
	defer func() { _ = learner.close() }() // it has only read
	get := &pb.RangeRequest{Key: []byte("health"), Serializable: true}
	return until(ctx, func() (bool, error) {
		has, refusal := learner.kv(0).Range(ctx, get)
		needs, err := s.client.kv(0).Range(ctx, get)
		lag := needs.GetHeader().GetRevision() - has.GetHeader().GetRevision()
		return refusal == nil && lag < restUpdates, err
	})
}

// countSnapshots does not fail the step for a second snapshot, so that doctor still runs.
func (s *volumeStep) countSnapshots(ctx context.Context) error {
	sent, sentErr := s.server.metric(ctx, "etcd_network_snapshot_send_success")
	broken, brokenErr := s.server.metric(ctx, "etcd_network_snapshot_send_failures")
	if err := errors.Join(sentErr, brokenErr); err != nil {
		return err
	}
	s.result.note("snapshots: %.0f sent, %.0f broken off", sent, broken)
	if sent > 1 {
		s.result.note("**failed: more than one snapshot**")
	}
	return nil
}
