// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"strings"
	"testing"
	"time"
)

func TestShippingSettings(t *testing.T) {
	for _, test := range []struct {
		shipping
		scheduled bool
		want      string
	}{
		{shipping{keep: "48h"}, false, ""},
		{shipping{keep: "all", interval: time.Second, snapshotBytes: 1}, true, ""},
		{shipping{keep: "48h", interval: time.Second, snapshotBytes: 1}, false, "set --snapshot-schedule"},
		{shipping{keep: "48h", interval: -time.Second, snapshotBytes: 1}, true, "--snapshot-log-interval is -1s"},
		{shipping{keep: "48h", interval: 5 * time.Millisecond, snapshotBytes: 1}, true, "between 100ms and 1h"},
		{shipping{keep: "48h", interval: time.Second}, true, "--snapshot-log-bytes"},
		{shipping{keep: "48", interval: time.Second, snapshotBytes: 1}, true, "--snapshot-log-retention"},
	} {
		if err := test.check(test.scheduled); (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%+v: got %v, want %q", test.shipping, err, test.want)
		}
	}
}
