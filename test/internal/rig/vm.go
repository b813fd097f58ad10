// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package rig

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"keelson.io/keelson/test/harness"
)

// vmLimit is the time from the boot of a virtual machine to the end of its script. Only a hang reaches it.
const vmLimit = 30 * time.Minute

// RunInVM boots Debian 13 in an emulator, and runs a bash script there as root. The script must succeed. It starts in a
// directory with the release's package and the given files, which are contents by name.
func RunInVM(t testing.TB, text string, files map[string]string) {
	t.Helper()
	skipUnlessWanted(t)
	base := cached(t, "vm", read(t, script("vm-base")), func(dir string) {
		must(t, run(exec.CommandContext(t.Context(), script("vm-base"), dir)))
	})

	dir := t.TempDir()
	harness.WriteFile(t, filepath.Join(dir, "test"), []byte(text))
	harness.WriteFile(t, filepath.Join(dir, Package), read(t, filepath.Join(findDist(t), Package)))
	for name, content := range files {
		harness.WriteFile(t, filepath.Join(dir, name), []byte(content))
	}

	ctx, cancel := context.WithTimeout(t.Context(), vmLimit)
	defer cancel()
	work := t.TempDir()
	output, err := exec.CommandContext(ctx, script("vm"), base, dir, work).CombinedOutput()
	printed := strings.ReplaceAll(string(output), "\r", "") // a serial port ends lines as a terminal does
	t.Log(printed)
	if err != nil || !strings.HasSuffix(printed, "\nexit code 0\n") {
		console, _ := os.ReadFile(filepath.Join(work, "console")) // it is missing if the emulator has not started
		t.Fatalf("the script has not succeeded in the virtual machine (the emulator's error: %v). The console:\n%s", err, console)
	}
}
