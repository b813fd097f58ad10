// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package guards

import (
	"os/exec"
	"strings"
	"testing"

	"keelson.io/keelson/test/harness"
)

// TestOlderMember asks a member of the previous release, which can't mask Secrets, for the history of one.
func TestOlderMember(t *testing.T) {
	harness.Long(t)
	t.Parallel()
	s := harness.Start(t, harness.PreviousKeelson, harness.Options{})
	const secret = `{"apiVersion":"v1","kind":"Secret","metadata":{"name":"db"},"data":{"password":"dGFuZ2VyaW5l"}}`
	must(s.Client(t).Put(bounded(t), "/registry/secrets/default/db", secret))(t)
	recorder := harness.StartRecorder(t, s)
	cmd := exec.CommandContext(bounded(t), harness.Build(t, harness.Keelsonctl), "history", "secret/db", "--endpoints", recorder.Endpoint())
	out, err := cmd.CombinedOutput()
	if err == nil || !strings.Contains(string(out), "Restart the member with the new version") {
		t.Errorf("%v: %s", err, out)
	}
	if strings.Contains(recorder.Take(), "dGFuZ2VyaW5l") {
		t.Error("the member has sent the Secret")
	}
}
