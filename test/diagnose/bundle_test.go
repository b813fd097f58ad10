// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package diagnose

import (
	"strings"
	"testing"
	"time"

	"keelson.io/keelson/test/harness"
)

// TestBundleRejectsOwnCertificate gives a running member the bundle of another CA.
func TestBundleRejectsOwnCertificate(t *testing.T) {
	t.Parallel()
	ca := harness.NewAuthority(t, "ca")
	pair := ca.Issue(harness.Leaf{CN: "member", Hosts: []string{"127.0.0.1"}})
	server := harness.Start(t, harness.Keelson, harness.Options{PeerScheme: "https", Args: []string{
		"--peer-cert-file=" + pair.CertFile, "--peer-key-file=" + pair.KeyFile, "--peer-trusted-ca-file=" + ca.File(),
	}})
	warns := func() bool {
		warning := examine(t, 0, "--endpoints", server.URL()).find("certificate", "warning")
		return strings.HasPrefix(warning, server.Name()+" the peer CA bundle "+ca.File()+" rejects")
	}
	if warns() {
		t.Error("doctor warns of files that fit")
	}
	harness.WriteFile(t, ca.File(), harness.NewAuthority(t, "next").PEM())
	for deadline := time.After(time.Minute); !warns(); {
		select {
		case <-deadline:
			t.Fatal("doctor does not warn of the bundle")
		case <-time.After(time.Second):
		}
	}
}
