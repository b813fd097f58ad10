// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"os"
	"strings"
	"testing"
)

// TestDataInMissingBackupDir checks that a member does not create the missing directory along with its data directory.
func TestDataInMissingBackupDir(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.Mkdir("mounted", 0o700); err != nil {
		t.Fatal(err)
	}
	for args, refused := range map[string]bool{
		"--snapshot-dir=share --data-dir=share/data":                                  true,
		"--snapshot-dir=share --data-dir=share":                                       true,
		"--snapshot-dir=share --data-dir=share-data":                                  false,
		"--snapshot-dir=data/backups --data-dir=data":                                 false,
		"--snapshot-dir=mounted --data-dir=mounted/data":                              false,
		"--snapshot-dir=share --data-dir=share/data --snapshot-create-dir":            false,
		"--snapshot-dir=share --data-dir=share/data --snapshot-on-empty-start=refuse": false,
	} {
		_, err := parse(strings.Fields("--snapshot-schedule=@hourly --snapshot-on-empty-start=restore "+args), nil)
		switch {
		case refused && (err == nil || !strings.Contains(err.Error(), "Mount its file system")):
			t.Errorf("%s: got %v, want a refusal", args, err)
		case !refused && err != nil:
			t.Errorf("%s: %v", args, err)
		}
	}
}
