// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package guards

import (
	"path/filepath"
	"testing"

	"keelson.io/keelson/test/harness"
)

// TestStoredFormats opens one store and one backup of each format. It is the part of TestRecordedData that "make test"
// runs.
func TestStoredFormats(t *testing.T) {
	for name, format := range map[string]struct {
		release release
		backup  string
	}{
		"schema 2 and a snapshot for etcd":         {releases[0], downloadFile},
		"schema 3, history file 2 and manifest 1":  {keelsonctlSince, savedDir + "native/latest"},
		"schema 4, manifest 2 and the WAL archive": {walArchiveSince, locationDir + "/latest"},
		"checksums and a history in plain files":   {historyFilesSince, locationDir + "/latest"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := format.release
			dir := harness.Recording(t, string(r))
			want := readAnswers(t, dir)
			checkDirectory(t, r, filepath.Join(dir, killedDir), want.Content[killedDir], want.History)

			backup := []string{filepath.Join(dir, format.backup)}
			if r.atLeast(walArchiveSince) {
				backup = append(backup, "--identity="+filepath.Join(dir, keyFile))
			}
			same(t, "the restored data", restore(t, backup...), want.Data)
		})
	}
}
