// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"testing"
	"time"

	"keelson.io/keelson/ctl/versions"
)

// TestADeletionEndsDuringACommand wants a source to stay at its first revision. Otherwise the deletion would look
// neither pending nor finished, and an undo would miss the object.
func TestADeletionEndsDuringACommand(t *testing.T) {
	t.Parallel()
	m := startMistakes(t)
	key := m.object("ConfigMap", "held", marked, "")
	member, err := versions.NewMember(t.Context(), m.client, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = member.Close() }() // it has only read
	wantPending := func(when string) {
		var nexts []int64
		_, err := member.Read(t.Context(), versions.Query{Selection: versions.Selection{Prefix: "/registry"}}, func(v versions.Version) error {
			nexts = append(nexts, v.Next)
			return nil
		})
		if err != nil || len(nexts) != 1 || nexts[0] != 0 {
			t.Errorf("%s, the next revisions are %v: %v", when, nexts, err)
		}
	}
	wantPending("before the end")
	m.remove(key)
	wantPending("after the end")
}
