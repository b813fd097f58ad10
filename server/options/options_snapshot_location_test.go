// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"keelson.io/keelson/datadir"
)

// TestWhoNeedsCredentials checks that only a founder refuses to start without them, and that everybody refuses a
// setting that can never work.
func TestWhoNeedsCredentials(t *testing.T) {
	used := t.TempDir()
	if err := os.MkdirAll(datadir.New(used, "").Snap(), 0o700); err != nil {
		t.Fatal(err)
	}
	const bucket = "--snapshot-s3-endpoint=127.0.0.1:1 --snapshot-s3-bucket=bkt --snapshot-s3-credentials-file=/no/such/file "
	existing := "--data-dir=" + used + " "
	for args, want := range map[string]string{
		bucket + "--data-dir=" + t.TempDir():                                       "/no/such/file",
		bucket + "--initial-cluster-state=existing --data-dir=" + t.TempDir():      "",
		bucket + existing + "--snapshot-s3-ca-file=/no/such/ca":                    "",
		bucket + existing + "--snapshot-s3-bucket=b":                               "is invalid. A name has",
		bucket + existing + "--snapshot-s3-bucket-lookup-type=host":                "auto, dns or path",
		existing + "--snapshot-dir=s3://bkt/prod":                                  "--snapshot-s3-bucket",
		existing + "--snapshot-dir=/no/such --snapshot-s3-bucket-lookup-type=auto": "",
	} {
		_, err := parse(append(strings.Fields(args), "--snapshot-schedule=0 */24 * * *"), io.Discard)
		if !errorMatches(err, want) {
			t.Errorf("%s: %v\nwant %q", args, err, want)
		}
	}
}

// TestFrequentSchedule checks which retentions get a warning, and that the default is none of them.
func TestFrequentSchedule(t *testing.T) {
	for _, test := range []struct {
		schedule, retention string
		thins               bool
	}{
		{"* * * * *", "", false}, {"* * * * *", "all", false}, {"* * * * *", "3,7d", false}, {"@hourly", "24h", false},
		{"*/5 * * * *", "24h,7d", true}, {"0,30 3 * * *", "7d", true}, {"@every 45m", "24h", true},
	} {
		args := []string{"--snapshot-dir=d", "--snapshot-schedule=" + test.schedule}
		if test.retention != "" {
			args = append(args, "--snapshot-retention="+test.retention)
		}
		c, err := parse(args, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		defaultKeepsTooFew := test.retention == "" && c.Snapshots.Policy.Last < 2
		if c.Snapshots.ThinsAtOnce(time.Now()) != test.thins || defaultKeepsTooFew {
			t.Errorf("%+v: the policy is %+v", test, c.Snapshots.Policy)
		}
	}
}
