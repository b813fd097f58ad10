// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package diagnose

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/test/harness"
)

// TestRunbooksWithoutAnswer examines a member that is down, and then runs without a quorum.
func TestRunbooksWithoutAnswer(t *testing.T) {
	t.Parallel()
	m := harness.StartMembers(t, harness.Keelson, 2, harness.Options{}, nil)
	wantRunbook := func(heading string) {
		t.Helper()
		for deadline := time.Now().Add(timeout); ; {
			out, errs, code := run(t, "doctor", "--endpoints", m[0].Endpoint(), "--dial-timeout=1s", "--command-timeout=1s")
			if code != 0 && strings.Contains(out+errs, "docs/troubleshooting.md#"+heading) {
				return
			}
			if time.Now().After(deadline) {
				t.Fatalf("doctor ends with %d, and does not name %s: %s%s", code, heading, out, errs)
			}
		}
	}
	m[0].Kill()
	m[1].Kill()
	wantRunbook("a-member-is-down")
	m[0].Run()
	wantRunbook("the-quorum-is-lost")
}

// TestLearnerDiffers changes a byte of a learner that is an etcd, which has no checksums.
func TestLearnerDiffers(t *testing.T) {
	t.Parallel()
	m := harness.StartMembers(t, harness.Etcd, 1, harness.Options{}, nil)
	if _, err := m[0].Client(t).Put(t.Context(), "key", "original"); err != nil {
		t.Fatal(err)
	}
	learner := m.Add(t, "learner", func(c clientv3.Cluster, peerURL string) error {
		_, err := c.MemberAddAsLearner(t.Context(), []string{peerURL})
		return err
	})
	learner.Run()
	awaitDoctor(t, at(m[0]), "data", "ok", "the learner has the leader's data at revision 2")
	learner.Stop()
	path := filepath.Join(learner.DataDir(), "member", "snap", "db")
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	harness.WriteFile(t, path, bytes.ReplaceAll(data, []byte("original"), []byte("origimal")))
	learner.Run()
	if examined := awaitDoctor(t, at(m[0]), "data", "error", "different data"); strings.Contains(fmt.Sprint(examined), "promote") {
		t.Errorf("doctor advises a promotion: %+v", examined.Findings)
	}
}
