// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshots

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"keelson.io/keelson/test/harness"
	"keelson.io/keelson/test/objects"
)

// TestUndelete loses the only member, and gets a namespace out of its last snapshot in S3.
func TestUndelete(t *testing.T) {
	s := startStorage(t)
	credentials := filepath.Join(t.TempDir(), "credentials")
	s.credentials(credentials, secret)
	endpoint := "http://" + harness.Address(s.port)
	f := start(t, 1, s.location(credentials), "--snapshot-s3-endpoint="+endpoint, "--snapshot-s3-bucket="+bucket, "--snapshot-s3-folder="+folder,
		"--snapshot-s3-credentials-file="+credentials, "--snapshot-log-interval="+shortInterval, harness.SnapshotEachMiB)
	f.members.Age(t, s.arguments(credentials)...)
	client := f.members[0].Client(t)
	objects.Fill(t, client)
	last, err := client.Delete(t.Context(), objects.Encrypted) // nobody has the key
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "a snapshot of all objects", func() bool {
		m := f.newest()
		return m != nil && m.Revision == last.Header.Revision
	})
	f.members[0].Kill()

	undelete := func(args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), harness.Build(t, harness.Keelsonctl), append([]string{
			"undelete", "ns/shop", "--reveal", "--snapshot=s3://" + bucket + "/" + folder + "/latest",
			"--s3-endpoint=" + endpoint, "--s3-credentials-file=" + credentials,
		}, args...)...)
		cmd.Env, cmd.Stderr = harness.CleanEnviron(), t.Output()
		out, err := cmd.Output()
		if err != nil {
			t.Error(err)
		}
		return string(out)
	}
	const want = `customresourcedefinition.apiextensions.k8s.io/crontabs.stable.example.com
namespace/shop
secret/password
deployment.apps/web
crontab.stable.example.com/nightly
`
	if got := undelete("-o", "name"); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	if got := undelete(); !strings.Contains(got, "value: aHVudGVyMg==") || strings.Count(got, "\n---\n") != 4 {
		t.Errorf("the manifests are\n%s", got)
	}
}
