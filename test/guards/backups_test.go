// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package guards

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"keelson.io/keelson/test/harness"
)

// checkBackupsRecord wants a member to know by keelson.backups which snapshots it has seen. It changes none of the
// recording's files.
func checkBackupsRecord(t *testing.T, dir string) {
	t.Run("keelson.backups", func(t *testing.T) {
		s, location := recordedMember(t, harness.Keelson, dir, stoppedDir, locationDir)
		path := filepath.Join(s.DataDir(), "member", "snap", "keelson.backups")
		text := must(os.ReadFile(path))(t)
		var recorded struct{ Location string }
		check(t, json.Unmarshal(text, &recorded))
		// The record holds only for its own backup location, which has moved.
		harness.WriteFile(t, path, bytes.Replace(text, []byte(recorded.Location), []byte(location), 1))
		check(t, os.RemoveAll(location))

		s.Restart()
		await(t, fmt.Sprintf("the loss of the snapshots in %s", text), func() bool {
			return strings.Contains(page(t, s.URL()+"/metrics"), `keelson_snapshot_lost{cause="no_snapshots"} 1`)
		})
	})
}
