// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/schedule"
)

// Snapshots are the settings of scheduled snapshots.
type Snapshots struct {
	Schedule, Format, Retention string
	Location                    archive.Location
	Log                         WALArchive

	Times  schedule.Times
	Policy archive.Policy
}

func (s *Snapshots) options() []option {
	s3 := &s.Location.S3
	return append([]option{
		{name: "snapshot-schedule", value: value(&s.Schedule, ""), help: "When to take a snapshot as a backup: a cron expression, or an interval such as '@every 6h'. If empty, no backups are scheduled. See docs/backup.md."},
		{name: "snapshot-dir", value: value(&s.Location.Dir, ""), help: "Directory to use as the backup location. All members must share this directory."},
		{name: "snapshot-s3-endpoint", value: value(&s3.Endpoint, ""), help: "URL of the S3 server of the backup location."},
		{name: "snapshot-s3-bucket", value: value(&s3.Bucket, ""), help: "S3 bucket of the backup location."},
		{name: "snapshot-s3-folder", value: value(&s3.Folder, ""), help: "Prefix of the backup location in the bucket."},
		{name: "snapshot-s3-region", value: value(&s3.Region, ""), help: "Region of the bucket."},
		{name: "snapshot-s3-bucket-lookup-type", value: value(&s3.BucketLookup, ""), help: "How requests address the bucket: 'dns' (virtual-host style) or 'path'. If empty or 'auto', 'dns' is used for Amazon, Google and Alibaba, and 'path' for other servers."},
		{name: "snapshot-s3-ca-file", value: value(&s3.CAFile, ""), help: "CA bundle that verifies the S3 server's certificate. If empty, the system's CAs are used."},
		{name: "snapshot-s3-credentials-file", value: value(&s3.CredentialsFile, ""), help: "Credentials file in the format of ~/.aws/credentials. If empty, the environment variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY are used."},
		{name: "snapshot-retention", value: value(&s.Retention, "24,24h,7d,4w"), help: "Retention policy for snapshots. The default keeps the newest 24 snapshots, plus 24 hourly, 7 daily and 4 weekly snapshots. 'all' keeps every snapshot. See docs/reference/backups.md."},
		{name: "snapshot-format", value: oneOf(&s.Format, string(archive.FormatEtcd), string(archive.FormatNative)), help: "Format of snapshots: 'etcd' for files that etcdutl can also read, or 'native' for smaller files."},
	}, append(s.Log.options(), s.securityOptions()...)...)
}

// checkSnapshots lists the faults of the settings.
func (c *Config) checkSnapshots() error {
	return errors.Join(c.Snapshots.check(), c.Snapshots.Log.check(c.Snapshots.Schedule != ""), c.checkCredentials())
}

// checkCredentials returns the faults of the files of keys, but only to a member that bootstraps a cluster: somebody
// has just typed its flags, and no data depend on it. All other members serve, and their schedule logs and counts the
// failure.
func (c *Config) checkCredentials() error {
	location := c.Snapshots.Location
	if c.inspected || c.InitialClusterState != ClusterNew {
		return nil
	}
	if _, err := os.Stat(c.Dir().Snap()); !errors.Is(err, fs.ErrNotExist) {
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
func (s *Snapshots) check() error {
	if lookup := &s.Location.S3.BucketLookup; strings.EqualFold(*lookup, "auto") {
		*lookup = "" // the default names no backup location
	}
	where := archive.Location{Dir: s.Location.Dir, S3: s.Location.S3}
	hasLocation := where != archive.Location{}
	hasBucket := s.Location.S3.Endpoint != "" && s.Location.S3.Bucket != ""
	switch {
	case s.Schedule == "" && s.Location.EncryptTo != "":
		return errors.New("--snapshot-encrypt-to needs --snapshot-schedule, because it only encrypts scheduled backups. " +
			"It does not encrypt the data directory, or snapshots that etcdctl saves")
	case s.Schedule == "" && !hasLocation:
		return nil
	case s.Schedule == "":
		return errors.New("a backup location is set, but no snapshots are scheduled. Set --snapshot-schedule, for example to '@every 6h'")
	case !hasLocation:
		return errors.New("--snapshot-schedule needs a backup location. " +
			"Set --snapshot-dir, or --snapshot-s3-endpoint and --snapshot-s3-bucket")
	case s.Location.Dir != "" && s.Location.S3 != archive.S3{}:
		return errors.New("--snapshot-dir and --snapshot-s3-* are both set. Choose one backup location")
	case s.Location.Dir == "" && !hasBucket:
		return errors.New("snapshots in S3 need both --snapshot-s3-endpoint and --snapshot-s3-bucket")
	}
	s.Location.Session = new(archive.Session)
	var timesErr, policyErr error
	if s.Times, timesErr = schedule.ParseTimes(s.Schedule); timesErr != nil {
		timesErr = errors.Join(errors.New("--snapshot-schedule is invalid"), timesErr)
	}
	s.Policy, policyErr = archive.ParsePolicy(s.Retention)
	locationErr := where.Check()
	if locationErr != nil && s.Location.Dir != "" {
		locationErr = fmt.Errorf("--snapshot-dir must be a directory: %w. For a bucket, use --snapshot-s3-endpoint, "+
			"--snapshot-s3-bucket and --snapshot-s3-folder", locationErr)
	} else if locationErr != nil {
		locationErr = fmt.Errorf("--snapshot-s3-*: %w", locationErr)
	}
	if locationErr == nil {
		if locationErr = s.Location.Check(); locationErr != nil {
			locationErr = fmt.Errorf("--snapshot-encrypt-to: %w", locationErr)
		}
	}
	return errors.Join(timesErr, policyErr, locationErr)
}

// ThinsAtOnce says whether a snapshot may be pruned as soon as the next one is made within the same hour.
func (s *Snapshots) ThinsAtOnce(now time.Time) bool {
	if s.Policy.Last > 0 || s.Policy == (archive.Policy{}) {
		return false
	}
	last := s.Times.Next(now)
	for range 100 {
		next := s.Times.Next(last)
		if next.Truncate(time.Hour).Equal(last.Truncate(time.Hour)) {
			return true
		}
		last = next
	}
	return false
}
