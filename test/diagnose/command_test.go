// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package diagnose

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os/exec"
	"strings"
	"testing"
	"time"

	"keelson.io/keelson/test/harness"
)

// timeout ends a command that hangs.
const timeout = 2 * time.Minute

// command returns a call of keelsonctl.
func command(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, harness.Build(t, harness.Keelsonctl), args...)
	cmd.Env = harness.CleanEnviron()
	return cmd
}

// run runs keelsonctl and returns what it prints, and its exit code.
func run(t *testing.T, args ...string) (out, errs string, code int) {
	t.Helper()
	cmd := command(t, args...)
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := cmd.Run()
	if exit := (*exec.ExitError)(nil); err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	return stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()
}

// decode parses the output of -o json.
func decode[T any](t *testing.T, text string) (value T) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &value); err != nil {
		t.Fatalf("%v in %s", err, text)
	}
	return value
}

// terminal is a real one, with a command on it.
type terminal struct {
	*harness.Terminal
	t   *testing.T
	cmd *exec.Cmd
}

// openTerminal starts keelsonctl on a new terminal of 80 columns and 24 lines.
func openTerminal(t *testing.T, args ...string) *terminal {
	t.Helper()
	cmd := command(t, args...)
	return &terminal{harness.StartOnTerminal(t, cmd, 80), t, cmd}
}

// await waits until the screen, as it was drawn last, has a text or, if present is false, lacks it.
func (x *terminal) await(text string, present bool) {
	x.t.Helper()
	const toStart = "\x1b[H"
	for deadline := time.Now().Add(timeout); ; time.Sleep(20 * time.Millisecond) {
		all := x.Text()
		// The last frame may not be complete yet.
		if frames := strings.Split(all, toStart); len(frames) > 2 && strings.Contains(frames[len(frames)-2], text) == present {
			return
		}
		if time.Now().After(deadline) {
			x.t.Fatalf("the screen has %q: not %v\n%s", text, present, all[max(len(all)-3000, 0):])
		}
	}
}

// press sends a key.
func (x *terminal) press(key string) {
	x.t.Helper()
	if _, err := x.Keyboard.WriteString(key); err != nil {
		x.t.Fatal(err)
	}
}
