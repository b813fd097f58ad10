// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestWaiting(t *testing.T) {
	for wait, want := range map[time.Duration]string{
		time.Millisecond: "",
		time.Second:      clearLine + "waiting for a Pod (0.4s)\r" + clearLine + "waiting for a Pod (0.8s)\r" + clearLine,
	} {
		synctest.Test(t, func(t *testing.T) {
			var terminal strings.Builder
			done := showWaiting(&terminal, "a Pod")
			synctest.Sleep(wait)
			done()
			if got := terminal.String(); got != want {
				t.Errorf("after %v, the terminal has got %q", wait, got)
			}
		})
	}
}
