// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"keelson.io/keelson/ctl/cli"
)

func TestExpireRescues(t *testing.T) {
	const day = 24 * time.Hour
	temp := t.TempDir()
	save := func(dir string, age time.Duration) string {
		snapshot := filepath.Join(dir, rescueSnapshot)
		err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(snapshot, nil, 0o600), os.Chtimes(snapshot, time.Time{}, time.Now().Add(-age)))
		if err != nil {
			t.Fatal(err)
		}
		return dir
	}
	old := save(filepath.Join(temp, "keelson-rescue-a1-1"), 8*day)
	read := save(filepath.Join(temp, "keelson-rescue-a1-10"), 8*day)
	fallback := save(filepath.Join(temp, "keelson-rescue-a1-11"), 8*day)
	recent := save(filepath.Join(temp, "keelson-rescue-a1-12"), 6*day)
	renamed := save(filepath.Join(temp, "keelson-rescue-a1-2.keep"), 8*day)
	link := filepath.Join(temp, "keelson-rescue-a1-3")
	if err := os.Symlink(save(filepath.Join(t.TempDir(), "archive"), 8*day), link); err != nil {
		t.Fatal(err)
	}

	var said strings.Builder
	flags := Flags{env: &cli.Env{Err: &said}, TempDir: temp, Snapshot: filepath.Join(read, rescueSnapshot)}
	flags.ExpireRescues(fallback)

	left, err := filepath.Glob(filepath.Join(temp, "*"))
	if want := []string{read, fallback, recent, renamed, link}; err != nil || !slices.Equal(left, want) {
		t.Errorf("%q are left, want %q: %v", left, want, err)
	}
	for _, part := range []string{"removed " + old + ",", "rm -r " + read + " " + fallback + " " + recent + "\n"} {
		if !strings.Contains(said.String(), part) {
			t.Errorf("%q is not in:\n%s", part, &said)
		}
	}
}
