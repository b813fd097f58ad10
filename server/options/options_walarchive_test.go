// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"strings"
	"testing"
	"time"
)

// errorMatches says whether an error contains a text. The empty text stands for no error.
func errorMatches(err error, text string) bool {
	if text == "" {
		return err == nil
	}
	return err != nil && strings.Contains(err.Error(), text)
}

func TestWALArchiveSettings(t *testing.T) {
	for _, test := range []struct {
		WALArchive
		scheduled bool
		want      string
	}{
		{WALArchive{Keep: "48h"}, false, ""},
		{WALArchive{Keep: "all", Interval: time.Second, SnapshotBytes: 1}, true, ""},
		{WALArchive{Keep: "48h", Interval: time.Second, SnapshotBytes: 1}, false, "Set --snapshot-schedule"},
		{WALArchive{Keep: "48h", Interval: -time.Second, SnapshotBytes: 1}, true, "--snapshot-log-interval is -1s"},
		{WALArchive{Keep: "48h", Interval: 5 * time.Millisecond, SnapshotBytes: 1}, true, "between 100ms and 1h"},
		{WALArchive{Keep: "48h", Interval: time.Second}, true, "--snapshot-log-bytes"},
		{WALArchive{Keep: "48", Interval: time.Second, SnapshotBytes: 1}, true, "--snapshot-log-retention"},
	} {
		if err := test.check(test.scheduled); !errorMatches(err, test.want) {
			t.Errorf("%+v: got %v, want %q", test.WALArchive, err, test.want)
		}
	}
}
