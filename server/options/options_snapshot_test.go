// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"io"
	"strings"
	"testing"
)

// TestSnapshotSettings checks that settings that can't work are refused at the start, with what to do.
func TestSnapshotSettings(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_ACCESS_KEY", "")
	const bucket = "--snapshot-schedule=@daily --snapshot-s3-endpoint=s3.example.com --snapshot-s3-bucket=b "
	for args, want := range map[string]string{
		"--snapshot-schedule=@daily":                                          "Set --snapshot-dir, or --snapshot-s3-endpoint and",
		"--snapshot-dir=d":                                                    "Set --snapshot-schedule",
		"--snapshot-s3-bucket=b":                                              "Set --snapshot-schedule",
		bucket + "--snapshot-dir=d":                                           "Choose one",
		"--snapshot-schedule=@daily --snapshot-s3-bucket=b":                   "need both",
		"--snapshot-schedule=60 --snapshot-dir=d":                             "Pass a cron expression",
		"--snapshot-schedule=@reboot --snapshot-dir=d":                        "schedule",
		"--snapshot-schedule=@daily --snapshot-dir=d --snapshot-retention=4y": "such as 24h,7d,4w",
		"--snapshot-schedule=@daily --snapshot-dir=d --snapshot-format=x":     "invalid value",
		bucket: "Set both environment variables, or set aws_access_key_id",
		bucket + "--snapshot-s3-credentials-file=/no/such/file": "/no/such/file",
		bucket + "--snapshot-s3-endpoint=ftp://a":               "must look like https://",
	} {
		if _, err := parse(strings.Fields(args), io.Discard); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v\nwant %s", args, err, want)
		}
	}
	never := []string{"--snapshot-schedule=0 0 30 2 *", "--snapshot-dir=d"}
	if _, err := parse(never, io.Discard); err == nil || !strings.Contains(err.Error(), "would never run") {
		t.Errorf("30 February: %v", err)
	}
	if _, err := parse([]string{"--snapshot-schedule=0 * * * *", "--snapshot-dir=d"}, io.Discard); err != nil {
		t.Error(err)
	}
}
