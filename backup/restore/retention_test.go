// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package restore

import (
	"testing"
	"time"
)

func TestANameThatMatchesNothingStopsNoRestore(t *testing.T) {
	r, err := retentionOf("2h,1GiB,jobs.batch.k8s.io=0,secrets=0")
	if err != nil || r.Of("jobs.batch") != 2*time.Hour || r.Of("secrets") != 0 {
		t.Errorf("%+v, %v", r, err)
	}
}
