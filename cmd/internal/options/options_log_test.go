// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"strings"
	"testing"
	"time"
)

func TestShippingSettings(t *testing.T) {
	for _, test := range []struct {
		Shipping
		scheduled bool
		want      string
	}{
		{Shipping{Keep: "48h"}, false, ""},
		{Shipping{Keep: "all", Interval: time.Second, SnapshotBytes: 1}, true, ""},
		{Shipping{Keep: "48h", Interval: time.Second, SnapshotBytes: 1}, false, "set --snapshot-schedule"},
		{Shipping{Keep: "48h", Interval: -time.Second, SnapshotBytes: 1}, true, "--snapshot-log-interval is -1s"},
		{Shipping{Keep: "48h", Interval: 5 * time.Millisecond, SnapshotBytes: 1}, true, "between 100ms and 1h"},
		{Shipping{Keep: "48h", Interval: time.Second}, true, "--snapshot-log-bytes"},
		{Shipping{Keep: "48", Interval: time.Second, SnapshotBytes: 1}, true, "--snapshot-log-retention"},
	} {
		if err := test.check(test.scheduled); (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%+v: got %v, want %q", test.Shipping, err, test.want)
		}
	}
}
