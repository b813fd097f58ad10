// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshots

import (
	"archive/zip"
	"bytes"
	"errors"
	"io"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/test/harness"
)

// TestSnapshotOfAnotherTool stores the snapshot of an etcd in a bucket as k3s does: zipped, and without a manifest.
func TestSnapshotOfAnotherTool(t *testing.T) {
	t.Parallel()
	s := startStorage(t)
	credentials := filepath.Join(t.TempDir(), "credentials")
	s.credentials(credentials, secret)
	client := harness.Start(t, harness.Etcd, harness.Options{}).Client(t)
	if _, err := client.Put(t.Context(), "/registry/pods/default/a", "pod"); err != nil {
		t.Fatal(err)
	}
	var packed bytes.Buffer
	z := zip.NewWriter(&packed)
	file, zipErr := z.Create("etcd-snapshot-n1-1700000000")
	body, bodyErr := client.Snapshot(t.Context())
	location := s.location(credentials)
	place, err := location.Open(t.Context(), clockwork.NewRealClock())
	if err := errors.Join(zipErr, bodyErr, err); err != nil {
		t.Fatal(err)
	}
	const name = "etcd-snapshot-n1.example.com-1700000000.zip"
	_, err = io.Copy(file, body)
	if err := errors.Join(err, body.Close(), z.Close(), place.Put(t.Context(), name, &packed)); err != nil {
		t.Fatal(err)
	}
	const url = "s3://" + bucket + "/" + folder
	for _, test := range []struct {
		args []string
		want string
		ok   bool
	}{
		{[]string{"ls", url}, name, true},
		{[]string{"prune", url, "--keep=1"}, name, true},
		{[]string{"status", url + "/latest"}, "Pass a snapshot file by name, such as " + url + "/" + name, false},
		{[]string{"verify", url + "/" + name}, "matches the SHA-256 at its end", true},
		{[]string{"verify", url + "/" + name + ".1"}, "there is no snapshot", false},
		{[]string{"restore", url + "/" + name, "--data-dir=" + t.TempDir()}, "revision 2 was restored", true},
	} {
		cmd := exec.CommandContext(t.Context(), harness.Build(t, harness.Keelsonctl),
			append([]string{"snapshot", "--s3-endpoint=" + location.S3.Endpoint, "--s3-credentials-file=" + credentials}, test.args...)...)
		cmd.Env = harness.CleanEnviron()
		if out, err := cmd.CombinedOutput(); (err == nil) != test.ok || !strings.Contains(string(out), test.want) {
			t.Errorf("%v: %v\n%s", test.args, err, out)
		}
	}
}
