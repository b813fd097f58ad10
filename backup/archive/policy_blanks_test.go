// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import "testing"

func TestPolicyWithBlanks(t *testing.T) {
	for _, text := range []string{"24h, 7d", " 24h ,7d, ", "24h,\t7d\r\n"} {
		if got, err := ParsePolicy(text); err != nil || got != (Policy{Hourly: 24, Daily: 7}) {
			t.Errorf("%q is %+v, %v", text, got, err)
		}
	}
	for _, text := range []string{" ", ",", "24h,,7d", "24h 7d"} {
		if got, err := ParsePolicy(text); err == nil {
			t.Errorf("%q is %+v", text, got)
		}
	}
}
