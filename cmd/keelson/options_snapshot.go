// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"
	etcdversion "go.etcd.io/etcd/api/v3/version"
	"go.uber.org/zap"

	"keelson.io/keelson/cmd/buildinfo"
	"keelson.io/keelson/internal/backup/ship"
	"keelson.io/keelson/metrics"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore/archive"
	"keelson.io/keelson/sqlstore/archive/schedule"
	"keelson.io/keelson/sqlstore/space"
)

// snapshots are the settings of scheduled snapshots.
type snapshots struct {
	schedule, format, retention string
	location                    archive.Location
	log                         shipping

	times  schedule.Times
	policy archive.Policy
}

func (s *snapshots) options() []option {
	s3 := &s.location.S3
	return append([]option{
		{name: "snapshot-schedule", value: value(&s.schedule, ""), help: "When to store a snapshot: a cron expression, or for example '@every 6h'; empty: never. docs/backup.md describes these flags."},
		{name: "snapshot-dir", value: value(&s.location.Dir, ""), help: "Folder for the snapshots, the same for all members."},
		{name: "snapshot-s3-endpoint", value: value(&s3.Endpoint, ""), help: "URL of the S3 server for the snapshots."},
		{name: "snapshot-s3-bucket", value: value(&s3.Bucket, ""), help: "Bucket for the snapshots."},
		{name: "snapshot-s3-folder", value: value(&s3.Folder, ""), help: "Folder in the bucket."},
		{name: "snapshot-s3-region", value: value(&s3.Region, ""), help: "Region of the bucket."},
		{name: "snapshot-s3-bucket-lookup-type", value: value(&s3.BucketLookup, ""), help: "Where requests name the bucket: 'dns' in the host (virtual-host style), or 'path'; empty or 'auto': in the host at Amazon, Google and Alibaba."},
		{name: "snapshot-s3-ca-file", value: value(&s3.CAFile, ""), help: "CA bundle that verifies the S3 server's certificate; empty: the system's."},
		{name: "snapshot-s3-credentials-file", value: value(&s3.CredentialsFile, ""), help: "File like ~/.aws/credentials; empty: AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY."},
		{name: "snapshot-retention", value: value(&s.retention, "24,24h,7d,4w"), help: "Snapshots kept: the newest 24, and 24 hourly, 7 daily and 4 weekly ones; 'all' keeps all."},
		{name: "snapshot-format", value: oneOf(&s.format, string(archive.FormatEtcd), string(archive.FormatNative)), help: "'etcd' for files that etcdutl reads too, 'native' for smaller ones."},
	}, append(s.log.options(), s.securityOptions()...)...)
}

// checkSnapshots lists the faults of the settings.
func (c *config) checkSnapshots() error {
	return errors.Join(c.snapshots.check(), c.snapshots.log.check(c.snapshots.schedule != ""), c.checkCredentials())
}

// checkCredentials returns the faults of the files of keys, but only to a member that founds a cluster: somebody has
// just typed its flags, and no data depend on it. All other members serve, and their schedule logs and counts the
// failure.
func (c *config) checkCredentials() error {
	location := c.snapshots.location
	if c.initialClusterState != clusterNew {
		return nil
	}
	if _, err := os.Stat(c.dir().Snap()); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	var err error
	if location.Check() == nil { // or check has said it
		_, err = location.Recipients(ctx, clockwork.NewRealClock())
	}
	if location.S3.Bucket != "" {
		err = errors.Join(err, location.S3.CheckFiles(ctx, clockwork.NewRealClock()))
	}
	if ctx.Err() == nil {
		return err
	}
	return nil // a file that is slow may be right
}

