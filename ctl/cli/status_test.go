// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

func TestStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "terminal")
		terminal, err := os.Create(path)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = terminal.Close() }()
		seen := 0
		after := func(d time.Duration, want string) {
			t.Helper()
			synctest.Sleep(d)
			all, err := os.ReadFile(path)
			if err != nil || string(all[seen:]) != want {
				t.Fatalf("the terminal gets %q (%v), want %q", all[seen:], err, want)
			}
			seen = len(all)
		}
		EraseStatus()
		s := &Status{tty: terminal, title: "reading", unit: "versions"}
		for range 9 { // no single task is long enough for the line
			done := s.Show()
			s.Add(200)
			after(100*time.Millisecond, "")
			done()
		}
		done := s.Show()
		after(250*time.Millisecond, eraseLine+"reading: 1,800 versions (1s)\r")
		if _, err := (Streams{Err: terminal}).Guarded().Err.Write([]byte("warning\n")); err != nil {
			t.Fatal(err)
		}
		after(900*time.Millisecond, eraseLine+"warning\n")
		after(200*time.Millisecond, eraseLine+"reading: 1,800 versions (2s)\r")
		waited := (&Status{tty: terminal, title: "waiting"}).Show()
		after(200*time.Millisecond, eraseLine+"waiting (2s)\r")
		done()
		waited()
		after(time.Minute, eraseLine)
	})
}
