// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package docs

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"keelson.io/keelson/test/harness"
	"keelson.io/keelson/test/internal/guide"
)

// TestReadme types the tour of README.md into a shell, in an empty folder, with the programs in the PATH.
// It needs a network namespace, because the ports are the default ones.
func TestReadme(t *testing.T) {
	programs := t.TempDir()
	for _, b := range []harness.Binary{harness.KeelsonServer, harness.Keelsonctl, harness.Etcdctl} {
		if err := os.Symlink(harness.Build(t, b), filepath.Join(programs, string(b))); err != nil {
			t.Fatal(err)
		}
	}
	if !harness.Isolated(t) {
		return
	}
	harness.NewNetwork(t) // for the loopback interface
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	script := slices.Concat(guide.Read(t, "README.md").Steps(t, "Without Kubernetes")...)
	cmd := exec.CommandContext(ctx, "sh", "-euxc", strings.Join(script, "\n"))
	cmd.Dir, cmd.Env = t.TempDir(), append(harness.CleanEnviron(), "PATH="+programs+":"+os.Getenv("PATH"),
		"ETCDCTL_COMMAND_TIMEOUT=1m") // a busy machine starts keelson slowly
	start := time.Now()
	output, err := cmd.CombinedOutput()
	t.Logf("%v\n%s", time.Since(start), output)
	if err != nil {
		t.Fatalf("the commands of README.md do not work: %v", err)
	}
	// The shell prints each command before its output. The line of one in the background may mix with the next.
	promised := regexp.MustCompile(`(?s)\+ keelsonctl history.*create.*update[^\n]*data\.color.*delete.*` +
		`\+ keelsonctl get.*color: blue.*\+ keelsonctl undelete.*color: red.*\+ kill -9.*\nhello\n`)
	if !promised.Match(output) {
		t.Error("the commands of README.md do not print what it says")
	}
}