// check lists the faults of the settings themselves. It looks at no file.
func (s *snapshots) check() error {
	if lookup := &s.location.S3.BucketLookup; strings.EqualFold(*lookup, "auto") {
		*lookup = "" // the default names no place
	}
	where := archive.Location{Dir: s.location.Dir, S3: s.location.S3}
	placed := where != archive.Location{}
	switch {
	case s.schedule == "" && s.location.EncryptTo != "":
		return errors.New("--snapshot-encrypt-to needs --snapshot-schedule: it does not encrypt the data directory, or what etcdctl saves")
	case s.schedule == "" && !placed:
		return nil
	case s.schedule == "":
		return errors.New("snapshots have a place but no schedule: set --snapshot-schedule, for example to '@every 6h'")
	case !placed:
		return errors.New("--snapshot-schedule needs a place: set --snapshot-dir, or --snapshot-s3-endpoint and --snapshot-s3-bucket")
	case s.location.Dir != "" && s.location.S3 != archive.S3{}:
		return errors.New("--snapshot-dir and --snapshot-s3-* are both set: choose one place")
	case s.location.Dir == "" && (s.location.S3.Endpoint == "" || s.location.S3.Bucket == ""):
		return errors.New("snapshots in S3 need both --snapshot-s3-endpoint and --snapshot-s3-bucket")
	}
	s.location.Session = new(archive.Session)
	var times, policy error
	if s.times, times = schedule.ParseTimes(s.schedule); times != nil {
		times = errors.Join(errors.New("--snapshot-schedule is invalid"), times)
	}
	s.policy, policy = archive.ParsePolicy(s.retention)
	place := where.Check()
	if place != nil && s.location.Dir != "" {
		place = fmt.Errorf("--snapshot-dir takes a folder, and --snapshot-s3-endpoint, --snapshot-s3-bucket and --snapshot-s3-folder a place in S3: %w", place)
	} else if place != nil {
		place = fmt.Errorf("--snapshot-s3-*: %w", place)
	}
	if place == nil {
		if place = s.location.Check(); place != nil {
			place = fmt.Errorf("--snapshot-encrypt-to: %w", place)
		}
	}
	return errors.Join(times, policy, place)
}

// thinsAtOnce says whether a snapshot may be pruned as soon as the next one is made within the same hour.
func (s *snapshots) thinsAtOnce(now time.Time) bool {
	if s.policy.Last > 0 || s.policy == (archive.Policy{}) {
		return false
	}
	last := s.times.Next(now)
	for range 100 {
		next := s.times.Next(last)
		if next.Truncate(time.Hour).Equal(last.Truncate(time.Hour)) {
			return true
		}
		last = next
	}
	return false
}

// makeSnapshots makes the scheduled snapshots until ctx ends.
func (n *node) makeSnapshots(ctx context.Context, c *config, id identity) {
	if c.snapshots.schedule == "" {
		return
	}
	logger := n.logger
	logger.Info("snapshots are scheduled", zap.String("schedule", c.snapshots.schedule), zap.String("retention", c.snapshots.retention))
	if c.snapshots.thinsAtOnce(time.Now()) {
		logger.Warn("the retention keeps at most one snapshot of each hour, although the schedule makes more: " +
			"begin --snapshot-retention with a number, such as 24,")
	}
	rehearsals := metrics.NewRehearsals(prometheus.DefaultRegisterer)
	go ship.WatchReceipts(ctx, clockwork.NewRealClock(), c.snapshots.location, c.snapshots.log.interval, rehearsals)
	// The disk of the database counts. The log may have a smaller disk of its own.
	free := func() (uint64, error) { return disk.FreeBytes(c.dir().Snap()) }
	var log schedule.Log
	if n.shipper != nil {
		log = n.shipper
	}
	schedule.Run(ctx, schedule.Options{
		Log: log, LogRetention: c.snapshots.log.retention,
		Clock: clockwork.NewRealClock(), Logger: logger, Metrics: metrics.NewSnapshots(prometheus.DefaultRegisterer, archive.Reasons),
		Times: c.snapshots.times, Location: c.snapshots.location, Format: archive.Format(c.snapshots.format), Policy: c.snapshots.policy,
		Origin: archive.Origin{
			ClusterID: archive.ID(id.ClusterID), MemberID: archive.ID(id.MemberID), ClusterName: c.initialClusterToken,
			KeelsonVersion: buildinfo.Version, EtcdVersion: etcdversion.Version, Flags: c.restoredFlags(),
		},
		TempDir: c.dir().Snap(), FreeBytes: free, ReserveBytes: c.snapshotReserve(),
		Store: n.store, CatchUp: n.log.ReadIndex, Leads: func() bool { return n.log.Status().Lead }, LeaderChanged: n.log.LeaderChanged,
	})
}

// snapshotReserve is the space that a temporary copy of the store leaves free.
func (c *config) snapshotReserve() uint64 { return uint64(space.For(c.diskReserveBytes).Copy) }

// restoredFlags are the settings that decide which requests a cluster accepts. A restored cluster needs the same.
func (c *config) restoredFlags() map[string]string {
	return map[string]string{
		"quota-backend-bytes": fmt.Sprint(c.quotaBackendBytes), "max-request-bytes": fmt.Sprint(c.maxRequestBytes),
		"max-txn-ops": fmt.Sprint(c.maxTxnOps), "max-learners": fmt.Sprint(c.maxLearners), "auth-token": c.authToken,
		"heartbeat-interval": fmt.Sprint(c.heartbeatMillis), "election-timeout": fmt.Sprint(c.electionMillis), "history-retention": c.historyRetention,
	}
}
