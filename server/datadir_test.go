// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package server

import (
	"os"
	"strings"
	"testing"

	"github.com/jonboulle/clockwork"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"keelson.io/keelson/server/options"
)

// TestOpenDirectories checks that each data directory that other users may enter causes a warning.
func TestOpenDirectories(t *testing.T) {
	c := &options.Config{DataDir: t.TempDir(), WALDir: t.TempDir()}
	for _, test := range []struct {
		data, wal os.FileMode
		want      int
	}{{0o700, 0o700, 0}, {0o755, 0o700, 1}, {0o750, 0o755, 2}} {
		core, logs := observer.New(zap.WarnLevel)
		for dir, mode := range map[string]os.FileMode{c.DataDir: test.data, c.WALDir: test.wal} {
			if err := os.Chmod(dir, mode); err != nil {
				t.Fatal(err)
			}
		}
		if err := c.Dir().Prepare(t.Context(), clockwork.NewRealClock(), zap.New(core)); err != nil {
			t.Fatal(err)
		}
		warned := logs.FilterMessage("check file permission").All()
		if len(warned) != test.want {
			t.Errorf("modes %v and %v: %d warnings, want %d", test.data, test.wal, len(warned), test.want)
		}
		if len(warned) > 0 && !strings.Contains(warned[0].ContextMap()["error"].(string), c.DataDir) {
			t.Errorf("the warning does not name the directory: %v", warned[0].ContextMap())
		}
	}
}
