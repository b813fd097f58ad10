// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"context"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"keelson.io/keelson/test/harness"
)

// TestSignalsEndAQuery covers a query that looks for a row for ever, and one whose reader has stopped reading.
func TestSignalsEndAQuery(t *testing.T) {
	t.Parallel()
	endpoint := harness.Start(t, harness.Keelson, harness.Options{}).Client(t).Endpoints()[0]
	const numbers = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) "
	for signal, query := range map[os.Signal]string{
		// The row fills the buffer of the output, so that its arrival says that the search for the next one begins.
		syscall.SIGTERM: numbers + "SELECT hex(zeroblob(4000)) AS x FROM c WHERE c.x = 1",
		os.Interrupt:    numbers + "SELECT hex(zeroblob(100000)) AS x FROM c",
	} {
		dir := t.TempDir()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		cmd := exec.CommandContext(ctx, harness.Build(t, harness.Keelsonctl), "sql", query, "-o=json", "--endpoints", endpoint, "--temp-dir", dir)
		cmd.Env = harness.CleanEnviron()
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		if _, err := out.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		if err := cmd.Process.Signal(signal); err != nil {
			t.Fatal(err)
		}
		if err := cmd.Wait(); cmd.ProcessState.ExitCode() != 1 {
			t.Errorf("after %v: %v", signal, err)
		}
		if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
			t.Errorf("%v leaves %v, %v", signal, left, err)
		}
	}
}
